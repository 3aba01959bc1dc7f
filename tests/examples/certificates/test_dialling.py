"""Connecting through several database proxies that answer, refuse or hang."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from typing import Any

import psycopg
import pytest

from certificates.dialling import HEAD_START_S, ProxyConnection, connect_first
from tests.examples.certificates.shelf import SETTINGS


class FakeConnection:
    def __init__(self, name: str) -> None:
        self.name, self.closed = name, False

    async def close(self) -> None:
        self.closed = True


class Entrance:
    """A fake proxy that refuses a number of times, then answers after `seconds`; `dropped` counts cancelled dials."""

    def __init__(self, name: str, *, refuses: int = 0, seconds: float = 0.0, says: str = "refuses") -> None:
        self.name, self.refuses, self.seconds, self.says = name, refuses, seconds, says
        self.dials = self.dropped = 0
        self.lines: list[FakeConnection] = []

    async def dial(self) -> FakeConnection:
        self.dials += 1
        if self.dials <= self.refuses:
            raise psycopg.OperationalError(f"{self.name} {self.says}")
        try:
            await asyncio.sleep(self.seconds)
        except asyncio.CancelledError:
            self.dropped += 1
            raise
        self.lines.append(FakeConnection(self.name))
        return self.lines[-1]


def dial(*entrances: Entrance, seconds: float = 5) -> FakeConnection:
    ways: list[Callable[[], Awaitable[FakeConnection]]] = [entrance.dial for entrance in entrances]
    return asyncio.run(connect_first(ways, seconds))


def test_healthy_local_proxy_is_the_only_one_dialled() -> None:
    """No connection goes to another site while the local proxy reaches the primary."""
    own, other = Entrance("own"), Entrance("other")

    assert dial(own, other).name == "own"
    assert other.dials == 0


@pytest.mark.slow
def test_unreachable_proxy_costs_only_its_head_start() -> None:
    """The next proxy is tried without waiting for a timeout."""
    dark, other, began = Entrance("dark", seconds=60), Entrance("other"), time.monotonic()

    assert dial(dark, other).name == "other"
    assert time.monotonic() - began < HEAD_START_S + 0.5
    assert dark.dropped == 1


@pytest.mark.slow
def test_proxy_without_a_primary_is_retried_soon() -> None:
    """Such a proxy refuses at once, and works again shortly after a promotion."""
    own, dark, began = Entrance("own", refuses=3), Entrance("dark", seconds=60), time.monotonic()

    assert dial(own, dark).name == "own"
    assert own.dials == 4
    assert time.monotonic() - began < 2


@pytest.mark.slow
def test_remote_proxies_are_retried_less_often() -> None:
    """This limits the load on a primary that is starting."""
    ways = [Entrance(name, refuses=1000) for name in ("own", "other", "third")]
    with pytest.raises(psycopg.OperationalError):
        dial(*ways, seconds=3.0)

    own, other, third = (way.dials for way in ways)
    assert own > 1.5 * other > 1.5 * third > 1.5


@pytest.mark.slow
def test_restarting_primary_is_dialled_only_through_the_local_proxy() -> None:
    """The other proxies are tried again once the primary no longer reports that it is restarting."""
    own, other = (
        Entrance("own", refuses=5, seconds=60, says="FATAL:  the database system is shutting down"),
        Entrance("other"),
    )

    assert dial(own, other, seconds=10).name == "other"
    assert (own.dials, other.dials) == (6, 1)


@pytest.mark.slow
def test_refusal_by_all_proxies_raises_in_time() -> None:
    """The error is that of the local proxy."""
    began = time.monotonic()
    with pytest.raises(psycopg.OperationalError, match="own refuses"):
        dial(Entrance("own", refuses=1000), Entrance("other", refuses=1000), seconds=0.5)

    assert time.monotonic() - began < 2


def test_no_answer_from_any_proxy_raises_in_time() -> None:
    """The error says that no proxy answers."""
    with pytest.raises(psycopg.OperationalError, match="no proxy answers"):
        dial(Entrance("own", seconds=60), seconds=0.2)


@pytest.mark.slow
def test_surplus_connection_is_closed() -> None:
    """If two proxies answer at once, no unused session stays open."""
    own, other = Entrance("own", seconds=HEAD_START_S), Entrance("other")
    line = dial(own, other)
    lines = [*own.lines, *other.lines]

    assert all(late.closed for late in lines if late is not line)
    assert not line.closed


@pytest.mark.slow
def test_every_proxy_is_dialled_with_the_local_one_first(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each attempt has its own host and the same other parameters."""
    dialled: list[tuple[Any, ...]] = []

    async def refuse(conninfo: str = "", **words: Any) -> None:
        dialled.append((conninfo, *(words[key] for key in ("host", "hostaddr", "port", "dbname"))))
        raise psycopg.OperationalError("refused")

    monkeypatch.setattr(psycopg.AsyncConnection, "connect", refuse)
    with pytest.raises(psycopg.OperationalError, match="refused"):
        asyncio.run(ProxyConnection.connect("", entrances=SETTINGS.entrances, seconds=0.4, passwords=["p"], dbname="d"))

    assert list(dict.fromkeys(dialled)) == [("", "near", "10.0.0.1", 5000, "d"), ("", "far", "10.1.0.1", 5001, "d")]
