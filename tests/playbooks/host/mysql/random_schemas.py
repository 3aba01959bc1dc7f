"""Random tables with awkward names and values, and queries that read a database without any of govcloud's code."""

import random
from typing import Any

from tests.playbooks.host.mysql.mysql_host import MysqlHost

LENIENT = "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES'"
TEXTS = (
    *("", " ", "A100 ", "NULL", "民政局", "a'b\"c`", "\\", "\\N", "\0\x1a\t", "%s", "J00", "'),('", "/*!50003 x */"),
    *("\nUSE BLACK INK ONLY\r\n", "DEFINER=`a`@`b`", "NO_AUTO_CREATE_USER", ";\nDELIMITER ;;\n", "-- Dump completed"),
)
STRINGS = tuple(f"_utf8mb4 x'{text.encode().hex()}'" for text in TEXTS)
BYTES = ("x''", "x'00'", "x'ff5c27'", "x'0a0d1a'", "x'bf27'", "x'2020'")
DATES = ("'0000-00-00'", "'1961-02-30'", "'2020-00-00'", "'1000-01-01'", "'9999-12-31'")
VALUES = {
    "tinyint(1)": ("-128", "0", "127"),
    "int(6) zerofill": ("0", "42", "4294967295"),
    "bigint": ("-9223372036854775808", "9007199254740993"),
    "bigint unsigned": ("18446744073709551615",),
    "decimal(65, 30)": (f"-{'9' * 35}.{'9' * 30}", "1e-30", "0"),
    "float": ("0.1", "-1e38", "1e-37"),
    "float(9, 2)": ("1234.56", "-0.01"),
    "double": ("0.1e0 + 0.2e0", "-1.7976931348623157e308", "-2.2250738585072014e-308", "5e-324", "-1e-9 / 7"),
    "bit(1)": ("0", "1"),
    "bit(64)": ("18446744073709551615", "39", "92"),
    "year": ("0", "1901", "2155"),
    "date DEFAULT '0000-00-00'": DATES,
    "datetime(6)": (*DATES, "'2024-02-29 23:59:59.999999'"),
    "timestamp(3) NULL DEFAULT '2001-01-01'": ("0", "'1970-01-01 08:00:01'", "'2038-01-19 11:14:07.999'"),
    "time(6)": ("'-838:59:59'", "'-00:00:00.000001'"),
    "enum('2', '1', '男', 'a''b')": ("'no member'", "'1'", "'2'", "'男'", "'a''b'"),
    "set('4', '1', '乙')": ("''", "'1'", "'4,乙'"),
    "char(30)": STRINGS,
    "varchar(30) COLLATE utf8mb4_general_ci DEFAULT 'a;\\\\' COMMENT '说明; USE x'": (*STRINGS, "'𠮷😀'"),
    "varchar(30) CHARACTER SET gbk": (*STRINGS, "x'955c'"),
    "varchar(30) CHARACTER SET latin1": ("x'e6b389'", "x'818d'"),
    "varchar(30) CHARACTER SET utf16": (*STRINGS, "'𠮷'"),
    "text CHARACTER SET utf8mb3": STRINGS,
    "longtext": (*STRINGS, "REPEAT('泉''', 20000)"),
    "binary(4)": BYTES,
    "varbinary(9)": BYTES,
    "mediumblob": BYTES,
    "json": ("'null'", "'[1.0, 18446744073709551615, {}]'", *(f"JSON_OBJECT({one}, {one})" for one in STRINGS)),
    "geometry": ("POINT(0.1, -39)", "ST_GeomFromText('LINESTRING(24 118, 25 119)', 4326)"),
    "int INVISIBLE": ("7",),
}
UNDUMPABLE = {
    "float": ("1234567", "3.4028234e38", "1e-45", "RAND(1)"),
    "double": ("'-0'",),
    "varchar(30) CHARACTER SET gbk": ("x'aaa1'",),
    "json": (
        "JSON_OBJECT('费', 1.10, 'sum', 12345678901234567890.12, '', JSON_ARRAY(NULL, TRUE, '𠮷', 1e300, -7))",
        f"JSON_ARRAY({', '.join(f'RAND({n}) * 1e{n - 20}' for n in range(40))})",
        "CAST(2.50 AS JSON)",
    ),
}
"""Values that mysqldump itself changes, but a backup must not."""
NAMES = ("t", "Order", "select ", "案 卷", "a``b", "50%s", "x;'y", "a.b-", "--")
KEYS = ("id int AUTO_INCREMENT PRIMARY KEY", "id int PRIMARY KEY", "id int", "id int NOT NULL UNIQUE")
OPTIONS = ("", "COLLATE utf8mb4_unicode_ci", "CHARSET gb18030", "ROW_FORMAT COMPACT", "COMMENT 'ENGINE=MyISAM'")
FIXED = (
    "ALTER DATABASE COLLATE utf8mb4_general_ci",
    "CREATE FUNCTION is_a(one char(1)) RETURNS int DETERMINISTIC RETURN one = 'A'",
    "ALTER DATABASE COLLATE utf8mb4_bin",
    """CREATE TABLE paid (id int PRIMARY KEY, at timestamp, fee float, since date DEFAULT '0000-00-00', code char(1),
        day date AS (DATE(at)) STORED, twice double AS (fee * 2), KEY (code), KEY (twice), CHECK (id < 9))""",
    "INSERT INTO paid (id, at, fee, code) VALUES (1, '2026-01-01 00:30', 0.1, 'a')",
    "CREATE TABLE child (id int PRIMARY KEY, code char(1), FOREIGN KEY (code) REFERENCES paid (code))",
    "INSERT INTO child VALUES (1, 'a')",
    "CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2",
    "INSERT INTO parts VALUES (1), (2)",
    "SET collation_connection = utf8mb4_unicode_ci",
    "CREATE TRIGGER z BEFORE INSERT ON parts FOR EACH ROW SET NEW.id = NEW.id + 1",
    "CREATE TRIGGER a BEFORE INSERT ON parts FOR EACH ROW BEGIN SET @note = '甲;'; SET NEW.id = NEW.id * 2; END",
    "CREATE VIEW inner_view AS SELECT id, is_a(code) AS found, '甲' AS word FROM paid",
    "CREATE VIEW a_view AS SELECT * FROM inner_view",
)
READ_DEFINITIONS = (
    "SELECT default_collation_name FROM information_schema.schemata WHERE schema_name = DATABASE()",
    """SELECT routine_name, routine_definition, sql_mode, collation_connection, database_collation
        FROM information_schema.routines WHERE routine_schema = DATABASE()""",
    """SELECT trigger_name, action_order, action_statement, sql_mode, collation_connection, database_collation
        FROM information_schema.triggers WHERE trigger_schema = DATABASE()""",
    """SELECT table_name, table_collation, create_options, table_comment FROM information_schema.tables
        WHERE table_schema = DATABASE()""",
    """SELECT table_name, index_name, column_name, non_unique FROM information_schema.statistics
        WHERE table_schema = DATABASE()""",
    """SELECT table_name, constraint_name, constraint_type FROM information_schema.table_constraints
        WHERE table_schema = DATABASE()""",
    """SELECT table_name, referenced_table_name, unique_constraint_schema = DATABASE()
        FROM information_schema.referential_constraints WHERE constraint_schema = DATABASE()""",
)


def generate_schema(seed: int, tables: int) -> tuple[list[str], list[str]]:
    """Return the statements that create and fill a database with every value, and those that add UNDUMPABLE ones."""
    dice, first, later = random.Random(seed), [LENIENT, *FIXED], [LENIENT]
    shuffled = dice.sample(list(VALUES), len(VALUES))
    for number in range(tables):
        table, kinds = f"`{NAMES[number % len(NAMES)]}{number}`", shuffled[number::tables]
        kinds += dice.choices(shuffled, k=dice.randint(1, 5))
        columns = {f"`{dice.choice(NAMES)}{index}`": kind for index, kind in enumerate(kinds)}
        definitions = ", ".join(f"{name} {kind}" for name, kind in columns.items())
        first.append(f"CREATE TABLE {table} ({KEYS[number % len(KEYS)]}, {definitions}) {dice.choice(OPTIONS)}")
        for statements, values, start in ((first, VALUES, 0), (later, VALUES | UNDUMPABLE, 100)):
            pools = [dice.sample(["NULL", "DEFAULT", *values[kind]], len(values[kind]) + 2) for kind in kinds]
            rows = (
                f"({start + row}, {', '.join(pool[row % len(pool)] for pool in pools)})"
                for row in range(max(map(len, pools)))
            )
            statements.append(f"INSERT INTO {table} (id, {', '.join(columns)}) VALUES {', '.join(rows)}")
    return first, later


def read_database(mysql: MysqlHost, database: str) -> dict[Any, Any]:
    """Return a database's definitions, and each column's values as the bytes that its application receives."""
    with mysql.connect(database, use_unicode=False) as connection, connection.cursor() as cursor:

        def read(query: str) -> list[Any]:
            cursor.execute(query)
            return sorted(cursor.fetchall(), key=repr)

        connection.decoders = {}
        read("SET character_set_results = binary")
        found: dict[Any, Any] = {query: read(query) for query in READ_DEFINITIONS}
        for table, column, kind, *rest in read(
            """SELECT table_name, column_name, column_type, ordinal_position, collation_name, column_default, extra,
            is_nullable, column_comment FROM information_schema.columns WHERE table_schema = DATABASE()"""
        ):
            source, name = (f"`{one.decode().replace('`', '``')}`" for one in (table, column))
            number = f", {name} * 1e0" if kind.startswith((b"float", b"enum")) else ""
            found[source, name] = (kind, rest, read(f"SELECT id, {name}{number} FROM {source}"))
        return found
