"""English and Chinese descriptions of the objects and keys for data flows and migration waves."""

from govcloud.text import Text

_TITLE = Text("The display name.", "显示名称。")

DATA_FLOW_OBJECT_DESCRIPTIONS: dict[str, Text] = {
    "ExternalPostgresql": Text("The PostgreSQL server of an external system.", "外部系统的 PostgreSQL 服务器。"),
    "DataFlow": Text("Replication of tables from one database to another.", "将表从一个数据库复制到另一个数据库。"),
    "Wave": Text("Databases that migrate into the cloud together.", "一同迁移上云的一批数据库。"),
}

DATA_FLOW_KEY_DESCRIPTIONS: dict[str, dict[str, Text]] = {
    "ExternalPostgresql": {
        "hosts": Text("The addresses of the primary and its standbys.", "主库及其备库的地址。"),
        "user": Text(
            "The account for govcloud. `govcloud flow password` stores its password.",
            "供 govcloud 使用的账号，其密码用 `govcloud flow password` 保存。",
        ),
        "port": Text("The server's port.", "服务器端口。"),
    },
    "DataFlow": {
        "source": Text(
            "The database to read: an application's database, or SYSTEM/DATABASE at an external system.",
            "源数据库：应用的数据库，或外部系统的数据库（系统/数据库）。",
        ),
        "target": Text("The database to write, in the same form as `source`.", "目标数据库，写法同 `source`。"),
        "tables": Text("The tables, each as TABLE or SCHEMA.TABLE.", "要复制的表，写作 表 或 模式.表。"),
        "where": Text(
            "The row filter of all tables: the permitted values of each column, such as `{county: [jinjiang]}`.",
            "适用于所有表的行过滤条件：各列允许的取值，如 `{county: [jinjiang]}`。",
        ),
        "max_lag": Text("The lag above which `status` and the alerts report the flow.", "延迟超过该值即报告并告警。"),
        "title": _TITLE,
    },
    "Wave": {
        "databases": Text(
            "For each application's database, the SYSTEM/DATABASE from which it migrates.",
            "各应用数据库的迁移来源（系统/数据库）。",
        ),
        "to": Text(
            "For a migration inside the cloud, the new database service. Each source is then SERVICE/DATABASE.",
            "云内迁移的目标数据库服务；此时各来源写作 服务/数据库。",
        ),
        "schedule": Text(
            "When the cut-over window opens, as a systemd calendar expression. Without it, any time is permitted.",
            "割接窗口的开始时间（systemd 日历表达式）；未设置则不限时间。",
        ),
        "window": Text("How long the cut-over window stays open.", "割接窗口的时长。"),
        "max_downtime": Text(
            "A cut-over that has closed a database for longer is abandoned, and the database is reopened.",
            "割接时数据库关闭超过该时长，即放弃割接并重新开放原数据库。",
        ),
        "title": _TITLE,
    },
}
