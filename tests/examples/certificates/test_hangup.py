"""Clients that disconnect while their request waits, on a real server and in the connection pool."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, cast

import pytest
from hypercorn.asyncio import serve
from hypercorn.config import Config
from hypercorn.typing import ASGIFramework
from starlette.types import Receive, Scope, Send

from certificates.applications import Application, Receipt
from certificates.postgres import Database
from certificates.readiness import Readiness
from certificates.store import IsClientWaiting, Unavailable, always
from certificates.web import build_app
from tests.examples.certificates.shelf import SETTINGS, FakeStore
from tests.ports import free_port

BODY = json.dumps({"kind": "residence", "applicant": "张三丰"}).encode()
ASKED = b"POST /api/applications HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s" % (len(BODY), BODY)


class Queue(FakeStore):
    """A store that delays an application, then checks whether its client is still connected."""

    def __init__(self) -> None:
        super().__init__()
        self.came, self.turn = asyncio.Event(), asyncio.Event()
        self.wanted: list[bool] = []

    async def receive(self, application: Application, wanted: IsClientWaiting = always) -> Receipt:
        self.came.set()
        await self.turn.wait()
        self.wanted.append(await wanted())
        return await super().receive(application, wanted)


class Pool:
    """A pool with one connection that accepts no queries; `given` counts how often it was handed out."""

    given = 0

    @asynccontextmanager
    async def connection(self, timeout: float) -> AsyncIterator[Any]:  # noqa: ASYNC109 - the pool's own word
        self.given += timeout > 0
        yield object()


@asynccontextmanager
async def connected(store: FakeStore) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
    """Serve as if over TLS while the block runs, and connect one client."""
    config, stopped, port = Config(), asyncio.Event(), free_port()
    config.bind, config.errorlog = [f"127.0.0.1:{port}"], None
    app = build_app(store, Readiness(serves=True, fresh=3), SETTINGS)

    async def as_over_tls(scope: Scope, receive: Receive, send: Send) -> None:
        await app({**scope, "scheme": "https"}, receive, send)

    server = asyncio.create_task(serve(cast("ASGIFramework", as_over_tls), config, shutdown_trigger=stopped.wait))
    while True:
        try:
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            break
        except OSError:
            await asyncio.sleep(0.02)
    yield reader, writer
    writer.close()
    await writer.wait_closed()
    stopped.set()
    await asyncio.wait_for(server, 30)


async def asked(queue: Queue, *, hangs_up: bool) -> bytes:
    """Return the response of a real server, or "" if the client disconnects while it waits."""
    async with connected(queue) as (reader, writer):
        writer.write(ASKED)
        await asyncio.wait_for(queue.came.wait(), 10)
        if hangs_up:
            writer.close()
            await writer.wait_closed()
            await asyncio.sleep(0.3)
        queue.turn.set()
        return b"" if hangs_up else await asyncio.wait_for(reader.read(100), 10)


def test_waiting_client_is_answered_and_disconnected_client_is_skipped() -> None:
    """The server detects the disconnection while the request waits."""

    async def both() -> tuple[bytes, list[bool], list[bool], int]:
        waits, gone = Queue(), Queue()
        answer = await asked(waits, hangs_up=False)
        await asked(gone, hangs_up=True)
        return answer, waits.wanted, gone.wanted, len(gone.receipts)

    answer, waited, hung_up, receipts = asyncio.run(both())

    assert b" 201" in answer
    assert (waited, hung_up, receipts) == ([True], [False], 0)


def test_client_that_sends_half_a_request_is_disconnected(monkeypatch: pytest.MonkeyPatch) -> None:
    """The connection is closed soon after the body timeout."""
    monkeypatch.setattr("certificates.web.BODY_SECONDS", 0.2)

    async def half() -> bytes:
        async with connected(FakeStore()) as (reader, writer):
            writer.write(ASKED[:-5])
            return await asyncio.wait_for(reader.read(), 10)

    assert b" 422" in asyncio.run(half())


def test_database_runs_no_query_for_a_disconnected_client() -> None:
    """The connection goes to the next request at once."""

    async def gone() -> bool:
        return False

    async def session() -> int:
        database, pool = Database(SETTINGS), Pool()
        database.pool = cast("Any", pool)
        with pytest.raises(Unavailable, match="disconnected"):
            await database.find("20260301-WJQ3RQAJS9-M", gone)
        with pytest.raises(AttributeError):  # negative control: for who waits, the line is used
            await database.find("20260301-WJQ3RQAJS9-M", always)
        return pool.given

    assert asyncio.run(session()) == 2
