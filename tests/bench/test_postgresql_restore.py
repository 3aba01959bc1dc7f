"""PostgreSQL restores beside pgBackRest, COPY, pg_dump and pg_restore alone, on local servers without SSH.

GOVCLOUD_BENCH_MB lists the sizes of the large database, and GOVCLOUD_BENCH_SMALL_MB is that of its neighbour.
"""

import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from datetime import datetime
from pathlib import Path

import pytest

from playbooks.host.backup.restore_process import RESTORE_PROCESSES
from playbooks.host.backup.restore_pull import LOAD_SESSIONS
from tests.operations.restore.local_service import LocalService, open_local_service
from tests.playbooks.host.backup.backup_site import ACCOUNT

pytestmark = [pytest.mark.slow, pytest.mark.bench, pytest.mark.timeout(7200)]
SIZES_MB = [int(size) for size in os.environ.get("GOVCLOUD_BENCH_MB", "500,5000").split(",")]
SMALL_MB = int(os.environ.get("GOVCLOUD_BENCH_SMALL_MB", "50"))
TABLES, ROWS_PER_MB = ("a", "b", "c", "d"), 1850
FILL = """CREATE TABLE {0} AS SELECT id, id % 1000 AS office, now() + id * interval '1s' AS filed,
    repeat(md5(id::text), 15) AS body FROM (SELECT generate_series(1, {1})) AS ids (id);
ALTER TABLE {0} ADD PRIMARY KEY (id)"""
JUDGE = [f"SELECT count(*), sum(office), sum(hashtext(body) # id), max(filed) FROM {table}" for table in TABLES]
TARGETS = {"comparison": 2, "put-back": 1.5, "beside": 2}


class RestoreBench:
    """A cluster with its repository, and the seconds that each timed step took."""

    def __init__(self, service: LocalService) -> None:
        self.service, self.site, self.seconds = service, service.site, dict[str, float]()
        self.site.sql("ALTER SYSTEM SET autovacuum = off")
        self.site.stop()
        self.run("pg_checksums", "--enable", "--no-sync", self.site.data)
        self.site.start()

    def run(self, *argv: str | Path) -> None:
        subprocess.run(argv, check=True, timeout=3600, env=self.site.environment, cwd="/", **ACCOUNT)

    @contextmanager
    def measure(self, name: str) -> Iterator[None]:
        os.sync()
        began = time.monotonic()
        yield
        self.seconds[name] = time.monotonic() - began

    def set_archiving(self, *, is_on: bool) -> None:
        change = "RESET archive_command" if is_on else "SET archive_command = 'true'"
        self.site.sql(f"ALTER SYSTEM {change}", "SELECT pg_reload_conf()")

    def add_database(self, name: str, size_mb: int) -> datetime:
        """Fill and back up a database, change 1% of its rows, and return the time after that."""
        rows, psql = size_mb * ROWS_PER_MB // len(TABLES), ("psql", "-qd", name, "-c")
        self.set_archiving(is_on=False)
        self.site.sql(f"CREATE DATABASE {name}")
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda table: self.run(*psql, FILL.format(table, rows), "-c", f"VACUUM {table}"), TABLES))
        self.set_archiving(is_on=True)
        self.run("pgbackrest", "--stanza=db", "--type=full", f"--process-max={RESTORE_PROCESSES}", "backup")
        self.service.query(name, *(f"UPDATE {table} SET office = 0 WHERE id <= {rows // 100}" for table in TABLES))
        at = self.service.read_time()
        self.site.sql("SELECT txid_current()")
        self.site.pgbackrest("check")
        return at

    def compare(self, name: str, database: str, at: datetime, *, put_back: bool = False) -> list[str]:
        """Time the product, and return the state of each table."""
        with ExitStack() as stack:
            with self.measure(name):
                report = stack.enter_context(self.service.compare(database, at))
            if put_back:
                self.set_archiving(is_on=False)
                with self.measure("put-back"):
                    report.put_back()
        return [table.state for table in report.copies[0].tables]

    def run_baselines(self, at: datetime) -> None:
        """Restore with pgBackRest, read every value of both copies in turn, and dump and load without compression."""
        bare, jobs = self.site.folder / "bare", f"--jobs={LOAD_SESSIONS}"
        target = "--type=time", f"--target={at:%Y-%m-%d %H:%M:%S.%f%z}", "--target-action=promote"
        with self.measure("pgBackRest"):
            self.run(
                "pgbackrest",
                "--stanza=db",
                f"--pg1-path={bare}",
                f"--process-max={RESTORE_PROCESSES}",
                *target,
                "restore",
            )
            self.site.start(bare, "-t", "180", "-o", f"-k {bare} -c archive_mode=off")
            while self.site.sql("SELECT pg_is_in_recovery()", socket=bare) == "t":
                time.sleep(0.1)
        with self.measure("scans"):
            for socket in (bare, self.site.folder):
                self.run("psql", "-h", socket, "-qd", "large", *(f"-cCOPY {table} TO '/dev/null'" for table in TABLES))
        self.set_archiving(is_on=False)
        with self.measure("dump and load"):
            self.run("pg_dump", "-h", bare, "-Fd", "-Z0", "--no-sync", jobs, "-f", bare / "dump", "large")
            self.run("createdb", "loaded")
            self.run("pg_restore", jobs, "-d", "loaded", bare / "dump")
        self.run("dropdb", "loaded")
        self.run("pg_ctl", "-D", bare, "-m", "immediate", "stop")
        shutil.rmtree(bare)


@pytest.mark.parametrize("size_mb", SIZES_MB)
def test_restores_keep_up_with_the_bare_tools(size_mb: int, capsys: pytest.CaptureFixture[str]) -> None:
    """The comparison finds the one damaged row, and queries of the test's own confirm the put-back."""
    with open_local_service() as service:
        bench = RestoreBench(service)
        assert bench.compare("alone", "small", bench.add_database("small", SMALL_MB)) == ["same"] * 4
        at = bench.add_database("large", size_mb)
        assert bench.compare("beside", "small", at) == ["same"] * 4
        expected = service.query("large", *JUDGE)
        service.query("large", "UPDATE a SET body = 'damaged' WHERE id = 1")
        assert bench.compare("comparison", "large", at, put_back=True) == ["differs"] + ["same"] * 3
        assert service.query("large", *JUDGE) == expected
        bench.run_baselines(at)

    baselines = {"comparison": ["pgBackRest", "scans"], "put-back": ["dump and load"], "beside": ["alone"]}
    ratios = {name: bench.seconds[name] / sum(bench.seconds[one] for one in own) for name, own in baselines.items()}
    with capsys.disabled():
        print(f"\nPostgreSQL, {size_mb} MB and {SMALL_MB} MB")
        for name, own in baselines.items():
            parts = " + ".join(f"{one} {bench.seconds[one]:.1f} s" for one in own)
            print(f"{name} {bench.seconds[name]:.1f} s; {parts}; ratio {ratios[name]:.2f}, target {TARGETS[name]}")
    assert {name: ratio for name, ratio in ratios.items() if ratio > TARGETS[name]} == {}
