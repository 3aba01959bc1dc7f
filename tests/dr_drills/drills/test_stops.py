"""A drill on the simulated cloud ends early on a stop condition, heals at once, and never passes."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from dr_drills.drills import watchdog
from dr_drills.drills.environment import RunListener
from dr_drills.drills.history import STOP_GATE, has_run_ended, list_unhealed_faults
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run import DrillRun
from dr_drills.drills.run_errors import build_fault_expired_error, build_stopped_error
from dr_drills.drills.watchdog import DrillStopped, DrillSupervisor, StopCondition, enforce_stop_conditions
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.file import Journal, read_events
from dr_drills.failover.step import StepResult
from govcloud.errors import GateRefused, GovcloudError, OutcomeUnknown
from govcloud.interrupts import allow_interrupts
from govcloud.text import Text
from tests.dr_drills.drills.simulated_cloud import BY_LEASE, FAST, FULL_APPROVALS, RUN, SimulatedCloud, snapshot_run
from tests.dr_drills.drills.test_run import tmp_path
from tests.dr_drills.error_codes import raises_code
from topology.planning.steps import PlanContext, PlanStep

__all__ = ["tmp_path"]
STOPPED, LAPSED = build_stopped_error(Text("test", "测试")), build_fault_expired_error(Text("test", "测试"))
LONG_WAIT_S = 20.0


@pytest.fixture(autouse=True)
def check_often(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(watchdog, "CHECK_INTERVAL_S", 0.02)


class LongLeaseCloud(SimulatedCloud):
    """A cloud whose leader lease outlasts the step `fence`, so that the plan has to promote the standby itself."""

    is_fencing = False

    def run_step(self, _service: str, step: PlanStep, context: PlanContext) -> StepResult:
        self.is_fencing = step.rule.id == "fence"
        try:
            return super().run_step(_service, step, context)
        finally:
            self.is_fencing = False

    def sleep(self, seconds: float) -> None:
        super().sleep(0.0 if self.is_fencing else seconds)


class ScriptedSupervisor(DrillSupervisor):
    """Supervises like production; the test sets the reason to stop or to end early."""

    faults_expire = True
    emergency: GovcloudError | None = None
    early_end: GovcloudError | None = None

    def list_abort_conditions(self, _clients: object, /) -> Sequence[StopCondition]:
        return (lambda: self.emergency,)

    def list_early_end_conditions(self) -> Sequence[StopCondition]:
        return (lambda: self.early_end,)


def run_supervised(
    cloud: SimulatedCloud,
    resolved: ResolvedScenario,
    journal: Journal,
    react: Callable[[ScriptedSupervisor, Event], None] = lambda *_: None,
) -> str:
    supervisor = ScriptedSupervisor()
    environment = cloud.build_environment(RunListener(lambda event: react(supervisor, event)))
    with journal:
        return DrillRun(resolved, replace(environment, supervisor=supervisor), journal, FULL_APPROVALS).run()


def stop_in(phase: str, **reason: GovcloudError) -> Callable[[ScriptedSupervisor, Event], None]:
    """Return a listener that meets a stop condition when a phase begins, and then hangs like a long wait."""

    def react(supervisor: ScriptedSupervisor, event: Event) -> None:
        if (event.kind, event.row) == (EventKind.PHASE_BEGAN, phase):
            vars(supervisor).update(reason)
            time.sleep(LONG_WAIT_S)

    return react


def list_stop_codes(folder: Path) -> list[str]:
    return [event.data["code"] for event in read_events(folder / RUN) if event.row == STOP_GATE]


def test_supervised_drill_without_a_stop_passes(tmp_path: Path) -> None:
    """This is the control for the tests below."""
    cloud = LongLeaseCloud(tmp_path)

    assert run_supervised(cloud, FAST, cloud.begin(FAST)) == "pass"
    assert list_stop_codes(tmp_path) == []


@pytest.mark.parametrize("phase", ["baseline", "inject", "detect", "fence", "promote", "hold", "rejoin"])
def test_emergency_in_any_phase_heals_and_ends_unknown(tmp_path: Path, phase: str) -> None:
    """The wait is interrupted, and a fence stays exactly when a standby may have been promoted."""
    cloud = LongLeaseCloud(tmp_path)
    with raises_code(OutcomeUnknown, "drill-stopped"):
        run_supervised(cloud, FAST, cloud.begin(FAST), stop_in(phase, emergency=STOPPED))
    events = read_events(tmp_path / RUN)

    assert (cloud.in_force(), list_unhealed_faults(events), events[-1].data["verdict"]) == (set(), (), "unknown")
    assert list_stop_codes(tmp_path) == ["drill-stopped"]
    assert cloud.is_fenced("a") is (phase in {"promote", "hold", "rejoin"})
    assert all(event.data["ok"] for event in events if event.kind == EventKind.HEALED)


def test_faults_are_healed_before_the_clients_are_stopped(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Stopping the clients can take many seconds."""
    cloud, active_at_exit = LongLeaseCloud(tmp_path), []

    @contextmanager
    def run_clients(_log: Path) -> Iterator[SimulatedCloud]:
        try:
            yield cloud
        finally:
            active_at_exit.append(cloud.in_force())

    monkeypatch.setattr(cloud, "run_clients", run_clients)
    with raises_code(OutcomeUnknown, "drill-stopped"):
        run_supervised(cloud, FAST, cloud.begin(FAST), stop_in("hold", emergency=STOPPED))

    assert active_at_exit == [set()]


@pytest.mark.parametrize("phase", ["detect", "fence", "promote", "hold"])
def test_lapsed_fault_never_passes_but_the_site_rejoins(tmp_path: Path, phase: str) -> None:
    """Nobody has to run `recover` after a drill that merely proved nothing."""
    cloud = LongLeaseCloud(tmp_path)

    assert run_supervised(cloud, FAST, cloud.begin(FAST), stop_in(phase, early_end=LAPSED)) == "unknown"
    assert list_stop_codes(tmp_path) == ["drill-fault-lapsed"]
    assert (cloud.in_force(), cloud.is_fenced("a"), cloud.list_findings()) == (set(), False, ())


def test_lapse_in_the_last_moment_never_passes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The conditions are checked once more before healing, however rarely they are polled."""
    monkeypatch.setattr(watchdog, "CHECK_INTERVAL_S", LONG_WAIT_S)
    cloud = LongLeaseCloud(tmp_path)

    def lapse_after_hold(supervisor: ScriptedSupervisor, event: Event) -> None:
        if (event.kind, event.row) == (EventKind.PHASE_ENDED, "hold"):
            supervisor.early_end = LAPSED

    assert run_supervised(cloud, FAST, cloud.begin(FAST), lapse_after_hold) == "unknown"


def test_failure_during_the_baseline_refuses_the_fault(tmp_path: Path) -> None:
    """Health is checked again just before the injection."""
    cloud = LongLeaseCloud(tmp_path)
    cloud.on_sleep = lambda: setattr(cloud, "unhealthy", ("S03 records away: down",))
    with raises_code(GateRefused, "drill-cloud-unhealthy"):
        run_supervised(cloud, FAST, cloud.begin(FAST))

    assert not any(event.kind == EventKind.FAULT_INTENT for event in read_events(tmp_path / RUN))


@pytest.mark.slow
@pytest.mark.parametrize("resolved", [FAST, BY_LEASE], ids=["fast", "by-lease"])
def test_resume_after_the_fault_expired_restores_the_cloud(tmp_path: Path, resolved: ResolvedScenario) -> None:
    """Killed after any event, the run starts no failover of a site that is back, and cannot pass on a lapsed fault."""
    for folder in snapshot_run(tmp_path, resolved, "event"):
        before, cloud = read_events(folder / RUN), SimulatedCloud.load(folder)
        if has_run_ended(before):
            continue
        for fault in cloud.in_force():
            cloud.heal(*fault)
        verdict = run_supervised(cloud, resolved, cloud.resume())
        later = read_events(folder / RUN)[len(before) :]

        assert (cloud.in_force(), cloud.is_fenced("a"), cloud.list_findings()) == (set(), False, ()), folder
        if list_unhealed_faults(before):
            assert verdict == "unknown", folder
            assert {event.row for event in later if event.kind == EventKind.STEP_INTENT} <= {"unfence", "await-copy"}


def test_stop_waits_while_interrupts_are_deferred() -> None:
    """A journal write is never torn, and the stop still arrives afterwards."""
    is_met, finished = [], []

    def write_then_wait() -> None:
        with allow_interrupts(0):
            is_met.append(STOPPED)
            time.sleep(0.2)
            finished.append(True)
        time.sleep(LONG_WAIT_S)

    with pytest.raises(DrillStopped), allow_interrupts(1), enforce_stop_conditions([lambda: next(iter(is_met), None)]):
        write_then_wait()

    assert finished


def test_condition_that_crashes_stops_the_drill() -> None:
    """A drill does not continue without one of its guard rails."""
    with pytest.raises(DrillStopped) as raised, allow_interrupts(1), enforce_stop_conditions([lambda: {}["bug"]]):
        time.sleep(LONG_WAIT_S)

    assert (raised.value.reason.code, raised.value.is_emergency) == ("drill-probes-blind", True)
