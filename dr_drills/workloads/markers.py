"""Creates, reads and deletes the marker rows: uniquely named rows that a drill's test clients write to detect loss."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from hashlib import sha256
from typing import Any

from dr_drills.workloads.database_targets import DatabaseTarget, list_database_targets
from health.probes.credentials import ProbeCredentials
from inventories.fleet import Fleet
from topology.derived.service_kind import import_kind_module

DATABASE_TIMEOUT_S = 10.0
"""The timeout for connecting through each proxy, and for each statement."""


def get_marker_table_name(run: str) -> str:
    """Return the name of the table that a drill's test clients write to. It is a valid SQL name for any run ID.

    Application clients also send this name as the label of their requests, so that their rows can be found.
    """
    return f"drill_{sha256(run.encode()).hexdigest()[:16]}"


def load_engine(target: DatabaseTarget) -> Any:
    """Return the module of a target's kind, with `SESSION`, `READ_QUERY`, `build_marker_insert` and `MarkerTable`."""
    return import_kind_module(__package__, target.kind)


@dataclass(frozen=True)
class MarkerTables:
    """The rows (markers) that one drill's test clients write, in all their databases.

    `services` limits the clusters that are reached through the built-in SQL probe.
    """

    fleet: Fleet
    credentials: ProbeCredentials
    run: str
    services: Collection[str] | None = None

    def prepare(self) -> None:
        """Create in each database the table that the drill's test clients write to. Raises NoAnswer."""
        for table in self._list_tables():
            table.create()

    def read_markers(self) -> frozenset[str]:
        """Return the IDs of the test writes now on the primaries. Raises NoAnswer if any database cannot be read."""
        return frozenset(marker for table in self._list_tables() for marker in table.read())

    def delete_markers(self) -> None:
        """Delete the table and the rows that the drill's test clients wrote. Idempotent. Raises NoAnswer."""
        for table in self._list_tables():
            table.drop()

    def _list_tables(self) -> list[Any]:
        targets = {one.service: one for one in list_database_targets(self.fleet, self.credentials, self.services)}
        name, hosts = get_marker_table_name(self.run), {host.address: host.name for host in self.fleet.hosts}
        return [
            load_engine(target).MarkerTable(name, target, self.credentials, hosts, DATABASE_TIMEOUT_S)
            for target in targets.values()
        ]
