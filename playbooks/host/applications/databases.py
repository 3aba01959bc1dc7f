"""The database engines that an application's host can use."""

from __future__ import annotations

import socket
from typing import Protocol

from playbooks.host.applications import mysql, postgresql
from playbooks.host.applications.records import RecordStore
from playbooks.host.applications.settings import Need, Settings
from playbooks.host.applications.wire import StartTls


class DatabaseRecords(RecordStore, Protocol):
    def require_primary(self) -> None: ...

    def has_tables(self) -> bool:
        """Return whether the database has a table of the application."""

    def run_script(self, script: str, name: str, timeout: int) -> None:
        """Run SQL in a new session, and commit its last transaction with a new record `name`. Raises ScriptFailed."""

    def close(self) -> None: ...


class DatabaseEngine(Protocol):
    """The interface of the module that is named after a kind of database."""

    def open_records(self, settings: Settings, need: Need, table: str) -> DatabaseRecords: ...

    def describe_login(self, need: Need, password: str) -> dict[str, str]:
        """Return the template values that depend on the engine."""

    def is_server_responding(self, connection: socket.socket) -> bool:
        """Return whether the server answers on a new connection, without logging in. Raises OSError."""

    def admit_client(
        self, client: socket.socket, server: socket.socket, password: str, start_tls: StartTls
    ) -> socket.socket:
        """Begin a client's session, and return the connection to copy the rest to. Raises OSError.

        TLS is added unless the client asks for it. The client must still log in with its own password.
        """


ENGINES: dict[str, DatabaseEngine] = {"mysql": mysql, "postgresql": postgresql}
"""They are not found by name, because only a change to a module that an import statement names restarts the agent."""


def open_records(settings: Settings, table: str = "coordination", need: Need | None = None) -> DatabaseRecords:
    """Return the records in one of the application's databases, by default the first."""
    need = need or settings.list_needs("database")[0]
    return ENGINES[need.engine].open_records(settings, need, table)
