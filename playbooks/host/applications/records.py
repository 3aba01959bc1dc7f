"""A compare-and-swap key-value table in the application's database, for its lease, job runs and migrations."""

from __future__ import annotations

import json
import os
import socket
import threading
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any, Protocol

import psycopg
from psycopg import sql
from psycopg.conninfo import make_conninfo

from playbooks.host.applications.settings import CA_FILE, LOOPBACK, Need, Settings

TIMEOUT_S = 3
MIGRATIONS_TABLE = "migrations"
"""The table that records an application's schema migrations.

A database restore rolls this table back with the data, but keeps the current table of leases and job runs.
"""
# The role's defaults may differ: it becomes read-only when its database exceeds its size limit.
SESSION_OPTIONS = (
    "-c synchronous_commit=on -c default_transaction_read_only=off -c client_min_messages=warning "
    r"-c default_transaction_isolation=read\ committed -c lock_timeout=1s -c idle_session_timeout=0"
)
# It fails on a standby. The start time is only compared for equality.
EPOCH = """concat_ws('/', left(pg_walfile_name(pg_current_wal_lsn()), 8),
    extract(epoch FROM pg_postmaster_start_time()), pg_relation_filepath({name}))"""
READ = """SELECT {epoch}, host(inet_server_addr()), extract(epoch FROM clock_timestamp())::float8,
    (SELECT json_object_agg(name, json_build_array(token, epoch, value)) FROM {table})"""
INSERT = """INSERT INTO {table} SELECT %(name)s, %(token)s, %(epoch)s, %(value)s::jsonb
    WHERE {epoch} = %(epoch)s ON CONFLICT DO NOTHING"""
UPDATE = """UPDATE {table} SET token = %(token)s, epoch = %(epoch)s, value = %(value)s::jsonb
    WHERE name = %(name)s AND token = %(expected)s AND {epoch} = %(epoch)s"""
CREATE = """CREATE SCHEMA IF NOT EXISTS govcloud; CREATE TABLE IF NOT EXISTS {table}
    (name text PRIMARY KEY, token text NOT NULL, epoch text NOT NULL, value jsonb NOT NULL)"""
FIND_TABLE = """SELECT FROM pg_class WHERE relkind IN ('r', 'p') AND relpersistence <> 't'
    AND relnamespace::regnamespace::text NOT IN ('govcloud', 'pg_catalog', 'information_schema')
    AND oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e') LIMIT 1"""


class DatabaseUnavailable(Exception):
    """A statement failed, timed out or was not confirmed. A write may still have taken effect."""


class ScriptFailed(Exception):
    """An SQL file did not run to its end. `line` is 0 if the server does not say where."""

    def __init__(self, line: int, message: str) -> None:
        super().__init__(message)
        self.line = line


@dataclass(frozen=True)
class Record:
    """One row of an application's coordination table, such as its lease or the last run of a job.

    `token` is a random value that changes with every write, and `epoch` is the database's epoch at that write (see
    Snapshot). Both are empty if the row does not exist.
    """

    token: str = ""
    epoch: str = ""
    value: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class Snapshot:
    """All coordination records (lease, job runs or migrations), as read from the database primary in one query.

    `server` is the primary's address, and `time` is its wall-clock time.

    `epoch` changes whenever writes may have been lost: at a failover, a restart of PostgreSQL, and a restore.
    """

    epoch: str
    records: Mapping[str, Record]
    server: str = ""
    time: float = 0.0

    def find(self, name: str) -> Record:
        return self.records.get(name, Record())


class RecordStore(Protocol):
    """A table of coordination records with compare-and-swap writes. Both methods raise DatabaseUnavailable."""

    def read(self) -> Snapshot: ...

    def swap(self, snapshot: Snapshot, name: str, value: Mapping[str, Any]) -> bool:
        """Write a record by compare-and-swap, and return whether it was written.

        The write is rejected if the record or the database's epoch has changed since `snapshot` was read.
        """


def build_conninfo(settings: Settings, need: Need | None = None) -> str:
    """Return the libpq connection string for one of the application's databases.

    The default is its first database, which holds the lease, job and migration records.
    """
    need = need or settings.list_needs("database")[0]
    return make_conninfo(
        host=LOOPBACK,
        port=need.port,
        dbname=need.name,
        user=need.name,
        password=settings.secrets[need.key],
        sslmode="verify-full",
        sslrootcert=CA_FILE,
    )


class PostgresRecords:
    """Reads and writes an application's coordination records over one persistent PostgreSQL connection.

    No call waits much longer than `timeout` seconds for the server.
    """

    def __init__(self, conninfo: str, table: str = "coordination", timeout: int = TIMEOUT_S) -> None:
        self._conninfo, self._table, self._timeout = conninfo, table, timeout
        self._connection: psycopg.Connection[Any] | None = None
        self._is_warned = False

    def read(self) -> Snapshot:
        with self._use_connection() as connection:
            try:
                cursor = connection.execute(self._compose(READ))
            except (psycopg.errors.UndefinedTable, psycopg.errors.InvalidSchemaName):
                connection.execute(self._compose(CREATE))
                cursor = connection.execute(self._compose(READ))
            epoch, server, time, rows = cursor.fetchall()[0]
        return Snapshot(epoch, {name: Record(*row) for name, row in (rows or {}).items()}, server or "", time)

    def swap(self, snapshot: Snapshot, name: str, value: Mapping[str, Any]) -> bool:
        expected = snapshot.find(name).token
        row = {"name": name, "token": os.urandom(12).hex(), "epoch": snapshot.epoch, "value": json.dumps(value)}
        with self._use_connection() as connection:
            self._is_warned = False
            cursor = connection.execute(self._compose(UPDATE if expected else INSERT), row | {"expected": expected})
        # If its wait for the synchronous standby is cancelled, PostgreSQL reports success with only a warning.
        if self._is_warned:
            raise DatabaseUnavailable("the synchronous standby did not confirm the commit")
        return cursor.rowcount == 1

    def require_primary(self) -> None:
        """Raise DatabaseUnavailable unless the login succeeds and the server is a primary. No table is created."""
        with self._use_connection() as connection:
            connection.execute("SELECT pg_current_wal_lsn()")

    def has_tables(self) -> bool:
        with self._use_connection() as connection:
            return bool(connection.execute(FIND_TABLE).rowcount)

    def run_script(self, script: str, name: str, timeout: int) -> None:
        try:
            with closing(self._connect()) as connection, limit_wait(connection.fileno(), timeout):
                connection.execute("SET lock_timeout = 0; SET client_encoding = UTF8; BEGIN")
                connection.execute(script.encode())
                connection.execute(self._compose("INSERT INTO {table} VALUES (%s, '-', '', '{{}}')"), [name])
                connection.execute("COMMIT")
        except psycopg.Error as error:
            position = int(error.diag.statement_position or 0)
            line = position and script.count("\n", 0, position) + 1
            raise ScriptFailed(line, str(error).partition("\n")[0]) from None

    def close(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None

    def _compose(self, statement: str) -> sql.Composed:
        epoch = sql.SQL(EPOCH).format(name=sql.Literal(f"govcloud.{self._table}"))
        return sql.SQL(statement).format(epoch=epoch, table=sql.Identifier("govcloud", self._table))

    @contextmanager
    def _use_connection(self) -> Iterator[psycopg.Connection[Any]]:
        try:
            connection = self._connection = self._connection or self._connect()
            with limit_wait(connection.fileno(), self._timeout):
                yield connection
        except (psycopg.Error, OSError) as error:
            if not isinstance(error, psycopg.errors.LockNotAvailable):
                self.close()
            raise DatabaseUnavailable(str(error).strip().partition("\n")[0]) from error

    def _connect(self) -> psycopg.Connection[Any]:
        connection = psycopg.connect(
            self._conninfo,
            autocommit=True,
            prepare_threshold=None,
            connect_timeout=self._timeout,
            options=SESSION_OPTIONS,
            application_name="govcloud-application",
        )
        connection.add_notice_handler(self._note_warning)
        return connection

    def _note_warning(self, _: psycopg.errors.Diagnostic) -> None:
        self._is_warned = True


@contextmanager
def limit_wait(descriptor: int, seconds: float) -> Iterator[None]:
    """Shut a socket down if the block takes too long. Nothing else ends a wait for a server that has vanished."""
    with socket.socket(fileno=os.dup(descriptor)) as transport:
        timer = threading.Timer(seconds, _shut_down, [transport])
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()


def _shut_down(transport: socket.socket) -> None:
    with suppress(OSError):
        transport.shutdown(socket.SHUT_RDWR)
