"""Applications' databases that share one real backup and one point-in-time restore, to test many put-backs cheaply."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import datetime
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest

from operations.restore import postgresql
from operations.restore.postgresql_scratch import open_scratch_copy
from operations.restore.request import RestoreRequest
from playbooks.host.backup.restore_access import APPLICATION_COMMENT
from tests.operations.restore.local_service import LocalService, open_local_service
from tests.playbooks.host.backup.application_view import ApplicationView, describe_application_view
from tests.ports import free_port

OWNER = "app"


class BackedUpCluster:
    """A primary whose databases belong to the application's role OWNER, and its repository."""

    def __init__(self, service: LocalService) -> None:
        self.service, self.port, site = service, free_port(), service.site
        site.stop()
        site.environment["PGPORT"] = str(self.port)
        for suffix in ("crt", "key"):
            shutil.chown(
                file := shutil.copy(site.folder / f"tls/host.{suffix}", site.data / f"server.{suffix}"), "postgres"
            )
            file.chmod(0o600)
        (site.data / "pg_hba.conf").write_text("local all all trust\nhostssl all all 127.0.0.1/32 scram-sha-256\n")
        with (site.data / "postgresql.conf").open("a") as settings:
            settings.write("ssl = on\nlisten_addresses = '127.0.0.1'\nautovacuum = off\nfull_page_writes = off\n")
        with site.settings.open("a") as settings:
            settings.write(f"pg1-port={self.port}\n")
        site.start()
        site.sql(f"CREATE ROLE {OWNER} LOGIN", f"COMMENT ON ROLE {OWNER} IS '{APPLICATION_COMMENT}'")
        site.pgbackrest("backup")

    def log_in(self, database: str, role: str = OWNER) -> psycopg.Connection[Any]:
        folder = str(self.service.site.folder)
        return psycopg.connect(host=folder, port=self.port, dbname=database, user=role, autocommit=True)

    def query(self, database: str, *statements: str, role: str = OWNER) -> list[Any]:
        """Run statements in a new session, and return the rows of the last."""
        with self.log_in(database, role) as session:
            last = [session.execute(statement.encode()) for statement in statements][-1]
            return last.fetchall() if last.description else []

    def describe(self, database: str) -> ApplicationView:
        with self.log_in(database) as session:
            return describe_application_view(session)

    def mark_restore_point(self) -> datetime:
        """Return the present, and commit: a replay advances sequences up to the first commit after its target."""
        at = self.service.read_time()
        self.service.site.sql("SELECT txid_current()")
        return at

    @contextmanager
    def restore(self, at: datetime) -> Iterator[None]:
        """Restore the cluster to `at`, for all comparisons in the block. The damage must have been done by now."""
        service: Any = self.service
        head, self._at = postgresql._flush_wal(service, "primary"), at
        with (
            open_scratch_copy(service, "store", service.list_backups()["store"], at, head) as copy,
            pytest.MonkeyPatch.context() as patch,
        ):
            patch.setattr(postgresql, "_flush_wal", lambda *_: head)
            patch.setattr(postgresql, "_open_first_scratch_copy", lambda *_: copy)
            yield

    def compare(self, database: str, table: str = "") -> Any:
        """Return the report of a restore that has the function `put_back` and has not yet changed anything."""
        report: Any = SimpleNamespace(copies=[], changes=[], save=lambda: None)
        request, service = RestoreRequest(self._at, database, table, put_back=True), self.service
        report.put_back = postgresql.compare_databases(service, [database], request, report, ExitStack()).put_back
        report.differences = {row.table: row.state for row in report.copies[0].tables if row.state != "same"}
        return report

    def put_back(self, database: str, table: str = "") -> Any:
        report = self.compare(database, table)
        if report.changes:
            report.put_back()
        return report


@contextmanager
def open_backed_up_cluster() -> Iterator[BackedUpCluster]:
    with open_local_service() as service:
        yield BackedUpCluster(service)
