"""`recover` waits for as long as something improves, and no longer."""

from collections.abc import Callable
from dataclasses import replace

from dr_drills.repair.progress import BOOT_TIMEOUT_S, STALL_S, RecoveryProgress
from dr_drills.repair.state import CloudState, FailedComponent, HostState, RepairFinding
from playbooks.host.host_report import DatabaseHostState, HostReport
from tests.dr_drills.repair.model import SILENT, Failure, list_places

HOST = list_places()[0]
BEHIND = RepairFinding("check-failed", FailedComponent.SERVICE, HOST.name, SILENT, rule="S04")
HOUR = 3600


def measure_wait(observe: Callable[[int], tuple[CloudState, list[RepairFinding]]], *started: Failure) -> int:
    """Return after how many seconds the wait ends, an hour at most."""
    progress = RecoveryProgress(0)
    progress.record_attempts((failure.repair for failure in started), 0)
    for now in range(0, HOUR, 10):
        state, findings = observe(now)
        progress.record_observation(state, findings, now)
        if not progress.should_wait(findings, now):
            return now
    return HOUR


def build_state(copied: int, lag: int | None = None, process: str = "1") -> CloudState:
    host = HostState(HOST, HostReport({}, database=DatabaseHostState(copied={process: copied << 20})))
    return CloudState((host,), lag_bytes={} if lag is None else {HOST.name: lag})


def test_replica_is_awaited_while_it_copies_or_catches_up() -> None:
    """There is no overall time limit."""
    assert measure_wait(lambda now: (build_state(now), [BEHIND])) == HOUR
    assert measure_wait(lambda now: (build_state(0, HOUR - now), [BEHIND])) == HOUR


def test_replica_without_progress_is_given_up() -> None:
    """It stands still, falls further behind while it replays, or starts its copy again and again."""
    assert measure_wait(lambda _: (build_state(0), [BEHIND])) == STALL_S
    assert measure_wait(lambda now: (build_state(now, now), [BEHIND])) == STALL_S
    assert measure_wait(lambda now: (build_state(now, process=str(now)), [BEHIND])) == STALL_S


def test_checks_that_flap_do_not_prolong_the_wait() -> None:
    """Five checks fail in changing combinations."""

    def observe(now: int) -> tuple[CloudState, list[RepairFinding]]:
        return CloudState(()), [BEHIND, *(replace(BEHIND, rule=str(bit)) for bit in range(5) if hash((now, bit)) % 2)]

    assert measure_wait(observe) < 2 * STALL_S


def test_server_that_was_started_gets_time_to_boot() -> None:
    """It gets longer than a host that is only unreachable."""
    unreachable = CloudState(()), [replace(BEHIND, id="host-unreachable")]

    assert (measure_wait(lambda _: unreachable, Failure(HOST.name)), measure_wait(lambda _: unreachable)) == (
        BOOT_TIMEOUT_S,
        STALL_S,
    )


def test_wait_outlasts_the_last_finding_briefly() -> None:
    """The database's state may still be from before the finding cleared, so it is observed again."""
    assert measure_wait(lambda now: (build_state(0), [BEHIND] if now < 30 else [])) == 50


def test_warning_for_the_operator_does_not_end_the_wait_for_a_replica() -> None:
    """A certificate that has expired does, because nothing can connect to its host."""
    expiring = replace(BEHIND, id="certificate-expiring", rule="", needs_operator=True)

    assert measure_wait(lambda now: (build_state(now), [BEHIND, expiring])) == HOUR
    assert measure_wait(lambda now: (build_state(now), [BEHIND, replace(expiring, id="certificate-expired")])) == 0
