"""Tests the order of a rolling restart: replicas first, the primary after a switchover, none while unhealthy."""

from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace
from threading import Event
from types import SimpleNamespace

import pytest

from dr_drills.failover.observe.progress import ProgressWatch
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.text import Text
from health.probes.application_agent import InstanceReading, InstanceState
from health.probes.etcd import read_etcd
from health.probes.exporter import read_host
from health.probes.patroni import read_patroni
from health.probes.repository import read_repository
from health.readings import Readings
from health.status.applications import ApplicationStatusView
from health.status.report import RULES, EvaluatedApplication, HealthReport, evaluate_health
from health.verdicts import CheckResult, Verdict
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from operations.maintenance import restart_order
from operations.maintenance.restart_order import (
    RestartCoordinator,
    ServiceRestartState,
    choose_next_server,
    extract_restart_state,
    find_only_unhealthy_server,
)
from tests.dr_drills import city
from tests.dr_drills.city import PRIMARY, REMOTE, STANDBY, patroni, swapped, well
from tests.dr_drills.error_codes import raises_code
from tests.inventories import clouds
from topology.derived.links import link_names
from topology.derived.protection import list_protection

DATABASES = (PRIMARY, STANDBY, REMOTE)
STOPPED = swapped(read_patroni, {STANDBY: patroni(STANDBY, state="stopped")})
MOVED = ServiceRestartState(weight={STANDBY: 2, REMOTE: 1}, primary=STANDBY, has_standby=True)


def build_restart_state(readings: Readings, service: str = "citizen-db") -> ServiceRestartState:
    return extract_restart_state(
        evaluate_health(city.everyone(), readings, link_names(city.cloud())), city.everyone(), service
    )


def test_primary_of_a_healthy_database_restarts_last() -> None:
    """The synchronous standby is first, then the DR site's standby leader."""
    state, remaining, order = build_restart_state(well()), list(DATABASES), []
    while remaining:
        order.append(choose_next_server(remaining, state))
        remaining.remove(order[-1])

    assert (state.problems, state.primary, state.has_standby) == ((), PRIMARY, True)
    assert order == [STANDBY, REMOTE, PRIMARY]


def test_etcd_leader_restarts_last() -> None:
    """This avoids one election."""
    members = [host.name for host in city.everyone().etcd_clusters()["quorum"]]

    assert choose_next_server(members, build_restart_state(well(), "quorum")) != "quorum-donghai-1"
    assert build_restart_state(well(), "quorum").primary == ""


def test_problems_of_other_services_do_not_block() -> None:
    """A database depends on its own servers and its etcd, but not on the package repository."""
    broken = swapped(read_repository, {"packages-anxi-1": city.SHUT})

    assert build_restart_state(broken).problems == ()
    assert build_restart_state(swapped(read_patroni, {STANDBY: patroni(STANDBY, patroni="3.0.2")})).problems == ()
    assert {rule.id for rule in RULES} > restart_order.NON_BLOCKING_RULES
    assert {finding.where for finding in build_restart_state(STOPPED).problems} == {STANDBY}
    assert build_restart_state(swapped(read_etcd, {"quorum-anxi-1": city.SHUT})).problems


@pytest.mark.parametrize("service", ["quorum", "citizen-db"])
def test_stopped_etcd_filter_blocks_a_restart(service: str) -> None:
    """Its member refuses all clients, so stopping another member could leave Patroni without etcd."""
    member = "quorum-anxi-1"
    stopped = replace(well().of(read_host)[member], etcd_filter_up=False)
    state = build_restart_state(swapped(read_host, {member: stopped}), service)

    assert [(finding.rule, finding.where) for finding in state.problems] == [("S19", member)]
    assert find_only_unhealthy_server([member], state) == member


def test_only_unhealthy_server_may_restart_first() -> None:
    """This does not apply if it is not due to restart, or if other servers are unhealthy too."""
    assert find_only_unhealthy_server(DATABASES, build_restart_state(STOPPED)) == STANDBY
    assert find_only_unhealthy_server((PRIMARY, REMOTE), build_restart_state(STOPPED)) == ""
    assert find_only_unhealthy_server(DATABASES, build_restart_state(city.dark("anxi"))) == ""
    assert find_only_unhealthy_server(DATABASES, build_restart_state(well())) == ""


class ScriptedCoordinator(RestartCoordinator):
    """A coordinator that observes the given states in turn and then repeats the last one."""

    def __init__(self, *states: ServiceRestartState) -> None:
        super().__init__(SimpleNamespace(note=lambda _: None), lambda *_: None, 0.05)
        self.progress = ProgressWatch()
        self.states, self.switched_from = list(states), list[str]()

    def _is_configured(self, service: str) -> bool:
        return True

    def observe_service(self, service: str) -> ServiceRestartState:
        return self.states.pop(0) if len(self.states) > 1 else self.states[0]

    def _request_switchover(self, service: str, primary: str) -> bool:
        self.switched_from.append(primary)
        return True

    def _watch_progress(self, service: str) -> nullcontext[ProgressWatch]:
        return nullcontext(self.progress)


@pytest.fixture(autouse=True)
def short_timeouts(monkeypatch: pytest.MonkeyPatch) -> None:
    """Shorten the wait for a healthy service."""
    monkeypatch.setattr(restart_order, "HEALTHY_TIMEOUT_S", 0.05)


def test_primary_is_switched_over_before_it_restarts() -> None:
    """The restart waits until the service is in sync again."""
    unsettled = build_restart_state(STOPPED)
    coordinator = ScriptedCoordinator(build_restart_state(well()), unsettled, unsettled, MOVED)

    assert coordinator("citizen-db", (PRIMARY,), Event()) == PRIMARY
    assert coordinator.switched_from == [PRIMARY]


def test_primary_is_not_stopped_if_switchovers_have_no_effect() -> None:
    """The restart fails after MAX_SWITCHOVER_ATTEMPTS."""
    coordinator = ScriptedCoordinator(build_restart_state(well()))
    with raises_code(OutsideFailed, "restart-switchover-failed"):
        coordinator("citizen-db", (PRIMARY,), Event())
    assert coordinator.switched_from == [PRIMARY] * restart_order.MAX_SWITCHOVER_ATTEMPTS


def test_single_server_restarts_without_a_switchover() -> None:
    """There is no standby to promote."""
    alone = ServiceRestartState(weight={PRIMARY: 2}, primary=PRIMARY)

    assert ScriptedCoordinator(alone)("citizen-db", (PRIMARY,), Event()) == PRIMARY


@pytest.mark.parametrize(("remaining", "failure"), [(DATABASES, GateRefused), ((PRIMARY,), OutsideFailed)])
def test_no_server_of_an_unhealthy_service_is_stopped(remaining: Sequence[str], failure: type[Exception]) -> None:
    """This is a refusal before the first restart, and a failure afterwards."""
    site_lost = build_restart_state(city.dark("anxi"))
    coordinator = (
        ScriptedCoordinator(site_lost)
        if len(remaining) > 1
        else ScriptedCoordinator(build_restart_state(well()), site_lost)
    )
    if len(remaining) == 1:
        assert coordinator("citizen-db", DATABASES, Event()) == STANDBY
    with pytest.raises(failure, match="citizen-db"):
        coordinator("citizen-db", remaining, Event())


def test_service_is_waited_for_after_its_last_server() -> None:
    """The call returns once all servers are in sync, or on Ctrl-C."""
    assert (
        ScriptedCoordinator(build_restart_state(STOPPED), build_restart_state(well()))("citizen-db", (), Event()) == ""
    )

    stop = Event()
    stop.set()
    assert ScriptedCoordinator(build_restart_state(STOPPED))("citizen-db", DATABASES, stop) == ""


@pytest.mark.parametrize(("rule", "blocks"), [("S32", True), ("S37", False), ("S38", False)])
def test_running_single_instance_restarts_last(rule: str, *, blocks: bool) -> None:
    """An instance that is not ready blocks the restart, but a failed job or a full database does not."""
    data = clouds.topology()
    keys = {"template": "office", "tier": "critical", "run": "one", "program": {"units": ["a.service"]}}
    data["departments"]["roads"]["applications"] = {"cases": keys | {"needs": {"db": {"database": "citizen-db"}}}}
    hosts = clouds.hosts(data)
    holder, standby = (host.name for host in hosts.of_service("roads-cases"))
    readings = {holder: InstanceReading(InstanceState.READY), standby: InstanceReading(InstanceState.STANDBY)}
    view = ApplicationStatusView(list_protection(hosts.cloud)[-1], readings=readings)
    finding = CheckResult(rule, Verdict.FAIL, view.name, "", Text("failed", "失败"))
    report = HealthReport((), (EvaluatedApplication(view, (finding,)),))

    state = extract_restart_state(report, Fleet.from_variables(derive_inventory(hosts).variables), view.name)

    assert choose_next_server([holder, standby], state) == standby
    assert (state.primary, bool(state.problems)) == ("", blocks)
