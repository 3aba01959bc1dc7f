"""Tests how probe readings become the cluster state, for healthy and degraded clouds."""

import json
from dataclasses import replace
from typing import Any, cast

import pytest

from dr_drills.failover.observe.cluster_state import PollSnapshot, build_cluster_states, build_unfenced_status
from dr_drills.failover.observe.evidence import OffProof, OffProofKind, StepEvidence, VerifiedWrite
from dr_drills.failover.observe.keys import PatroniKeys
from govcloud.text import Text
from health.probes.etcd import EtcdReading, read_etcd
from health.probes.patroni import read_patroni
from health.probes.proxy import ProxyReading, read_proxy
from health.readings import Readings
from inventories.components import Component
from inventories.fleet import Fleet
from playbooks.host.etcd_api import EtcdKeyValue
from tests.dr_drills import city
from topology.planning.cluster_state import (
    NO_SITE,
    UNKNOWN_SITE,
    ClusterSide,
    ClusterState,
    EtcdMemberState,
    NodeRole,
    Tristate,
)
from topology.planning.plan import build_plan
from topology.planning.steps import Plan, PlanContext, PlanKind, PlanRefusal

CITY, DR = "citizen-db", "citizen-db-changle"
SYNC = {"leader": city.PRIMARY, "sync_standby": city.STANDBY, "quorum": 0}
QUORUM = {p.site: p.etcd.name for p in city.everyone().running(Component.ETCD) if "quorum" in p.name}
ALL = tuple(QUORUM.values())
UNFENCED = {
    site: {other: False for other in ("donghai", "anxi", "changle") if other != site}
    for site in ("donghai", "anxi", "changle")
}


def build_keys(scope: str = CITY, members: tuple[str, ...] = (), **keys: Any) -> PatroniKeys:
    """Return Patroni's keys in etcd; non-string values are stored as JSON, and None omits the key."""
    values = {"leader": city.PRIMARY, "sync": SYNC, "config": {"ttl": 20}, **keys}
    texts = {
        name: value if isinstance(value, str) else json.dumps(value)
        for name, value in values.items()
        if value is not None
    }
    return PatroniKeys(scope, 9, {name: EtcdKeyValue(text, 7) for name, text in texts.items()}, members or ALL)


def build_dr_keys(**keys: Any) -> PatroniKeys:
    settings = {"standby_cluster": {"host": "10.0.0.1"}}
    return build_keys(DR, ("c",), **{"leader": city.REMOTE, "sync": None, "config": settings, **keys})


def observe_state(readings: Readings | None = None, **changes: Any) -> ClusterState:
    snapshot = PollSnapshot(readings or city.well(), {CITY: build_keys(), DR: build_dr_keys()}, UNFENCED)
    return build_cluster_states(city.everyone(), replace(snapshot, **changes))[CITY]


def test_healthy_cloud_is_fully_known_except_for_writes() -> None:
    """Writes are known only after a test write."""
    state = observe_state()

    assert (state.city, state.dr, state.holder, state.copies) == (
        ("donghai", "anxi"),
        "changle",
        "donghai",
        frozenset({"anxi"}),
    )
    assert {site: node.role for site, node in state.nodes.items()} == {
        "donghai": NodeRole.PRIMARY,
        "anxi": NodeRole.STANDBY,
        "changle": NodeRole.STANDBY_LEADER,
    }
    assert {node.streaming for node in state.nodes.values()} == {Tristate.YES}
    assert {view.reached for view in state.sites.values()} == {Tristate.YES}
    assert (
        {view.off for view in state.sites.values()} == {view.fenced for view in state.sites.values()} == {Tristate.NO}
    )
    assert (state.quorum, state.forked, state.route, state.writes) == (
        Tristate.YES,
        Tristate.NO,
        ClusterSide.CITY,
        Tristate.UNKNOWN,
    )
    assert (state.following(ClusterSide.CITY), state.following(ClusterSide.DR)) == (Tristate.NO, Tristate.YES)


@pytest.mark.parametrize(
    ("kind", "steps"),
    [(PlanKind.SWITCHOVER, ["prepare-move/anxi", "switch/anxi", "verify-write/anxi", "await-copy/donghai"])],
)
def test_switchover_can_be_planned_in_a_healthy_cloud(kind: PlanKind, steps: list[str]) -> None:
    """The plan has all its steps."""
    plan = build_plan(kind, observe_state(), PlanContext((), "anxi"))

    assert isinstance(plan, Plan)
    assert [step.id for step in plan.steps] == steps


def test_unreachable_site_allows_a_failover_by_lease() -> None:
    """The site is not known to be off, and the standby has every acknowledged write."""
    state = observe_state(city.dark("donghai"))
    plan = build_plan(PlanKind.FAILOVER_BY_LEASE, state, PlanContext(("donghai",), "anxi"))

    assert (state.sites["donghai"].reached, state.sites["donghai"].off) == (Tristate.NO, Tristate.UNKNOWN)
    assert (state.nodes["donghai"].role, state.holder) == (NodeRole.UNKNOWN, "donghai")
    assert isinstance(plan, Plan)
    assert [step.id for step in plan.steps] == ["await-lease/anxi", "verify-write/anxi"]


def test_lease_and_sync_standbys_are_unknown_without_etcd() -> None:
    """The planner then refuses a failover."""
    state = observe_state(city.dark("donghai"), keys={CITY: city.SILENT, DR: build_dr_keys()})

    assert (state.holder, state.copies, state.quorum) == (UNKNOWN_SITE, None, Tristate.UNKNOWN)
    assert isinstance(build_plan(PlanKind.FAILOVER_BY_LEASE, state, PlanContext(("donghai",), "anxi")), PlanRefusal)


def test_missing_leader_key_means_no_lease_holder() -> None:
    """That is different from an unknown holder."""
    assert observe_state(keys={CITY: build_keys(leader=None), DR: build_dr_keys()}).holder == NO_SITE


def test_lease_holder_outside_the_inventory_is_unknown() -> None:
    """Its name maps to no site."""
    assert observe_state(keys={CITY: build_keys(leader="elsewhere-1"), DR: build_dr_keys()}).holder == UNKNOWN_SITE


def test_sync_record_of_a_previous_primary_is_ignored() -> None:
    """It counts only while its primary, or no server, holds the lease."""
    assert observe_state(keys={CITY: build_keys(leader=city.STANDBY), DR: build_dr_keys()}).copies == frozenset()
    assert observe_state(keys={CITY: build_keys(leader=None), DR: build_dr_keys()}).copies == frozenset(
        {"donghai", "anxi"}
    )


@pytest.mark.parametrize(
    ("refusing", "expected"),
    [((True, True), Tristate.YES), ((True, False), Tristate.UNKNOWN), ((False, False), Tristate.NO)],
)
def test_site_is_fenced_only_if_all_other_sites_block_it(refusing: tuple[bool, bool], expected: Tristate) -> None:
    """A partial fence is unknown."""
    fences = {**UNFENCED, "donghai": dict(zip(("anxi", "changle"), refusing, strict=True))}

    assert observe_state(fences=fences).sites["donghai"].fenced is expected


def test_fence_state_is_unknown_if_it_cannot_be_read() -> None:
    """It is not assumed to be unfenced."""
    assert observe_state(fences=None).sites["donghai"].fenced is Tristate.UNKNOWN


def test_switchover_can_be_planned_without_a_fencer() -> None:
    """All sites then count as unfenced."""
    state = observe_state(fences=build_unfenced_status(city.everyone()))
    plan = build_plan(PlanKind.SWITCHOVER, state, PlanContext((), "anxi"))

    assert state.sites["donghai"].fenced is Tristate.NO
    assert isinstance(plan, Plan)
    assert [step.id for step in plan.steps] == [
        "prepare-move/anxi",
        "switch/anxi",
        "verify-write/anxi",
        "await-copy/donghai",
    ]


def test_off_proof_holds_until_patroni_responds() -> None:
    """A server that responds is not off, whatever was attested."""
    proof = OffProof(OffProofKind.PERSON, "li", Text("switched off", "已断电"))
    evidence = {CITY: StepEvidence().with_off_proof("donghai", proof)}
    unreachable = observe_state(city.dark("donghai"), evidence=evidence)

    assert (unreachable.sites["donghai"].off, unreachable.nodes["donghai"].role) == (Tristate.YES, NodeRole.STOPPED)
    assert observe_state(evidence=evidence).sites["donghai"].off is Tristate.NO


def test_standby_on_another_timeline_is_not_streaming() -> None:
    """The timeline overrides the state that the standby reports."""
    readings = city.changed(read_patroni, citizen_db_anxi_1=city.patroni(city.STANDBY, timeline=2))

    assert observe_state(readings).nodes["anxi"].streaming is Tristate.NO


def test_lagging_standby_is_streaming_once_it_passes_the_previous_position() -> None:
    """This takes two polls to decide."""
    readings = city.changed(read_patroni, citizen_db_anxi_1=city.patroni(city.STANDBY, replayed=900))

    assert observe_state(readings).nodes["anxi"].streaming is Tristate.UNKNOWN
    assert observe_state(readings, before={CITY: {CITY: 890}}).nodes["anxi"].streaming is Tristate.YES
    assert observe_state(readings, before={CITY: {CITY: 950}}).nodes["anxi"].streaming is Tristate.NO


def test_standby_is_complete_only_after_the_other_cluster_stops_writing() -> None:
    """While there is a primary, no WAL record is the last one."""
    stepped_down = city.patroni(city.PRIMARY, role="standby_leader", written=None, replayed=1000, received=1000)
    after = city.changed(read_patroni, citizen_db_donghai_1=stepped_down)

    assert observe_state().nodes["changle"].complete is Tristate.NO
    assert observe_state(after).nodes["changle"].complete is Tristate.YES
    behind = city.swapped(read_patroni, {city.REMOTE: city.patroni(city.REMOTE, replayed=999)}, after)
    assert observe_state(behind).nodes["changle"].complete is Tristate.NO


def test_fork_of_two_independent_clusters_is_unknown_until_compared() -> None:
    """Only a comparison of their timelines shows whether they diverged."""
    alone = {CITY: build_keys(), DR: build_dr_keys(config={"ttl": 20})}

    assert observe_state(keys=alone).forked is Tristate.UNKNOWN
    assert observe_state(keys=alone, evidence={CITY: StepEvidence(forked=True)}).forked is Tristate.YES


def test_route_is_unknown_if_proxies_disagree() -> None:
    """It is known only if all responding proxies have a backend in the same cluster."""
    readings = city.well()
    proxy = next(iter(readings.of(read_proxy)))
    apart = city.swapped(read_proxy, {proxy: ProxyReading({"citizen-db-write": (city.REMOTE,)})})
    nowhere = city.swapped(read_proxy, {proxy: ProxyReading({"citizen-db-write": ()})})
    dr = city.swapped(
        read_proxy, {host: ProxyReading({"citizen-db-write": (city.REMOTE,)}) for host in readings.of(read_proxy)}
    )

    assert (observe_state(apart).route, observe_state(nowhere).route, observe_state(dr).route) == (
        None,
        None,
        ClusterSide.DR,
    )


def test_proxy_at_a_fenced_site_is_ignored_for_the_route() -> None:
    """It has no backend, whatever its configuration."""
    readings = city.well()
    inside = {p.name: ProxyReading({"citizen-db-write": ()}) for p in city.everyone().hosts if p.site == "donghai"}
    apart = city.swapped(
        read_proxy, {host: values for host, values in inside.items() if host in readings.of(read_proxy)}
    )
    fenced = {**UNFENCED, "donghai": {"anxi": True, "changle": True}}

    assert observe_state(apart).route is None
    assert observe_state(apart, fences=fenced).route is ClusterSide.CITY


def test_verified_write_counts_only_for_the_primary_that_took_it() -> None:
    """Another primary or timeline needs a new test write."""
    assert observe_state(evidence={CITY: StepEvidence(wrote=VerifiedWrite("donghai", 1))}).writes is Tristate.YES
    assert observe_state(evidence={CITY: StepEvidence(wrote=VerifiedWrite("donghai", 2))}).writes is Tristate.UNKNOWN
    assert observe_state(evidence={CITY: StepEvidence(wrote=VerifiedWrite("anxi", 1))}).writes is Tristate.UNKNOWN


def test_etcd_counts_as_forced_until_all_members_rejoined() -> None:
    """A controller that resumes in between must know where etcd was forced."""
    alone = build_keys(members=(QUORUM["anxi"],))
    two = build_keys(members=(QUORUM["anxi"], QUORUM["changle"]), leader="citizen-db-anxi-1")

    assert observe_state(keys={CITY: alone, DR: build_dr_keys()}).forced == "anxi"
    assert observe_state(keys={CITY: two, DR: build_dr_keys()}).forced == "anxi"
    assert observe_state().forced == NO_SITE


@pytest.mark.parametrize(
    ("leaders", "expected"),
    [
        (("x", "x", "x"), Tristate.YES),
        (("x", "x", ""), Tristate.YES),
        (("", "", ""), Tristate.YES),
        (("x", "", ""), Tristate.NO),
        (("x", "y", "y"), Tristate.NO),
        (("x", "x", None), Tristate.UNKNOWN),
        (("", None, ""), Tristate.UNKNOWN),
    ],
)
def test_etcd_is_one_cluster_if_all_respond_and_no_minority_has_a_leader(
    leaders: tuple[str | None, ...], expected: Tristate
) -> None:
    """A member restarted alone elects itself, and an unreachable member may have done so."""
    healthy = city.well().of(read_etcd)
    hosts = [host for host in healthy if "quorum" in host]
    values = {
        host: city.SILENT if leader is None else replace(cast("EtcdReading", healthy[host]), leader=leader)
        for host, leader in zip(hosts, leaders, strict=True)
    }

    assert observe_state(city.swapped(read_etcd, values)).one_store is expected


def test_running_member_outside_the_etcd_cluster_is_old() -> None:
    """The state of an unreachable member is unknown unless it was wiped."""
    alone = {CITY: build_keys(members=(QUORUM["anxi"],)), DR: build_dr_keys()}
    wiped = {CITY: StepEvidence().with_wiped("changle")}
    unreachable = observe_state(city.dark("changle"), keys=alone)

    assert (unreachable.member("anxi"), unreachable.member("donghai"), unreachable.member("changle")) == (
        EtcdMemberState.IN,
        EtcdMemberState.OLD,
        EtcdMemberState.UNKNOWN,
    )
    assert observe_state(city.dark("changle"), keys=alone, evidence=wiped).member("changle") is EtcdMemberState.WIPED
    assert observe_state(keys=alone, evidence=wiped).member("changle") is EtcdMemberState.OLD
    assert observe_state(city.dark("changle"), evidence=wiped).member("changle") is EtcdMemberState.UNKNOWN


def test_sync_standbys_are_read_from_single_members_without_quorum() -> None:
    """This shows before a takeover whether the survivor has every acknowledged write."""
    silent = {CITY: city.SILENT, DR: city.SILENT}
    readings, context = city.dark("donghai", "changle"), PlanContext(("donghai", "changle"), "anxi")
    recorded = observe_state(readings, keys=silent, records={CITY: build_keys()})
    other = observe_state(
        readings, keys=silent, records={CITY: build_keys(sync={"leader": city.PRIMARY, "sync_standby": ""})}
    )

    assert (recorded.copies, recorded.holder) == (frozenset({"donghai", "anxi"}), UNKNOWN_SITE)
    plan = build_plan(PlanKind.TAKEOVER, recorded, context)
    assert isinstance(plan, Plan)
    assert [step.rule.id for step in plan.steps][-3:] == ["force-store", "take-lease", "verify-write"]
    refused = build_plan(PlanKind.TAKEOVER, other, context)
    assert isinstance(refused, PlanRefusal)
    assert refused.step.rule.id == "take-lease"


def test_surviving_primary_can_take_over_without_quorum() -> None:
    """It has every write although it is not listed as a synchronous standby."""
    silent = {CITY: city.SILENT, DR: city.SILENT}
    state = observe_state(city.dark("anxi", "changle"), keys=silent, records={CITY: build_keys()})

    plan = build_plan(PlanKind.TAKEOVER, state, PlanContext(("anxi", "changle"), "donghai"))

    assert isinstance(plan, Plan)
    assert [step.rule.id for step in plan.steps][-3:] == ["force-store", "take-lease", "verify-write"]


@pytest.mark.parametrize(
    ("kind", "expected"), [(OffProofKind.HOST, Tristate.YES), (OffProofKind.POWER, Tristate.UNKNOWN)]
)
def test_power_off_proof_expires_when_the_host_boots(kind: OffProofKind, expected: Tristate) -> None:
    """A booted host may start its database, unless the database was stopped on the host."""
    evidence = {CITY: StepEvidence().with_off_proof("donghai", OffProof(kind, "x", Text("off", "已停止")))}
    booted = city.swapped(read_patroni, {city.PRIMARY: city.SHUT})

    assert observe_state(booted, evidence=evidence).sites["donghai"].off is expected
    assert observe_state(city.dark("donghai"), evidence=evidence).sites["donghai"].off is Tristate.YES


@pytest.mark.parametrize(("role", "side"), [("standby_leader", ClusterSide.CITY), ("primary", ClusterSide.DR)])
def test_route_of_a_service_without_proxies_follows_its_primary(role: str, side: ClusterSide) -> None:
    """Otherwise a plan would wait forever for proxies that do not exist."""
    fleet = Fleet(tuple(host for host in city.everyone().hosts if not host.runs(Component.PROXY)))
    readings = city.swapped(read_patroni, {city.REMOTE: city.patroni(city.REMOTE, role=role, state="running")})
    snapshot = PollSnapshot(readings, {CITY: build_keys(), DR: build_dr_keys()}, UNFENCED)

    assert build_cluster_states(fleet, snapshot)[CITY].route is side


@pytest.mark.parametrize(
    ("keys", "outdated"),
    [
        ({}, set()),
        ({"sync": {"leader": city.PRIMARY}}, {"anxi"}),
        ({"sync": {"leader": city.PRIMARY}, "leader": city.PRIMARY}, set()),
        ({"sync": {"leader": city.PRIMARY}, "config": {"standby_cluster": {"host": "a"}}}, set()),
        ({"sync": None, "promotion": {"timeline": 1}}, set()),
        ({"sync": None, "promotion": {"timeline": 99}}, {"donghai", "anxi"}),
    ],
)
def test_site_is_outdated_if_it_may_not_take_the_vacant_lease(keys: dict[str, Any], outdated: set[str]) -> None:
    """The `sync` key decides or, in an asynchronous cluster, the timeline of the last promotion."""
    assert observe_state(keys={CITY: build_keys(**{"leader": None, **keys})}).outdated == outdated
