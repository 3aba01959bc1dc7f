"""Dumps of each exporter on a real server: they load with their values, or are refused with their cause."""

import random
import time
from pathlib import Path

import pytest

from operations.restore.mysql_dumps import FINDINGS, OBSTACLES
from tests.playbooks.host.mysql.dump_server import DumpServer, run_dump_server
from tests.playbooks.host.mysql.test_dump_statements import TRAPS

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

EXPORTS = Path(__file__).with_name("exports")
TABLE = "CREATE TABLE t (id int PRIMARY KEY, v varchar(20));\n"
READ, WINDOWS = "SELECT v FROM t ORDER BY id", ["窗口一", "b"]
READ_KEY = """SELECT column_name FROM information_schema.statistics
    WHERE table_schema = 'shop' AND index_name = 'PRIMARY' ORDER BY table_name, seq_in_index"""
WORDS = ["mode STRICT_TRANS_TABLES,NO_AUTO_CREATE_USER and DEFINER=`a`@`b` end"]
LOADED_EXPORTS = {
    "timestamp": ("SELECT CONCAT(filed) FROM t", ["2026-03-31 17:30:00"]),
    "57-collation": ("SELECT id FROM t WHERE v IN ('A100', '一厂（东）')", [1, 2]),
    "57-unique": ("SELECT COUNT(*) FROM t", [2]),
    "db-collation": ("SELECT id FROM t WHERE v = 'aB3x'", [1]),
    "routine-collation": ("SELECT find_id('a')", [1]),
    "pma-text-default": (f"INSERT INTO t () VALUES (); {READ}", ["a", ""]),
    "pma-utf8": (READ, ["𠮷祥路 5 号"]),
    "heidi-text": (READ, WORDS),
    "yog-text": (READ, WORDS),
    "multiline-text": (READ, ["Form 7\nUSE BLACK INK ONLY\nSign below"]),
    "id-zero": ("SELECT id FROM t", [0, 1]),
    "invalid-date": ("SELECT CONCAT(d) FROM t", ["1961-02-30"]),
    "auto-unique": (READ_KEY, ["id"]),
    "float-zero-date": ("SELECT fee, CONCAT(DEFAULT(d)) FROM t", [2.5, "0000-00-00 00:00:00"]),
    "partition": (f"INSERT INTO t VALUES (1, 'a'); {READ_KEY}", ["govcloud_row_id", "id"]),
    "trigger-old-name": ("INSERT INTO t VALUES (3, 'c'); SELECT v FROM history", ["c"]),
    "dbeaver-qualified": (READ, ["a"]),
    "drop-database": (READ, WINDOWS),
    "lower-use": (READ, WINDOWS),
    "navicat-fixed": (READ, ["a"]),
    "navicat-view": ("SELECT * FROM w", [1, 2]),
    "warning-line": (READ, WINDOWS),
    "zero-date-navicat": ("SELECT CONCAT(d) FROM t", ["0000-00-00 00:00:00"]),
    "enum-empty": (READ, ["open", ""]),
    "fk": ("SELECT referenced_table_name FROM information_schema.referential_constraints", ["area"]),
}
REFUSED_EXPORTS = {
    "pma-gbk": ("encoding", "t"),
    "navicat-cut": ("truncated", ""),
    "pma-cut": ("truncated", ""),
    "no-routines": ("missing", "tr"),
    "myisam-second-auto": ("auto_increment", "t"),
}
LOADED = {
    "gbk": (f"SET NAMES gbk;{TABLE}INSERT INTO t VALUES (1,'乗'),(2,';乣');".encode("gbk"), READ, ["乗", ";乣"]),
    "utf-16": (f"use a\r\n{TABLE}INSERT t VALUES (1,'𠮷\r\n');\r\n".encode("utf-16"), READ, ["𠮷\r\n"]),
    "restored mode": (
        rf"""{TABLE}SET @m = @@sql_mode, sql_mode = 'NO_BACKSLASH_ESCAPES,ANSI'; INSERT INTO "t" VALUES (1,'c:\');
        SET sql_mode = @m; INSERT INTO t VALUES (2,"\";");""",
        *(READ, ["c:\\", '";']),
    ),
    "table named user": (
        """CREATE TABLE user (id int); INSERT INTO user VALUES (1); TRUNCATE user;
        SET autocommit = 0; LOCK TABLES user WRITE; INSERT INTO user VALUES (2); UNLOCK TABLES;""",
        "SELECT * FROM user",
        [2],
    ),
    "restored zone": (
        """CREATE TABLE t (v timestamp); SET @z = @@time_zone, time_zone = '+00:00'; INSERT INTO t VALUES ('2020-01-01');
        SET time_zone = @z; INSERT INTO t VALUES ('2020-01-01');""",
        *("SELECT HOUR(v) FROM t", [8, 0]),
    ),
    "raw blob": (
        b"CREATE TABLE t (id int, v blob); INSERT INTO t VALUES (1,'\xff\xe4\\'\\0');",
        READ,
        [b"\xff\xe4'\0"],
    ),
    "mariadb": (
        """/*M!999999\\- enable the sandbox mode */
        CREATE TABLE t (id int, g int AS (id * 2) STORED, v text DEFAULT 'ENGINE=Aria', d date DEFAULT curdate(),
        e date DEFAULT current_timestamp(), s timestamp(3) DEFAULT current_timestamp(3), text int DEFAULT 4)
        ENGINE=Aria COLLATE=utf8mb4_uca1400_ai_ci PAGE_CHECKSUM=1 ROW_FORMAT=PAGE TRANSACTIONAL=1;
        INSERT INTO t VALUES (1,2,'),(',NULL,NULL,NULL,1); INSERT INTO t (g, id) VALUES (4,2);""",
        *("SELECT g, v, d IS NULL, v = '),( ' FROM t", [2, "),(", 1, 1, 4, "ENGINE=Aria", 0, 0]),
    ),
    "columns named like options": (
        """CREATE TABLE t (engine char(9) DEFAULT 'MyISAM', definer text, directory int, tablespace int);
        INSERT INTO t () VALUES (); UPDATE t SET engine = 'Aria', definer = 'a', directory = 1 WHERE engine = 'MyISAM';""",
        *("SELECT * FROM t", ["Aria", "a", 1, None]),
    ),
    "table named like its database": (
        f"""USE t; {TABLE} INSERT INTO t.t VALUES (1,'t.t'); INSERT INTO t.t SELECT 2, t.v FROM t.t;
        CREATE VIEW a AS SELECT * FROM b; CREATE VIEW t.b AS SELECT t.id, t.t.v FROM t.t;""",
        *("SELECT * FROM a", [1, "t.t", 2, "t.t"]),
    ),
    "routine before its table": (
        """DELIMITER $$\nDROP FUNCTION IF EXISTS f; CREATE DEFINER=root@localhost FUNCTION f(x char(9)) RETURNS int BEGIN
        RETURN (SELECT COUNT(*) FROM t WHERE v = x AND v = '𠮷%'); END$$\nDELIMITER ;
        CREATE TABLE t (v char(9)) COLLATE utf8mb4_unicode_ci; INSERT INTO t VALUES ('𠮷%');""",
        *("SELECT f('𠮷%')", [1]),
    ),
    "collations of 5.7": (
        """-- Server version 5.7.44\nCREATE TABLE t (a text CHARACTER SET utf8mb4, b text CHARSET utf8mb4 NULL COLLATE utf8mb4_bin,
        c text CHARSET utf8mb4 BINARY, d text) COLLATE utf8mb4_unicode_ci, CHARSET utf8mb4; INSERT INTO t () VALUES ();
        CREATE VIEW w AS SELECT CAST(a AS char CHARSET utf8mb4) FROM t WHERE a = convert(d using utf8mb4);
        CREATE FUNCTION f(x text CHARSET utf8mb4) RETURNS text CHARSET utf8mb4 RETURN x;""",
        "SELECT COLLATION(a), COLLATION(b), COLLATION(c), COLLATION(d), COLLATION(f('')) FROM t",
        [f"utf8mb4_{one}" for one in ("general_ci", "bin", "bin", "unicode_ci", "general_ci")],
    ),
    "built-in functions": (
        f"""{TABLE}DELIMITER //\nCREATE TRIGGER a BEFORE INSERT ON t FOR EACH ROW BEGIN DECLARE n decimal(9, 2);
        SELECT COUNT(*) + IFNULL(MAX(id), 0), GROUP_CONCAT(TRIM('a' FROM t.v)) INTO n, @x FROM t WHERE id IN (SELECT SUM(1));
        SET @d = DATE_ADD(NOW(), INTERVAL EXTRACT(DAY FROM CURDATE()) DAY), NEW.v = CONCAT(SUBSTRING('ab' FROM NEW.id), CAST(n AS char(9)));
        END//\nDELIMITER ;\nSELECT 'done';""",
        *(f"INSERT INTO t VALUES (2, ''); {READ}", ["b0.00"]),
    ),
}
HEIDI = "-- HeidiSQL Version: 12\n/*!40014 SET @OLD_FOREIGN_KEY_CHECKS=@@FOREIGN_KEY_CHECKS, FOREIGN_KEY_CHECKS=0 */;\n"
REFUSED = {
    "unknown enum": ("CREATE TABLE t (v enum('a'));\nINSERT INTO t VALUES (''),\n('b');", "value", 3),
    "rounded": ("SET sql_notes = 0; CREATE TABLE t (v decimal(3,1));\nINSERT INTO t VALUES (1.25);", "value", 2),
    "narrowed": (f"{TABLE}INSERT INTO t VALUES (1,'abc');\nALTER TABLE t MODIFY v char(1);", "value", 3),
    "ignored": (f"{TABLE}INSERT IGNORE INTO t VALUES (1,'a'),(1,'b');", "duplicate", 2),
    "narrow column": ("CREATE TABLE t (v text) CHARSET utf8;\nINSERT INTO t VALUES ('𠮷');", "encoding", 2),
    "narrow connection": (
        f"SET collation_connection = latin1_bin;{TABLE}INSERT INTO t VALUES (1,'民');",
        "encoding",
        2,
    ),
    "gbk comment": ("CREATE TABLE t (v int COMMENT '民政局');".encode("gbk"), "encoding", 1),
    "gbk json": ("CREATE TABLE t (v json);\nINSERT INTO t VALUES ('\"民政局\"');".encode("gbk"), "encoding", 2),
    "rare default": ("CREATE TABLE t (v text DEFAULT '𠮷');", "character", 1),
    "gbk enum": ("CREATE TABLE t (v enum('民政局'));".encode("gbk"), "encoding", 1),
    "gbk backslash": (f"{TABLE}INSERT INTO t VALUES (1,'乗');".encode("gbk"), "encoding", 2),
    "utf-8 as gbk": (f"SET NAMES gbk;{TABLE}INSERT INTO t VALUES (1,'泉州');", "encoding", 2),
    "powershell": (f"-- MySQL dump 10\n{TABLE}INSERT INTO t VALUES (1,'娉夊窞');".encode("utf-16"), "utf16", 3),
    "cut utf-16": (TABLE.encode("utf-16")[:-1], "encoding", 0),
    "cut after a row": (f"{TABLE}INSERT INTO t VALUES (1,'a')", "unterminated", 2),
    "open transaction": (f"{TABLE}SET autocommit = 0; INSERT INTO t VALUES (1,'a');", "truncated", 2),
    "failed export": (f"{TABLE}mysqldump: Error 2013: Lost connection\n", "export", 2),
    "two databases": (f"USE a;{TABLE}USE b;{TABLE}", "databases", 2),
    "all databases": (f"CREATE DATABASE mysql; USE mysql;{TABLE}", "databases", 1),
    "other database": (f"{TABLE}INSERT INTO t SELECT 1, user FROM mysql.user LIMIT 1;", "privilege", 2),
    "local file": (f"{TABLE}LOAD DATA LOCAL INFILE 'rows.csv' INTO TABLE t;", "privilege", 2),
    "client command": (f"{TABLE}source more.sql;", "syntax", 2),
    "foreign trigger": (f"{TABLE}CREATE TRIGGER a AFTER INSERT ON t FOR EACH ROW DELETE FROM b.c;", "missing", 2),
    "broken view": (f"{TABLE}CREATE VIEW w AS SELECT * FROM gone;", "missing", 2),
    "nullable partitions": ("CREATE TABLE t (v int) PARTITION BY HASH (v);", "key", 1),
    "engine": ("CREATE TABLE t (v int) ENGINE=BLACKHOLE;", "engine", 1),
    "archive": (b"Rar!\x1a\x07\0;", "format", 1),
    "pg_dump": ("--\n-- PostgreSQL database dump\n", "format", 2),
    "empty": ("", "empty", 0),
}


@pytest.fixture(scope="module")
def server():
    with run_dump_server() as running:
        yield running


def read_export(name: str) -> bytes:
    return (EXPORTS / f"{name}.sql").read_bytes()


@pytest.mark.parametrize("name", [*LOADED_EXPORTS, *LOADED])
def test_a_dump_loads_with_its_values(server: DumpServer, name) -> None:
    """The controller has a text for each finding."""
    dump, query, values = LOADED.get(name) or (read_export(name), *LOADED_EXPORTS[name])

    assert set(server.load(dump)) <= set(FINDINGS) - {"incomplete"}
    assert [value for row in server.query(query) for value in row] == values


@pytest.mark.parametrize("name", REFUSED_EXPORTS)
def test_a_damaged_export_is_refused_with_its_object(server: DumpServer, name) -> None:
    """MySQL's own client loads each of them without an error."""
    assert [(one.kind, one.name) for one in server.list_obstacles(read_export(name))] == [REFUSED_EXPORTS[name]]


@pytest.mark.parametrize("name", REFUSED)
def test_a_dump_is_refused_with_its_cause_and_line(server: DumpServer, name) -> None:
    """The controller has a remedy for each cause."""
    dump, kind, line = REFUSED[name]

    assert [one[:2] for one in server.list_obstacles(dump)] == [(kind, line)]
    assert kind in OBSTACLES


def test_all_obstacles_are_named_without_their_consequences(server: DumpServer) -> None:
    """The rows and the view of a table that failed are not reported too. The list has a limit."""
    dump = f"""CREATE TABLE a (id int,\nrank int);\nINSERT INTO a VALUES (1, 1); CREATE VIEW w AS SELECT * FROM a;
    {TABLE}INSERT INTO t VALUES\n(1,'a'),\n('x','b');\nINSERT INTO t VALUES (2"""

    found = [one[:3] for one in server.list_obstacles(dump)]

    assert found == [("syntax", 2, "a"), ("value", 7, "t"), ("unterminated", 8, "t")]
    assert [one.kind for one in server.list_obstacles("nonsense;" * 99)] == ["syntax"] * 20 + ["more"]


def test_assumptions_and_omissions_are_reported(server: DumpServer) -> None:
    """A file that declares its encoding and time zone, and has its last line, needs none of these assumptions."""
    script = """CREATE USER b IDENTIFIED BY 'secret'; GRANT ALL ON *.* TO b; SET GLOBAL max_connections = 1;
    CREATE TABLE t (v text) CHARSET utf8mb4 ENGINE MyISAM; INSERT INTO t VALUES ('民');
    CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DELETE FROM t; CREATE PROCEDURE p() CALL gone();"""

    assert server.load(script) == {
        "skipped": ["CREATE USER", "GRANT", "SET GLOBAL"],
        "default_collation": ["utf8mb4_0900_ai_ci"],
        "assumed_encoding": ["utf8mb4"],
        "time_zone": ["+08:00"],
        "unchecked_end": ["3"],
        "engine": ["t"],
        "key": ["t"],
        "event": ["e"],
        "incomplete": ["p (gone)"],
    }
    assert set(server.load(read_export("57-unique"))) == {"default_collation", "database_collation"}


@pytest.mark.parametrize("name", ["57-unique", "timestamp", "pma-utf8", "heidi"])
def test_an_export_without_its_last_line_is_truncated(server: DumpServer, name) -> None:
    """With that line, its end counts as checked."""
    heidi = f"{HEIDI}{TABLE}/*!40014 SET FOREIGN_KEY_CHECKS=IFNULL(@OLD_FOREIGN_KEY_CHECKS, 1) */;".encode()
    dump = heidi if name == "heidi" else read_export(name).rstrip()

    assert "unchecked_end" not in server.load(dump)
    assert [one.kind for one in server.list_obstacles(dump.rpartition(b"\n")[0])] == ["truncated"]


@pytest.mark.parametrize("options", ["--databases", "--default-character-set=gbk", "--compact --skip-extended-insert"])
def test_random_values_survive_the_real_mysqldump(server: DumpServer, options) -> None:
    """The BLOBs are written as raw bytes, which are not valid in the file's encoding."""
    rng = random.Random(options)
    rows = [(n, "".join(rng.choices(TRAPS, k=9)), bytes(rng.choices(b"\0\\'`;\x81\xe4\xffa", k=9))) for n in range(200)]
    server.load("""CREATE TABLE t (id int PRIMARY KEY, v text, b blob); CREATE VIEW w AS SELECT * FROM t;
        CREATE TRIGGER a BEFORE UPDATE ON t FOR EACH ROW SET NEW.v = f(); CREATE FUNCTION f() RETURNS text RETURN '民;';""")
    server.root.run(
        f"INSERT INTO shop.t VALUES {','.join(['(%s,%s,UNHEX(%s))'] * 200)}",
        *(x for n, v, b in rows for x in (n, v, b.hex())),
    )

    server.load(server.run_client("mysqldump", "--routines", *options.split(), "shop"))

    assert server.query("SELECT * FROM w ORDER BY id") == rows
    assert server.query("UPDATE t SET b = ''; SELECT DISTINCT v FROM t") == [("民;",)]


@pytest.mark.bench
@pytest.mark.parametrize(("statements", "rows"), [(20, 8000), (30_000, 1)])
def test_the_trial_is_about_as_fast_as_the_client(server: DumpServer, statements, rows) -> None:
    """The client gets the same server, with its redo log. mysqldump writes many rows per statement, and Navicat one."""
    row = "({0},'泉州市丰泽区东海街道 {0} 号','it\\'s a remark of ordinary length','2026-03-01 09:00:00',{0}.25)"
    lines = [
        "SET NAMES utf8mb4",
        "CREATE TABLE t (id int PRIMARY KEY, a varchar(99), b text, c datetime, d decimal(12,2), KEY (a))",
    ]
    lines += [
        f"INSERT INTO `t` VALUES {','.join(map(row.format, range(n * rows, (n + 1) * rows)))}"
        for n in range(statements)
    ]
    dump, began = ";\n".join([*lines, ""]).encode(), time.monotonic()
    server.load(dump)
    own = time.monotonic() - began
    server.query("DROP TABLE t; ALTER INSTANCE ENABLE INNODB REDO_LOG")
    began = time.monotonic()
    server.run_client("mysql", "shop", stdin=dump)
    client = time.monotonic() - began

    print(f"{len(dump) >> 20} MiB: {own:.1f} s, and {client:.1f} s with the client")
    assert own < 1.25 * client
