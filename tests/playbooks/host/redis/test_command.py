"""Restarts of real Redis servers in the role's order, while a client writes."""

import itertools
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from threading import Event, Thread

import pytest

from tests.playbooks.host.local_hosts import wait_for
from tests.playbooks.host.redis.redis_hosts import (
    HOME,
    PASSWORDS,
    QUEUE,
    SESSIONS,
    CommandRefused,
    RedisHost,
    wait_for_primary,
    wait_for_sentinels,
    write_replicated_key,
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


def test_restarts_with_a_new_password_hand_the_primary_over_and_lose_no_write(hosts) -> None:
    """The upgrade from 1.0 changes the password with which the hosts log in to each other."""
    for one, name in itertools.product(hosts, ("settings.json", f"caches/{SESSIONS}.conf")):
        path = one.host.locate_file(f"/etc/govcloud/redis/{name}")
        path.write_text(path.read_text().replace(OLD_PASSWORD, NEW_PASSWORD))
    for one in hosts:
        one.host.restart_unit("govcloud-redis-agent")
        wait_for(partial(can_log_in, one, NEW_PASSWORD))
        wait_for(one.has_agents_timeouts)
        one.suspend_failovers()
    wait_for_sentinels(hosts)

    with keep_writing(hosts) as acknowledged:
        for one in hosts:
            one.host.restart_unit("govcloud-redis@", SESSIONS)
            with pytest.raises(CommandRefused, match="READONLY"):
                one.query(SESSIONS, "SET", "role", "primary")

    assert set(acknowledged) <= set(wait_for_primary(hosts, SESSIONS).query(SESSIONS, "SMEMBERS", "ledger"))
    assert not any(can_log_in(one, OLD_PASSWORD) for one in hosts)


def test_a_primary_that_restarts_without_its_files_does_not_empty_its_replicas(hosts) -> None:
    """It comes back as a replica, and gets its keys from its successor."""
    write_replicated_key(hosts, QUEUE, "job")
    emptied = wait_for_primary(hosts, QUEUE)

    emptied.host.run_program("rm", "-r", f"{HOME}/{QUEUE}/appendonlydir")
    emptied.host.restart_unit("govcloud-redis@", QUEUE)

    assert [one.query(QUEUE, "GET", "job") for one in hosts[:2]] == ["泉州"] * 2
    assert wait_for_primary([one for one in hosts if one is not emptied], QUEUE) in hosts[:2]
    wait_for_sentinels(hosts)


def test_a_primary_stays_through_its_restart_while_the_other_active_site_is_down(hosts) -> None:
    """The DR replica is not a candidate."""
    write_replicated_key(hosts, QUEUE, "kept")
    primary = wait_for_primary(hosts, QUEUE)
    (other,) = (one for one in hosts[:2] if one is not primary)

    other.host.power_off()
    try:
        primary.host.restart_unit("govcloud-redis@", QUEUE)
        primary.wait_for_value(QUEUE, "kept", "泉州")
        assert primary.query(QUEUE, "DEL", "kept") == 1
    finally:
        other.host.power_on()
        other.start_watchers()
        other.start_servers()
    wait_for_sentinels(hosts)
