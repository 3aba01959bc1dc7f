"""What a real MySQL member and its agent do about one department's mistakes."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, nullcontext
from functools import partial
from types import SimpleNamespace

import pymysql
import pytest

from playbooks.host.mysql import tenants
from playbooks.host.mysql.accounts import READ_SIZES, READ_UNWRITABLE
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import DATA, SOCKET
from playbooks.host.mysql.tenants import READ_LOGGED, READ_MEMORY, Overuse, judge_amounts
from tests.lab.mysql_accidents import ACCIDENTS, OTHER_ENGINE, TABLE, add_rows
from tests.playbooks.host.local_hosts import wait_for
from tests.playbooks.host.mysql.mysql_host import MEMBER, NEIGHBOUR, SHOP, MysqlHost

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]
ENGINE_DISABLED = "3161"
PURGE = """
from playbooks.host.mysql import space
usage = space.shutil.disk_usage("/")._replace(total=1000, free={free})
space.shutil.disk_usage = lambda _: usage
space.purge_stored_logs(server.Server(), own)
"""
COPY_WITHOUT_SPACE = """
usage = backup.shutil.disk_usage("/")._replace(total=1000, free=500)
oldest = min(settings.DATA.glob("binlog.0*"))
backup.shutil.disk_usage = lambda _: usage if oldest.exists() else usage._replace(free=1 << 40)
backup.BASE_WANTED.touch()
backup.back_up(own)
print(backup.BASE_WANTED.exists())
"""


def read_status(mysql: MysqlHost):
    return mysql.run_action("status")[MEMBER]


def wait_for_overuse(mysql: MysqlHost, *expected: str) -> None:
    wait_for(
        lambda: expected in {(one["owner"], one["resource"], one["action"]) for one in read_status(mysql)["overuses"]}
    )


@pytest.mark.parametrize(("limit", "sessions"), [(200, None), (100, []), (99, [2, 3])])
def test_only_the_largest_user_is_blamed(limit, sessions) -> None:
    """Another account has the largest single session."""
    rows = [("a", 1, 40), ("b", 2, 25), ("b", 3, 20), ("b", 4, 15)]

    assert list(judge_amounts("x", rows, limit)) == ([] if sessions is None else [Overuse("b", "x", sessions)])


def test_no_table_gets_another_engine(mysql: MysqlHost) -> None:
    """In a lenient SQL mode, as old install scripts have, it gets InnoDB and accepts rows."""
    for statements in (OTHER_ENGINE, (f"CREATE {TABLE}", "ALTER TABLE accident ENGINE = MEMORY")):
        with pytest.raises(pymysql.Error, match=ENGINE_DISABLED):
            mysql.query(SHOP, *statements)

    mysql.query(NEIGHBOUR, "SET sql_mode = ''", f"CREATE {TABLE} ENGINE = MyISAM", *add_rows(1))


@pytest.mark.parametrize("accident", ["prepared-statements", "memory"])
def test_a_leaking_session_is_ended_and_named(mysql: MysqlHost, accident: str) -> None:
    """The neighbour's session stays, and so does the offender's harmless one."""
    with closing(mysql.connect(NEIGHBOUR)) as neighbour, closing(mysql.connect(SHOP)) as harmless:
        for session in (neighbour, harmless):
            session.query("PREPARE kept FROM 'DO 1'")
        with ACCIDENTS[accident](partial(mysql.connect, SHOP)):
            wait_for_overuse(mysql, SHOP, accident, "ended")
            wait_for(lambda: len(mysql.query(SHOP, "SHOW PROCESSLIST")) == 2)
            for session in (neighbour, harmless):
                session.query("EXECUTE kept")


def test_a_locked_table_is_named_while_it_is_locked(mysql: MysqlHost) -> None:
    """An open transaction does not count, because a switchover ends it after five seconds."""
    with closing(mysql.connect(SHOP)) as session:
        for statement in (f"CREATE {TABLE}", "LOCK TABLES accident READ"):
            session.query(statement)
        wait_for(lambda: f"{SHOP}.accident" in read_status(mysql)["locked_table"])
        for statement in ("BEGIN", *add_rows(1)):
            session.query(statement)
        wait_for(lambda: not read_status(mysql)["locked_table"])


def test_the_system_tablespace_and_the_logs_count_for_their_account(mysql: MysqlHost) -> None:
    """Neither has a file of the account's own."""
    with closing(mysql.connect(SHOP)) as session:
        for statement in (f"CREATE {TABLE} TABLESPACE innodb_system", *add_rows(4), "ANALYZE TABLE accident"):
            session.query(statement)

        assert dict(mysql.query_as_root(READ_SIZES))[SHOP] >= 4 << 20
        assert dict(mysql.query_as_root(READ_LOGGED))[SHOP] >= 4 << 20


def test_what_a_session_has_written_does_not_count_as_its_memory(mysql: MysqlHost) -> None:
    """MySQL's own total does count it, so every pooled connection would one day be ended."""
    with closing(mysql.connect(NEIGHBOUR)) as session:
        for statement in (f"CREATE {TABLE}", *add_rows(8), "SET @kept = REPEAT('x', 16 << 20)", "DO 1"):
            session.query(statement)

        (size,) = (size for user, _, size in mysql.query_as_root(READ_MEMORY) if user == NEIGHBOUR)
    assert 16 <= size >> 20 < 20


def store_logs(mysql: MysqlHost) -> str:
    """Return the stored transactions, once the agent knows of them."""
    [(stored,)] = mysql.query_as_root("SELECT @@gtid_executed")
    mysql.run_action("backup")
    wait_for(lambda: read_status(mysql)["backup"]["gtids"] == stored)
    return stored


def test_a_nearly_full_volume_loses_only_stored_logs_and_everything_restores(mysql: MysqlHost) -> None:
    """The table asks for an engine that keeps no rows, so the restore must also replace that as the server did."""
    mysql.query(SHOP, "SET sql_mode = ''", "CREATE TABLE notes (id int PRIMARY KEY) ENGINE = BLACKHOLE")
    mysql.query(SHOP, "INSERT INTO notes VALUES (1)")
    [(earlier,)] = mysql.query_as_root("SELECT @@gtid_purged")
    stored = store_logs(mysql)
    mysql.query(SHOP, "INSERT INTO notes VALUES (2)")
    mysql.query_as_root("FLUSH BINARY LOGS")

    for free, purged in ((201, earlier), (199, stored)):
        mysql.run_python(PURGE.format(free=free))
        assert mysql.query_as_root("SELECT @@gtid_purged") == [(purged,)]

    mysql.run_action("compare", at=time.time(), databases=[SHOP])
    assert mysql.query_scratch(SHOP, "TABLE notes") == [(1,), (2,)]


def test_stored_logs_make_room_for_the_daily_copy(mysql: MysqlHost) -> None:
    """Half of the volume is free, which is enough for the agent but not for a copy."""
    mysql.query(SHOP, "CREATE TABLE notes (id int PRIMARY KEY)")
    store_logs(mysql)

    assert mysql.run_python(COPY_WITHOUT_SPACE) == b"False\n"


@pytest.fixture
def watch(mysql: MysqlHost):
    """A second watch in this process, whose limits a test can lower."""
    declared = SimpleNamespace(databases=[SimpleNamespace(user=name) for name in (SHOP, NEIGHBOUR)])
    with Server(mysql.host.locate_file(SOCKET)) as server:
        yield tenants.TenantWatch(server, declared)


def list_findings(watch: tenants.TenantWatch) -> set[tuple[str, str, str]]:
    watch.check()
    return {(one["owner"], one["resource"], one["action"]) for one in watch.list_recent()}


LOW_LIMITS = {
    "temporary-tables": ([f"CREATE TEMPORARY {TABLE}", *add_rows(8)], {}),
    "transaction": (["BEGIN", *add_rows(1)], {"REPORTED_TRANSACTION_S": 0, "MAX_IDLE_TRANSACTION_S": -1}),
    "logs": (add_rows(1), {"REPORTED_LOG_BYTES_PER_S": 1, "MIN_S_TO_FULL_VOLUME": 10_000}),
}


@pytest.mark.parametrize("resource", LOW_LIMITS)
@pytest.mark.parametrize(("exemption", "action"), [('"off"', "reported"), ("null", "ended")])
def test_a_session_above_a_limit_ends_unless_exempt(mysql, watch, monkeypatch, resource, exemption, action) -> None:
    """The neighbour's session stays in both cases."""
    statements, limits = LOW_LIMITS[resource]
    monkeypatch.setattr(tenants, "shutil", SimpleNamespace(disk_usage=lambda _: (100 << 20, 0, 5 << 20)))
    for name, value in limits.items():
        monkeypatch.setattr(tenants, name, value)
    exempt = f"""ALTER USER {SHOP} ATTRIBUTE '{{"watch": %s}}'"""
    with closing(mysql.connect(SHOP)) as offender, closing(mysql.connect(NEIGHBOUR)) as neighbour:
        offender.query(f"CREATE {TABLE}")
        assert list_findings(watch) == set()
        for statement in statements:
            offender.query(statement)
        mysql.query_as_root(exempt % exemption)
        findings = list_findings(watch)
        mysql.query_as_root(exempt % "null")

        assert findings == {(SHOP, resource, action)}
        neighbour.query("DO 1")
        with pytest.raises(pymysql.Error) if action == "ended" else nullcontext():
            offender.query("DO 1")


def test_an_abandoned_xa_transaction_is_reported_and_kept(mysql, watch, monkeypatch) -> None:
    """Only its coordinator knows whether it should commit."""
    monkeypatch.setattr(tenants, "shutil", SimpleNamespace(disk_usage=lambda _: (1 << 40, 0, 1 << 40)))
    monkeypatch.setattr(tenants, "REPORTED_TRANSACTION_S", 0)
    mysql.query(SHOP, f"CREATE {TABLE}", "XA START 'x'", *add_rows(1), "XA END 'x'", "XA PREPARE 'x'")

    first, second = list_findings(watch), list_findings(watch)

    assert mysql.query(SHOP, "XA COMMIT 'x'", "SELECT COUNT(*) FROM accident") == [(1,)]
    assert (first, second) == (set(), {("?", "xa", "reported")})


def test_a_copying_alter_is_named_and_its_copy_does_not_count(mysql: MysqlHost) -> None:
    """An open transaction holds it up after it has made the copy. The agent's upkeep must not wait for it."""
    awkward = "CREATE TABLE `泉州-A` (id int PRIMARY KEY) PARTITION BY HASH (id) (PARTITION `东`, PARTITION West)"
    mysql.query(SHOP, awkward, f"CREATE {TABLE}", *add_rows(4))
    size = sum(file.stat().st_size for file in mysql.host.locate_file(DATA / SHOP).iterdir())
    copy = f"SELECT 1 FROM information_schema.innodb_tablespaces WHERE name LIKE '{SHOP}/#sql%' AND file_size > 4e6"
    with ThreadPoolExecutor() as pool, closing(mysql.connect(SHOP, autocommit=False)) as reader:
        reader.query("SELECT id FROM accident")
        alter = pool.submit(mysql.query, SHOP, "ALTER TABLE accident MODIFY counter bigint")
        wait_for(lambda: mysql.query_as_root(copy) and f"{SHOP}.accident" in read_status(mysql)["locked_table"])

        assert dict(mysql.query_as_root("SET lock_wait_timeout = 1", READ_UNWRITABLE, READ_SIZES))[SHOP] == size
    alter.result()
