"""A drill injects its first fault only while every client is served."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from dr_drills.drills.baseline import WAIT_LIMIT_S, WINDOW_AFTER_RELAPSE_S, BaselineClient
from dr_drills.drills.history import find_first_action_s
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.evidence.journal.file import read_events
from dr_drills.workloads.attempts import Attempt, AttemptOutcome
from govcloud.errors import GateRefused
from tests.dr_drills.drills.simulated_cloud import BY_LEASE, RUN, THERE_AND_BACK, SimulatedCloud, build_scenario

DELAYED = replace(BY_LEASE, faults=(replace(BY_LEASE.faults[0], after_s=15.0),))


@dataclass
class FailingCloud(SimulatedCloud):
    """A cloud that `status` calls healthy, but whose client fails at the given seconds since the run began."""

    fails_at: Callable[[float], bool] = lambda _: False

    def attempts(self, name: str) -> Sequence[Attempt]:
        return [
            replace(one, outcome=AttemptOutcome.REFUSED) if self.fails_at(one.ended_s - 100) else one
            for one in super().attempts(name)
        ]

    def find_start_s(self, resolved: ResolvedScenario) -> float:
        with self.begin(resolved) as journal:
            assert self.run_drill(resolved, journal) == "pass"
            return (find_first_action_s(journal.events) or 0.0) - 100


@pytest.mark.parametrize(
    ("resolved", "fails_at"),
    [
        (BY_LEASE, lambda _: True),
        (BY_LEASE, lambda t: 2 < t % 8 < 3),
        (DELAYED, lambda t: t > 7),
        (THERE_AND_BACK, lambda t: t > 2),
    ],
    ids=["always", "now and then", "only after the baseline", "drill without faults"],
)
def test_failing_client_refuses_the_drill_in_bounded_time(
    tmp_path: Path, resolved: ResolvedScenario, fails_at: Callable[[float], bool]
) -> None:
    """Neither a fault nor a step is even announced."""
    cloud = FailingCloud(tmp_path, fails_at=fails_at)
    with pytest.raises(GateRefused, check=lambda error: error.code == "drill-baseline-failed"):
        cloud.find_start_s(resolved)

    assert find_first_action_s(read_events(tmp_path / RUN)) is None
    assert cloud.now - 100 < WAIT_LIMIT_S + 1


@pytest.mark.parametrize(("resolved", "until_s"), [(BY_LEASE, 4.0), (DELAYED, 21.0)])
def test_brief_failure_only_delays_the_fault(tmp_path: Path, resolved: ResolvedScenario, until_s: float) -> None:
    """A busy controller must not make drills fail at random."""
    start_s = FailingCloud(tmp_path, fails_at=lambda t: until_s - 2 < t < until_s).find_start_s(resolved)

    assert start_s == pytest.approx(until_s + WINDOW_AFTER_RELAPSE_S, abs=0.5)


def test_failure_while_the_fault_is_journaled_still_refuses(tmp_path: Path) -> None:
    """Writing the intent takes 3 s, during which the client starts to fail."""
    cloud = FailingCloud(tmp_path, fails_at=lambda t: t > 7)
    with cloud.begin(BY_LEASE) as journal, pytest.raises(GateRefused):
        cloud.run_drill(BY_LEASE, journal, lambda event: cloud.sleep(3.0 if event.kind == "fault-intent" else 0.0))

    assert {event.kind for event in journal.events} & {"fault-intent", "fault-injected"} == {"fault-intent"}


def test_brief_failure_while_the_fault_is_journaled_is_waited_out(tmp_path: Path) -> None:
    """A stall of the controller's disk delays the journal and the clients together."""
    cloud = FailingCloud(tmp_path, fails_at=lambda t: 7 < t < 9)
    with cloud.begin(BY_LEASE) as journal:
        cloud.run_drill(BY_LEASE, journal, lambda event: cloud.sleep(3.0 if event.kind == "fault-intent" else 0.0))

    assert 109 < next(event.clock_s for event in journal.events if event.kind == "fault-injected") < 110


def test_real_operation_starts_although_clients_fail(tmp_path: Path) -> None:
    """Failing clients are the reason for a recovery."""
    switchover = build_scenario("switchover", (), THERE_AND_BACK.courses)

    assert 0 < FailingCloud(tmp_path, fails_at=lambda t: t < 30).find_start_s(switchover) < 6


@pytest.mark.parametrize(("latency_s", "is_clean"), [(0.1, False), (4.0, True)])
def test_hanging_request_counts_before_its_timeout(latency_s: float, *, is_clean: bool) -> None:
    """A request that has run for 5 s hangs in a fast application, but is normal in a slow one."""
    attempts = [Attempt("app", "m", at_s, at_s + latency_s, AttemptOutcome.ACKNOWLEDGED) for at_s in (0, 8, 16)]

    assert BaselineClient("app", lambda: attempts, 30.0, lambda: 20.0).is_clean(25.0) == is_clean
