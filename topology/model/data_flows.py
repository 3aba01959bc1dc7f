"""The topology model of data flows and migration waves."""

from collections.abc import Mapping
from typing import Annotated

from pydantic import Field, StringConstraints

from topology.model.values import Address, Duration, Name, Port, Schedule, Strict, Titles

_IDENTIFIER = r"[A-Za-z_][A-Za-z0-9_]{0,62}"
SqlName = Annotated[str, StringConstraints(pattern=rf"^{_IDENTIFIER}$")]
TableName = Annotated[str, StringConstraints(pattern=rf"^({_IDENTIFIER}\.)?{_IDENTIFIER}$")]
DatabaseReference = Annotated[str, StringConstraints(pattern=rf"^([a-z][a-z0-9-]{{0,30}}/)?{_IDENTIFIER}$")]
FilterValue = Annotated[str, StringConstraints(pattern=r"^[^\u0000-\u001f\u007f{}]{1,200}$")]


class ExternalPostgresql(Strict):
    """The PostgreSQL server of an external system. Of several `hosts`, the primary is used."""

    hosts: Annotated[tuple[Address, ...], Field(min_length=1, max_length=8)]
    user: SqlName
    port: Port = 5432


class DataFlow(Strict):
    """Replication of tables between two databases, each an application's database or SYSTEM/DATABASE."""

    source: DatabaseReference
    target: DatabaseReference
    tables: Annotated[tuple[TableName, ...], Field(min_length=1, max_length=500)]
    where: Mapping[SqlName, Annotated[tuple[FilterValue, ...], Field(min_length=1, max_length=200)]] = {}
    max_lag: Duration = 300
    title: Titles = Titles()

    @property
    def qualified_tables(self) -> tuple[str, ...]:
        """The tables as SCHEMA.TABLE, each once."""
        return tuple(dict.fromkeys(name if "." in name else f"public.{name}" for name in self.tables))


class Wave(Strict):
    """Databases that migrate into the cloud together. `databases` has the source of each application's database."""

    databases: Annotated[Mapping[SqlName, DatabaseReference], Field(min_length=1, max_length=50)]
    to: Name | None = None
    schedule: Schedule | None = None
    window: Duration = 7200
    max_downtime: Duration = 60
    title: Titles = Titles()
