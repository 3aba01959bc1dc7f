"""Restores between a real PostgreSQL primary and a real pgBackRest repository, both on this machine."""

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
from operations.restore import postgresql, postgresql_hosts, postgresql_scratch
from operations.restore.postgresql_scratch import ScratchCopy
from operations.restore.postgresql_transfer import copy_to_primary
from operations.restore.request import RestoreRequest
from playbooks.host.backup.restore_types import (
    PutBack,
)
from tests.playbooks.host.backup.backup_site import ACCOUNT, BackupSite, backup_site
from tests.playbooks.host.local_calls import LocalHosts, build_service, install_programs


class SiteHosts(LocalHosts):
    """The hosts of a `BackupSite`, with a stand-in for systemd. `restores` counts the restored clusters."""

    def __init__(self, site: BackupSite) -> None:
        super().__init__(
            lambda: [
                "/usr/sbin/runuser",
                "-u",
                "postgres",
                "--",
                "env",
                "-i",
                *self._list_variables(),
                "/usr/bin/python3",
            ]
        )
        self._site, self._units, self.restores = site, dict[str, subprocess.Popen[bytes]](), 0

    def _list_variables(self) -> list[str]:
        return [f"{name}={value}" for name, value in self._site.environment.items()]

    def run(self, host: str, argv: Sequence[str], seconds: float, stdin: str = "") -> str:
        if argv[0] != "systemctl":
            return super().run(host, argv, seconds, stdin)
        name, site = argv[2].split("@")[1], self._site
        if argv[1] == "start":
            self.restores += 1
            serve = ["/usr/bin/python3", f"{site.folder}/bin/restore_scratch.py", "serve", name]
            self._units[name] = subprocess.Popen(serve, env=site.environment, cwd="/", process_group=0, **ACCOUNT)
            return ""
        with self._units.pop(name) as unit, suppress(ProcessLookupError):
            os.killpg(unit.pid, signal.SIGQUIT)
            unit.kill()
        shutil.rmtree(site.folder / "scratch" / name, ignore_errors=True)
        return ""


class LocalService:
    """A `RestoreService` whose primary and repository are this machine."""

    name, kind, repository, cloud = "db", "postgresql", "", None

    def __init__(self, site: BackupSite) -> None:
        self.site, self.hosts, self.notes = site, SiteHosts(site), list[str]()
        self.deployed = build_service(self.hosts).deployed

    def note(self, text: Text) -> None:
        self.notes.append(text.en)

    def list_backups(self: Any) -> Any:
        return postgresql_hosts.list_backups(self)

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


def connect_to_server(socket: str, **environment: str) -> LocalHosts:
    """Return hosts whose live server is at `socket`. The socket of a restored copy stands for another database there."""
    if not (programs := Path(socket, "programs")).exists():
        changes = {
            "/var/run/postgresql": socket,
            "LARGE_TABLE_BYTES = 8 << 20": "LARGE_TABLE_BYTES = 64 << 10",
            "SLICE_BYTES = 128 << 20": "SLICE_BYTES = 128 << 10",
            "= self.request, Server(self.socket)": "= replace(self.request, database=self.socket), Server()",
            "SILENCE_SECONDS = 5.0, 60.0": "SILENCE_SECONDS = map(float, os.environ.get('PACE', '5 60').split())",
        }
        install_programs(programs, prepare_transfers(Path(socket)) | changes)
    return LocalHosts.with_programs(programs, **environment)


class OneServer:
    """A service whose restored copy is another database of the live server, which PGPORT names."""

    def __init__(self, socket: str) -> None:
        self.hosts, self.notes = connect_to_server(socket), list[Text]()
        self.service = build_service(self.hosts, note=self.notes.append)

    def copy(self, source: str, change: PutBack, primary: str = "primary") -> list[str]:
        return copy_to_primary(self.service, ScratchCopy("store", source, ""), primary, change)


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
        install_programs(
            site.folder / "bin", {"RESERVE_PERCENT = 6": "RESERVE_PERCENT = 0", **moved, **(replaced or {})}
        )
        site.run("mkdir", site.folder / "scratch")
        _encrypt_repository(site)
        for module in (postgresql, postgresql_hosts, postgresql_scratch):
            patch.setattr(module, "list_stanzas", lambda _: {"store": ["db"]})
        yield LocalService(site)


def _encrypt_repository(site: BackupSite) -> None:
    shutil.rmtree(site.repository)
    seal = "[global]\nrepo1-cipher-type=aes-256-cbc\nrepo1-cipher-pass=test\n"
    (site.folder / "seals/seal.conf").write_text(seal)
    site.settings.write_text(site.settings.read_text().replace("[global]\n", seal))
    site.pgbackrest("stanza-create")
