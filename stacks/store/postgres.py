"""State backend in a PostgreSQL table, using psycopg."""

import re
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from threading import RLock
from typing import Any

import psycopg
from psycopg.conninfo import conninfo_to_dict
from psycopg.errors import DuplicateTable, InsufficientPrivilege, ReadOnlySqlTransaction, UniqueViolation

from govcloud.text import Text
from stacks.store.backend import backend_unavailable, invalid_address, request_rejected

_CREATE_TABLE_SQL = """CREATE TABLE IF NOT EXISTS govcloud_store
    (name text PRIMARY KEY, data bytea NOT NULL, at timestamptz NOT NULL DEFAULT clock_timestamp())"""
# libpq reports no SQLSTATE for a failed login, only the text.
_REJECTED_LOGIN = re.compile(
    r"authentication failed|no password supplied|pg_hba\.conf|does not exist|no such (?:database|user)|certificate"
)
_CHECK_LOGIN = Text(
    "check the user, the password in ~/.pgpass or PGPASSWORD, sslrootcert, and the grants on govcloud_store",
    "请检查用户、~/.pgpass 或 PGPASSWORD 中的口令、sslrootcert 以及表 govcloud_store 的授权",
)


class PostgresBackend:
    """A thread-safe PostgreSQL state backend. It opens one connection on demand and reconnects if that breaks."""

    def __init__(self, where: str, url: str) -> None:
        self._where, self._url, self._lock = where, url, RLock()
        self._connection: psycopg.Connection[Any] | None = None
        try:
            conninfo_to_dict(url)
        except psycopg.ProgrammingError as error:
            reason = str(error).strip()
            raise invalid_address(
                where.partition("?")[0],
                Text(f"not a valid PostgreSQL URL: {reason}", f"不是有效的 PostgreSQL 地址：{reason}"),
                Text("use a URL that psql accepts", "请使用 psql 能接受的地址"),
            ) from error

    def __del__(self) -> None:
        self._disconnect()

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
        """Run an idempotent SQL statement and return its rows, retrying once on a new connection after a failover."""
        with self._lock:
            try:
                if self._connection:
                    with suppress(psycopg.OperationalError, ReadOnlySqlTransaction):
                        return _run_statement(self._connection, sql, params)
                    self._disconnect()
                self._connection = _connect(self._url)
                _create_table(self._connection)
                return _run_statement(self._connection, sql, params)
            except psycopg.Error as error:
                self._disconnect()
                if isinstance(error, InsufficientPrivilege) or _REJECTED_LOGIN.search(str(error)):
                    raise request_rejected(self._where, str(error), _CHECK_LOGIN) from error
                raise backend_unavailable(self._where, str(error)) from error

    def _disconnect(self) -> None:
        if self._connection:
            self._connection.close()
            self._connection = None


def _connect(url: str) -> psycopg.Connection[Any]:
    """Connect to the primary among the URL's hosts. If there is none, connect to a standby, which can serve reads."""
    # A pooler in transaction mode accepts neither start-up options nor prepared statements.
    connect = partial(
        psycopg.connect, url, autocommit=True, prepare_threshold=None, connect_timeout=3, tcp_user_timeout=10_000
    )
    if "target_session_attrs" in conninfo_to_dict(url):
        return connect()
    try:
        return connect(target_session_attrs="read-write")
    except psycopg.OperationalError as error:
        if "read-only" not in str(error):
            raise
        return connect(target_session_attrs="any")


def _create_table(connection: psycopg.Connection[Any]) -> None:
    if _run_statement(connection, "SELECT to_regclass('govcloud_store')") == [(None,)]:
        with suppress(UniqueViolation, DuplicateTable):  # another operator created it at the same moment
            _run_statement(connection, _CREATE_TABLE_SQL)


def _run_statement(connection: psycopg.Connection[Any], sql: str, params: Sequence[str | bytes] = ()) -> list[Any]:
    with connection.transaction():
        # A session setting would stay on a pooled connection and affect its next user.
        connection.execute("SET LOCAL statement_timeout = '10s'")
        cursor = connection.execute(sql.encode(), params)
        return cursor.fetchall() if cursor.description else []
