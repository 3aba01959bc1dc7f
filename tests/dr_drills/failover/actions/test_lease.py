"""Releasing a lost primary's lease in a real etcd: all keys change atomically, or none does."""

import json
from dataclasses import replace
from typing import Any

import pytest

from dr_drills.failover.actions.attach import build_attach_transaction
from dr_drills.failover.actions.errors import Refused
from dr_drills.failover.actions.lease import (
    build_release_transaction,
    force_promotion,
    release_lease,
    replace_stalled_primary,
    run_transaction,
)
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.observe.keys import PatroniKeys, build_key_path, read_from_all_members, read_patroni_keys
from health.probes.etcd import put
from health.probes.http_client import ProbeClient
from health.probes.patroni import read_patroni
from tests.dr_drills import city
from tests.dr_drills.error_codes import raises_code
from tests.dr_drills.failover.actions.conftest import LOOPBACK
from tests.dr_drills.failover.actions.scripted import CONTEXT, LOST, step, tools
from topology.planning.city_rules import RELEASE_LEASE
from topology.planning.forced_rules import FORCE_PROMOTION
from topology.planning.steps import PlanContext

SCOPE = "citizen-db"
SYNC = {"leader": city.PRIMARY, "sync_standby": city.STANDBY}


def hold(client: ProbeClient, scope: str = SCOPE, **keys: Any) -> None:
    for name, value in keys.items():
        put(client, LOOPBACK, build_key_path(scope, name), value if isinstance(value, str) else json.dumps(value))


def local_tools() -> ActionTools:
    """Return action tools that use the test's etcd member."""
    action_tools = tools()
    action_tools.database = replace(
        action_tools.database, city=replace(action_tools.database.city, etcd_addresses=(LOOPBACK,), etcd_hosts=())
    )
    return action_tools


def take(context: PlanContext = CONTEXT) -> None:
    release_lease(local_tools(), LOST, context, step(RELEASE_LEASE))


def held(client: ProbeClient) -> PatroniKeys:
    return read_patroni_keys(client, LOOPBACK, SCOPE)


def test_release_hands_lease_to_synchronous_standby(store: ProbeClient) -> None:
    """One revision deletes the lease and writes the failover key."""
    hold(store, leader=city.PRIMARY, sync=SYNC)
    before = held(store).revision
    take()

    after = held(store)
    assert "leader" not in after.entries
    assert after.get_json("failover") == {"leader": city.PRIMARY, "member": city.STANDBY}
    assert after.revision == before + 1


@pytest.mark.parametrize(
    "sync",
    [
        {"leader": city.PRIMARY, "sync_standby": ""},
        {"leader": city.PRIMARY, "sync_standby": "another-1"},
        {"leader": city.STANDBY, "sync_standby": city.STANDBY},
        {"leader": None, "sync_standby": None},
    ],
)
def test_release_to_asynchronous_standby_changes_nothing(sync: dict[str, Any], store: ProbeClient) -> None:
    """It may lack acknowledged writes, and a sync key of another leader proves nothing."""
    hold(store, leader=city.PRIMARY, sync=sync)
    before = held(store)

    with raises_code(Refused, "sync-standby-missing"):
        take()
    assert held(store) == before


def test_release_without_sync_key_changes_nothing(store: ProbeClient) -> None:
    """A cluster that was never synchronous has no standby to promote."""
    hold(store, leader=city.PRIMARY)

    with raises_code(Refused, "sync-standby-missing"):
        take()


def test_release_is_refused_when_holder_is_not_lost(store: ProbeClient) -> None:
    """Only the lease of a lost site may be released."""
    hold(store, leader=city.PRIMARY, sync=SYNC)
    before = held(store)

    with raises_code(Refused, "lease-holder-not-lost"):
        take(PlanContext(("changle",), "anxi"))
    assert held(store) == before


def test_release_after_expiry_names_synchronous_standby(store: ProbeClient) -> None:
    """A standby that lags on uncommitted WAL is promoted only if the failover key names it."""
    hold(store, sync=SYNC)
    take()

    assert held(store).get_json("failover") == {"leader": city.PRIMARY, "member": city.STANDBY}


def test_release_after_the_lease_expired_refuses_an_asynchronous_standby(store: ProbeClient) -> None:
    """It may lack an acknowledged write."""
    hold(store, sync={**SYNC, "sync_standby": ""})

    with pytest.raises(Refused):
        take()
    assert "failover" not in held(store).entries


def test_release_after_expiry_leaves_unfenced_primary_alone(store: ProbeClient) -> None:
    """The last primary's site is not declared lost, so it may acquire the lease again."""
    hold(store, sync=SYNC)
    take(PlanContext(("changle",), "anxi"))

    assert "failover" not in held(store).entries


@pytest.mark.parametrize("changed", [{"sync": SYNC}, {"leader": city.PRIMARY}])
def test_transaction_without_a_holder_fails_after_a_change(changed: dict[str, Any], store: ProbeClient) -> None:
    """A lease that was taken meanwhile is not deleted, and a rewritten sync key is not trusted."""
    hold(store, sync=SYNC)
    read = held(store)
    hold(store, **changed)
    before = held(store)

    assert not run_transaction(store, LOOPBACK, build_release_transaction(read, city.STANDBY))
    assert held(store) == before


@pytest.mark.parametrize("leader", [city.PRIMARY, city.STANDBY])
def test_repeated_release_changes_nothing(leader: str, store: ProbeClient) -> None:
    """The handover is already in progress or complete."""
    hold(store, sync=SYNC, leader=leader)
    take()
    before = held(store)
    take()

    assert held(store) == before


@pytest.mark.parametrize("changed", [{"sync": {**SYNC, "sync_standby": ""}}, {"leader": city.PRIMARY}, {"leader": "x"}])
def test_transaction_fails_when_keys_changed(changed: dict[str, Any], store: ProbeClient) -> None:
    """The sync key and the lease must have the revisions that were read, even if their values are equal."""
    hold(store, leader=city.PRIMARY, sync=SYNC)
    read = held(store)
    hold(store, **changed)
    before = held(store)

    assert not run_transaction(store, LOOPBACK, build_release_transaction(read, city.STANDBY))
    assert held(store) == before


def test_transaction_succeeds_when_keys_are_unchanged(store: ProbeClient) -> None:
    """This is the control case for the previous test."""
    hold(store, leader=city.PRIMARY, sync=SYNC)

    assert run_transaction(store, LOOPBACK, build_release_transaction(held(store), city.STANDBY))


def test_keys_of_cluster_with_same_prefix_are_not_read(store: ProbeClient) -> None:
    """The DR cluster's name starts with the name of the active sites' cluster."""
    hold(store, leader=city.PRIMARY)
    hold(store, "citizen-db-changle", leader=city.REMOTE)

    assert held(store).leader == city.PRIMARY
    assert held(store).members == ("alone",)


def test_keys_are_read_from_responding_member(store: ProbeClient) -> None:
    """An unreachable member is skipped."""
    hold(store, leader=city.PRIMARY)
    cluster = replace(local_tools().database.city, etcd_addresses=("127.0.0.9", LOOPBACK))

    result = read_from_all_members(store, (cluster,), 5)[SCOPE]
    assert isinstance(result, PatroniKeys)
    assert result.leader == city.PRIMARY


def test_attached_cluster_becomes_standby_without_leader(store: ProbeClient) -> None:
    """The lease and the old failover and failsafe keys are deleted, and other settings are kept."""
    hold(store, config={"ttl": 20}, leader=city.PRIMARY, failover={"leader": "x"}, sync=SYNC, failsafe={"x": "url"})
    read = held(store)

    assert run_transaction(store, LOOPBACK, build_attach_transaction(read, {"host": "10.0.0.3"}))
    after = held(store)
    assert after.get_json("config") == {"ttl": 20, "standby_cluster": {"host": "10.0.0.3"}}
    assert after.is_standby_cluster
    assert set(after.entries) == {"config", "sync"}
    assert not run_transaction(store, LOOPBACK, build_attach_transaction(read, {"host": "10.0.0.4"}))


def test_stalled_primary_is_killed_first_and_only_if_it_has_a_successor(store: ProbeClient) -> None:
    """A repeated call does nothing."""
    leaders_at_kill: list[str] = []

    def move() -> None:
        primary = city.everyone().get_host(city.PRIMARY)
        replace_stalled_primary(local_tools(), primary, CONTEXT.to, lambda: leaders_at_kill.append(held(store).leader))

    hold(store, leader=city.PRIMARY, sync={"leader": city.PRIMARY})
    with pytest.raises(Refused):
        move()
    hold(store, sync=SYNC)
    move()
    move()

    assert leaders_at_kill == [city.PRIMARY]
    assert held(store).get_json("failover") == {"leader": city.PRIMARY, "member": city.STANDBY}


@pytest.mark.parametrize("returns", [False, True])
def test_forced_promotion_yields_to_a_returning_primary(
    store: ProbeClient, monkeypatch: pytest.MonkeyPatch, *, returns: bool
) -> None:
    """That primary takes the lease after the keys were read. The request would make it step down."""

    def query_members(*_: object) -> object:
        if returns:
            hold(store, leader=city.PRIMARY)
        return {city.everyone().get_host(city.STANDBY): city.well().of(read_patroni)[city.STANDBY]}

    monkeypatch.setattr("dr_drills.failover.actions.lease.query_running_members", query_members)
    hold(store, sync={"leader": city.PRIMARY})

    force_promotion(local_tools(), LOST, CONTEXT, step(FORCE_PROMOTION))

    assert held(store).get_json("failover") == (None if returns else {"member": city.STANDBY})
