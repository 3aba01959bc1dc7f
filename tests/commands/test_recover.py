"""What `recover` and `switchover` say and return, over the model of three sites."""

from __future__ import annotations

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

from commands import recover
from commands.recover import RecoverOptions
from dr_drills.drills import recovery
from dr_drills.drills.forecast import predict_steps
from dr_drills.drills.planning import DrillOptions, PlannedDrill
from dr_drills.drills.resolution import PlanRequest
from dr_drills.failover.observe.loss import DataLossEstimate
from dr_drills.failover.repair import observe
from dr_drills.failover.repair.state import ClientImpact, CloudState
from govcloud.console import Console
from govcloud.errors import GateRefused, WrongUsage
from govcloud.home import get_state_directory
from health.verdicts import CheckResult, Verdict
from tests.dr_drills.drills.stand import script
from tests.dr_drills.failover.repair.model import SERVICE, SILENT, Failure, ModelCloud, get_host
from tests.topology.planning.sites import SITES
from tests.topology.planning.test_recovery import STATES
from topology.planning.cluster_state import ClusterState, Tristate, to_tristate

LOCK = Lock()
PATH = Path("city.yaml")
NEWEST = datetime.now(UTC) - timedelta(seconds=90)


class FakeInspector:
    """Stands in for the hosts: observes the model, and applies repairs to it unless they are to have no effect."""

    def __init__(self, model: ModelCloud, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.model, self.now, self.repairs_work = model, 0.0, True
        self.orders: list[Failure] = []
        self.checks: tuple[CheckResult, ...] = ()
        self.served: Tristate | None = None
        self.opened = SimpleNamespace(home=get_state_directory("city", {"GOVCLOUD_HOME": str(home)}))
        self.hosts = self.nova = self
        monkeypatch.setattr(observe, "CloudInspector", lambda *_: self)
        monkeypatch.setattr(recover, "time", SimpleNamespace(monotonic=lambda: self.now, sleep=self.sleep))
        monkeypatch.setattr(recovery, "_plan_request", build_plan)
        monkeypatch.setattr(recovery, "_estimate_data_loss", lambda *_: DataLossEstimate(NEWEST, 10.0))
        monkeypatch.setattr(recovery, "_list_approvers", lambda _: ("li.na",))

    def observe(self) -> CloudState:
        state = self.model.observe()
        served = self.served or to_tristate(any(map(self.model.truth.acknowledges, set(SITES) - self.model.truth.cut)))
        clients = (ClientImpact("permits", "app", served, SILENT, SERVICE),)
        return replace(state, clients=clients, checks=state.checks + self.checks)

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
        code = recover.recover(console, PATH, replace(RecoverOptions(DrillOptions()), **wanted))
        return code, cast("io.StringIO", console.out).getvalue()


Cloud = Callable[..., FakeInspector]


def build_plan(
    _opened: object, worlds: Mapping[str, ClusterState], _services: object, move: PlanRequest
) -> PlannedDrill:
    way = replace(script(str(move.kind), (), [move]), services=(SERVICE,))
    return PlannedDrill(cast("Any", None), way, predict_steps(way, worlds), "0" * 64)


@pytest.fixture
def cloud(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Cloud:
    """Return a function that sets up the model in a situation, with further failures."""

    def set_up(situation: str, *failures: Failure) -> FakeInspector:
        return FakeInspector(ModelCloud.from_truth(STATES[situation][0]).fail(*failures), tmp_path, monkeypatch)

    return set_up


def test_healthy_cloud_needs_nothing(cloud: Cloud) -> None:
    """One line for the database, one for its clients, and exit code 0."""
    code, output = cloud("well").recover()

    assert (code, len(output.splitlines())) == (0, 2)


def test_host_and_service_that_are_down_are_named_and_started(cloud: Cloud) -> None:
    """No plan is run, and each repair is ordered once."""
    failures = Failure(get_host("postgresql", "a")), Failure(get_host("dns", "b"), "pdns.service")
    city = cloud("well", *failures)

    code, output = city.recover(yes=True, as_json=True)
    document = json.loads(output)

    assert (code, document["runs"], document["remaining"]) == (0, [], [])
    assert {one["where"] for one in document["findings"] if one["repair"]} == {one.host for one in failures}
    assert sorted(city.orders) == sorted(failures)
    assert [one["ok"] for one in document["repairs"]] == [True, True]


def test_repairs_need_a_confirmation(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """Neither --plan-only nor a missing terminal changes anything."""
    monkeypatch.setattr("sys.stdin", io.StringIO())
    city = cloud("well", Failure(get_host("etcd", "a")))

    assert city.recover(plan_only=True, yes=True)[0] == 1
    with pytest.raises(GateRefused):
        city.recover()
    assert not city.orders


def test_takeover_while_the_question_is_open_cancels_the_repair(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """The answer may come minutes after the diagnosis."""
    failure = Failure(get_host("postgresql", "a"))
    city = cloud("well", failure)
    taken_over = ModelCloud.from_truth(STATES["dr-leads"][0]).fail(failure)
    monkeypatch.setattr(recover, "_require_confirmation", lambda *_: setattr(city, "model", taken_over))
    monkeypatch.setattr(recover, "_execute_run", lambda *_: 6)

    assert city.recover()[0] == 6
    assert not city.orders


def test_repair_without_effect_is_given_up(cloud: Cloud) -> None:
    """After three attempts, with the command that shows why."""
    city = cloud("well", Failure(get_host("dns", "a"), "pdns.service"))
    city.repairs_work = False

    code, output = city.recover(yes=True)

    assert (code, len(city.orders)) == (1, 3)
    assert city.now < 90
    assert "journalctl -u pdns.service" in output


@pytest.mark.parametrize("served", [Tristate.NO, Tristate.UNKNOWN])
def test_clients_that_are_not_known_to_be_served_never_give_success(cloud: Cloud, served: Tristate) -> None:
    """Even when the database has its primary and every check passes."""
    city = cloud("well")
    city.served = served

    code, output = city.recover(yes=True, as_json=True)

    assert (code, json.loads(output)["services"][SERVICE]["served"]) == (1, served)


def test_finding_that_needs_an_operator_ends_at_once(cloud: Cloud) -> None:
    """The command is ready to paste."""
    city = cloud("well")
    city.checks = (CheckResult("S73", Verdict.FAIL, "upkeep", get_host("dns", "a"), SILENT),)

    code, output = city.recover(yes=True)

    assert (code, city.now) == (1, 0)
    assert "govcloud secrets renew city.yaml --due" in output


def test_lost_city_is_told_with_the_way_out_and_what_it_may_cost(cloud: Cloud) -> None:
    """One sentence each for what is the matter, what citizens notice, and the newest row that is safe."""
    code, said = cloud("city-lost").recover(plan_only=True)

    assert code == 1
    assert "citizen-db: the whole city cannot be reached: a and b" in said
    assert "clients of permits: NOT SERVED" in said
    assert "way out: The DR site takes over from the city (citizen-db)" in said
    assert f"may be lost: what was written after {NEWEST:%Y-%m-%d %H:%M:%S} UTC, " in said
    assert "rows, if the city went on writing 10.0 a second" in said
    assert "a second person has to agree: li.na" in said
    assert "has to be off: a b; " in said


def test_city_that_waits_for_its_dr_site_is_told_how_to_go_on(cloud: Cloud) -> None:
    """A person can find out what the hosts cannot."""
    assert "sudo touch /run/patroni/started" in cloud("city-waits").recover()[1]


def test_site_that_is_lost_beside_a_primary_is_named(cloud: Cloud) -> None:
    """Nothing is offered, and why is said, in Chinese as well."""
    code, said = cloud("site-lost").recover()

    assert code == 1
    assert said.startswith("site b: ")
    assert "中心 b：" in cloud("site-lost").recover(lang="zh")[1]


def test_document_has_the_plan_that_a_second_person_signs(cloud: Cloud) -> None:
    """Scripts read one document, whatever is the matter."""
    code, said = cloud("majority-lost").recover(as_json=True, plan_only=True)
    document = json.loads(said)

    assert (code, document["exit_code"], document["runs"]) == (1, 1, [])
    assert document["services"][SERVICE]["situation"] == "majority-lost"
    assert document["services"][SERVICE]["served"] == "no"
    assert (document["way_out"]["plan"], document["way_out"]["to"]) == ("takeover", "b")
    assert document["way_out"]["second_person"] is True
    assert len(document["way_out"]["plan_sha256"]) == 64


def test_without_a_terminal_nothing_is_done_unless_yes_is_said(cloud: Cloud, monkeypatch: pytest.MonkeyPatch) -> None:
    """The plan is shown, and the command ends before it."""
    monkeypatch.setattr("sys.stdin", io.StringIO())
    with pytest.raises(GateRefused, match="no terminal"):
        cloud("dr-leads").recover()


def test_watching_has_no_document(cloud: Cloud) -> None:
    """There would be a document for each look."""
    with pytest.raises(WrongUsage):
        cloud("well").recover(as_json=True, watch=True)


@pytest.mark.parametrize(
    ("then", "code"),
    [(["dr-leads", "well"], 0), (["city-lost", "dr-leads-alone"], 1), (["dr-leads", "dr-leads"], 6)],
    ids=lambda then: then[-1] if isinstance(then, list) else "",
)
def test_what_counts_is_what_is_left_to_do(
    then: list[str], code: int, cloud: Cloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A run whose clients proved nothing may have helped; a plan that failed is neither repeated nor waited for."""
    city, ran = cloud(then[0]), []

    def run_plan(*_: object) -> int:
        ran.append(1)
        city.model = ModelCloud.from_truth(STATES[then[1]][0])
        return 6

    monkeypatch.setattr(recover, "_execute_run", run_plan)

    assert city.recover(yes=True)[0] == code
    assert (len(ran), city.now) == (1, 0)
