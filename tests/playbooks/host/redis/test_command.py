"""Restarts of real Redis servers in the role's order, while a client writes."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from threading import Event, Thread

import pytest

from tests.playbooks.host.local_hosts import wait_for
from tests.playbooks.host.redis.redis_hosts import (
    PASSWORDS,
    SESSIONS,
    CommandRefused,
    RedisHost,
    run_redis_hosts,
    wait_for_primary,
    wait_for_sentinels,
)

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

OLD_PASSWORD, NEW_PASSWORD = PASSWORDS[f"govcloud/{SESSIONS}"], "changed-by-an-upgrade"


@contextmanager
def keep_writing(hosts: list[RedisHost]) -> Iterator[list[str]]:
    """Yield the acknowledged members of the set `ledger`. Any server that accepts a write gets one."""
    acknowledged, stop = list[str](), Event()

    def write_numbers() -> None:
        for number, one in enumerate(itertools.takewhile(lambda _: not stop.wait(0.02), itertools.cycle(hosts))):
            with suppress(CommandRefused):
                one.query(SESSIONS, "SADD", "ledger", str(number))
                acknowledged.append(str(number))

    (writer := Thread(target=write_numbers)).start()
    try:
        wait_for(lambda: acknowledged)
        yield acknowledged
        count = len(acknowledged)
        wait_for(lambda: len(acknowledged) > count)
    finally:
        stop.set()
        writer.join()


def can_log_in(one: RedisHost, password: str) -> bool:
    with suppress(CommandRefused):
        return one.run_client(one.ports[SESSIONS], "--user", "govcloud", "--pass", password, "PING") == "PONG"
    return False


def test_restarts_with_a_new_password_hand_the_primary_over_and_lose_no_write() -> None:
    """The upgrade from 1.0 changes the password with which the hosts log in to each other."""
    with run_redis_hosts() as hosts:
        for one, name in itertools.product(hosts, ("settings.json", f"caches/{SESSIONS}.conf")):
            path = one.host.locate_file(f"/etc/govcloud/redis/{name}")
            path.write_text(path.read_text().replace(OLD_PASSWORD, NEW_PASSWORD))
        for one in hosts:
            one.host.restart_unit("govcloud-redis-agent")
        wait_for(lambda: all(can_log_in(one, NEW_PASSWORD) for one in hosts))
        wait_for_sentinels(hosts)

        with keep_writing(hosts) as acknowledged:
            for one in hosts:
                one.host.restart_unit("govcloud-redis@", SESSIONS)
                with pytest.raises(CommandRefused, match="READONLY"):
                    one.query(SESSIONS, "SET", "role", "primary")

        assert set(acknowledged) <= set(wait_for_primary(hosts, SESSIONS).query(SESSIONS, "SMEMBERS", "ledger"))
        assert not any(can_log_in(one, OLD_PASSWORD) for one in hosts)
