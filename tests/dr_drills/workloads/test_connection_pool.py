"""A client's connection pool when some of its proxies are unreachable."""

import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from threading import Event, Thread, Timer
from typing import Any, cast

import pytest

from dr_drills.workloads import mysql, postgresql
from dr_drills.workloads.connection_pool import POOL_SIZE, ConnectionPool
from dr_drills.workloads.session import DatabaseNotAccepting, DatabaseSession
from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from tests.dr_drills.pretence import KEYS

CALL_S = 1.0
LOGINS = tuple(DatabaseLogin(f"10.9.{number}.1", "records", "app") for number in range(3))


@dataclass
class FakeSession:
    """A fake session that only knows its proxy."""

    login: DatabaseLogin
    closed: bool = False

    def close(self) -> None:
        self.closed = True

    def cancel(self, _seconds: float) -> None: ...


class FakeProxies:
    """A fake network of proxies, each of which responds, stays silent, or blocks until released."""

    def __init__(self, dark: set[DatabaseLogin]) -> None:
        self.dark, self.held = dark, dict[DatabaseLogin, Event]()
        self.away: set[DatabaseLogin] = set()
        self.dialled: list[DatabaseLogin] = []

    def __call__(
        self, login: DatabaseLogin, _keys: ProbeCredentials, seconds: float, *, writes: bool
    ) -> DatabaseSession:
        self.dialled.append(login)
        if login in self.dark:
            time.sleep(seconds)
            raise NoAnswer(Text(f"no answer in time {writes}", "无应答"))
        if login in self.away:
            raise DatabaseNotAccepting(Text("the database system is shutting down", "数据库正在停止"))
        if login in self.held:
            self.held[login].wait(seconds)
        return cast("DatabaseSession", FakeSession(login))


def build_pool(proxies: FakeProxies, engine=postgresql) -> ConnectionPool:
    return ConnectionPool(LOGINS, KEYS, writes=True, connect=proxies, head_start_s=engine.HEAD_START_S)


def take(pool: ConnectionPool) -> Any:
    return pool.acquire(time.monotonic() + CALL_S)


@pytest.mark.slow
def test_rejected_attempt_tries_no_other_proxy() -> None:
    """Every proxy leads to the same database, so a retry would only add load."""
    proxies = FakeProxies(set())
    pool, slow = build_pool(proxies), Event()
    proxies.held[LOGINS[0]], proxies.away = slow, {LOGINS[1]}
    first = Thread(target=take, args=(pool,))
    first.start()
    while not proxies.dialled:
        time.sleep(0.01)
    with pytest.raises(DatabaseNotAccepting):
        take(pool)
    slow.set()
    first.join()

    assert proxies.dialled == [LOGINS[0], LOGINS[1]]


@pytest.mark.slow
def test_attempt_falls_back_from_unreachable_proxy() -> None:
    """Another proxy being unreachable is not an outage while the usual one works."""
    proxies = FakeProxies({LOGINS[1], LOGINS[2]})
    pool, slow = build_pool(proxies), Event()
    proxies.held[LOGINS[0]] = slow
    first = Thread(target=take, args=(pool,))
    first.start()
    while not proxies.dialled:
        time.sleep(0.01)
    Timer(0.1, slow.set).start()
    found = take(pool)
    first.join()

    assert proxies.dialled == [LOGINS[0], LOGINS[1], LOGINS[0]]
    assert found.login == LOGINS[0]


@pytest.mark.slow
def test_attempt_without_reachable_proxy_fails_in_time() -> None:
    """The failure is reported within the timeout of one attempt."""
    pool, began_s = build_pool(FakeProxies(set(LOGINS))), time.monotonic()

    with pytest.raises(NoAnswer):
        take(pool)
    assert time.monotonic() - began_s < CALL_S + 0.2


@pytest.mark.slow
def test_unreachable_proxy_drops_only_its_own_sessions() -> None:
    """Sessions through other proxies are kept."""
    proxies = FakeProxies({LOGINS[0]})
    pool = build_pool(proxies)
    with pytest.raises(NoAnswer):
        take(pool)
    kept, lost = take(pool), FakeSession(LOGINS[2])
    pool.release(kept)
    pool.discard(cast("DatabaseSession", lost))

    assert kept.login == LOGINS[1]
    assert lost.closed
    assert not kept.closed
    assert take(pool).login == LOGINS[1]


def test_pool_is_filled_after_first_success() -> None:
    """A concurrent attempt has a spare session if the proxy is briefly unreachable."""
    proxies = FakeProxies(set())
    pool = build_pool(proxies)
    first = take(pool)
    pool.release(first)
    while len(proxies.dialled) < POOL_SIZE:
        time.sleep(0.01)
    proxies.dark = set(LOGINS)
    kept = [take(pool) for _ in range(POOL_SIZE)]

    assert len(set(map(id, kept))) == POOL_SIZE


def test_waiting_requests_share_slow_connections_and_do_not_abandon_them() -> None:
    """A server that needs longer for a login than a request waits still ends the outage."""
    proxies, slow = FakeProxies(set()), Event()
    pool, proxies.held = build_pool(proxies), dict.fromkeys(LOGINS, slow)
    with ThreadPoolExecutor(20) as threads:
        requests = [threads.submit(pool.acquire, time.monotonic() + 0.3) for _ in range(20)]

    assert all(isinstance(request.exception(), NoAnswer) for request in requests)
    assert len(proxies.dialled) <= 2 * len(LOGINS)
    proxies.dark = set(LOGINS)
    slow.set()
    assert not take(pool).closed


@pytest.mark.parametrize(("engine", "overlaps"), [(mysql, False), (postgresql, True)])
def test_a_slow_mysql_server_gets_one_login_at_a_time_through_each_proxy(engine, overlaps) -> None:
    """PostgreSQL's clients, which try again sooner, are the negative control."""
    proxies, slow = FakeProxies(set()), Event()
    pool, proxies.held = build_pool(proxies, engine), dict.fromkeys(LOGINS, slow)
    for _ in range(4):
        with pytest.raises(NoAnswer):
            pool.acquire(time.monotonic() + 0.2)

    assert bool(wait_until(lambda: len(proxies.dialled) > len(LOGINS), 0.5, 0.01)) == overlaps
    slow.set()
    assert not take(pool).closed


def test_connection_that_opens_after_closing_is_closed() -> None:
    """It would otherwise hold one of the database's connections until the command ends."""
    session, slow = FakeSession(LOGINS[0]), Event()
    pool = build_pool(lambda *_, **__: slow.wait(5) and session)
    with pytest.raises(NoAnswer):
        pool.acquire(time.monotonic() + 0.2)
    pool.close()
    slow.set()

    assert wait_until(lambda: session.closed, 5, 0.01)
