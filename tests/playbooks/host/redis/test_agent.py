"""Replication, authentication and failover of real Redis servers, under Sentinel and the agents."""

import pytest

from tests.playbooks.host.local_hosts import wait_for
from tests.playbooks.host.redis.redis_hosts import (
    CACHES,
    PASSWORDS,
    QUEUE,
    SESSIONS,
    CommandRefused,
    wait_for_primary,
    wait_for_sentinels,
    write_replicated_key,
)
from topology.kinds.redis import SENTINEL_PORT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


def test_a_write_reaches_both_replicas_and_no_other_cache(hosts) -> None:
    """Only the host that the agents name accepts it."""
    write_replicated_key(hosts, SESSIONS, "login")

    assert wait_for_primary(hosts, QUEUE).query(QUEUE, "GET", "login") is None
    primary = wait_for_primary(hosts, SESSIONS)
    for replica in (one for one in hosts if one is not primary):
        with pytest.raises(CommandRefused, match="READONLY"):
            replica.query(SESSIONS, "SET", "login", "other")


def test_a_cache_needs_tls_and_its_own_password(hosts) -> None:
    """The application's password does not open the platform's account either."""
    primary, login = wait_for_primary(hosts, SESSIONS), ("--pass", PASSWORDS[SESSIONS])
    port = primary.ports[SESSIONS]
    assert primary.run_client(port, *login, "PING") == "PONG"

    other_platform = ("--user", "govcloud", "--pass", PASSWORDS[f"govcloud/{QUEUE}"])
    for wrong in ((), ("--pass", PASSWORDS[QUEUE]), ("--user", "govcloud", *login), other_platform):
        with pytest.raises(CommandRefused, match="NOAUTH"):
            primary.run_client(port, *wrong, "PING")
    with pytest.raises(CommandRefused):
        primary.run_client(port, *login, "PING", tls=False)


def test_an_application_can_administer_neither_its_server_nor_sentinel(hosts) -> None:
    """Sentinel has no password, and admits only clients with a certificate."""
    primary = wait_for_primary(hosts, SESSIONS)

    for command in ("CONFIG SET maxmemory 0", "REPLICAOF NO ONE", "ACL LIST"):
        with pytest.raises(CommandRefused, match="NOPERM"):
            primary.query(SESSIONS, *command.split())
    assert primary.query_sentinel("MASTERS")
    with pytest.raises(CommandRefused):
        primary.run_client(SENTINEL_PORT, "SENTINEL", "MASTERS")


def test_an_application_can_use_every_channel_but_sentinel_s(hosts) -> None:
    """A message there could redirect another department's cache. Patterns are what Spring Session subscribes to."""
    primary, hello = wait_for_primary(hosts, SESSIONS), "__sentinel__:hello"
    dry_run = ("--user", "govcloud", "--pass", PASSWORDS[f"govcloud/{SESSIONS}"], "ACL", "DRYRUN", "default")

    for channel in ("news", "通知", "_", "__s", "__keyevent@0__:expired", "__sentinel_", "x__sentinel__:hello"):
        assert primary.query(SESSIONS, "PUBLISH", channel, "text") == 0
    assert primary.run_client(primary.ports[SESSIONS], *dry_run, "PSUBSCRIBE", "spring:session:event:*") == "OK"
    assert primary.run_client(primary.ports[SESSIONS], *dry_run, "SUBSCRIBE", hello) != "OK"
    for command in (("PUBLISH", hello, "text"), ("EVAL", "redis.call('PUBLISH', ARGV[1], 'text')", "0", hello)):
        with pytest.raises(CommandRefused, match="channel"):
            primary.query(SESSIONS, *command)


def test_only_a_cache_that_asks_for_keyspace_events_has_them(hosts) -> None:
    """A replica has them too, because it may be elected."""
    for one in hosts:
        for cache, events in ((SESSIONS, "Egx"), (QUEUE, "")):
            login = ("--user", "govcloud", "--pass", PASSWORDS[f"govcloud/{cache}"])
            _, found = one.run_client(one.ports[cache], *login, "CONFIG", "GET", "notify-keyspace-events")
            assert set(found) == set(events)


def test_a_flush_on_every_host_empties_only_that_cache(hosts) -> None:
    """A restore runs it without knowing which host has the primary."""
    for cache in CACHES:
        write_replicated_key(hosts, cache, "stale")

    for one in hosts:
        one.host.run_program("govcloud-redis", "flush", SESSIONS)

    for one in hosts:
        one.wait_for_value(SESSIONS, "stale", None)
        assert one.query(QUEUE, "EXISTS", "stale") == 1


def test_only_the_active_sites_are_candidates_for_a_failover(hosts) -> None:
    """One failover cannot show that, because Sentinel would choose between equal replicas by their random IDs."""
    command = ("--user", "govcloud", "--pass", PASSWORDS[f"govcloud/{SESSIONS}"], "CONFIG", "GET", "replica-priority")

    priorities = [int(one.run_client(one.ports[SESSIONS], *command)[1]) for one in hosts]

    assert [priority > 0 for priority in priorities] == [True, True, False]


def test_the_other_active_site_replaces_a_lost_primary_which_rejoins_as_a_replica(hosts) -> None:
    """The old primary's own Sentinel still names it when it boots."""
    for cache in CACHES:
        write_replicated_key(hosts, cache, "before")
    lost = wait_for_primary(hosts, SESSIONS)
    survivors = [one for one in hosts if one is not lost]

    lost.host.power_off()
    try:
        for one in survivors:
            one.resume_failovers()
        for cache in CACHES:
            assert wait_for_primary(survivors, cache) is survivors[0]
            assert survivors[0].query(cache, "GET", "before") == "泉州"
            write_replicated_key(survivors, cache, "after")
    finally:
        for one in survivors:
            one.suspend_failovers()
        lost.host.power_on()
        lost.start_watchers()
        lost.start_servers()

    for cache in CACHES:
        lost.wait_for_value(cache, "before", "泉州")
        with pytest.raises(CommandRefused, match="READONLY"):
            lost.query(cache, "SET", "after", "split-brain")
        lost.wait_for_value(cache, "after", "泉州")
        assert wait_for_primary(hosts, cache) is survivors[0]


def test_a_restarted_agent_makes_its_sentinel_forget_a_replaced_host(hosts) -> None:
    """With a fourth Sentinel on record, two would be no majority."""
    one, primary = hosts[-1], wait_for_primary(hosts, SESSIONS)
    hello = f"192.0.2.1,{SENTINEL_PORT},{'f' * 40},0,{SESSIONS},{primary.host.address},{primary.ports[SESSIONS]},0"
    one.run_sentinel_command("PUBLISH", "__sentinel__:hello", hello)
    assert len(one.query_sentinel("SENTINELS", SESSIONS)) == 3

    one.host.restart_unit("govcloud-redis-agent")

    wait_for(one.has_agents_timeouts)
    wait_for_sentinels(hosts)
