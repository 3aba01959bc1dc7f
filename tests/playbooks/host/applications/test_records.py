"""Compare-and-swap and the lease on real PostgreSQL servers."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from playbooks.host.applications.coordinator import Coordinator
from playbooks.host.applications.lease import TAKEOVER_SECONDS, Candidacy, LeasePolicy
from playbooks.host.applications.records import DatabaseUnavailable, PostgresRecords
from tests.playbooks.host.applications.conftest import build_owner_conninfo, create_database
from tests.playbooks.host.database.database_host import check_as_postgres, replicated_pair, wait_for

WAITING = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"


class Clock:
    now = 100.0

    def __call__(self) -> float:
        return self.now


def create_host(name: str, store: PostgresRecords, clock: Clock) -> Coordinator:
    return Coordinator(store, LeasePolicy(name, "boot", is_dr=False, dr_databases=["10.9.9.9"]), clock)


def take_turn(host: Coordinator, clock: Clock, candidacy: Candidacy = Candidacy.AVAILABLE) -> bool:
    """Run one round, and return whether the host may then run the program."""
    host.declare(candidacy)
    assert host.run_round()
    return host.declare(candidacy).deadline > clock.now


def test_only_one_of_simultaneous_swaps_succeeds(connect) -> None:
    """This holds for a new record and for an existing one."""
    stores = [connect() for _ in range(4)]
    for _ in range(3):
        seen = [store.read() for store in stores]
        with ThreadPoolExecutor(4) as pool:
            results = list(pool.map(lambda store, snapshot: store.swap(snapshot, "a", {"n": id(store)}), stores, seen))

        assert results.count(True) == 1
        assert stores[0].read().find("a").value == {"n": id(stores[results.index(True)])}


def test_lease_passes_on_after_silence_or_release_only(connect) -> None:
    """A contender waits while the holder renews, and the old holder learns that it has lost the lease."""
    clock = Clock()
    east, west = create_host("east", connect(), clock), create_host("west", connect(), clock)
    assert not take_turn(east, clock)
    for _ in range(3):
        clock.now += TAKEOVER_SECONDS
        assert (take_turn(east, clock), take_turn(west, clock)) == (True, False)

    clock.now += TAKEOVER_SECONDS
    assert (take_turn(west, clock), take_turn(east, clock)) == (True, False)
    assert east.declare(Candidacy.AVAILABLE).holder == "west"
    assert (take_turn(west, clock, Candidacy.UNAVAILABLE), take_turn(east, clock)) == (False, True)


def test_restored_table_starts_a_new_epoch(connect, shared_pair) -> None:
    """A write that was prepared before the restore is refused, although the record is the same."""
    store = connect()
    store.swap(store.read(), "a", {})
    before = store.read()
    copy = "CREATE TEMP TABLE t AS TABLE govcloud.coordination; TRUNCATE govcloud.coordination; INSERT INTO govcloud.coordination TABLE t"
    check_as_postgres("psql", f"{shared_pair[0].conninfo} dbname=desk", "-c", copy)

    assert store.read().records == before.records
    assert not store.swap(before, "a", {})
    assert store.swap(store.read(), "a", {})


def test_commit_that_no_standby_confirmed_does_not_count(connect, shared_pair) -> None:
    """A wait for the standby ends at the time limit, and a cancelled wait is a failure although it has committed."""
    primary, store, hasty = shared_pair[0], connect(), connect(2)
    seen = store.read()
    primary.query("ALTER SYSTEM SET synchronous_standby_names = 'absent'", "SELECT pg_reload_conf()")
    try:
        wait_for(primary, "current_setting('synchronous_standby_names') = 'absent'")
        time.sleep(1)  # the checkpointer publishes the setting
        with ThreadPoolExecutor(1) as pool:
            attempt = pool.submit(store.swap, seen, "a", {"n": 1})
            while not attempt.done():
                primary.query(f"SELECT pg_cancel_backend(pid) {WAITING}")
                time.sleep(0.1)
        assert isinstance(attempt.exception(), DatabaseUnavailable)
        assert store.read().find("a").value == {"n": 1}
        with pytest.raises(DatabaseUnavailable):
            hasty.swap(seen, "b", {})
    finally:
        primary.query("ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()")
    assert store.swap(store.read(), "a", {"n": 2})


def test_release_that_a_failover_brings_back_allows_no_immediate_takeover() -> None:
    """The standby has the release but not the next holder's writes, and that holder is still running."""
    clock = Clock()
    with replicated_pair() as (primary, replica):
        create_database(primary)
        old, new = (PostgresRecords(build_owner_conninfo(server), timeout=20) for server in (primary, replica))
        with closing(old), closing(new):
            east, west = create_host("east", old, clock), create_host("west", old, clock)
            take_turn(east, clock)
            clock.now += TAKEOVER_SECONDS
            assert take_turn(east, clock)
            take_turn(east, clock, Candidacy.UNAVAILABLE)
            wait_for(replica, f"pg_last_wal_replay_lsn() >= '{primary.query('SELECT pg_current_wal_lsn()')}'")
            with pytest.raises(DatabaseUnavailable):
                new.read()
            replica.query("SELECT pg_promote()")
            assert take_turn(west, clock)

            far = create_host("far", new, clock)
            assert not take_turn(far, clock)
            clock.now += TAKEOVER_SECONDS
            assert take_turn(far, clock)
            assert west.declare(Candidacy.AVAILABLE).deadline < clock.now
