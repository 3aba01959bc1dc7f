"""The texts for what a MySQL host reports about a dump: its findings, and its obstacles with their remedies."""

import json

from govcloud.errors import InputInvalid
from govcloud.text import Text
from operations.restore.dump_obstacles import build_obstacles_error, describe_obstacle

MYSQLDUMP = (
    "mysqldump --single-transaction --routines --hex-blob --default-character-set=utf8mb4 "
    "--result-file=FILE --databases NAME"
)
EXPORT_AGAIN = Text(f"export one database with `{MYSQLDUMP}`", f"请用 `{MYSQLDUMP}` 导出单个数据库")
FINDINGS = {
    "engine": Text(
        "converted to InnoDB, because only that engine is replicated", "已转换为 InnoDB，因为只有该引擎会被复制"
    ),
    "key": Text("given an invisible primary key, which replication needs", "将添加复制所需的不可见主键"),
    "definer": Text("definers replaced by the application's account", "定义者已替换为应用的账户"),
    "charset": Text("kept in a character set other than utf8mb4", "保留 utf8mb4 以外的字符集"),
    "collation": Text(
        "MariaDB's collations replaced by MySQL's nearest", "MariaDB 的排序规则已替换为 MySQL 中最接近的"
    ),
    "encoding": Text("the file is read in the encoding that it declares", "按文件声明的编码读取"),
    "event": Text("events not loaded; declare them as the program's jobs", "事件不会载入；请将其声明为程序的定时任务"),
    "assumed_encoding": Text("the file declares no encoding, and is read as", "文件未声明编码，按此编码读取"),
    "time_zone": Text(
        "the file names no time zone, so TIMESTAMP values are read in the service's",
        "文件未指定时区，TIMESTAMP 值按服务的时区读取",
    ),
    "default_collation": Text(
        "collation assumed where the file says only utf8mb4", "文件只写 utf8mb4 之处采用的排序规则"
    ),
    "database_collation": Text(
        "the file names no collation for the database, which gets that of most tables",
        "文件未指定数据库的排序规则，采用多数表的排序规则",
    ),
    "primary_key": Text(
        "given a primary key on these columns, which replication needs", "已在这些列上添加复制所需的主键"
    ),
    "generated": Text("generated columns computed again", "生成列已重新计算"),
    "renamed": Text("the former name of the database replaced in", "以下对象中的原数据库名已替换"),
    "incomplete": Text(
        "these will fail when used, because the dump lacks what they need", "转储文件缺少以下对象的依赖项，使用时将出错"
    ),
    "skipped": Text("statements for the server and its accounts left out", "已略去针对服务器及其账户的语句"),
    "unchecked_end": Text(
        "truncation cannot be checked, because the file has no end marker; it ends at line",
        "文件没有结束标记，无法检查是否被截断；其末行行号",
    ),
}
OBSTACLES = {
    "value": (
        Text("MySQL would change or reject a value", "MySQL 会改变或拒绝某个值"),
        Text("correct the value or the column's type", "请更正该值或列的类型"),
    ),
    "encoding": (
        Text("text does not fit the encoding of the file or of its column", "文本与文件或列的编码不符"),
        Text(
            "name the file's real encoding in SET NAMES, such as gbk, or make the column utf8mb4",
            "请在 SET NAMES 中写明文件的实际编码（如 gbk），或将该列改为 utf8mb4",
        ),
    ),
    "character": (
        Text("MySQL cannot keep a four-byte character here", "MySQL 无法在此处保留四字节字符"),
        Text(
            "remove that character from the comment, default or ENUM label", "请从注释、默认值或 ENUM 选项中删除该字符"
        ),
    ),
    "utf16": (
        Text(
            "the file was converted to UTF-16, as by PowerShell's >, which can damage text",
            "文件被转换成了 UTF-16（如经 PowerShell 的 >），文本可能已损坏",
        ),
        EXPORT_AGAIN,
    ),
    "duplicate": (
        Text("two rows have the same key", "两行的键相同"),
        Text(
            "remove one row or name the source's collation; to generate an id, write NULL instead of 0",
            "请删除其中一行或写明源库的排序规则；如需自动生成 id，请用 NULL 代替 0",
        ),
    ),
    "syntax": (
        Text("this is not SQL of MySQL 8.4", "不是 MySQL 8.4 的 SQL"),
        Text(
            "quote reserved words, put DELIMITER around routines, and replace client commands and MariaDB's extensions",
            "请给保留字加反引号，在存储过程前后加 DELIMITER，并替换客户端命令和 MariaDB 的扩展语法",
        ),
    ),
    "privilege": (
        Text("the application's account may not do this", "应用的账户无权执行"),
        Text(
            "remove what reaches the server, files or other databases; name the former database with USE",
            "请删除涉及服务器、文件或其他数据库的语句；原数据库名请用 USE 写明",
        ),
    ),
    "missing": (
        Text("it needs a table or routine that the dump lacks", "转储文件缺少所需的表或存储过程"),
        Text(
            "export all definitions (mysqldump --routines --databases NAME), or remove the reference",
            "请导出全部定义（mysqldump --routines --databases NAME），或删除该引用",
        ),
    ),
    "auto_increment": (
        Text(
            "InnoDB needs a key that begins with the AUTO_INCREMENT column", "InnoDB 需要以 AUTO_INCREMENT 列开头的索引"
        ),
        Text(
            "add a KEY on that column; new rows are then numbered across the table, not within each group",
            "请为该列添加 KEY；此后新行将全表统一编号，不再分组编号",
        ),
    ),
    "size": (
        Text("a row or key is too large for InnoDB", "行或索引超出 InnoDB 的大小限制"),
        Text(
            "use ROW_FORMAT=DYNAMIC, TEXT for long columns, or a shorter key",
            "请使用 ROW_FORMAT=DYNAMIC、将长列改为 TEXT 或缩短索引",
        ),
    ),
    "collation": (
        Text("a collation is unknown or conflicts with another", "排序规则未知或相互冲突"),
        Text("name a collation of MySQL 8.4 with COLLATE", "请用 COLLATE 指定 MySQL 8.4 的排序规则"),
    ),
    "foreign_key": (
        Text("a foreign key does not match its parent table", "外键与父表不匹配"),
        Text(
            "give both columns one type and an index; if the parent comes later, begin with SET FOREIGN_KEY_CHECKS=0;",
            "请使两列类型一致并建立索引；若父表在后，请在文件开头加 SET FOREIGN_KEY_CHECKS=0;",
        ),
    ),
    "engine": (
        Text("the table's engine cannot be converted", "无法转换该表的引擎"),
        Text("make it an InnoDB table or a view at the source", "请在源库将其改为 InnoDB 表或视图"),
    ),
    "time_zone": (
        Text("the time zone is unknown", "时区未知"),
        Text("write the time zone as an offset, such as '+08:00'", "请将时区写成偏移量，如 '+08:00'"),
    ),
    "key": (
        Text("replication needs a primary key, and none can be added", "复制需要主键，但无法自动添加"),
        Text(
            "add a primary key that includes any partitioning columns, or remove the partitions",
            "请添加主键（须包含分区列），或取消分区",
        ),
    ),
    "statement": (
        Text("MySQL 8.4 rejects the statement", "MySQL 8.4 拒绝该语句"),
        Text("correct the statement as MySQL's message says", "请按 MySQL 的提示更正该语句"),
    ),
    "truncated": (
        Text("the file is truncated, because its closing line is missing", "文件已被截断，缺少结束行"),
        Text(
            "copy or export the file again; if you know that it is complete, append that line",
            "请重新复制或导出；若确知文件完整，请在末尾补上该行",
        ),
    ),
    "unterminated": (
        Text("the file is truncated inside this statement", "文件在该语句中间被截断"),
        Text(
            "copy or export the file again; if you know that it is complete, add the missing quote or semicolon",
            "请重新复制或导出；若确知文件完整，请补上缺少的引号或分号",
        ),
    ),
    "long": (
        Text("the statement is too long to check", "语句过长，无法检查"),
        Text(
            "export with fewer rows in each INSERT, which must stay below 128 MiB",
            "请减少每条 INSERT 的行数后重新导出，每条须小于 128 MiB",
        ),
    ),
    "databases": (
        Text("the file holds several databases, or one of the server's own", "文件包含多个数据库或系统数据库"),
        EXPORT_AGAIN,
    ),
    "export": (Text("the export failed", "导出时出错"), EXPORT_AGAIN),
    "format": (Text("the file is not SQL for MySQL", "文件不是 MySQL 的 SQL"), EXPORT_AGAIN),
    "empty": (Text("the file holds no table", "文件中没有表"), EXPORT_AGAIN),
    "more": (
        Text("the rest was not checked", "其余部分未检查"),
        Text("load the corrected file to check the rest", "请载入更正后的文件以检查其余部分"),
    ),
}
"""The cause and the remedy of each kind of obstacle."""


def build_refusal(service: str, answer: str) -> InputInvalid:
    """Return the error for a host's JSON list of obstacles."""
    causes, remedies = [], []
    for kind, line, name, detail in json.loads(answer):
        cause, remedy = OBSTACLES.get(kind, OBSTACLES["statement"])
        causes.append(describe_obstacle(cause, line, detail, name))
        remedies.append(remedy)
    return build_obstacles_error(service, causes, remedies)
