"""Opens the coordination records of an application in whichever engine its database has."""

from __future__ import annotations

from typing import Protocol

from playbooks.host.applications.records import PostgresRecords, RecordStore, build_conninfo
from playbooks.host.applications.settings import Need, Settings


class DatabaseRecords(RecordStore, Protocol):
    def require_primary(self) -> None: ...

    def close(self) -> None: ...


def open_records(settings: Settings, table: str = "coordination", need: Need | None = None) -> DatabaseRecords:
    """Return the records in one of the application's databases, by default the first."""
    need = need or settings.list_needs("database")[0]
    if need.engine == "mysql":
        from playbooks.host.applications.mysql_records import MysqlRecords  # noqa: PLC0415 - other hosts lack its driver

        return MysqlRecords(need, settings.secrets[need.key], table)
    return PostgresRecords(build_conninfo(settings, need), table)
