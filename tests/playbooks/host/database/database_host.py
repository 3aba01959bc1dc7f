"""Real PostgreSQL servers in a temporary directory, with the host programs of role patroni relocated to it."""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg
import pytest

from playbooks.host.paths import PROGRAMS
from tests.playbooks.host.programs import write_programs

SETTINGS = """
listen_addresses = ''
fsync = off
autovacuum = off
shared_buffers = 8MB
wal_log_hints = on
hot_standby_feedback = on
wal_receiver_status_interval = 1s
"""


def run_as_postgres(*argv: str | Path) -> subprocess.CompletedProcess[str]:
    account: dict[str, Any] = {"user": "postgres", "group": "postgres", "extra_groups": []} if not os.geteuid() else {}
    environ = {"PATH": f"{PROGRAMS}:/usr/bin:/bin", "LC_ALL": "C", "PGUSER": "postgres"}
    return subprocess.run(
        argv, cwd="/", env=environ, capture_output=True, text=True, timeout=120, check=False, **account
    )


def check_as_postgres(*argv: str | Path) -> None:
    done = run_as_postgres(*argv)
    assert done.returncode == 0, done.stdout + done.stderr


@dataclass(frozen=True)
class Instance:
    """A server that listens only on a socket in `root`."""

    root: Path
    data: Path
    port: int

    @property
    def conninfo(self) -> str:
        return f"host={self.root} port={self.port} user=postgres dbname=postgres"

    def query(self, *statements: str) -> Any:
        """Run the statements and return the first value of the last, if any."""
        with psycopg.connect(self.conninfo, autocommit=True) as connection:
            last = [connection.execute(statement.encode()) for statement in statements][-1]
            return (last.fetchone() or [None])[0] if last.description else None

    def configure(self, text: str) -> None:
        with (self.data / "postgresql.conf").open("a") as settings:
            settings.write(text + "\n")

    def start(self, *, wait: bool = True) -> None:
        options, log = f"-p {self.port} -k {self.root}", self.root / f"{self.port}.log"
        check_as_postgres(
            "pg_ctl", "start", "-D", self.data, "-o", options, "-l", log, "--wait" if wait else "--no-wait"
        )

    def stop(self, mode: str = "fast") -> None:
        run_as_postgres("pg_ctl", "stop", "-D", self.data, "-m", mode)


@contextmanager
def relocated_programs() -> Iterator[Path]:
    """Yield a directory with copies of the host programs, which keep their files there instead of in the system."""
    if not (PROGRAMS / "initdb").exists():
        pytest.skip("no PostgreSQL server is installed here")
    with tempfile.TemporaryDirectory(prefix="govcloud-pg-") as name:
        root = Path(name)
        if not os.geteuid():
            shutil.chown(root, "postgres")
        write_programs(root, dict.fromkeys(("/var/lib/postgresql", "/etc/patroni", "/run/patroni"), name))
        (root / "archives.json").write_text("[]")
        yield root


@contextmanager
def replicated_pair(primary_settings: str = "") -> Iterator[tuple[Instance, Instance]]:
    """Yield a primary, whose data directory the relocated programs take for the host's, and its replica."""
    with relocated_programs() as root:
        primary, replica = Instance(root, root / PROGRAMS.parent.name / "main", 1), Instance(root, root / "replica", 2)
        try:
            check_as_postgres("initdb", "-D", primary.data, "-U", "postgres", "-A", "trust", "-E", "UTF8", "-N")
            primary.configure(SETTINGS + primary_settings.format(root=root))
            primary.start()
            backup = ["-d", primary.conninfo, "-D", str(replica.data), "-c", "fast", "--no-sync"]
            check_as_postgres("pg_basebackup", *backup, "-R", "--create-slot", "--slot=replica")
            replica.configure("archive_mode = off\nwal_keep_size = 1GB")
            replica.start()
            yield primary, replica
        finally:
            primary.stop("immediate")
            replica.stop("immediate")


def wait_for(instance: Instance, condition: str) -> None:
    """Return once an SQL condition holds; fail after 30 s."""
    loop = f"DO $$BEGIN WHILE ({condition}) IS NOT TRUE LOOP PERFORM pg_sleep(0.05); END LOOP; END$$"
    instance.query("SET statement_timeout = '30s'", loop)
