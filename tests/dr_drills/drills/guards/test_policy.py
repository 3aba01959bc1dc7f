"""The policy that permits or refuses a drill on production."""

from collections.abc import Callable
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from dr_drills.drills.forecast import predict_steps
from dr_drills.drills.guards import policy
from dr_drills.drills.guards.policy import (
    compute_impact,
    list_refusals,
    require_permitted,
    require_test_failover_permitted,
)
from dr_drills.drills.guards.stop_switch import StopRequest, StopSwitch, SwitchReading
from dr_drills.drills.planning import PlannedRun
from dr_drills.drills.resolution import ResolutionContext, TargetSelection, resolve_scenario
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from govcloud.errors import GateRefused
from govcloud.home import StateDirectory
from govcloud.text import Text
from health.verdicts import CheckResult, Verdict
from tests.dr_drills.error_codes import raises_code
from tests.topology.rehearsal_town import APPLICATIONS, build_rehearsal_town
from topology.derived.rehearsals import find_stop_limit_s, map_host_services
from topology.planning.cluster_state import ClusterState, NodeRole, ObservedNode, ObservedSite, Tristate

ROLES = {"a": NodeRole.PRIMARY, "b": NodeRole.STANDBY, "c": NodeRole.STANDBY_LEADER}
HEALTHY = ClusterState(
    {site: ObservedSite() for site in ROLES},
    {site: ObservedNode(role) for site, role in ROLES.items()},
    city=("a", "b"),
    dr="c",
    holder="a",
    copies=frozenset({"b"}),
)
STOPPED = SwitchReading((StopRequest("1", "lin", "ops", "2027-01-01T00:00:00Z", "typhoon"),))
UNREADABLE = SwitchReading((), Text("no quorum", "没有多数派"))


def at(local_time: str) -> datetime:
    return datetime.fromisoformat(f"{local_time}+08:00")


IN_WINDOW, ON_A_TUESDAY, IN_BLACKOUT = at("2027-01-09 02:00"), at("2027-01-12 14:00"), at("2027-02-06 02:00")


@pytest.fixture
def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """What the policy observes: the stop switch, the database's state and the findings of `status`."""
    observed = SimpleNamespace(switch=SwitchReading(()), state=HEALTHY, findings=[])
    monkeypatch.setattr(StopSwitch, "read", lambda *_: observed.switch)
    monkeypatch.setattr(policy, "open_stop_switch", lambda _: StopSwitch(StateDirectory(tmp_path, "guardtown"), ()))
    monkeypatch.setattr(policy, "check_health", lambda *_: observed)
    monkeypatch.setattr(policy, "REPLICA_SYNC_WAIT_S", 0.0)
    return observed


def connect(world: SimpleNamespace, changes: dict[str, Any] | None = None) -> Any:
    observer = SimpleNamespace(observe_all=lambda: {"records": world.state})
    inventory = SimpleNamespace(inventory=SimpleNamespace(variables={}))
    deployed = SimpleNamespace(cloud=build_rehearsal_town(changes), inventory=inventory)
    return SimpleNamespace(deployed=deployed, observer=observer, credentials=None)


def plan(world: SimpleNamespace, name: str, changes: dict[str, Any] | None = None, **targets: str) -> PlannedRun:
    tools, scenario = connect(world, changes), load_named_scenario(name)
    targets = {"site": "a"} | targets if "site" in scenario.needs else targets
    hosts = map_host_services(tools.deployed.cloud)
    by_place = {place: host for host, place in hosts.items()}
    context = ResolutionContext(tools.deployed.cloud, {"records": HEALTHY}, by_place, TargetSelection(**targets), hosts)
    resolved = resolve_scenario(scenario, context, "full")
    return PlannedRun(tools, resolved, predict_steps(resolved, context.states), "")


def list_codes(planned: PlannedRun, now: datetime = IN_WINDOW) -> list[str]:
    return [refusal.code for refusal in list_refusals(planned, now)]


def test_permitted_drill_gets_its_deadline_and_stop_limits(world: SimpleNamespace) -> None:
    """The limit is `stop_if_down`, else the tier's RTO. An application that needs nothing is not affected."""
    planned = plan(world, "site-network-loss")

    assert require_permitted(planned, production=True, now=IN_WINDOW) == at("2027-01-09 05:00")
    limits = {name: find_stop_limit_s(planned.deployed.cloud, name) for name in compute_impact(planned)["site"]}
    assert (limits["health-booking"], limits["health-portal"], limits["records"]) == (120, 60, 60)
    assert "health-archive" not in limits


def test_faults_are_off_by_default_but_not_in_a_lab(world: SimpleNamespace) -> None:
    """Without `rehearsals` production refuses the drill, and a lab needs no opt-in and observes no blackout."""
    with raises_code(GateRefused, "rehearsals-not-enabled"):
        require_permitted(plan(world, "site-network-loss", {"rehearsals": None}), production=True, now=IN_WINDOW)
    without_consent = plan(world, "both-active-lost", {"services.records.drills": None})
    assert require_permitted(without_consent, production=False, now=IN_BLACKOUT) is None


@pytest.mark.parametrize(
    ("scenario", "kind"),
    [
        ("primary-crash", "service"),
        ("host-crash", "host"),
        ("city-partition", "partition"),
        ("site-power-loss", "site"),
    ],
)
def test_application_affected_through_another_must_opt_in(world: SimpleNamespace, scenario: str, kind: str) -> None:
    """The portal needs only the booking application. Its consent to the other kinds does not count."""
    others = [one for one in ("service", "host", "partition", "site") if one != kind]
    allow = f"{APPLICATIONS}.portal.drills.allow"

    (refusal,) = list_refusals(plan(world, scenario, {allow: others}), IN_WINDOW)

    assert refusal.code == "drill-not-opted-in"
    assert f"{APPLICATIONS}.portal.drills: allow: [service, host, partition, site]" in refusal.fix.en
    assert "booking" not in refusal.say("en")
    assert list_codes(plan(world, scenario, {allow: [kind]})) == []


def test_host_fault_whose_plan_fences_the_site_needs_consent_to_site(world: SimpleNamespace) -> None:
    """A scenario of one's own can combine a small fault with a plan that cuts off a whole site."""
    changes = {f"{APPLICATIONS}.portal.drills.allow": ["host"]}
    crash = plan(world, "host-crash", changes)

    assert list_codes(crash) == []
    assert list_codes(replace(crash, steps=plan(world, "false-alarm").steps)) == ["drill-not-opted-in"]


@pytest.mark.parametrize(
    ("now", "codes"),
    [
        ("2027-01-09 00:59:59", ["rehearsal-window-closed"]),
        ("2027-01-09 01:00", []),
        ("2027-01-09 04:45", []),
        ("2027-01-09 04:57", ["rehearsal-window-too-short"]),
        ("2027-01-09 05:00", ["rehearsal-window-closed"]),
        ("2027-02-06 01:00", ["drill-blackout"]),
        ("2027-02-13 04:00", ["drill-blackout"]),
        ("2027-02-20 01:00", []),
    ],
)
def test_drill_must_fit_a_window_outside_blackouts(world: SimpleNamespace, now: str, codes: list[str]) -> None:
    """Times are in the cloud's time zone, where Saturday 01:00 is still Friday in UTC."""
    assert list_codes(plan(world, "site-network-loss"), at(now)) == codes


def test_drill_may_not_run_into_a_blackout(world: SimpleNamespace) -> None:
    """Without windows, the start of the next blackout is the deadline."""
    planned = plan(world, "site-network-loss", {"rehearsals.windows": []})

    assert list_codes(planned, at("2027-02-05 23:58")) == ["drill-blackout"]
    assert require_permitted(planned, production=True, now=at("2027-02-05 23:00")) == at("2027-02-06 00:00")
    assert require_permitted(planned, production=True, now=ON_A_TUESDAY) is None


@pytest.mark.parametrize("scenario", ["both-active-lost", "survivor-alone"])
def test_drill_that_can_lose_data_never_runs_on_production(world: SimpleNamespace, scenario: str) -> None:
    """Everyone has opted in and the window is open."""
    with raises_code(GateRefused, "drill-loses-data"):
        require_permitted(plan(world, scenario), production=True, now=IN_WINDOW)


def test_false_alarm_needs_what_a_site_fault_needs(world: SimpleNamespace) -> None:
    """It injects no fault, but fences a site."""
    assert list_codes(plan(world, "false-alarm")) == []
    assert list_codes(plan(world, "false-alarm"), ON_A_TUESDAY) == ["rehearsal-window-closed"]
    assert list_codes(plan(world, "false-alarm", {"services.records.drills": None})) == ["drill-not-opted-in"]
    assert list_codes(plan(world, "false-alarm", {"rehearsals": None})) == ["rehearsals-not-enabled"]


@pytest.mark.parametrize("scenario", ["switchover-and-back", "full-failback"])
def test_drill_without_faults_obeys_only_blackouts_and_the_switch(world: SimpleNamespace, scenario: str) -> None:
    """Earlier releases ran these on production without opt-in."""
    old = plan(world, scenario, {"rehearsals": None, "services.records.drills": None})

    assert list_codes(old, IN_BLACKOUT) == list_codes(plan(world, scenario), ON_A_TUESDAY) == []
    assert list_codes(plan(world, scenario), IN_BLACKOUT) == ["drill-blackout"]
    world.switch = STOPPED
    assert list_codes(old) == ["drills-stopped"]


def test_unreadable_stop_switch_refuses_only_production(world: SimpleNamespace) -> None:
    """A switch that is known to be set also stops drills in a lab."""
    planned, world.switch = plan(world, "site-network-loss"), UNREADABLE

    assert list_codes(planned) == ["stop-switch-unknown"]
    require_permitted(planned, production=False)
    world.switch = STOPPED
    with raises_code(GateRefused, "drills-stopped", "typhoon"):
        require_permitted(planned, production=False)


@pytest.mark.parametrize(
    ("scenario", "changes"),
    [
        ("sync-lost-then-site-lost", {}),
        ("site-network-loss", {"rules.min_active_sites": 2}),
        ("site-network-loss", {"services.entrance.placement": {"a": 2}}),
        ("host-crash", {"services.records.placement": {"a": 1}}),
        ("site-network-loss", {"sites.b.capacity.vcpus": 9, "sites.c.capacity.vcpus": 9}),
    ],
)
def test_drill_that_leaves_too_little_is_refused(world: SimpleNamespace, scenario: str, changes: Any) -> None:
    """Too few active sites, a service without servers, and 6 free vCPUs for 7 lost ones."""
    assert list_codes(plan(world, scenario, changes)) == ["drill-capacity-short"]


def test_capacity_that_just_suffices_is_accepted(world: SimpleNamespace) -> None:
    """The only package repository is at the lost site, which clients do not notice."""
    changes = {"sites.b.capacity.vcpus": 10, "sites.c.capacity.vcpus": 9}

    assert list_codes(plan(world, "site-network-loss", changes)) == []


@pytest.mark.parametrize(
    "degrade",
    [
        lambda state: state.with_nodes({"c": NodeRole.STANDBY_LEADER}, Tristate.UNKNOWN),
        lambda state: state.with_nodes({"b": NodeRole.STANDBY}, Tristate.NO),
        lambda state: replace(state, copies=frozenset()),
        lambda state: replace(state, copies=None),
        lambda state: replace(state, quorum=Tristate.UNKNOWN),
    ],
)
def test_replica_not_known_to_be_current_refuses_the_drill(
    world: SimpleNamespace, degrade: Callable[[ClusterState], ClusterState]
) -> None:
    """The state is observed again after planning, and unknown is not a pass."""
    planned = plan(world, "site-network-loss")
    world.state = degrade(HEALTHY)

    assert list_codes(planned) == ["drill-survivors-not-ready"]


@pytest.mark.parametrize(
    ("rule", "subject", "codes"),
    [
        ("S33", "health-booking", ["drill-survivors-not-ready"]),
        ("S37", "health-booking", []),
        ("S33", "health-archive", []),
    ],
)
def test_only_an_affected_unready_application_refuses_the_drill(
    world: SimpleNamespace, rule: str, subject: str, codes: list[str]
) -> None:
    """A failed job, or an application that the drill does not touch, is no obstacle."""
    world.findings = [CheckResult(rule, Verdict.UNKNOWN, subject, "b", Text("no answer", "没有应答"))]

    assert list_codes(plan(world, "site-network-loss")) == codes


@pytest.mark.parametrize("owner", [f"{APPLICATIONS}.portal", f"{APPLICATIONS}.booking", "services.records"])
def test_test_failover_needs_consent_of_all_that_it_copies(world: SimpleNamespace, owner: str) -> None:
    """The portal needs the booking application, whose data is in the database."""
    tools = connect(world, {f"{owner}.drills.allow": ["site"]})

    with raises_code(GateRefused, "drill-not-opted-in") as refusal:
        require_test_failover_permitted(tools, ["health-portal"], production=True, now=ON_A_TUESDAY)
    assert owner in refusal.value.fix.en
    require_test_failover_permitted(tools, ["health-portal"], production=False)


def test_test_failover_obeys_blackouts_and_the_switch_but_no_window(world: SimpleNamespace) -> None:
    """It disturbs no client, so it may run in office hours."""
    tools = connect(world)

    require_test_failover_permitted(tools, ["health-booking"], production=True, now=ON_A_TUESDAY)
    with raises_code(GateRefused, "drill-blackout"):
        require_test_failover_permitted(tools, ["health-booking"], production=True, now=IN_BLACKOUT)
    world.switch = STOPPED
    with raises_code(GateRefused, "drills-stopped"):
        require_test_failover_permitted(tools, ["health-booking"], production=True, now=ON_A_TUESDAY)
