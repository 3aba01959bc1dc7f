"""The descriptions of a MySQL service's own keys, for the schema and the language reference."""

from govcloud.text import Text

MYSQL_OBJECT_DESCRIPTIONS = {
    "MysqlSettings": Text("The settings of a mysql service.", "mysql 服务的设置。"),
    "ServerArchive": Text("The vendor's binary archive of MySQL 8.4.", "厂商发布的 MySQL 8.4 二进制压缩包。"),
}
MYSQL_KEY_DESCRIPTIONS = {
    "MysqlSettings": {
        "lower_case_table_names": Text(
            "1 makes table names case-insensitive. It cannot change after the first deployment.",
            "设为 1 则表名不区分大小写；首次部署后不可更改。",
        ),
        "sql_mode": Text("The SQL modes; MySQL's default if omitted.", "SQL 模式；省略时使用 MySQL 的默认值。"),
        "time_zone": Text(
            "The sessions' time zone, such as '+08:00'. If it is omitted, a new service gets the cloud's, and a "
            "deployed one keeps its own.",
            "会话的时区，如 '+08:00'；省略时，新建服务使用云的时区，已部署的服务保持不变。",
        ),
        "archive": Text("The vendor's archive. It is required outside a lab.", "厂商的压缩包。实验环境之外必须指定。"),
    },
    "ServerArchive": {
        "url": Text("Where `bundle` downloads it.", "`bundle` 的下载地址。"),
        "file": Text("Its path, relative to the topology.", "其路径，相对于拓扑文件。"),
        "sha256": Text("Its SHA-256 checksum.", "其 SHA-256 校验和。"),
    },
}
