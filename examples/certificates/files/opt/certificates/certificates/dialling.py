"""Connects through the database proxies concurrently, nearest first, so that an unreachable one costs little time."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Protocol, TypeVar

import psycopg

from certificates.settings import Entrance

HEAD_START_S = 0.3
"""The delay before the next database proxy is tried as well.

It is longer than a healthy proxy needs to connect, and shorter than a user would notice.
"""
PAUSE_S = 0.3
"""The pause between two attempts at the nearest proxy; the others are retried less often."""
RESTARTING_ERROR, RESTARTING_PAUSE_S = "the database system is ", 1.0
"""The error prefix of a primary that is starting or stopping, and how long to try only the nearest proxy after it.

All instances reconnect at that moment, and every attempt slows the primary down.
"""


class Closable(Protocol):
    async def close(self) -> None: ...


Connection = TypeVar("Connection", bound=Closable)
Connector = Callable[[], Awaitable[Connection]]


async def connect_first(connectors: Sequence[Connector[Connection]], seconds: float) -> Connection:
    """Try to connect through all database proxies, with retries, and return the first connection that succeeds.

    Raises psycopg.OperationalError if none succeeds within `seconds`.
    """
    failures: dict[int, psycopg.OperationalError] = {}
    paused_until = 0.0

    async def persist(rank: int, connector: Connector[Connection]) -> Connection:
        nonlocal paused_until
        await asyncio.sleep(rank * HEAD_START_S)
        while True:
            if rank == 0 or time.monotonic() >= paused_until:
                try:
                    return await connector()
                except psycopg.OperationalError as failure:
                    failures[rank] = failure
                    paused_until = time.monotonic() + RESTARTING_PAUSE_S if RESTARTING_ERROR in str(failure) else 0.0
            await asyncio.sleep((rank + 1) * PAUSE_S)

    tasks = [asyncio.create_task(persist(rank, connector)) for rank, connector in enumerate(connectors)]
    try:
        await asyncio.wait(tasks, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        ended = await asyncio.gather(*tasks, return_exceptions=True)
    connections = [end for end in ended if not isinstance(end, BaseException)]
    for late in connections[1:]:
        await late.close()
    if connections:
        return connections[0]
    unexpected = next((end for end in ended if isinstance(end, Exception)), None)
    raise unexpected or next(
        iter(failures.values()), psycopg.OperationalError(f"no proxy answers within {seconds:g} s")
    )


class ProxyConnection(psycopg.AsyncConnection[Any]):
    """A PostgreSQL connection through whichever database proxy reaches a primary first."""

    @classmethod
    async def connect(  # type: ignore[override]  # the pool passes on what it was given
        cls,
        conninfo: str = "",
        *,
        entrances: Sequence[Entrance],
        seconds: float,
        passwords: Sequence[str],
        **parameters: Any,
    ) -> psycopg.AsyncConnection[Any]:
        """Connect to the primary through any proxy; raise psycopg.OperationalError after a total of `seconds`."""
        dial = super().connect

        def build_connector(entrance: Entrance, password: str) -> Connector[psycopg.AsyncConnection[Any]]:
            to: dict[str, Any] = {"host": entrance.name, "hostaddr": entrance.address, "port": entrance.port}
            return lambda: dial(conninfo, password=password, **parameters, **to)

        return await connect_first(
            [build_connector(entrance, password) for entrance in entrances for password in passwords], seconds
        )
