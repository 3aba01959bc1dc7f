"""Stores receipts in PostgreSQL, connecting through the database proxies that route to the current primary."""

from __future__ import annotations

import asyncio
import os
import socket
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import datetime
from typing import Any, TypeVar
from weakref import WeakSet

import psycopg
from psycopg import errors
from psycopg.rows import namedtuple_row
from psycopg_pool import AsyncConnectionPool

from certificates.applications import BEIJING, Application, Receipt, new_number
from certificates.dialling import ProxyConnection
from certificates.schema import LAST, migrate
from certificates.settings import Settings
from certificates.store import Indeterminate, IsClientWaiting, KeyTaken, Primary, Unavailable, always

Result = TypeVar("Result")
Connection = psycopg.AsyncConnection[Any]

RECEIVE = """
INSERT INTO applications AS a (number, client_key, kind, applicant, contact, scan, site, host)
VALUES (%(number)s, %(key)s, %(kind)s, %(applicant)s, %(contact)s, %(scan)s, %(site)s, %(host)s)
ON CONFLICT (client_key) DO UPDATE SET repeats = a.repeats + 1
RETURNING number, kind, applicant, contact, scan, state, site, received_at, repeats
"""
FIND = """
SELECT number, kind, applicant, state, site, received_at, false, scan, client_key FROM applications WHERE number = %s
"""
COUNT = "SELECT state, count(*) FROM applications GROUP BY state"
PROBE = "SELECT host(inet_server_addr()), (SELECT max(id) FROM schema_steps)"
LIFETIME_S = 60.0
# Errors worth a retry: a lost connection, a primary demoted during the session, and a receipt number collision.
TRANSIENT_ERRORS = (psycopg.OperationalError, errors.ReadOnlySqlTransaction, errors.UniqueViolation)


def build_connection_parameters(settings: Settings) -> dict[str, Any]:
    """Return the connection parameters other than the host: TLS verified by the cloud's CA, writable servers only.

    The client dials the proxy but gets the primary's certificate, so the issuer is verified and the host name is not.
    """
    limit = int(settings.statement_seconds * 1000)
    session = {
        "statement_timeout": limit,
        "lock_timeout": limit // 2,
        "idle_in_transaction_session_timeout": limit * 2,
        "synchronous_commit": "on",
    }
    return {
        "dbname": settings.database,
        "user": settings.user,
        "passwords": settings.passwords(),
        "application_name": f"certificates@{settings.host}",
        "sslmode": "verify-ca",
        "sslrootcert": settings.authority,
        "gssencmode": "disable",
        "target_session_attrs": "read-write",
        "connect_timeout": settings.connect_seconds,
        "keepalives_idle": 1,
        "keepalives_interval": 1,
        "keepalives_count": 3,
        "tcp_user_timeout": limit,
        "options": " ".join(f"-c {name}={value}" for name, value in session.items()),
    }


@contextmanager
def shut_down_after(connection: Connection, seconds: float) -> Iterator[None]:
    """Shut down the socket of `connection` if the block lasts longer than `seconds`.

    Cancelling the task instead would ask the server to cancel, and wait for an answer that a dead site never gives.
    """
    duplicate = socket.socket(fileno=os.dup(connection.fileno()))

    def sever() -> None:
        with suppress(OSError):
            duplicate.shutdown(socket.SHUT_RDWR)

    timer = asyncio.get_running_loop().call_later(seconds, sever)
    try:
        yield
    finally:
        timer.cancel()
        duplicate.close()


@contextmanager
def collect_warnings(connection: Connection) -> Iterator[list[str]]:
    """Collect the warnings that PostgreSQL sends on this connection during the block.

    If a commit's wait for the synchronous standby is cancelled, the commit succeeds and a warning is the only sign.
    """
    warnings: list[str] = []

    def on_notice(notice: errors.Diagnostic) -> None:
        if notice.severity_nonlocalized == "WARNING":
            warnings.append(notice.message_primary or "")

    connection.add_notice_handler(on_notice)
    try:
        yield warnings
    finally:
        connection.remove_notice_handler(on_notice)


class Database:
    """The PostgreSQL implementation of the receipt Store, shared by all sites. Open it before use; close it after."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._parameters: dict[str, Any] = build_connection_parameters(settings) | {
            "autocommit": True,
            "seconds": settings.request_seconds,
        }
        self._remote_connections, self._to_replace = WeakSet[Connection](), WeakSet[Connection]()
        self.pool: AsyncConnectionPool[Connection] = AsyncConnectionPool(
            kwargs=self._parameters | {"entrances": settings.entrances},
            configure=self._track_remote_connection,
            connection_class=ProxyConnection,
            min_size=1,
            max_size=settings.connections,
            timeout=settings.request_seconds,
            # Short, because the pool backs off between attempts and would find a new primary many seconds late.
            reconnect_timeout=settings.probe_seconds,
            max_lifetime=LIFETIME_S,
            open=False,
        )

    async def open(self) -> None:
        await self.pool.open(wait=False)
        self._replacement_task = asyncio.create_task(self._replace_remote_connections())

    async def close(self) -> None:
        self._replacement_task.cancel()
        await self.pool.close()

    async def _track_remote_connection(self, connection: Connection) -> None:
        if connection.info.host != self.settings.entrances[0].name:
            self._remote_connections.add(connection)

    async def _replace_remote_connections(self) -> None:
        """Replace connections that go through a remote proxy once the nearest proxy routes to the primary.

        After a failover, a remote proxy may be ready first. Staying on that proxy would affect users if its site
        failed.
        """
        while True:
            await asyncio.sleep(self.settings.probe_seconds)
            if detours := [
                connection
                for connection in self._remote_connections
                if not connection.closed and connection not in self._to_replace
            ]:
                with suppress(psycopg.Error):
                    await (
                        await ProxyConnection.connect(entrances=self.settings.entrances[:1], **self._parameters)
                    ).close()
                    self._to_replace.update(detours)

    async def receive(self, application: Application, wanted: IsClientWaiting = always) -> Receipt:
        unconfirmed = ""

        async def write(connection: Connection) -> Receipt:
            nonlocal unconfirmed
            with collect_warnings(connection) as warnings:
                async with connection.transaction():
                    receipt = await self._insert(connection, application)
                    unconfirmed = "the commit was not confirmed"
            if warnings:
                unconfirmed = "; ".join(warnings)
                raise psycopg.OperationalError(unconfirmed)
            return receipt

        try:
            return await self._use(write, wanted)
        except Unavailable as unavailable:
            if unconfirmed:
                raise Indeterminate(unconfirmed) from unavailable
            raise

    async def _insert(self, connection: Connection, application: Application) -> Receipt:
        origin = {
            "number": new_number(datetime.now(BEIJING).date()),
            "site": self.settings.site,
            "host": self.settings.host,
        }
        cursor = connection.cursor(row_factory=namedtuple_row)
        row: Any = await (await cursor.execute(RECEIVE, vars(application) | origin)).fetchone()
        assert row is not None
        if Application(application.key, row.kind, row.applicant, row.contact, row.scan) != application:
            raise KeyTaken
        return Receipt(
            row.number,
            row.kind,
            row.applicant,
            row.state,
            row.site,
            row.received_at,
            row.repeats > 0,
            row.scan,
            application.key,
        )

    async def find(self, number: str, wanted: IsClientWaiting = always) -> Receipt | None:
        async def read(connection: Connection) -> Receipt | None:
            row = await (await connection.execute(FIND, (number,))).fetchone()
            return Receipt(*row) if row else None

        return await self._use(read, wanted)

    async def count(self, wanted: IsClientWaiting = always) -> dict[str, int]:
        async def read(connection: Connection) -> dict[str, int]:
            return dict(await (await connection.execute(COUNT)).fetchall())

        return await self._use(read, wanted)

    async def look(self) -> Primary:
        async def read(connection: Connection) -> Primary:
            try:
                address, step = await (await connection.execute(PROBE)).fetchone() or ("", 0)
            except errors.UndefinedTable:
                address, step = "", None
            if step is None or step < LAST:
                await migrate(connection)
                return await read(connection)
            return Primary(address, step)

        return await self._use(read)

    async def _use(self, work: Callable[[Connection], Awaitable[Result]], wanted: IsClientWaiting = always) -> Result:
        """Run `work` on a pooled connection, retrying transient errors on a new connection until the request times out.

        Work for a client that has disconnected is skipped, so the backlog from an outage does not delay new requests.
        Raises Unavailable.
        """
        end = time.monotonic() + self.settings.request_seconds
        while True:
            left = end - time.monotonic()
            try:
                async with self.pool.connection(timeout=left) as connection:
                    if not await wanted():
                        raise Unavailable("the client has disconnected")
                    with shut_down_after(connection, max(end - time.monotonic(), 0)):
                        result = await work(connection)
                    if connection in self._to_replace:
                        await connection.close()
                    return result
            except TRANSIENT_ERRORS as failure:
                if time.monotonic() + 0.2 >= end:
                    raise Unavailable(str(failure).strip()) from failure
                await asyncio.sleep(0.1)
