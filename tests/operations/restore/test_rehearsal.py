"""A restore rehearsal of many databases, with a real PostgreSQL server, pgBackRest repository and scratch instance."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, nullcontext
from types import SimpleNamespace
from typing import Any

import pytest

from govcloud.errors import AnswerNo
from operations.restore import postgresql, rehearsal
from operations.restore.plan import BaseBackup
from tests.playbooks.host.backup.backup_site import ACCOUNT, BackupSite, backup_site
from tests.playbooks.host.programs import write_programs

pytestmark = pytest.mark.slow
DATABASES = ("one", "three", "two")


class LocalService:
    """A `RestoreService` whose primary and repository are this machine. `restores` counts the restored clusters."""

    name, cloud, home, stanzas = "db", None, None, {"store": ["db"]}
    kind = "postgresql"
    fleet = SimpleNamespace(get_host=lambda _: SimpleNamespace(backup=SimpleNamespace(stanza="db")))
    inventory = SimpleNamespace(registry=SimpleNamespace(of_kind=lambda _: ()))

    def __init__(self, site: BackupSite, stack: ExitStack) -> None:
        self.site, self.hosts, self.restores, self._stack = site, self, 0, stack
        self.after_mark = "INSERT INTO t VALUES (2)"

    def note(self, _: object) -> None:
        """Show nothing."""

    def find_primary(self) -> str:
        return "primary"

    def list_backups(self) -> dict[str, list[BaseBackup]]:
        return {"store": [BaseBackup(**entry) for entry in self.run_tool("store", "scratch", "backups", "db")]}

    def build_tool_command(self, _: str, tool: str, *argv: str) -> list[str]:
        environment = (f"{name}={value}" for name, value in self.site.environment.items())
        script = f"{self.site.folder}/bin/restore_{tool}.py"
        return ["runuser", "-u", "postgres", "--", "env", *environment, "/usr/bin/python3", script, *argv]

    def run_tool(self, _: str, tool: str, *argv: str, seconds: float = 0) -> Any:
        result = json.loads(self.site.run("/usr/bin/python3", f"{self.site.folder}/bin/restore_{tool}.py", *argv))
        if argv[0] == "mark" and argv[1] in DATABASES:  # every database changes before the next one is checksummed
            for database in DATABASES:
                self.site.run("psql", "-d", database, "-c", self.after_mark)
        return result

    def run(self, _: str, argv: Sequence[str], __: float) -> None:
        """Stand in for systemd."""
        if argv[1] == "start":
            self.restores += 1
            serve = ["/usr/bin/python3", f"{self.site.folder}/bin/restore_scratch.py", "serve", argv[2].split("@")[1]]
            process = subprocess.Popen(serve, env=self.site.environment, cwd="/", **ACCOUNT)
            self._stack.enter_context(process)
            self._stack.callback(process.kill)


@pytest.fixture
def service(monkeypatch: pytest.MonkeyPatch, tmp_path) -> Iterator[LocalService]:
    with backup_site() as site, ExitStack() as stack:
        moved = {
            "/var/run/postgresql": site.folder,
            "/var/lib/pgbackrest/scratch": site.folder / "scratch",
            "/etc/pgbackrest/pgbackrest.conf": site.settings,
            "/etc/pgbackrest/conf.d": site.folder / "seals",
        }
        write_programs(site.folder / "bin", {"RESERVE_PERCENT = 6": "RESERVE_PERCENT = 0", **moved})
        site.run("mkdir", site.folder / "scratch")
        site.pgbackrest("backup")
        for database in DATABASES:
            site.sql(f"CREATE DATABASE {database} STRATEGY file_copy")
            site.run("psql", "-d", database, "-c", "CREATE TABLE t AS SELECT 1 AS n")
        site.sql("SELECT pg_sleep(1)")
        monkeypatch.setattr(rehearsal, "publish_metrics", lambda *_: None)
        monkeypatch.setattr(rehearsal, "list_service_accounts", lambda *_: [])
        monkeypatch.setattr("operations.restore.transfer.ssh_environment", lambda: {"PATH": "/usr/sbin:/usr/bin"})
        monkeypatch.setattr(LocalService, "home", SimpleNamespace(folder=tmp_path))
        yield LocalService(site, stack)


def rehearse(service: Any, monkeypatch: pytest.MonkeyPatch) -> Any:
    errors: list[Exception] = []
    report = SimpleNamespace(copies=[], files=[], errors=errors, record_error=errors.append)
    monkeypatch.setattr(rehearsal, "record_restore_run", lambda *_: nullcontext(report))
    return rehearsal.rehearse_restore(service)


def test_one_restore_verifies_every_changing_database(service: LocalService, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each database is compared at its own time, and test-loaded on the primary."""
    report = rehearse(service, monkeypatch)

    tables = [(table.database, table.restored_rows, table.state) for copy in report.copies for table in copy.tables]
    assert (report.errors, service.restores) == ([], 1)
    assert tables == [(database, rows, "same") for rows, database in enumerate(DATABASES, 1)]
    assert [copy.loaded for copy in report.copies] == ["database"] * 3


def test_copy_that_does_not_advance_fails_the_rehearsal(service: LocalService, monkeypatch: pytest.MonkeyPatch) -> None:
    """The later databases then lack rows."""
    monkeypatch.setattr(postgresql, "advance_scratch_copy", lambda *_: None)

    with pytest.raises(AnswerNo):
        rehearse(service, monkeypatch)
