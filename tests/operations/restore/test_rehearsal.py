"""A restore rehearsal of many databases, with a real PostgreSQL server, pgBackRest repository and scratch instance."""

from collections.abc import Iterator
from contextlib import nullcontext
from types import SimpleNamespace
from typing import Any

import pytest

from govcloud.errors import AnswerNo
from operations.restore import postgresql, rehearsal
from tests.operations.restore.local_service import LocalService, open_local_service

pytestmark = pytest.mark.slow
DATABASES = ("one", "three", "two")


@pytest.fixture
def service(monkeypatch: pytest.MonkeyPatch, tmp_path) -> Iterator[LocalService]:
    with open_local_service() as service:
        site, record = service.site, postgresql.DatabaseChecksums

        def change_databases(*fields: Any) -> postgresql.DatabaseChecksums:
            for database in DATABASES:  # every database changes before the next one is checksummed
                service.query(database, "INSERT INTO t VALUES (2)")
            return record(*fields)

        site.pgbackrest("backup")
        for database in DATABASES:
            site.sql(f"CREATE DATABASE {database} STRATEGY file_copy")
            site.run("psql", "-d", database, "-c", "CREATE TABLE t AS SELECT 1 AS n")
        site.sql("SELECT pg_sleep(1)")
        monkeypatch.setattr(rehearsal, "publish_metrics", lambda *_: None)
        monkeypatch.setattr(rehearsal, "list_service_accounts", lambda *_: [])
        monkeypatch.setattr(postgresql, "DatabaseChecksums", change_databases)
        service.deployed.home = SimpleNamespace(folder=tmp_path)
        yield service


def rehearse(service: Any, monkeypatch: pytest.MonkeyPatch) -> Any:
    errors: list[Exception] = []
    report = SimpleNamespace(copies=[], files=[], errors=errors, record_error=errors.append)
    monkeypatch.setattr(rehearsal, "record_restore_run", lambda *_: nullcontext(report))
    return rehearsal.rehearse_restore(service)


def test_one_restore_verifies_every_changing_database(service: LocalService, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each database is compared at its own time, and test-loaded on the primary."""
    report = rehearse(service, monkeypatch)

    tables = [(table.database, table.restored_rows, table.state) for copy in report.copies for table in copy.tables]
    assert (report.errors, service.hosts.restores) == ([], 1)
    assert tables == [(database, rows, "same") for rows, database in enumerate(DATABASES, 1)]
    assert [copy.loaded for copy in report.copies] == ["database"] * 3


def test_copy_that_does_not_advance_fails_the_rehearsal(service: LocalService, monkeypatch: pytest.MonkeyPatch) -> None:
    """The later databases then lack rows."""
    monkeypatch.setattr(postgresql, "advance_scratch_copy", lambda *_: None)

    with pytest.raises(AnswerNo):
        rehearse(service, monkeypatch)
