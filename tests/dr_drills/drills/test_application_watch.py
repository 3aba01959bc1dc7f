"""Whole runs on a simulated cloud in real time, with a real HTTP application, down to the report and its outputs."""

import io
import math
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from commands.drill.applications import build_application_tables
from dr_drills.drills import application_watch, baseline, decisions, run
from dr_drills.drills.application_selection import NO_PROBE, ApplicationSelection, DrilledApplication
from dr_drills.drills.environment import RunListener
from dr_drills.drills.monitor import APPLICATION_PREFIX
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_approvals import RunApprovals
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.report.files import REPORT_HTML, verify_run, write_report
from dr_drills.failover.executor import PlanRequest
from dr_drills.recovery import run as recovery
from dr_drills.workloads import applications, read_back
from dr_drills.workloads.attempt_log import APPLICATION_ATTEMPTS_FILE
from dr_drills.workloads.measure import MeasurementInput
from govcloud.console import Console
from govcloud.errors import GateRefused
from govcloud.text import Text
from tests.dr_drills.drills.simulated_cloud import BY_LEASE, RUN, SimulatedCloud, build_scenario, execute
from tests.dr_drills.workloads.ticket_service import (
    INSTANCES,
    TITLE,
    TicketService,
    build_workload,
    run_ticket_service,
)
from topology.derived.applications import DeclaredApplication
from topology.derived.protection import Protection, ProtectionCause, ProtectionState
from topology.model.applications import Application
from topology.planning.steps import PlanContext, PlanKind

pytestmark = pytest.mark.slow
SWITCHOVER = build_scenario("switchover", (), [PlanRequest(PlanKind.SWITCHOVER, PlanContext((), "b"))])


def declare(key: str, state: ProtectionState, rto_s: float, skip_reason: Text | None = None) -> DrilledApplication:
    spec = Application.model_validate({"template": "web", "tier": "critical", "title": TITLE._asdict()})
    protection = Protection(DeclaredApplication("roads", key, spec), state, ProtectionCause.VOLUME, Text("why", "原因"))
    return DrilledApplication(protection, rto_s, 0.0, skip_reason, frozenset({"db"}), start_timeout_s=60.0)


@dataclass
class RealTimeCloud(SimulatedCloud):
    """A simulated cloud on the real clock, whose database is back 0.2 s after the fault."""

    def monotonic(self) -> float:
        return time.monotonic()

    def sleep(self, seconds: float) -> None:
        time.sleep(min(seconds, 0.05))
        self.now = time.monotonic() - 0.01
        super().sleep(0.01)

    def measure(self, inputs: MeasurementInput) -> Mapping[str, Any]:
        outage = {"seconds": 0.2, "low_s": 0.2, "high_s": 0.2, "resolution_s": 0.0, "attempts": 1, "failed": 0}
        writer = {"client": "w", "service": "db", "kind": "writer", "held": True, "back_s": (inputs.fault_s or 0) + 0.2}
        return {"outages": [writer | outage], "whole": None, "ledger": None}


@dataclass
class Drill:
    """Runs a scenario with the ticket application and one application that has no probe."""

    service: TicketService
    cloud: RealTimeCloud
    notes: list[Text] = field(default_factory=list)
    rto_s: float = 30.0
    is_starting: bool = False
    is_affected: bool = True
    instances: Sequence[Any] = INSTANCES

    def run(
        self, on_fault: Callable[[], None] = lambda: None, resolved: ResolvedScenario = BY_LEASE, **probe: Any
    ) -> dict[str, Any]:
        """Call `on_fault` when the fault is injected; return the report's entry for the ticket application."""
        folder = self.cloud.folder / RUN
        resolved = replace(resolved, scenario=resolved.scenario.model_copy(update={"hold": 1}))
        declared = [
            replace(declare("tickets", ProtectionState.PROTECTED, self.rto_s), is_affected=self.is_affected),
            declare("archive", ProtectionState.UNPROTECTED, 60.0, NO_PROBE),
        ]
        workload = build_workload(self.service, folder, self.notes, self.instances, **probe)
        actions = {"fault-injected": on_fault, "healed": self.stop_for(0.0)}
        listener = RunListener(lambda event: actions.get(event.kind, lambda: None)(), self.notes.append)
        selection = ApplicationSelection(declared, workload, lambda _: self.is_starting)
        environment = replace(self.cloud.build_environment(listener), applications=selection)
        with Journal.begin(folder, RUN, {"script": resolved.document(), "expect": {"rpo_rows": 0}}) as journal:
            execute(resolved, environment, journal, RunApprovals("operator", None, allow_data_loss=False))
        self.report = write_report(folder)
        return dict(self.report["applications"][0])

    def stop_for(self, seconds: float) -> Callable[[], None]:
        """Return a fault that stops the application for this long, or until the drill heals its faults."""
        return lambda: setattr(self.service, "down_until_s", time.monotonic() + seconds)

    def list_rules(self) -> dict[str, str]:
        return {row["rule"]: row["verdict"] for row in self.report["reasons"] if row["rule"] > "R13"}


@pytest.fixture
def drill(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Drill]:
    short = {"BASELINE_S": 0.3, "HOLD_MARGIN_S": 0.3}
    short |= {"MIN_WAIT_S": 1.0, "RECOVERY_WAIT_S": 1.0, "PROGRESS_GRACE_S": 1.5, "AGENT_INTERVAL_S": 0.2}
    for name, value in short.items():
        monkeypatch.setattr(application_watch, name, value)
    monkeypatch.setattr(decisions, "DETECT_TIMEOUT_S", 0.1)
    monkeypatch.setattr(run, "APPLICATION_BASELINE_LIMIT_S", 3.0)
    monkeypatch.setattr(recovery, "APPLICATION_BASELINE_LIMIT_S", 1.5)
    monkeypatch.setattr(recovery, "BASELINE_S", 0.3)
    for name, value in {"WINDOW_S": 0.5, "WINDOW_AFTER_RELAPSE_S": 1.0, "DOWN_LIMIT_S": 1.0}.items():
        monkeypatch.setattr(baseline, name, value)
    monkeypatch.setattr(applications, "ATTEMPTS_PER_SECOND", 8.0)
    monkeypatch.setattr(applications, "FIRST_COUNT_STALL_S", 1.0)
    monkeypatch.setattr(read_back, "RETRY_DELAY_S", 0.02)
    with run_ticket_service(monkeypatch) as service:
        yield Drill(service, RealTimeCloud(tmp_path, now=time.monotonic()))


def test_application_that_starts_late_is_waited_for_and_passes(drill: Drill) -> None:
    """The report verifies, names the application in both languages, and protects the log of its attempts."""
    entry = drill.run(drill.stop_for(4.0))
    folder, out = drill.cloud.folder / RUN, io.StringIO()
    for table in build_application_tables(drill.report["applications"]):
        Console("zh", as_json=False, out=out, err=io.StringIO()).print_table(table)

    assert drill.list_rules() == dict.fromkeys(("R14", "R15", "R16", "R17"), "pass")
    assert [one["result"] for one in drill.report["applications"]] == ["pass", "unprotected"]
    assert 4.0 <= entry["outage"]["seconds"] < 7.0
    assert entry["outage"]["after_database_s"] == pytest.approx(entry["outage"]["seconds"] - 0.2)
    assert (entry["records"]["lost"], drill.service.tickets) == (0, {})
    assert all(title in (folder / REPORT_HTML).read_text(encoding="utf-8") for title in TITLE)
    assert TITLE.zh in out.getvalue()
    assert [finding.rule for finding in verify_run(folder) if finding.verdict == "fail"] == []
    (folder / APPLICATION_ATTEMPTS_FILE).write_bytes(b"")
    assert "V10" in [finding.rule for finding in verify_run(folder)]


@pytest.mark.parametrize("is_starting", [True, False])
def test_wait_goes_beyond_the_rto_only_while_the_application_is_starting(drill: Drill, *, is_starting: bool) -> None:
    """Either way the RTO is missed, but only with progress is the outage measured to its end."""
    drill.rto_s, drill.is_starting = 1.0, is_starting
    entry = drill.run(drill.stop_for(8.0 if is_starting else math.inf))

    assert (entry["result"], drill.list_rules()["R14"]) == ("fail", "fail")
    assert (entry["outage"]["seconds"] is not None) == is_starting


def test_record_lost_at_the_failover_fails_the_drill(drill: Drill) -> None:
    """Its file is still there, so the rule for files passes."""
    entry = drill.run(lambda: drill.service.tickets.__delitem__(1))

    assert (entry["records"]["lost"], entry["records"]["missing_before"]) == (1, 1)
    assert drill.list_rules() == {"R14": "pass", "R15": "fail", "R16": "pass", "R17": "pass"}
    assert drill.report["verdict"] == "fail"


def test_application_only_at_the_lost_site_fails_without_a_wait(drill: Drill) -> None:
    """Its RTO of an hour would otherwise keep the fault active."""
    drill.rto_s, drill.instances = 3600.0, INSTANCES[:1]

    assert drill.run(drill.stop_for(math.inf))["result"] == "fail"


@pytest.mark.parametrize("resolved", [BY_LEASE, SWITCHOVER], ids=["unaffected by the drill", "real operation"])
def test_application_that_is_already_down_is_not_measured(drill: Drill, resolved: ResolvedScenario) -> None:
    """Neither the health gate nor the rejoin waits for it, and no rule judges it."""
    drill.is_affected = resolved.scenario.is_recovery
    drill.service.down_until_s = math.inf
    drill.cloud.unhealthy = (f"{APPLICATION_PREFIX}S33 roads-tickets roads-tickets-a-1: HTTP 503",)
    entry = drill.run(resolved=resolved)

    assert (entry["result"], drill.list_rules()) == ("not-measured", {})
    assert "503" in entry["not_measured"]["en"]
    assert drill.report["events"][-1]["what"] == "pass"


def test_slow_application_is_measured_in_a_real_operation(drill: Drill, monkeypatch: pytest.MonkeyPatch) -> None:
    """The operation does not wait for its first answer, but no request has failed either."""
    monkeypatch.setattr(recovery, "APPLICATION_BASELINE_LIMIT_S", 0.0)
    monkeypatch.setattr(application_watch, "RECOVERY_WAIT_S", 20.0)
    drill.service.delay_s = 0.4

    entry = drill.run(resolved=SWITCHOVER)

    assert entry["not_measured"] is None
    assert entry["records"]["lost"] == 0


def test_affected_application_that_is_down_refuses_the_drill(drill: Drill) -> None:
    """No fault is injected, and the error names the way to exclude the application."""
    drill.service.down_until_s = math.inf

    with pytest.raises(GateRefused) as refusal:
        drill.run(lambda: pytest.fail("a fault was injected"))

    assert "503" in refusal.value.what.en
    assert "--exclude-application roads-tickets" in refusal.value.say("zh")


def test_finding_about_the_platform_still_refuses_the_drill(drill: Drill) -> None:
    """Negative control for the health gate."""
    drill.cloud.unhealthy = ("S01 citizen-db : no primary",)

    with pytest.raises(GateRefused):
        drill.run()


def test_application_with_only_a_readiness_probe_has_only_its_outage_judged(drill: Drill) -> None:
    """Nothing is written to it."""
    entry = drill.run(drill.stop_for(1.0), write=[], read=[], cleanup=[])

    assert (entry["records"], drill.list_rules(), drill.service.last_id) == (None, {"R14": "pass"}, 0)


def test_interrupted_drill_deletes_its_test_records(drill: Drill) -> None:
    """The faults are healed as well."""

    def interrupt() -> None:
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        drill.run(interrupt)

    assert drill.service.last_id > 0
    assert (drill.service.tickets, drill.cloud.applied) == ({}, frozenset())
