"""Tests of the output and exit codes of `recover` and `switchover`, on the three-site model."""

import io
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from threading import Lock
from types import SimpleNamespace
from typing import Any, cast

import pytest

from commands.plan_text import describe_plan, read_stated_loss
from commands.recover import run as recover
from commands.recover.run import RecoverOptions
from dr_drills.drills.forecast import predict_steps
from dr_drills.drills.guards import stop_switch
from dr_drills.drills.planning import DrillOptions, PlannedRun
from dr_drills.evidence.approvals.plan_file import read_plan_file
from dr_drills.failover.executor import PlanRequest
from dr_drills.failover.observe.loss import DataLossEstimate
from dr_drills.recovery import handover, planning
from dr_drills.repair import observe
from dr_drills.repair.state import ClientImpact, CloudState
from govcloud.console import Console
from govcloud.errors import GateRefused, WrongUsage
from govcloud.home import get_state_directory
from health.verdicts import CheckResult, Verdict
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from tests.dr_drills.drills.simulated_cloud import build_scenario
from tests.dr_drills.repair.model import SERVICE, SILENT, Failure, ModelCloud, get_host
from tests.inventories import clouds
from tests.topology.planning.sites import SITES
from tests.topology.planning.test_recovery import STATES
from topology.planning.cluster_state import ClusterState, Tristate, to_tristate

LOCK = Lock()
DEPLOYED = SimpleNamespace(digest="t")
PATH = Path("city.yaml")
NEWEST = datetime.now(UTC) - timedelta(seconds=90)


class FakeInspector:
    """A fake for the hosts that observes the model and applies repairs to it, unless they are set to have no effect."""

    def __init__(self, model: ModelCloud, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.model, self.now, self.repairs_work = model, 0.0, True
        self.orders: list[Failure] = []
        self.checks: tuple[CheckResult, ...] = ()
        self.warnings: tuple[CheckResult, ...] = ()
        self.served: Tristate | None = None
        state_directory = get_state_directory("city", {"GOVCLOUD_HOME": str(home)})
        self.deployed = SimpleNamespace(
            path=PATH, home=state_directory, fleet=Fleet(()), cloud=SimpleNamespace(departments={})
        )
        self.tools = SimpleNamespace(deployed=self.deployed)
        self.hosts = self.nova = self
        self.drills: list[str] = []
        monkeypatch.setattr(stop_switch, "list_running_drills", lambda _: self.drills)
        monkeypatch.setattr(handover, "stop_running_drills", lambda *_: self.drills.clear())
        monkeypatch.setattr(observe, "CloudInspector", lambda *_: self)
        self._monkeypatch = monkeypatch
        monkeypatch.setattr(recover, "time", SimpleNamespace(monotonic=lambda: self.now, sleep=self.sleep))
        monkeypatch.setattr(planning, "_plan_request", build_plan)
        monkeypatch.setattr(planning, "_estimate_data_loss", lambda *_: DataLossEstimate(NEWEST, 10.0))
        monkeypatch.setattr(planning, "list_approvers", lambda _: ("li.na",))

    def observe(self) -> CloudState:
        state = self.model.observe()
        served = self.served or to_tristate(any(map(self.model.truth.acknowledges, set(SITES) - self.model.truth.cut)))
        clients = (
            ClientImpact("permits", "app", served, SILENT, SERVICE),
            ClientImpact(SERVICE, "postgresql", served, SILENT, SERVICE),
        )
        return replace(state, clients=clients, checks=state.checks + self.checks, warnings=self.warnings)

    def sleep(self, seconds: float) -> None:
        self.now += seconds
        self.model = self.model.settle()

    def start(self, host: str) -> None:
        self.run(host, ("",), 0)

    def run(self, host: str, argv: Sequence[str], _seconds: float) -> None:
        with LOCK:
            self.orders.append(Failure(host, argv[-1]))
            if self.repairs_work:
                self.model = self.model.repair({self.orders[-1].repair})

    def recover(self, *, as_json: bool = False, lang: str = "en", **wanted: Any) -> tuple[int, str]:
        console = Console(lang, as_json=as_json, out=io.StringIO(), err=io.StringIO())
        self.console = console
        with self._monkeypatch.context() as patch:
            patch.setattr("playbooks.controller.deployed_cloud.open_cloud", lambda *_: self.deployed)
            code = recover.recover(console, PATH, replace(RecoverOptions(DrillOptions()), **wanted))
        return code, cast("io.StringIO", console.out).getvalue()


Cloud = Callable[..., FakeInspector]


def build_plan(_tools: object, states: Mapping[str, ClusterState], _services: object, move: PlanRequest) -> PlannedRun:
    scenario = replace(build_scenario(str(move.kind), (), [move]), services=(SERVICE,))
    return PlannedRun(
        cast("Any", SimpleNamespace(deployed=DEPLOYED)), scenario, predict_steps(scenario, states), "0" * 64
    )


@pytest.fixture
def cloud(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Cloud:
    """Return a function that sets up the model in a situation, with further failures."""

    def set_up(situation: str, *failures: Failure) -> FakeInspector:
        return FakeInspector(ModelCloud.from_truth(STATES[situation][0]).fail(*failures), tmp_path, monkeypatch)

    return set_up


def test_healthy_cloud_needs_nothing(cloud: Cloud) -> None:
    """The output has one line for the database and one for each probe, and the exit code is 0."""
    code, output = cloud("well").recover()

    assert (code, len(output.splitlines())) == (0, 3)


def test_host_and_service_that_are_down_are_named_and_started(cloud: Cloud) -> None:
    """No recovery plan runs, and each repair is requested once."""
    failures = Failure(get_host("postgresql", "a")), Failure(get_host("dns", "b"), "pdns.service")
    city = cloud("well", *failures)

    code, output = city.recover(yes=True, as_json=True)
    document = json.loads(output)

    assert (code, document["runs"], document["remaining"]) == (0, [], [])
    assert {one["where"] for one in document["findings"] if one["repair"]} == {one.host for one in failures}
    assert sorted(city.orders) == sorted(failures)
    assert [one["ok"] for one in document["repairs"]] == [True, True]


def test_repairs_need_a_confirmation(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """With --plan-only or without a terminal, nothing is changed."""
    monkeypatch.setattr("sys.stdin", io.StringIO())
    city = cloud("well", Failure(get_host("etcd", "a")))

    assert city.recover(plan_only=True, yes=True)[0] == 1
    with pytest.raises(GateRefused):
        city.recover()
    assert not city.orders


def test_takeover_during_confirmation_cancels_the_repair(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """The operator may confirm minutes after the diagnosis."""
    failure = Failure(get_host("postgresql", "a"), "patroni.service")
    city = cloud("well", failure)
    taken_over = ModelCloud.from_truth(STATES["dr-leads"][0]).fail(failure)
    monkeypatch.setattr(recover, "require_confirmation", lambda *_: setattr(city, "model", taken_over))
    monkeypatch.setattr(recover, "confirm_plan", lambda *_: None)
    monkeypatch.setattr(recover, "execute_run", lambda *_: 1)

    assert city.recover()[0] == 1
    assert not city.orders


def test_repair_without_effect_stops_after_three_attempts(cloud: Cloud) -> None:
    """The error includes the command that shows the cause."""
    city = cloud("well", Failure(get_host("dns", "a"), "pdns.service"))
    city.repairs_work = False

    code, output = city.recover(yes=True)

    assert (code, len(city.orders)) == (1, 3)
    assert city.now < 90
    assert "journalctl -u pdns.service" in output


@pytest.mark.parametrize("served", [Tristate.NO, Tristate.UNKNOWN])
def test_unverified_client_access_is_never_success(cloud: Cloud, served: Tristate) -> None:
    """This holds even if the database has a primary and every check passes."""
    city = cloud("well")
    city.served = served

    code, output = city.recover(yes=True, as_json=True)

    assert (code, json.loads(output)["services"][SERVICE]["served"]) == (1, served)


def test_finding_that_needs_an_operator_ends_at_once(cloud: Cloud) -> None:
    """The output includes a command that can be pasted."""
    city = cloud("well")
    city.checks = (CheckResult("S73", Verdict.FAIL, "upkeep", get_host("dns", "a"), SILENT),)

    code, output = city.recover(yes=True)

    assert (code, city.now) == (1, 0)
    assert "govcloud secrets renew city.yaml --due" in output


def test_city_loss_shows_recovery_plan_and_data_at_risk(cloud: Cloud) -> None:
    """The output states the failure, the client impact and the newest replicated row."""
    code, output = cloud("city-lost").recover(plan_only=True)

    assert code == 1
    assert "unreachable: a and b" in output
    assert "clients of permits: NOT SERVED" in output
    assert "DR site (citizen-db)" in output
    assert f"after {NEWEST:%Y-%m-%d %H:%M:%S} UTC, " in output
    assert "10.0 rows/s" in output
    assert "second person: li.na" in output
    assert "--vouched a.off --vouched b.off" in output


@pytest.mark.parametrize(("situation", "is_named"), [("majority-lost", True), ("city-lost", False)])
def test_approver_sees_the_other_database_that_a_takeover_promotes(
    cloud: Cloud, situation: str, *, is_named: bool
) -> None:
    """A failover to the DR site forces no etcd, so it leaves that database alone."""
    registry = clouds.hosts(tax=clouds.service("postgresql", far=0), permits=None)
    hosts = Fleet.from_variables(derive_inventory(registry).variables).hosts
    sites = dict(zip(("east", "west", "far"), SITES, strict=True))
    city = cloud(situation)
    city.deployed.fleet = Fleet(tuple(replace(host, site=sites[host.site]) for host in hosts))

    plan_file = json.loads(city.recover(plan_only=True, as_json=True)[1])["way_out"]["plan_file"]

    signed = read_stated_loss(read_plan_file(Path(plan_file)).content)
    assert any("tax" in line.en and "tax" in line.zh for line in signed) is is_named


def test_city_waiting_for_dr_site_shows_how_to_continue(cloud: Cloud) -> None:
    """An operator can establish what the hosts cannot."""
    assert "sudo touch /run/patroni/started" in cloud("city-waits").recover()[1]


def test_lost_site_is_named_while_primary_is_up(cloud: Cloud) -> None:
    """No plan is offered, and the reason is given in both languages."""
    code, output = cloud("site-lost").recover()

    assert code == 1
    assert output.splitlines()[1].startswith("  site b: ")
    assert "中心 b：" in cloud("site-lost").recover(lang="zh")[1]


def test_document_contains_the_plan_to_approve(cloud: Cloud) -> None:
    """With --json, exactly one document is printed in every situation."""
    code, output = cloud("majority-lost").recover(as_json=True, plan_only=True)
    document = json.loads(output)

    assert (code, document["exit_code"], document["runs"]) == (1, 1, [])
    assert document["services"][SERVICE]["situation"] == "majority-lost"
    assert document["services"][SERVICE]["served"] == "no"
    assert (document["way_out"]["plan"], document["way_out"]["to"]) == ("takeover", "b")
    assert document["way_out"]["second_person"] is True
    assert len(document["way_out"]["plan_sha256"]) == 64


def test_failback_can_be_shown_to_an_approver_in_advance(cloud: Cloud) -> None:
    """It needs an approval only if it finds a server that it must rebuild."""
    inspector = cloud("dr-leads")
    way_out = json.loads(inspector.recover(as_json=True, plan_only=True)[1])["way_out"]

    (file,) = inspector.deployed.home.folder.glob("**/*.plan")
    assert (way_out["plan"], way_out["second_person"]) == ("failback", False)
    assert describe_plan(read_plan_file(file).content)


def test_recover_without_terminal_requires_yes(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """The plan is shown, but not run."""
    monkeypatch.setattr("sys.stdin", io.StringIO())
    with pytest.raises(GateRefused) as refused:
        cloud("dr-leads").recover()
    assert refused.value.code == "confirmation-needs-terminal"


def test_watch_with_json_is_refused(cloud: Cloud) -> None:
    """Watching would print one document per poll."""
    with pytest.raises(WrongUsage):
        cloud("well").recover(as_json=True, watch=True)


@pytest.mark.parametrize(
    ("then", "code"),
    [(["dr-leads", "well"], 0), (["city-lost", "dr-leads-alone"], 1), (["dr-leads", "dr-leads"], 6)],
    ids=lambda then: then[-1] if isinstance(then, list) else "",
)
def test_exit_code_depends_on_the_remaining_work(
    then: list[str], code: int, cloud: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A run with inconclusive client checks may have helped; a failed plan is neither repeated nor awaited."""
    city, ran = cloud(then[0]), []

    def run_plan(*_: object) -> int:
        ran.append(1)
        city.model = ModelCloud.from_truth(STATES[then[1]][0])
        return 6

    monkeypatch.setattr(recover, "execute_run", run_plan)

    assert city.recover(yes=True)[0] == code
    assert (len(ran), city.now) == (1, 0)


@pytest.mark.parametrize(
    ("options", "is_stopped"), [({"yes": True}, True), ({"plan_only": True}, False), ({"watch": True}, False)]
)
def test_recover_stops_a_running_drill_only_when_it_acts(
    cloud: Cloud, options: dict[str, bool], *, is_stopped: bool
) -> None:
    """`--watch` leaves the drill's failure alone, and repairs what remains once the drill has ended."""
    inspector = cloud("well", Failure(get_host("dns", "b"), "pdns.service"))
    inspector.drills.append("site-loss")
    sleep, was_left_alone = inspector.sleep, []

    def end_drill(seconds: float) -> None:
        was_left_alone.append(bool(inspector.drills) and not inspector.orders)
        inspector.drills.clear()
        sleep(seconds)

    recover.time.sleep = end_drill
    inspector.recover(**{"yes": True, **options})

    assert bool(inspector.drills or any(was_left_alone)) is not is_stopped
    assert bool(inspector.orders) is not ("plan_only" in options)


@pytest.mark.parametrize("served", list(Tristate))
def test_nothing_is_needed_only_while_clients_are_served(cloud: Cloud, served: Tristate) -> None:
    """Patroni's roles are the same in each case."""
    city = cloud("well")
    city.served = served

    assert ("no failover or failback is needed" in city.recover(plan_only=True)[1]) is (served is Tristate.YES)


def test_forced_failover_states_the_loss_and_needs_a_second_person(cloud: Cloud) -> None:
    """The newest server's site is unreachable."""
    _, output = cloud("newest-lost").recover(plan_only=True)

    assert f"possible data loss: writes after {NEWEST:%Y-%m-%d %H:%M:%S}" in output
    assert "second person: li.na" in output
    assert "--vouched b.off" in output


@pytest.mark.parametrize("returns", [True, False])
def test_forced_failover_comes_only_after_every_repair(
    cloud: Cloud, monkeypatch: pytest.MonkeyPatch, *, returns: bool
) -> None:
    """The newest server is shut off, and Nova either starts it or does not."""
    city, repairs_before_plan = cloud("newest-lost", Failure(get_host("postgresql", "b"))), []
    city.model = replace(city.model, truth=replace(city.model.truth, up=frozenset(SITES)))
    city.repairs_work = returns
    monkeypatch.setattr(recover, "execute_run", lambda *_: repairs_before_plan.append(len(city.orders)) or 4)

    assert (city.recover(yes=True)[0], repairs_before_plan) == ((0, []) if returns else (4, [3]))


def test_forced_failover_does_not_wait_for_a_host_that_is_cut_off(
    cloud: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nova shows the newest server as running, so there is nothing to repair, and waiting would prolong the outage."""
    city, offered_at = cloud("newest-lost"), []
    observe_model = city.observe

    def observe_cut_host() -> CloudState:
        state = observe_model()
        hosts = tuple(host if host.report else replace(host, server="ACTIVE") for host in state.hosts)
        return replace(state, hosts=hosts, api_errors={})

    monkeypatch.setattr(city, "observe", observe_cut_host)
    monkeypatch.setattr(recover, "execute_run", lambda *_: offered_at.append(city.now) or 4)

    assert (city.recover(yes=True)[0], offered_at) == (4, [0.0])


def test_saved_commits_are_a_warning_and_a_refused_rewind_is_a_failure(cloud: Cloud) -> None:
    """Neither is waited for."""
    city, host = cloud("well"), get_host("postgresql", "b")
    city.warnings = (CheckResult("S97", Verdict.WARNING, SERVICE, host, SILENT),)
    code, output = city.recover(yes=True)
    assert (code, output.splitlines()[-1]) == (0, f"warning: {host}: {SILENT.en}")

    city.checks = (CheckResult("S94", Verdict.FAIL, SERVICE, host, SILENT),)
    code, output = city.recover(yes=True, as_json=True)
    assert (code, city.now, json.loads(output)["remaining"][0]["id"]) == (1, 0, "rewind-refused")
