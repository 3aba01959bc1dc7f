"""Backups and restores of a real server whose copies fail, whose prunes are killed, or whose data is unusual."""

import json
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest

from playbooks.host.mysql.backup import BACKUP_RECORD, BASE_WANTED, PRUNE_WANTED
from playbooks.host.mysql.gtids import subtract_gtids
from playbooks.host.mysql.settings import ToolFailed
from tests.playbooks.host.mysql.mysql_host import NEIGHBOUR, SHOP, MysqlHost, run_mysql_host
from tests.playbooks.host.mysql.random_schemas import generate_schema, read_database

pytestmark = [pytest.mark.slow, pytest.mark.extended, pytest.mark.timeout(900)]

NOTES = ("CREATE TABLE notes (id int PRIMARY KEY)", "INSERT INTO notes VALUES (1)")
DAYS = "CREATE TABLE days (at timestamp, day date AS (DATE(at)) STORED)"
NEW_YEAR = "INSERT INTO days (at) VALUES ('2026-01-01 00:30:00+08:00')"
WITHOUT_SPACE = """
backup.RESERVE_BYTES = 1 << 60
try:
    restore.back_up(own)
except settings.ToolFailed as error:
    print(error.code)
"""
SLOW_COPY = """
backup.LOGS_INTERVAL_S, store = 0.1, backup._store_base
def store_late(own):
    began = time.time()
    while settings.read_record(backup.BACKUP_RECORD, {})["until"] < began:
        time.sleep(0.1)
    store(own)
backup._store_base = store_late
restore.back_up(own)
"""
# The prune's output is a full pipe, so it stops at its first line, with the lock held.
HUNG_PRUNE = """
import fcntl, subprocess
repository, (_, pipe) = backup.Repository(own), os.pipe()
os.write(pipe, bytes(fcntl.fcntl(pipe, fcntl.F_GETPIPE_SZ)))
argv = ["restic", f"--cacert={backup.TLS}/ca.crt", "prune"]
prune = subprocess.Popen(argv, env=repository._environment, stdout=pipe)
while not repository.list_files("locks"):
    time.sleep(0.1)
"""
SLOW_VIEW = f"""
import json
rehearsal.ATTEMPTS_PER_TRANSACTION, rehearsal.MAX_LOAD_BYTES, run = 1e-6, 100_000, server.Server.run
def run_slowly(self, statement, *values):
    time.sleep(0.3 * any(word in str(statement) for word in ("CONSISTENT SNAPSHOT", "gtid_owned")))
    return run(self, statement, *values)
server.Server.run = run_slowly
print(json.dumps(rehearsal.rehearse(own, [{SHOP!r}])))
"""
STORE_COPY = "backup.BASE_WANTED.touch(); backup.back_up(own)"
RESTORE_WITH_CHOSEN_LOGS = f"""
import dataclasses
from playbooks.host.mysql import binary_logs
binary_logs.SMALL_LOGS_BYTES = 0
def download(repository, logs, base, folder):
    print(len(files := binary_logs.download_logs(repository, logs, dataclasses.replace(base, at=1e12), folder)))
    return files
restore.scratch.download_logs = download
restore.compare(own, time.time(), [{SHOP!r}])
"""
LIST_SNAPSHOTS = "print(backup.Repository(own).run('snapshots', '--json').decode())"


@pytest.fixture(scope="module")
def mysql_host() -> Iterator[MysqlHost]:
    """A member that allows all engines, as those of earlier releases did."""
    with run_mysql_host('disabled_storage_engines = ""') as running:
        yield running


def restore_shop(mysql: MysqlHost) -> None:
    at = time.time()
    mysql.query(SHOP, f"DROP DATABASE {SHOP}")
    mysql.run_action("compare", at=at, databases=[SHOP])
    mysql.run_action("put-back", database=SHOP)


def is_all_stored(mysql: MysqlHost) -> bool:
    ((executed,),) = mysql.query_as_root("SELECT @@gtid_executed")
    return not subtract_gtids(executed, json.loads(mysql.host.locate_file(BACKUP_RECORD).read_text())["gtids"])


def test_logs_restore_the_present_although_copies_fail_and_the_server_purges(mysql: MysqlHost) -> None:
    """No single snapshot has all three transactions."""
    mysql.host.locate_file(BASE_WANTED).touch()
    for statement in NOTES:
        mysql.query(SHOP, statement)
        assert not is_all_stored(mysql)
        assert mysql.run_python(WITHOUT_SPACE) == b"space\n"
        assert is_all_stored(mysql)
        mysql.query_as_root(f"PURGE BINARY LOGS TO '{mysql.query_as_root('SHOW BINARY LOGS')[-1][0]}'")
    mysql.host.locate_file(BASE_WANTED).unlink()
    mysql.query(SHOP, "INSERT INTO notes VALUES (2)")

    restore_shop(mysql)

    assert mysql.query(SHOP, "TABLE notes") == [(1,), (2,)]
    *_, previous, last = json.loads(mysql.run_python(LIST_SNAPSHOTS))
    assert last["parent"] == previous["id"]


def test_logs_are_stored_during_a_requested_copy_and_old_snapshots_are_pruned(mysql: MysqlHost) -> None:
    """The copy ends only after logs have been stored. Without retention, it is the only one that stays."""
    began = time.time()
    mysql.host.locate_file(BASE_WANTED).touch()

    mysql.run_python(f"own.backup['days'] = 0{SLOW_COPY}")

    assert [one["at"] > began for one in mysql.run_action("backups")] == [True]
    assert [mysql.host.locate_file(one).exists() for one in (BASE_WANTED, PRUNE_WANTED)] == [False, True]
    assert any(mysql.run_action("backup") and not mysql.host.locate_file(PRUNE_WANTED).exists() for _ in range(3))


@pytest.mark.parametrize(
    ("fault", "is_stored"),
    [("prune.kill(); prune.wait()", True), ("backup.STALE_LOCK_S = 0", True), ("", False)],
    ids=["killed", "not-renewed", "running"],
)
def test_only_the_lock_of_a_running_prune_stops_a_backup(mysql: MysqlHost, fault: str, *, is_stored: bool) -> None:
    """A lock that is not renewed is what a lost host leaves."""
    mysql.query(SHOP, *NOTES)
    back_up = "try: restore.back_up(own)\nfinally: prune.kill(); prune.wait(); repository.run('unlock')"

    mysql.run_python(f"{HUNG_PRUNE}{fault}\n{back_up}", check=is_stored)

    assert is_all_stored(mysql) == is_stored


def test_a_table_of_another_engine_is_put_back_with_its_rows_or_refused(mysql: MysqlHost) -> None:
    """A copy cannot hold the rows of a MEMORY table. Two tables become InnoDB after it, which would hide a loss."""
    mysql.query(SHOP, *NOTES, "CREATE TABLE `旧` LIKE notes", "INSERT INTO `旧` VALUES (2)")
    mysql.query(SHOP, "ALTER TABLE notes ENGINE = MyISAM", "ALTER TABLE `旧` ENGINE = MyISAM")
    mysql.query(NEIGHBOUR, *NOTES, "ALTER TABLE notes ENGINE = MEMORY")
    mysql.host.locate_file(BASE_WANTED).touch()
    mysql.run_action("backup")
    for account in (SHOP, NEIGHBOUR):
        mysql.query(account, "ALTER TABLE notes ENGINE = InnoDB")
    mysql.run_action("compare", at=time.time(), databases=[SHOP, NEIGHBOUR])

    mysql.run_action("put-back", database=SHOP)
    with pytest.raises(ToolFailed, match=r"lacks the rows of non-InnoDB tables \(notes\)"):
        mysql.run_action("put-back", database=NEIGHBOUR)

    assert mysql.query(SHOP, "INSERT INTO `旧` VALUES (3)", "TABLE notes UNION TABLE `旧`") == [(1,), (2,), (3,)]
    assert mysql.query(NEIGHBOUR, "TABLE notes") == [(1,)]


def test_the_restore_test_passes_beside_writers_and_a_locked_table(mysql: MysqlHost) -> None:
    """A global lock would wait for that table. The view is opened slowly, so that many commits are in doubt."""
    mysql.query(NEIGHBOUR, *NOTES)
    mysql.query(SHOP, *NOTES, "CREATE TABLE hits (n int)", "CREATE VIEW ids AS SELECT id FROM notes")
    done = Event()

    def write() -> None:
        with mysql.connect(SHOP) as connection:
            while not done.wait(0.05):
                connection.query("INSERT INTO hits VALUES (1)")

    with mysql.connect(NEIGHBOUR) as locker, ThreadPoolExecutor() as pool:
        locker.query("LOCK TABLES notes WRITE")
        writers = [pool.submit(write) for _ in range(3)]
        try:
            result = json.loads(mysql.run_python(SLOW_VIEW))
        finally:
            done.set()

    assert [one.result() for one in writers] == [None] * 3
    assert result["restored"] == result["live"]
    assert result["loaded"] == {SHOP: "sample"}
    assert set(result["predictions"][SHOP]) == {"compare_s", "put_back_s"}


def test_the_restore_test_fails_if_a_put_back_would(mysql: MysqlHost) -> None:
    """A generated column is reproduced if all rows were written in UTC, but not if they were written in two zones."""
    mysql.query(SHOP, DAYS, "SET time_zone = '+00:00'", NEW_YEAR)
    assert mysql.run_action("rehearse", databases=[SHOP])["loaded"] == {SHOP: "database"}
    mysql.query(SHOP, NEW_YEAR)

    with pytest.raises(ToolFailed, match=f"{SHOP}.days differs from its source"):
        mysql.run_action("rehearse", databases=[SHOP])


def test_many_random_tables_are_put_back_exactly(mysql: MysqlHost) -> None:
    """These combine the types, keys and character sets in more ways than those of the regular suite."""
    first, later = generate_schema(seed=1, tables=60)
    mysql.query(SHOP, *first, *later)
    before = read_database(mysql, SHOP)

    restore_shop(mysql)

    assert read_database(mysql, SHOP) == before


def test_a_table_above_the_transaction_limit_is_put_back(mysql: MysqlHost) -> None:
    """Each of its values is larger in hexadecimal than MySQL's default packet."""
    inserts = (f"INSERT INTO scans VALUES ({n}, REPEAT(RANDOM_BYTES(1024), 34 << 10))" for n in range(5))
    read = "SELECT id, LENGTH(scan), MD5(scan) FROM scans"
    before = mysql.query(SHOP, "CREATE TABLE scans (id int PRIMARY KEY, scan longblob)", *inserts, read)

    restore_shop(mysql)

    assert mysql.query(SHOP, read) == before


def test_a_restore_skips_old_logs_and_a_neighbour_s_rows_unless_it_depends_on_them(mysql: MysqlHost) -> None:
    """The copy's time is made wrong, so only GTIDs find the first log. Replaying the update of row 9 would fail."""
    create, read = "CREATE TABLE {} (id int PRIMARY KEY)", "SELECT id FROM {} ORDER BY id"
    mysql.query(SHOP, create.format("own"))
    mysql.query(NEIGHBOUR, create.format("moved"), create.format("other"))
    mysql.run_python(STORE_COPY)
    mysql.query(NEIGHBOUR, "INSERT moved VALUES (1)")
    mysql.query_as_root("FLUSH BINARY LOGS", f"RENAME TABLE {NEIGHBOUR}.moved TO {SHOP}.moved")

    assert 2 <= int(mysql.run_python(RESTORE_WITH_CHOSEN_LOGS)) <= 3 < len(mysql.query_as_root("SHOW BINARY LOGS")) - 1
    assert mysql.query_scratch(SHOP, read.format("moved")) == [(1,)]

    mysql.run_python(STORE_COPY)
    mysql.query_as_root("SET sql_log_bin = OFF", f"INSERT {NEIGHBOUR}.other VALUES (9)")
    both = ("UPDATE other SET id = 2", "SAVEPOINT one", f"INSERT {SHOP}.own SELECT * FROM other")
    mysql.query_as_root(f"USE {NEIGHBOUR}", "BEGIN", *both, "COMMIT", "DELETE FROM other")
    try:
        mysql.run_python(RESTORE_WITH_CHOSEN_LOGS)
    finally:
        mysql.run_python(STORE_COPY)  # so that later restores do not need these logs

    assert mysql.query_scratch(SHOP, read.format("own")) == [(2,)]
    assert (NEIGHBOUR,) not in mysql.query_scratch(SHOP, "SHOW DATABASES")


def test_a_cascade_from_a_neighbour_s_table_is_replayed(mysql: MysqlHost) -> None:
    """The logs have only the neighbour's row."""
    mysql.query(NEIGHBOUR, "CREATE TABLE parent (id int PRIMARY KEY)", "INSERT parent VALUES (1), (2)")
    link = f"FOREIGN KEY (id) REFERENCES {NEIGHBOUR}.parent (id) ON DELETE CASCADE"
    mysql.query_as_root(
        f"USE {SHOP}", f"CREATE TABLE child (id int PRIMARY KEY, {link})", "INSERT child VALUES (1), (2)"
    )
    mysql.run_python(STORE_COPY)
    mysql.query(NEIGHBOUR, "DELETE FROM parent WHERE id = 1")

    mysql.run_python(RESTORE_WITH_CHOSEN_LOGS)

    assert mysql.query_scratch(SHOP, "TABLE child") == [(2,)]
