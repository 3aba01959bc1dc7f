"""A client's connection pool when some of its proxies are unreachable."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass
from threading import Event, Thread, Timer
from typing import Any, cast

import pytest

from dr_drills.workloads.connection_pool import POOL_SIZE, ConnectionPool
from dr_drills.workloads.session import Away, DatabaseSession
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from tests.dr_drills.pretence import KEYS

CALL_S = 0.6
WAYS = tuple(DatabaseLogin(f"10.9.{number}.1", "records", "app") for number in range(3))


@dataclass
class Line:
    """A fake session that only knows its proxy."""

    login: DatabaseLogin
    closed: bool = False

    def close(self) -> None:
        self.closed = True

    def cancel(self, _seconds: float) -> None: ...


class Exchange:
    """A fake network of proxies, each of which responds, stays silent, or blocks until released."""

    def __init__(self, dark: set[DatabaseLogin]) -> None:
        self.dark, self.held = dark, dict[DatabaseLogin, Event]()
        self.away: set[DatabaseLogin] = set()
        self.dialled: list[DatabaseLogin] = []

    def __call__(self, way: DatabaseLogin, _keys: ProbeCredentials, seconds: float, *, writes: bool) -> DatabaseSession:
        self.dialled.append(way)
        if way in self.dark:
            time.sleep(seconds)
            raise NoAnswer(Text(f"no answer in time {writes}", "无应答"))
        if way in self.away:
            raise Away(Text("the database system is shutting down", "数据库正在停止"))
        if way in self.held:
            self.held[way].wait(seconds)
        return cast("DatabaseSession", Line(way))


def lines(exchange: Exchange) -> ConnectionPool:
    return ConnectionPool(WAYS, KEYS, writes=True, connect=cast("Callable[..., DatabaseSession]", exchange))


def take(asked: ConnectionPool) -> Any:
    return asked.acquire(time.monotonic() + CALL_S)


@pytest.mark.slow
def test_rejected_attempt_tries_no_other_proxy() -> None:
    """Every proxy leads to the same database, so a retry would only add load."""
    exchange = Exchange(set())
    asked, slow = lines(exchange), Event()
    exchange.held[WAYS[0]], exchange.away = slow, {WAYS[1]}
    first = Thread(target=take, args=(asked,))
    first.start()
    while not exchange.dialled:
        time.sleep(0.01)
    with pytest.raises(Away):
        take(asked)
    slow.set()
    first.join()

    assert exchange.dialled == [WAYS[0], WAYS[1]]


@pytest.mark.slow
def test_attempt_falls_back_from_unreachable_proxy() -> None:
    """Another proxy being unreachable is not an outage while the usual one works."""
    exchange = Exchange({WAYS[1], WAYS[2]})
    asked, slow = lines(exchange), Event()
    exchange.held[WAYS[0]] = slow
    first = Thread(target=take, args=(asked,))
    first.start()
    while not exchange.dialled:
        time.sleep(0.01)
    Timer(0.1, slow.set).start()
    found = take(asked)
    first.join()

    assert exchange.dialled == [WAYS[0], WAYS[1], WAYS[0]]
    assert found.login == WAYS[0]


@pytest.mark.slow
def test_attempt_without_reachable_proxy_fails_in_time() -> None:
    """The failure is reported within the timeout of one attempt."""
    asked, began_s = lines(Exchange(set(WAYS))), time.monotonic()

    with pytest.raises(NoAnswer):
        take(asked)
    assert time.monotonic() - began_s < CALL_S + 0.2


@pytest.mark.slow
def test_unreachable_proxy_drops_only_its_own_sessions() -> None:
    """Sessions through other proxies are kept."""
    exchange = Exchange({WAYS[0]})
    asked = lines(exchange)
    with pytest.raises(NoAnswer):
        take(asked)
    kept, lost = take(asked), Line(WAYS[2])
    asked.release(kept)
    asked.discard(cast("DatabaseSession", lost))

    assert kept.login == WAYS[1]
    assert lost.closed
    assert not kept.closed
    assert take(asked).login == WAYS[1]


def test_pool_is_filled_after_first_success() -> None:
    """A concurrent attempt has a spare session if the proxy is briefly unreachable."""
    exchange = Exchange(set())
    asked = lines(exchange)
    first = take(asked)
    asked.release(first)
    while len(exchange.dialled) < POOL_SIZE:
        time.sleep(0.01)
    exchange.dark = set(WAYS)
    kept = [take(asked) for _ in range(POOL_SIZE)]

    assert len(set(map(id, kept))) == POOL_SIZE
