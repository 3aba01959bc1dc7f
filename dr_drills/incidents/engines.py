"""What an incident report needs from each kind of database, and the modules that provide it."""

from collections.abc import Mapping, Sequence
from typing import Any, Protocol

from dr_drills.evidence.report.incident_runs import ReturnedData
from dr_drills.incidents import mysql, postgresql
from dr_drills.incidents.database_hosts import DatabaseHosts
from inventories.fleet import Host


class RecordEngine(Protocol):
    """The module that reads the last commits and the saved transactions on the hosts of one kind of database."""

    def read_commits(self, access: DatabaseHosts, server: Host, since: float | None, /) -> list[float]:
        """Return the Unix times of the newest commit and, if known, of the oldest after `since`."""

    def has_every_write(self, access: DatabaseHosts, server: Host, /) -> bool:
        """Return whether the server can prove that it holds every write that the lost primary acknowledged."""

    def inspect_data(self, access: DatabaseHosts, server: Host, since: float, /) -> ReturnedData:
        """Return what has become of the data that a server without a saved copy had at `since`, on its clock."""

    def list_saved_copies(self, access: DatabaseHosts, server: Host) -> list[dict[str, Any]]: ...

    def count_transactions(self, copies: Sequence[Mapping[str, Any]]) -> tuple[int, bool]:
        """Return how many different transactions the copies hold, and whether that number is exact."""


RECORD_ENGINES: dict[str, RecordEngine] = {"mysql": mysql, "postgresql": postgresql}
