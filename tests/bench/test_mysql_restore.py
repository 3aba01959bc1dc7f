"""A MySQL restore and put-back on one real member, beside restic and MySQL's own tools.

GOVCLOUD_BENCH_MYSQL_MB is the size of the four tables, whose rows are like sysbench's.
"""

import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import pytest

from playbooks.host.mysql.scratch import SCRATCH_SOCKET
from playbooks.host.mysql.settings import PROGRAM, SOCKET
from playbooks.host.mysql.workers import WORKERS
from tests.playbooks.host import local_hosts
from tests.playbooks.host.mysql.mysql_host import NEIGHBOUR, SHOP, MysqlHost, run_mysql_host

TIMEOUT_S = 7200
pytestmark = [pytest.mark.slow, pytest.mark.bench, pytest.mark.timeout(TIMEOUT_S)]

MEGABYTES, TABLES = int(os.environ.get("GOVCLOUD_BENCH_MYSQL_MB") or 500), ("a", "b", "c", "d")
ROWS = MEGABYTES * 1000
"""In each table. A row takes 250 bytes with its index."""
CHECKSUM = f"CHECKSUM TABLE {', '.join(TABLES)}"
# The baseline is told which snapshots and logs it needs, and replays them in the fastest way, as a replica.
BARE_RESTORE = """
import subprocess
scratch, repository = restore.scratch, backup.Repository(own)
scratch.create_folder()
repository.run("restore", "--no-lock", {base!r}, f"--target={{scratch.SCRATCH_DATA}}")
repository.run("restore", "--no-lock", "latest", "--include={log}", f"--target={{scratch.RELAY_LOG.parent}}")
log = scratch.RELAY_LOG.with_name({log!r}).rename(scratch.RELAY_LOG.with_suffix(".000001"))
log.with_suffix(".index").write_text(f"{{log}}\\n")
subprocess.run(["chown", "-R", "mysql:", scratch.FOLDER], check=True)
scratch.start_scratch(own, f"--relay-log={{scratch.RELAY_LOG}}")
run = server.Server(scratch.SCRATCH_SOCKET).run
run("CHANGE REPLICATION SOURCE TO SOURCE_HOST = 'none', RELAY_LOG_FILE = %s, RELAY_LOG_POS = 4 FOR CHANNEL ''", str(log))
run("START REPLICA SQL_THREAD UNTIL SQL_AFTER_GTIDS = %s FOR CHANNEL ''", {gtids!r})
assert run("SELECT WAIT_FOR_EXECUTED_GTID_SET(%s, 900)", {gtids!r}) == [(0,)]
"""


def run_each(work: Callable[[Any], Any], items: tuple[Any, ...]) -> list[Any]:
    with ThreadPoolExecutor(WORKERS) as pool:
        return list(pool.map(work, items))


def measure(work: Callable[[], Any]) -> tuple[float, Any]:
    began, result = time.monotonic(), work()
    return time.monotonic() - began, result


def fill_table(mysql: MysqlHost, name: str) -> None:
    numbers = "WITH RECURSIVE s(n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM s WHERE n < 999)"
    values = f"CRC32(n + {{0}}) % {ROWS}, HEX(RANDOM_BYTES(60)), HEX(RANDOM_BYTES(30))"
    mysql.query_as_root(
        f"USE {SHOP}",
        "SET sql_log_bin = OFF",
        f"CREATE TABLE {name} (id int PRIMARY KEY, k int NOT NULL, c char(120) NOT NULL, pad char(60) NOT NULL)",
        *(f"INSERT {name} {numbers} SELECT n + {one}, {values.format(one)} FROM s" for one in range(0, ROWS, 1000)),
        f"ALTER TABLE {name} ADD KEY (k)",
    )


class DamagedShop:
    """A database with a copy, later updates of a hundredth of its rows, and a deletion after the time `at`."""

    def __init__(self, mysql: MysqlHost) -> None:
        self.mysql = mysql
        mysql.query_as_root("ALTER INSTANCE DISABLE INNODB REDO_LOG")
        run_each(partial(fill_table, mysql), TABLES)
        mysql.query_as_root("ALTER INSTANCE ENABLE INNODB REDO_LOG")
        mysql.query(NEIGHBOUR, "CREATE TABLE beats (id serial PRIMARY KEY)")
        mysql.run_python("backup.BASE_WANTED.touch(); backup.back_up(own)")
        update = "UPDATE {} SET k = k + 1 WHERE id >= {} ORDER BY id LIMIT 10"
        run_each(lambda name: mysql.query(SHOP, *(update.format(name, one) for one in range(0, ROWS, 1000))), TABLES)
        ((log, *_, gtids),) = mysql.query_as_root("SHOW BINARY LOG STATUS")
        self.checksums, self.at = self.scan(SOCKET), time.time()
        mysql.query(SHOP, "DELETE FROM a WHERE id = 1")
        mysql.run_action("backup")
        self.bare_restore = BARE_RESTORE.format(base=mysql.run_action("backups")[-1]["id"], log=log, gtids=gtids)

    def scan(self, socket: Any, database: str = SHOP) -> list[int]:
        return [row[1] for row in self.mysql.query_as_root(f"USE {database}", CHECKSUM, socket=socket)]

    def compare(self) -> Any:
        return self.mysql.run_action("compare", at=self.at, databases=[SHOP])

    def measure_beside_neighbour(self, work: Callable[[], Any]) -> tuple[float, float]:
        """Return the seconds of the work, and of another department's slowest commit during it."""
        with ThreadPoolExecutor(1) as pool, self.mysql.connect(NEIGHBOUR) as neighbour:
            running, slowest = pool.submit(measure, work), 0.0
            while not running.done():
                slowest = max(slowest, measure(lambda: neighbour.query("INSERT beats VALUES ()"))[0])
                time.sleep(0.2)
        return running.result()[0], slowest


@pytest.fixture(scope="module")
def shop() -> Iterator[DamagedShop]:
    with pytest.MonkeyPatch.context() as patch, run_mysql_host() as mysql:
        patch.setattr(local_hosts, "TIMEOUT_S", TIMEOUT_S)
        yield DamagedShop(mysql)


def test_comparison_takes_at_most_twice_restic_with_replay_and_a_scan(shop: DamagedShop, capsys: Any) -> None:
    """The baseline scans both copies at once with CHECKSUM TABLE, which also judges the results."""
    restore_s, _ = measure(partial(shop.mysql.run_python, shop.bare_restore))
    scan_s, (bare, live) = measure(partial(run_each, shop.scan, (SCRATCH_SOCKET, SOCKET)))
    shop.mysql.run_action("remove-scratch")
    seconds, result = measure(shop.compare)
    ratio = seconds / (restore_s + scan_s)
    with capsys.disabled():
        print(
            f"\n{MEGABYTES} MB: comparison {seconds:.1f} s; restic and replay {restore_s:.1f} s, scan {scan_s:.1f} s; ratio {ratio:.2f}"
        )

    assert bare == shop.scan(SCRATCH_SOCKET) == shop.checksums != live
    assert [one for one in TABLES if result["restored"][SHOP][one] != result["live"][SHOP][one]] == ["a"]
    assert ratio <= 2


def test_put_back_takes_at_most_half_more_than_parallel_dumps(shop: DamagedShop, capsys: Any) -> None:
    """The baseline pipes mysqldump into the same member, over as many connections, and verifies nothing."""
    mysql, login = shop.mysql, "--no-defaults --user=root --socket"
    if not mysql.host.locate_file(SCRATCH_SOCKET).exists():
        shop.compare()
    dump = f"{PROGRAM}/bin/mysqldump {login}={SCRATCH_SOCKET} --set-gtid-purged=OFF {SHOP} $0"
    pipe = partial(mysql.host.run_program, "sh", "-c", f"{dump} | {PROGRAM}/bin/mysql {login}={SOCKET} bare")
    mysql.query_as_root("CREATE DATABASE bare")
    bare_s, bare_pause_s = shop.measure_beside_neighbour(partial(run_each, pipe, TABLES))
    assert shop.scan(SOCKET, "bare") == shop.checksums
    mysql.query_as_root("DROP DATABASE bare")
    seconds, pause_s = shop.measure_beside_neighbour(partial(mysql.run_action, "put-back", database=SHOP))
    with capsys.disabled():
        print(
            f"\n{MEGABYTES} MB: put-back {seconds:.1f} s; {WORKERS} dumps at once {bare_s:.1f} s; ratio {seconds / bare_s:.2f}"
        )
        print(f"another department's slowest commit: {pause_s:.2f} s; beside the dumps {bare_pause_s:.2f} s")

    assert shop.scan(SOCKET) == shop.checksums
    assert seconds / bare_s <= 1.5
