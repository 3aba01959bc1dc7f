"""Restoring one database of a cluster whose databases were created, dropped and renamed after the backup."""

from collections.abc import Iterator
from datetime import datetime

import pytest

from govcloud.errors import InputInvalid
from playbooks.host.backup.restore_process import count_bytes
from tests.operations.restore.local_service import LocalService, open_local_service

pytestmark = pytest.mark.slow
History = tuple[LocalService, datetime]
CREATE = "CREATE DATABASE {} STRATEGY file_copy"
FILL = "CREATE TABLE t WITH (autovacuum_enabled = off) AS SELECT generate_series(1, {}) AS n"


@pytest.fixture(scope="module")
def history() -> Iterator[History]:
    with open_local_service() as service:
        service.site.sql("ALTER SYSTEM SET autovacuum = off", "SELECT pg_reload_conf()")
        for rows, name in enumerate(("plain", "former", "neighbour"), 1):
            service.site.sql(CREATE.format(name), f"\\c {name}", FILL.format(rows))
        service.site.pgbackrest("backup")
        service.site.sql(CREATE.format("staged"), "\\c staged", FILL.format(4))
        service.site.sql("ALTER DATABASE former RENAME TO renamed", "ALTER DATABASE staged RENAME TO former")
        service.site.sql(CREATE.format("cloned TEMPLATE plain"))
        for name in ("plain", "neighbour"):
            service.query(name, "INSERT INTO t SELECT generate_series(1, 10)")
        at = service.read_time()
        service.site.sql("DROP DATABASE plain")
        yield service, at


@pytest.mark.parametrize(
    ("database", "rows", "state"),
    [
        ("renamed", 2, "same"),
        pytest.param("plain", 11, "missing", marks=pytest.mark.extended),
        pytest.param("former", 4, "same", marks=pytest.mark.extended),
        pytest.param("cloned", 1, "same", marks=pytest.mark.extended),
    ],
)
def test_database_is_restored_without_its_neighbour(history: History, database: str, rows: int, state: str) -> None:
    """The name means the database that had it at the restore point, whichever had it in the backup."""
    service, at = history
    oid = service.site.sql("SELECT oid FROM pg_database WHERE datname = 'neighbour'")

    with service.compare(database, at) as report:
        (neighbour,) = service.site.folder.glob(f"scratch/*/data/base/{oid}")

        assert [(table.restored_rows, table.state) for table in report.copies[0].tables] == [(rows, state)]
        assert count_bytes(neighbour) < count_bytes(service.site.data / "base" / oid) / 10


@pytest.mark.extended
def test_database_that_did_not_exist_is_refused(history: History) -> None:
    """Its name was in use only between the backup and the restore point."""
    service, at = history

    with pytest.raises(InputInvalid, match="did not exist"), service.compare("staged", at):
        pass


@pytest.mark.extended
def test_wal_that_needs_an_omitted_page_restores_the_whole_cluster(history: History) -> None:
    """Without data checksums, VACUUM logs changes to pages without their images."""
    service, _ = history
    service.query("renamed", "VACUUM t")

    with service.compare("neighbour", service.read_time()) as report:
        assert [(table.restored_rows, table.state) for table in report.copies[0].tables] == [(13, "same")]
        assert not list(service.site.folder.glob("scratch/*/data/base/*/govcloud_omitted"))
