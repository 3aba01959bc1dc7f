"""The actions of `govcloud-mysql` on a real server. They share one module, because each module starts its own."""

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymysql
import pytest
from pymysql.constants import ER

from playbooks.host.mysql import scratch
from playbooks.host.mysql.settings import DIVERGED, PROGRAM, SETTINGS, SOCKET, ToolFailed
from playbooks.host.mysql.tables import PROGRAMS
from playbooks.host.paths import PROGRAM_FOLDER
from tests.playbooks.host.local_hosts import wait_for
from tests.playbooks.host.mysql.mysql_host import NEIGHBOUR, SHOP, MysqlHost
from tests.playbooks.host.mysql.random_schemas import generate_schema, read_database

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

ACCOUNT_LOCKED, INSECURE_TRANSPORT = 3118, 3159
NOTES = ("CREATE TABLE notes (id int PRIMARY KEY)", "INSERT INTO notes VALUES (1)")
READ_NOTES = "SELECT id FROM notes ORDER BY id"
SHOP_CONTENT = (
    *NOTES,
    "CREATE TABLE orders (id int PRIMARY KEY, buyer text, scan blob, details json, paid timestamp(6), due decimal(30, 9))",
    "CREATE TABLE items (id int PRIMARY KEY, parent int, FOREIGN KEY (parent) REFERENCES orders (id))",
    "CREATE TABLE fees (id int PRIMARY KEY, amount float)",
    "CREATE TABLE keyless (line text)",
    "CREATE TRIGGER doubled BEFORE INSERT ON fees FOR EACH ROW SET NEW.id = 2 * NEW.id",
    "CREATE VIEW buyers AS SELECT buyer FROM orders",
    "CREATE FUNCTION count_items() RETURNS int READS SQL DATA RETURN (SELECT COUNT(*) FROM items)",
    r"""INSERT INTO orders VALUES (2, '', NULL, NULL, NULL, NULL),
        (1, '泉州𠮷 ''a'' \\ \n', x'00ff5c27', '{"市": [1, null]}', '2024-02-29 23:59:59.000001', 12345678901234567890.000000001)""",
    "INSERT INTO items VALUES (1, 1)",
    "INSERT INTO keyless VALUES ('twice'), ('twice')",
    "INSERT INTO fees VALUES (1, 1234567)",
)
READ_FEES = "SELECT id, amount + 0e0 FROM fees ORDER BY id"
READ_SHOP = (
    *(f"SELECT * FROM {name} ORDER BY 1" for name in ("notes", "orders", "items", "keyless", "buyers")),
    *(READ_FEES, "SELECT count_items()", "SHOW FULL TABLES"),
)
OLD_DUMP = """-- MySQL dump 10.13  Distrib 5.7.44, for Linux (x86_64)
/*!40101 SET NAMES gbk */;
/*!40103 SET TIME_ZONE='+00:00' */;
/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */;
USE `old`;
CREATE TABLE `visits` (
  `city` varchar(20),
  `at` timestamp NULL
) ENGINE=MyISAM DEFAULT CHARSET=gbk;
INSERT INTO `visits` VALUES ('泉州','1970-01-02 00:00:00');
DELIMITER ;;
/*!50003 CREATE*/ /*!50017 DEFINER=`root`@`localhost`*/ /*!50003 TRIGGER mark BEFORE INSERT ON visits FOR EACH ROW SET NEW.city = CONCAT(NEW.city, '!') */;;
DELIMITER ;
-- Dump completed on 2024-01-01
""".encode("gbk")
SAVE_TRANSACTIONS = f"""
import json, sys
sys.path.insert(0, "{PROGRAM_FOLDER}")
from playbooks.host.mysql import diverged, group, gtids, member, server, settings
live = server.Server()
own = group.MemberStatus("own", **member.read_server(live, settings.load_settings())[0])
primary = group.MemberStatus("primary", group=gtids.create_group_name(own.executed), transactions=sys.argv[1])
diverged.save_transactions(live, own, primary)
print(json.dumps(diverged.list_unreviewed()))
"""
KILL_PUT_BACK = """
run = server.Server.run
def run_and_die(self, statement, *values):
    rows = run(self, statement, *values)
    if {word!r} in str(statement):
        os.write(1, b"killed")
        os.kill(os.getpid(), 9)
    return rows
server.Server.run = run_and_die
restore.put_back(own, {database!r})
"""
KILL_DOWNLOAD = """
import json, select, signal, subprocess
compare = "from playbooks.host.mysql.restore import *; from playbooks.host.mysql.settings import load_settings as own"
command = subprocess.Popen(["python3", "-c", f"{compare}; compare(own(), {time.time()}, [])"], cwd=sys.path[0])
while not (found := subprocess.run(["pgrep", f"-P{command.pid}", "-f", "^restic.* restore "], stdout=-1).stdout):
    assert command.poll() is None
restic = os.pidfd_open(int(found))
signal.pidfd_send_signal(restic, signal.SIGSTOP)  # so that it cannot end by finishing
restore.scratch.CLAIM_WAIT_S = 1
try:
    restore.compare(own, time.time(), [])
except settings.ToolFailed as error:
    print(error.code)
restore.scratch.expire_scratch()
print(restore.scratch.FOLDER.exists())
command.kill()
command.wait()
print("ended" if select.select([restic], [], [], 60)[0] else "orphaned")
restore.scratch.expire_scratch()
print(restore.scratch.FOLDER.exists())
"""
PUT_BACK_IN_PARTS = """
import json, threading
from playbooks.host.mysql import restore_calls, rows, workers
rows.PART_BYTES, workers.LAG_CHECK_S, workers.MAX_LAG_S = 4096, 0, {max_lag}
run, both, writing, seen = server.Server.run, threading.Event(), [], []
def run_together(self, statement, *values):
    if isinstance(statement, bytes):
        writing.append(self)
        both.set() if len(writing) > 1 else both.wait(0.05 if workers.MAX_LAG_S < 0 else 60)
        seen.append(vars(restore_calls.measure_progress()))
        writing.remove(self)
    return run(self, statement, *values)
server.Server.run = run_together
restore.put_back(own, {database!r})
print(json.dumps([both.is_set(), seen]))
"""
DROP_CONNECTION = f"""
import threading
from playbooks.host import calls
from playbooks.host.mysql.restore_calls import PutBackDatabase
(reader, writer), run, output = os.pipe(), server.Server.run, os.dup(1)
os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
def run_for_ever(self, statement, *values):
    if isinstance(statement, bytes):
        os.write(output, b"dropped")
        threading.Timer(0.5, os.close, [writer]).start()
        run(self, "DO BENCHMARK(1e12, SHA1(RAND()))")
    return run(self, statement, *values)
server.Server.run = run_for_ever
calls.answer(PutBackDatabase("{SHOP}"), os.fdopen(reader, "rb"))
"""
READ_LEFTOVERS = "SHOW DATABASES WHERE `Database` IN ('govcloud_loading', 'govcloud_swap')"


def read_error_number(mysql: MysqlHost, account: str, statement: str = "SELECT 1", **changed) -> int:
    with pytest.raises(pymysql.Error) as refused:
        mysql.query(account, statement, **changed)
    return refused.value.args[0]


def read_failure_code(mysql: MysqlHost, action: str, **options) -> str:
    with pytest.raises(ToolFailed) as failed:
        mysql.run_action(action, **options)
    return failed.value.code


def list_differing_tables(result, database: str) -> set[str]:
    restored, live = result["restored"][database], result["live"][database]
    return {name for name in {*restored, *live} if restored.get(name) != live.get(name)}


def test_an_account_reaches_only_its_own_database(mysql: MysqlHost) -> None:
    """The neighbour's name differs only where this one has an underscore."""
    for account in (SHOP, NEIGHBOUR):
        assert mysql.query(account, *NOTES, READ_NOTES) == [(1,)]
    refusals = {
        f"SELECT * FROM {NEIGHBOUR}.notes": ER.TABLEACCESS_DENIED_ERROR,
        f"DROP DATABASE {NEIGHBOUR}": ER.DBACCESS_DENIED_ERROR,
        "SELECT user FROM mysql.user": ER.TABLEACCESS_DENIED_ERROR,
        "SET sql_log_bin = OFF": ER.SPECIFIC_ACCESS_DENIED_ERROR,
        "CREATE EVENT tick ON SCHEDULE EVERY 1 DAY DO SELECT 1": ER.DBACCESS_DENIED_ERROR,
    }

    assert {statement: read_error_number(mysql, SHOP, statement) for statement in refusals} == refusals


def test_a_login_needs_tls_and_the_account_s_own_password(mysql: MysqlHost) -> None:
    """The account root has no password, so it must not exist on the network."""
    assert mysql.query(SHOP, "SELECT CURRENT_USER()") == [(f"{SHOP}@%",)]

    assert read_error_number(mysql, SHOP, ssl=None, ssl_disabled=True) in {INSECURE_TRANSPORT, ER.ACCESS_DENIED_ERROR}
    assert read_error_number(mysql, SHOP, user=NEIGHBOUR, database=None) == ER.ACCESS_DENIED_ERROR
    # For an unknown account, the server picks an authentication plugin at random, and 8.4 does not load all of them.
    plugin_not_loaded = 1524
    as_root = read_error_number(mysql, SHOP, user="root", password="", bind_address="127.0.0.1")
    assert as_root in {ER.ACCESS_DENIED_ERROR, plugin_not_loaded}


def test_changed_settings_rotate_a_password_and_lock_an_undeclared_account(mysql: MysqlHost) -> None:
    """A database that is declared again still has its data, and unchanged settings change nothing."""
    mysql.query(NEIGHBOUR, *NOTES)
    file = mysql.host.locate_file(SETTINGS)
    settings = json.loads(original := file.read_text())
    settings["passwords"][SHOP] = "rotated"
    settings["databases"] = [one for one in settings["databases"] if one["name"] != NEIGHBOUR]
    file.write_text(json.dumps(settings))
    try:
        assert [mysql.run_action("accounts") for _ in range(2)] == [True, False]
    finally:
        file.write_text(original)

    assert mysql.query(SHOP, "SELECT 1", password="rotated") == [(1,)]
    assert read_error_number(mysql, SHOP) == ER.ACCESS_DENIED_ERROR
    assert read_error_number(mysql, NEIGHBOUR) == ACCOUNT_LOCKED
    assert mysql.run_action("accounts")
    assert mysql.query(NEIGHBOUR, READ_NOTES) == [(1,)]


def test_a_database_is_restored_to_a_time_compared_and_put_back(mysql: MysqlHost) -> None:
    """Milliseconds separate the last wanted write from the first unwanted one. MySQL prints both fees as 1234570."""
    mysql.query(NEIGHBOUR, *NOTES)
    mysql.query(SHOP, *SHOP_CONTENT)
    before, at = [mysql.query(SHOP, one) for one in READ_SHOP], time.time()
    mysql.query(SHOP, "UPDATE fees SET amount = 1234568", "UPDATE orders SET buyer = NULL WHERE id = 2")
    mysql.query(SHOP, "DROP TABLE keyless", "DROP TRIGGER doubled", "DROP VIEW buyers", "CREATE TABLE later (n int)")
    mysql.query(NEIGHBOUR, "INSERT INTO notes VALUES (2)")

    result = mysql.run_action("compare", at=at, databases=[SHOP])

    assert [mysql.query_scratch(SHOP, one) for one in READ_SHOP] == before
    assert list_differing_tables(result, SHOP) == {"fees", "orders", "keyless", "later", PROGRAMS}
    assert mysql.query(SHOP, READ_FEES) == [(2, 1234568)]

    (kept,) = mysql.run_action("put-back", database=SHOP)

    assert [mysql.query(SHOP, one) for one in READ_SHOP] == before
    assert mysql.query(SHOP, "INSERT INTO fees VALUES (2, 0)", READ_FEES) == [(2, 1234567), (4, 0)]
    assert read_error_number(mysql, SHOP, "DELETE FROM orders") == ER.ROW_IS_REFERENCED_2
    assert mysql.query_as_root(f"USE {kept}", READ_FEES) == [(2, 1234568)]
    assert mysql.query(NEIGHBOUR, READ_NOTES) == [(1,), (2,)]


def test_one_table_is_put_back_unless_it_has_a_foreign_key(mysql: MysqlHost) -> None:
    """It keeps its trigger, and the other tables keep their later rows."""
    mysql.query(SHOP, *SHOP_CONTENT)
    at = time.time()
    mysql.query(SHOP, "DELETE FROM fees", "INSERT INTO orders (id) VALUES (3)")
    mysql.run_action("compare", at=at, databases=[SHOP], table_to_replace="fees")

    assert read_failure_code(mysql, "put-back", database=SHOP, table="orders") == "foreign-key"
    mysql.run_action("put-back", database=SHOP, table="fees")

    assert mysql.query(SHOP, "INSERT INTO fees VALUES (2, 0)", READ_FEES) == [(2, 1234567), (4, 0)]
    assert mysql.query(SHOP, "SELECT id FROM orders ORDER BY id") == [(1,), (2,), (3,)]


def test_a_time_before_the_first_backup_is_refused(mysql: MysqlHost) -> None:
    """Restoring the first backup instead would return later data than was asked for."""
    first = mysql.run_action("backups")[0]["at"]

    assert read_failure_code(mysql, "compare", at=first - 1, databases=[SHOP]) == "time"


def test_the_restore_test_finds_only_the_row_that_the_backups_lack(mysql: MysqlHost) -> None:
    """That row bypasses the binary log. The temporary server is removed afterwards."""
    mysql.query(SHOP, *SHOP_CONTENT)
    mysql.query_as_root("SET sql_log_bin = OFF", f"INSERT INTO {SHOP}.notes VALUES (2)")

    result = mysql.run_action("rehearse", databases=[SHOP])

    assert list_differing_tables(result, SHOP) == {"notes"}
    rows = {name: table["rows"] for name, table in result["restored"][SHOP].items()}
    assert rows == {"notes": 1, "orders": 2, "items": 1, "fees": 1, "keyless": 2, PROGRAMS: 3}
    assert not mysql.host.locate_file(scratch.FOLDER).exists()


def test_an_old_dump_is_reported_and_then_loaded_with_its_values(mysql: MysqlHost) -> None:
    """Group Replication accepts the last write only if the table has become InnoDB and has got a key."""
    findings = mysql.run_action("inspect-dump", OLD_DUMP, database=SHOP)["findings"]

    assert (findings["engine"], findings["key"], findings["definer"]) == (["visits"], ["visits"], ["root@localhost"])
    assert mysql.query(SHOP, "SHOW TABLES") == []

    mysql.run_action("put-back", database=SHOP)

    mysql.query(SHOP, "INSERT INTO visits VALUES ('安溪', NULL)")
    rows = mysql.query(SHOP, "SELECT city, UNIX_TIMESTAMP(at) FROM visits ORDER BY at")
    assert rows == [("安溪!", None), ("泉州", 86400)]


def test_a_dump_in_another_encoding_than_it_declares_changes_nothing(mysql: MysqlHost) -> None:
    """Nothing of it is left to put back."""
    mysql.query(SHOP, *NOTES)
    dump = OLD_DUMP.replace(b"NAMES gbk", b"NAMES utf8")

    assert read_failure_code(mysql, "inspect-dump", stdin=dump, database=SHOP) == "dump"
    with pytest.raises(ToolFailed):
        mysql.run_action("put-back", database=SHOP)
    assert (mysql.query(SHOP, "SHOW TABLES"), mysql.query(SHOP, READ_NOTES)) == ([("notes",)], [(1,)])


def test_saved_transactions_replay_exactly_the_rows_that_the_primary_lacks(mysql: MysqlHost) -> None:
    """They span two binary logs, one of which is still open. The primary is only a status, with earlier GTIDs."""
    ((shared,),) = mysql.query(SHOP, *NOTES, "SELECT @@GLOBAL.gtid_executed")
    save = ("python3", "-I", "-c", SAVE_TRANSACTIONS, shared)
    assert json.loads(mysql.host.run_program(*save)) == []
    began = time.time()
    mysql.query(SHOP, "INSERT INTO notes VALUES (2), (3)")
    mysql.query_as_root("FLUSH BINARY LOGS")
    mysql.query(SHOP, "INSERT INTO notes VALUES (4)")
    ended = time.time()

    (saved,) = json.loads(mysql.host.run_program(*save))

    assert (saved["transactions"], saved["is_exact"], Path(saved["path"]).parent) == (2, True, DIVERGED)
    assert began < saved["first_commit_at"] < saved["last_commit_at"] < ended
    mysql.query(SHOP, "DELETE FROM notes")
    # This server has executed these GTIDs, and would skip their transactions.
    script = re.sub(rb"GTID_NEXT= '.*?'", b"GTID_NEXT= 'AUTOMATIC'", mysql.host.locate_file(saved["path"]).read_bytes())
    mysql.host.run_program(PROGRAM / "bin/mysql", "--no-defaults", "--user=root", f"--socket={SOCKET}", stdin=script)
    assert mysql.query(SHOP, READ_NOTES) == [(2,), (3,), (4,)]


def test_random_tables_keep_every_value_through_dump_load_backup_and_put_back(mysql: MysqlHost) -> None:
    """The neighbour's database is dumped and loaded as the shop's, which is then dropped and restored."""
    first, later = generate_schema(seed=71, tables=12)
    mysql.query(NEIGHBOUR, *first)
    options = ("--no-defaults", "--user=root", f"--socket={SOCKET}", "--routines")
    dump = mysql.host.run_program(PROGRAM / "bin/mysqldump", *options, "--databases", NEIGHBOUR)

    mysql.run_action("inspect-dump", dump, database=SHOP)
    mysql.run_action("put-back", database=SHOP)

    assert read_database(mysql, SHOP) == (dumped := read_database(mysql, NEIGHBOUR))
    mysql.query(SHOP, *later)
    before, at = read_database(mysql, SHOP), time.time()
    assert before != dumped
    mysql.query(SHOP, f"DROP DATABASE {SHOP}")

    mysql.run_action("compare", at=at, databases=[SHOP])
    mysql.run_action("put-back", database=SHOP)

    assert read_database(mysql, SHOP) == before


def test_a_put_back_that_differs_or_is_killed_leaves_one_whole_state(mysql: MysqlHost) -> None:
    """It is killed while it loads, just before the swap, and just after it. Each state has its own trigger."""
    trigger = "CREATE TRIGGER scale BEFORE INSERT ON notes FOR EACH ROW SET NEW.id = {} * NEW.id"
    try_insert = ("BEGIN", "INSERT INTO notes VALUES (10)", READ_NOTES)
    mysql.query(SHOP, *NOTES, trigger.format(2))
    at = time.time()
    mysql.query(SHOP, "UPDATE notes SET id = 5", "DROP TRIGGER scale", trigger.format(3))
    mysql.run_action("compare", at=at, databases=[SHOP])
    old, new = [(5,), (30,)], [(1,), (20,)]

    mysql.query_scratch(SHOP, "UPDATE notes SET id = 2")
    assert read_failure_code(mysql, "put-back", database=SHOP) == "differs"
    assert mysql.query(SHOP, *try_insert) == old
    mysql.query_scratch(SHOP, "UPDATE notes SET id = 1")

    assert mysql.run_python(DROP_CONNECTION, check=False) == b"dropped"
    wait_for(lambda: "BENCHMARK" not in str(mysql.query_as_root("SHOW PROCESSLIST")))
    assert (mysql.query_as_root(READ_LEFTOVERS), mysql.query(SHOP, *try_insert)) == ([], old)

    for word, expected in (("INSERT `notes`", old), ("DROP TRIGGER", old), ("RENAME TABLE", new)):
        assert mysql.run_python(KILL_PUT_BACK.format(word=word, database=SHOP), check=False) == b"killed"
        mysql.run_python("restore.swap.recover_put_back()")
        wait_for(lambda: not mysql.query_as_root(READ_LEFTOVERS))  # the agent may have begun first
        assert mysql.query(SHOP, *try_insert) == expected
    assert len(mysql.query_as_root("SHOW DATABASES LIKE 'govcloud_kept%'")) == 1


def test_tables_are_loaded_in_parts_at_once_unless_a_member_lags(mysql: MysqlHost) -> None:
    """Every cut of `dense` falls on rows, and the keys of `wide` span their type. The comparison used whole tables."""
    mysql.query(
        SHOP,
        "CREATE TABLE dense (id int, n int, PRIMARY KEY (id, n))",
        f"INSERT dense VALUES {', '.join(str(divmod(one, 3)) for one in range(-60, 60))}",
        "CREATE TABLE wide (id bigint unsigned PRIMARY KEY)",
        f"INSERT wide VALUES (0), ({2**63}), ({2**64 - 1})",
    )
    before = read_database(mysql, SHOP)
    mysql.run_action("compare", at=time.time(), databases=[SHOP])

    for max_lag, expected in ((3, True), (-1, False)):
        mysql.query(SHOP, "DROP TABLE dense, wide")
        overlapped, progress = json.loads(mysql.run_python(PUT_BACK_IN_PARTS.format(max_lag=max_lag, database=SHOP)))
        assert (overlapped, len(progress), read_database(mysql, SHOP)) == (expected, 8, before)
    assert (progress[0]["phase"], progress[0]["detail"], progress[-1]["left_s"] is None) == ("load", "0%", False)


def test_a_killed_download_leaves_no_process_and_no_files(mysql: MysqlHost) -> None:
    """While it runs, neither a second restore nor the expiry touches its files."""
    assert mysql.run_python(KILL_DOWNLOAD).split() == [b"busy", b"True", b"ended", b"False"]


def test_a_real_restore_stops_a_restore_test(mysql: MysqlHost) -> None:
    """They share the temporary server. A locked table keeps the test from ending by itself."""
    mysql.query(SHOP, *NOTES)
    with ThreadPoolExecutor() as pool, mysql.connect(NEIGHBOUR) as blocker:
        for statement in (*NOTES, "LOCK TABLES notes WRITE"):
            blocker.query(statement)
        test = pool.submit(read_failure_code, mysql, "rehearse", databases=[NEIGHBOUR])
        wait_for(lambda: "Waiting for table" in str(mysql.query_as_root("SHOW PROCESSLIST")))

        mysql.run_action("compare", at=time.time(), databases=[SHOP])

        assert (test.result(60), mysql.query_scratch(SHOP, READ_NOTES)) == ("interrupted", [(1,)])
