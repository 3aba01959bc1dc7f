"""What a drill's test clients need from each kind of database, and the modules that provide it."""

from typing import Protocol

from dr_drills.workloads import mysql, postgresql
from dr_drills.workloads.database_targets import DatabaseTarget
from dr_drills.workloads.session import Session
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin


class MarkerStore(Protocol):
    """One drill's table in one database, reached through one proxy. Its methods raise NoAnswer."""

    def create(self) -> None: ...

    def read(self) -> list[str]: ...

    def drop(self) -> None: ...


class ClientEngine(Protocol):
    """The module with the sessions and the SQL of the test clients for one kind of database."""

    READ_QUERY: bytes
    HEAD_START_S: float

    def open_session(
        self, login: DatabaseLogin, credentials: ProbeCredentials, seconds: float, *, writes: bool
    ) -> Session: ...

    def open_marker_table(
        self, name: str, target: DatabaseTarget, login: DatabaseLogin, credentials: ProbeCredentials, timeout_s: float
    ) -> MarkerStore: ...

    def build_marker_insert(self, table: str) -> bytes: ...


CLIENT_ENGINES: dict[str, ClientEngine] = {"mysql": mysql, "postgresql": postgresql}
