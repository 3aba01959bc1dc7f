"""Restores between a real PostgreSQL primary and a real pgBackRest repository, both on this machine."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from govcloud.text import Text
from inventories.certificates import create_ca, issue_certificate
from operations.restore import postgresql
from operations.restore.plan import BaseBackup
from operations.restore.request import RestoreRequest
from operations.restore.scratch import ScratchCopy
from tests.playbooks.host.backup.backup_site import ACCOUNT, BackupSite, backup_site
from tests.playbooks.host.programs import write_programs


class LocalService:
    """A `RestoreService` whose primary and repository are this machine. `restores` counts the restored clusters."""

    name, cloud, home, stanzas = "db", None, None, {"store": ["db"]}
    kind = "postgresql"
    fleet = SimpleNamespace(
        get_host=lambda _: SimpleNamespace(address="127.0.0.1", backup=SimpleNamespace(stanza="db"))
    )
    inventory = SimpleNamespace(registry=SimpleNamespace(of_kind=lambda _: ()))

    def __init__(self, site: BackupSite) -> None:
        self.site, self.hosts, self.restores, self.notes = site, self, 0, list[str]()
        self._units: dict[str, subprocess.Popen[bytes]] = {}

    def note(self, text: Text) -> None:
        self.notes.append(text.en)

    def find_primary(self) -> str:
        return "primary"

    def list_backups(self) -> dict[str, list[BaseBackup]]:
        return {"store": [BaseBackup(**entry) for entry in self.run_tool("store", "scratch", "backups", "db")]}

    def build_tool_command(self, _: str, tool: str, *argv: str) -> list[str]:
        environment = (f"{name}={value}" for name, value in self.site.environment.items())
        script = f"{self.site.folder}/bin/restore_{tool}.py"
        return ["runuser", "-u", "postgres", "--", "env", *environment, "/usr/bin/python3", script, *argv]

    def run_tool(self, _: str, tool: str, *argv: str, seconds: float = 0) -> Any:
        return json.loads(self.site.run("/usr/bin/python3", f"{self.site.folder}/bin/restore_{tool}.py", *argv))

    def run(self, _: str, argv: Sequence[str], __: float) -> None:
        """Stand in for systemd."""
        name = argv[2].split("@")[1]
        if argv[1] == "start":
            self.restores += 1
            serve = ["/usr/bin/python3", f"{self.site.folder}/bin/restore_scratch.py", "serve", name]
            self._units[name] = subprocess.Popen(serve, env=self.site.environment, cwd="/", process_group=0, **ACCOUNT)
            return
        with self._units.pop(name) as unit, suppress(ProcessLookupError):
            os.killpg(unit.pid, signal.SIGQUIT)
            unit.kill()
        shutil.rmtree(self.site.folder / "scratch" / name, ignore_errors=True)

    def query(self, database: str, *statements: str) -> str:
        return self.site.sql(f"\\c {database}", *statements)

    def read_time(self) -> datetime:
        """Return the present as a restore point. A backup is usable from the second after its end."""
        return datetime.fromisoformat(self.site.sql("SELECT clock_timestamp() FROM pg_sleep(1)"))

    @contextmanager
    def compare(self: Any, database: str, at: datetime, table: str = "") -> Iterator[Any]:
        """Restore and compare a database. Yield the report, with the function `put_back` added."""
        report: Any = SimpleNamespace(copies=[], changes=[], save=lambda: None)
        with ExitStack() as stack:
            request = RestoreRequest(at, database, table)
            report.put_back = postgresql.compare_databases(self, [database], request, report, stack).put_back
            yield report


def prepare_transfers(folder: Path) -> dict[str, object]:
    """Issue one certificate for both hosts. Return the replacements that make the programs use it and a free port."""
    ca = create_ca("test", now := datetime.now(UTC))
    host = issue_certificate(ca, "primary", ["store"], now)
    (folder / "tls").mkdir()
    for name, text in {"ca.crt": ca.certificate, "host.crt": host.certificate, "host.key": host.key}.items():
        (folder / "tls" / name).write_text(text)
    return {"/etc/govcloud/tls": folder / "tls", "range(8433, 8437)": "[0]"}


class OneServer:
    """A `RestoreService` whose restored copy is another database of the live server, which PGPORT names."""

    fleet, note = LocalService.fleet, print

    def __init__(self, socket: str) -> None:
        self.socket, self.programs = socket, Path(socket, "programs")
        if not self.programs.exists():
            changes = {
                "/var/run/postgresql": socket,
                "LARGE_TABLE_BYTES = 8 << 20": "LARGE_TABLE_BYTES = 64 << 10",
                "SLICE_BYTES = 128 << 20": "SLICE_BYTES = 128 << 10",
                'Server(request["socket"]), request["database"]': 'Server(), request["socket"]',
                "SILENCE_SECONDS = 60": "SILENCE_SECONDS = int(os.environ.get('SILENCE', 60))",
                "MEASURE_SECONDS = 5.0": "MEASURE_SECONDS = float(os.environ.get('MEASURE', 5))",
            }
            write_programs(self.programs, prepare_transfers(Path(socket)) | changes)

    def build_tool_command(self, _: str, tool: str, *argv: str) -> list[str]:
        return ["/usr/bin/python3", f"{self.programs}/restore_{tool}.py", *argv]

    def copy(self: Any, source: str, request: dict[str, Any], primary: str = "primary") -> list[str]:
        """Load from the database `source`, whose name takes the place of the restored copy's socket."""
        return postgresql.copy_to_primary(self, ScratchCopy("store", source, ""), primary, request)


@contextmanager
def open_local_service(replaced: Mapping[str, object] | None = None) -> Iterator[LocalService]:
    """Yield a service without a backup. `replaced` changes texts in the host programs."""
    with backup_site() as site, pytest.MonkeyPatch.context() as patch:
        moved = {
            **prepare_transfers(site.folder),
            "/var/run/postgresql": site.folder,
            "/var/lib/pgbackrest/scratch": site.folder / "scratch",
            "/etc/pgbackrest/pgbackrest.conf": site.settings,
            "/etc/pgbackrest/conf.d": site.folder / "seals",
        }
        write_programs(site.folder / "bin", {"RESERVE_PERCENT = 6": "RESERVE_PERCENT = 0", **moved, **(replaced or {})})
        site.run("/usr/bin/python3", "-m", "compileall", "-q", site.folder / "bin/playbooks", as_root=True)
        site.run("mkdir", site.folder / "scratch")
        _encrypt_repository(site)
        patch.setattr("operations.restore.host_program.ssh_environment", lambda: {"PATH": "/usr/sbin:/usr/bin"})
        yield LocalService(site)


def _encrypt_repository(site: BackupSite) -> None:
    shutil.rmtree(site.repository)
    seal = "[global]\nrepo1-cipher-type=aes-256-cbc\nrepo1-cipher-pass=test\n"
    (site.folder / "seals/seal.conf").write_text(seal)
    site.settings.write_text(site.settings.read_text().replace("[global]\n", seal))
    site.pgbackrest("stanza-create")
