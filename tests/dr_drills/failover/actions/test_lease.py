"""The lease of a lost primary, in a real store: handed over as a whole, or not touched."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from dr_drills.failover.actions.attach import build_attach_transaction
from dr_drills.failover.actions.errors import Refused
from dr_drills.failover.actions.lease import build_release_transaction, release_lease, run_transaction
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.observe.keys import PatroniKeys, build_key_path, read_from_all_members, read_patroni_keys
from health.probes.etcd import put
from health.probes.http_client import ProbeClient
from tests.dr_drills import city
from tests.dr_drills.failover.actions.conftest import HOME
from tests.dr_drills.failover.actions.scripted import CASE, LOST, step, tools
from topology.planning.city_rules import RELEASE_LEASE
from topology.planning.steps import PlanContext

SCOPE = "citizen-db"
SYNC = {"leader": city.PRIMARY, "sync_standby": city.STANDBY}


def hold(web: ProbeClient, scope: str = SCOPE, **keys: Any) -> None:
    for name, value in keys.items():
        put(web, HOME, build_key_path(scope, name), value if isinstance(value, str) else json.dumps(value))


def at_home() -> ActionTools:
    """Return tools whose store is the member of the test."""
    made = tools()
    made.database = replace(made.database, city=replace(made.database.city, etcd_addresses=(HOME,), members=()))
    return made


def take(case: PlanContext = CASE) -> None:
    release_lease(at_home(), LOST, case, step(RELEASE_LEASE))


def held(web: ProbeClient) -> PatroniKeys:
    return read_patroni_keys(web, HOME, SCOPE)


def test_release_hands_the_lease_to_the_copy(store: ProbeClient) -> None:
    """The lease is gone, and the order names the old holder and the new: all in one revision."""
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
def test_release_to_one_who_is_no_copy_touches_nothing(sync: dict[str, Any], store: ProbeClient) -> None:
    """It may lack an acknowledged write; a record of another holder is no proof."""
    hold(store, leader=city.PRIMARY, sync=sync)
    before = held(store)

    with pytest.raises(Refused, match="synchronous copy"):
        take()
    assert held(store) == before


def test_release_of_a_lease_without_any_record_touches_nothing(store: ProbeClient) -> None:
    """A cluster that was never synchronous has no copy to promote."""
    hold(store, leader=city.PRIMARY)

    with pytest.raises(Refused, match="synchronous copy"):
        take()


def test_release_of_a_lease_that_is_not_given_up_touches_nothing(store: ProbeClient) -> None:
    """Only the lease of a lost site may be taken."""
    hold(store, leader=city.PRIMARY, sync=SYNC)
    before = held(store)

    with pytest.raises(Refused, match="not given up"):
        take(PlanContext(("changle",), "anxi"))
    assert held(store) == before


def test_release_after_the_lease_expired_names_the_synchronous_standby(store: ProbeClient) -> None:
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


def test_release_after_the_lease_expired_leaves_an_unfenced_primary_alone(store: ProbeClient) -> None:
    """The last primary's site was not given up, so it may take the lease again."""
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

    assert not run_transaction(store, HOME, build_release_transaction(read, city.STANDBY))
    assert held(store) == before


@pytest.mark.parametrize("leader", [city.PRIMARY, city.STANDBY])
def test_release_again_does_nothing(leader: str, store: ProbeClient) -> None:
    """The lease is on its way, or has arrived."""
    hold(store, sync=SYNC, leader=leader)
    take()
    before = held(store)
    take()

    assert held(store) == before


@pytest.mark.parametrize("changed", [{"sync": {**SYNC, "sync_standby": ""}}, {"leader": city.PRIMARY}, {"leader": "x"}])
def test_transaction_on_what_changed_meanwhile_is_not_done(changed: dict[str, Any], store: ProbeClient) -> None:
    """Copies and lease must be as they were read, even where the same text was written again."""
    hold(store, leader=city.PRIMARY, sync=SYNC)
    read = held(store)
    hold(store, **changed)
    before = held(store)

    assert not run_transaction(store, HOME, build_release_transaction(read, city.STANDBY))
    assert held(store) == before


def test_transaction_on_what_is_as_it_was_is_done(store: ProbeClient) -> None:
    """The control of the test above: nothing changed, so it is done."""
    hold(store, leader=city.PRIMARY, sync=SYNC)

    assert run_transaction(store, HOME, build_release_transaction(held(store), city.STANDBY))


def test_keys_of_another_cluster_with_the_same_beginning_are_not_read(store: ProbeClient) -> None:
    """The DR site's cluster has a name that begins with the city's."""
    hold(store, leader=city.PRIMARY)
    hold(store, "citizen-db-changle", leader=city.REMOTE)

    assert held(store).leader == city.PRIMARY
    assert held(store).members == ("alone",)


def test_keys_are_those_of_the_member_that_answers(store: ProbeClient) -> None:
    """A member that does not answer is made up for by one that does."""
    hold(store, leader=city.PRIMARY)
    cluster = replace(at_home().database.city, etcd_addresses=("127.0.0.9", HOME))

    told = read_from_all_members(store, (cluster,), 5)[SCOPE]
    assert isinstance(told, PatroniKeys)
    assert told.leader == city.PRIMARY


def test_attached_cluster_follows_and_is_led_by_nobody(store: ProbeClient) -> None:
    """Its other settings stay; lease and old orders go."""
    hold(store, config={"ttl": 20}, leader=city.PRIMARY, failover={"leader": "x"}, sync=SYNC)
    read = held(store)

    assert run_transaction(store, HOME, build_attach_transaction(read, {"host": "10.0.0.3"}))
    after = held(store)
    assert after.get_json("config") == {"ttl": 20, "standby_cluster": {"host": "10.0.0.3"}}
    assert after.is_standby_cluster
    assert set(after.entries) == {"config", "sync"}
    assert not run_transaction(store, HOME, build_attach_transaction(read, {"host": "10.0.0.4"}))
