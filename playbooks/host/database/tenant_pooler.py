"""Keeps one database's clients from taking all of PgBouncer's connections. Before 1.24 it has no limit for that."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import Any

import psycopg
from psycopg.rows import dict_row

FULL_SHARE = 0.98


class PoolerConsole:
    """PgBouncer's console, which admits a local login even when all client connections are taken.

    KILL leaves a database paused. The file `journal` names it until it is resumed, in case this process ends first.
    """

    def __init__(self, conninfo: str, max_clients: int, journal: Path) -> None:
        self._conninfo, self._max_clients, self._journal = conninfo, max_clients, journal
        self._connection: psycopg.Connection[dict[str, Any]] | None = None

    def shed_clients(self, roles: Collection[str]) -> str | None:
        """If the pooler is full and one of `roles` has most clients, disconnect them and return that role.

        Raises psycopg.Error.
        """
        self._resume_database()
        pools = [
            (row["cl_active"] + row["cl_waiting"], row["user"], row["database"]) for row in self._run("SHOW POOLS")
        ]
        clients, role, database = max(pools)
        if clients <= self._max_clients / 2 or role not in roles:
            return None
        # Unlike the pools, this counts the clients that are still logging in.
        connected = next(row["items"] for row in self._run("SHOW LISTS") if row["list"] == "used_clients")
        if connected < FULL_SHARE * self._max_clients:
            return None
        self._journal.write_text(database, encoding="utf-8")
        self._run(f'KILL "{database}"')
        self._resume_database()
        return str(role)

    def close(self) -> None:
        if self._connection:
            self._connection.close()

    def _resume_database(self) -> None:
        if self._journal.exists():
            with suppress(psycopg.errors.ProtocolViolation):  # it is not paused
                self._run(f'RESUME "{self._journal.read_text(encoding="utf-8")}"')
            self._journal.unlink()

    def _run(self, command: str) -> list[dict[str, Any]]:
        if not self._connection or self._connection.closed:
            self._connection = psycopg.connect(
                self._conninfo, autocommit=True, prepare_threshold=None, row_factory=dict_row
            )
        cursor = self._connection.execute(command.encode())
        return cursor.fetchall() if cursor.description else []
