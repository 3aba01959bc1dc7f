"""State backend in a PostgreSQL table, using psycopg."""

from __future__ import annotations

from collections.abc import Sequence
from threading import RLock
from typing import Any

import psycopg

from stacks.store.backend import backend_unavailable

_CREATE_TABLE_SQL = """CREATE TABLE IF NOT EXISTS govcloud_store
    (name text PRIMARY KEY, data bytea NOT NULL, at timestamptz NOT NULL DEFAULT clock_timestamp())"""


class PostgresBackend:
    """A thread-safe PostgreSQL state backend. It opens one connection on demand and reconnects if that breaks."""

    def __init__(self, where: str, url: str) -> None:
        self._where, self._url, self._lock = where, url, RLock()
        self._connection: psycopg.Connection[Any] | None = None

    def __del__(self) -> None:
        if self._connection:
            self._connection.close()

    def create(self, name: str, data: bytes) -> bool:
        sql = "INSERT INTO govcloud_store (name, data) VALUES (%s, %s) ON CONFLICT DO NOTHING RETURNING 1"
        return bool(self._execute(sql, name, data))

    def read(self, name: str) -> bytes | None:
        found = self._execute("SELECT data FROM govcloud_store WHERE name = %s", name)
        return bytes(found[0][0]) if found else None

    def names(self, prefix: str) -> Sequence[str]:
        return [row[0] for row in self._execute("SELECT name FROM govcloud_store WHERE starts_with(name, %s)", prefix)]

    ever = names

    def age(self, name: str) -> float | None:
        sql = "SELECT extract(epoch FROM clock_timestamp() - at)::float FROM govcloud_store WHERE name = %s"
        found = self._execute(sql, name)
        return float(found[0][0]) if found else None

    def delete(self, name: str) -> None:
        self._execute("DELETE FROM govcloud_store WHERE name = %s", name)

    def _execute(self, sql: str, *params: str | bytes) -> list[Any]:
        with self._lock:
            try:
                cursor = self._connect().execute(sql.encode(), params)
                return cursor.fetchall() if cursor.description else []
            except psycopg.Error as error:
                raise backend_unavailable(self._where, error) from error

    def _connect(self) -> psycopg.Connection[Any]:
        if self._connection is None or self._connection.broken or self._connection.closed:
            connection = psycopg.connect(
                self._url,
                autocommit=True,
                connect_timeout=3,
                tcp_user_timeout=10_000,
                options="-c statement_timeout=10s",
            )
            if connection.execute("SELECT to_regclass('govcloud_store')").fetchone() == (None,):
                connection.execute(_CREATE_TABLE_SQL.encode())
            self._connection = connection
        return self._connection
