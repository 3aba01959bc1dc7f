"""The outage of an application, whose requests are slow and far apart."""

import math
from dataclasses import replace
from typing import Any

import pytest

from dr_drills.workloads.application_measure import RunTimes, measure_application_outage
from tests.dr_drills.workloads.attempting import DOUBT, GOOD, attempt

TIMES = RunTimes(begun_s=10.0, fault_s=10.0, last_fault_s=10.0, recover_by_s=100.0, hold_s=10.0)


def measure(
    *down: tuple[float, float], took_s: float = 0.3, database_s: float | None = 30.0, times: RunTimes = TIMES
) -> dict[str, Any]:
    """Measure 200 s of two attempts a second, of which those that begin in the intervals `down` fail."""
    starts = [number / 2 for number in range(400)]
    attempts = [attempt(at, DOUBT if any(a <= at < b for a, b in down) else GOOD, took_s) for at in starts]
    return measure_application_outage(attempts, times, 8.0, database_s)


def test_slow_answers_within_the_probes_timeout_are_no_outage() -> None:
    """Two seconds would be an outage for a database client."""
    outage = measure(took_s=2.0)

    assert (outage["seconds"], outage["held"], outage["after_database_s"]) == (0.0, True, None)
    assert outage["longest_high_s"] == pytest.approx(0.5)


def test_outage_runs_from_the_fault_and_is_compared_with_the_databases() -> None:
    """The bounds are the last failed and the first successful attempt."""
    outage = measure((10.5, 36.0))

    assert [outage[name] for name in ("low_s", "high_s", "after_database_s")] == pytest.approx([25.5, 26.3, 6.3])
    assert measure((10.5, 36.0), database_s=None)["after_database_s"] is None


def test_recovery_that_needed_the_faults_healed_does_not_count() -> None:
    """It counts in a scenario that expects the outage to last until then."""
    outage = measure((10.5, 120.0))

    assert (outage["seconds"], outage["longest_high_s"], outage["longest_low_s"]) == (None, None, 90.0)
    assert measure((10.5, 120.0), times=replace(TIMES, recover_by_s=math.inf))["seconds"] == pytest.approx(110.3)


@pytest.mark.parametrize("first", [(), ((10.5, 12.0),)], ids=["undisturbed", "disturbed"])
def test_interruption_at_the_failback_is_timed_from_its_own_start(first: tuple[tuple[float, float], ...]) -> None:
    """It does not stretch the outage that followed the fault."""
    outage = measure(*first, (150.0, 170.0))

    assert outage["seconds"] < 3
    assert (outage["other_interruptions"], outage["held"]) == (1, True)
    assert [outage["longest_low_s"], outage["longest_high_s"]] == pytest.approx([19.5, 20.3])


@pytest.mark.parametrize("first", [(), ((10.5, 12.0),)], ids=["undisturbed", "disturbed"])
def test_single_successes_do_not_divide_an_interruption_at_the_failback(first: tuple[tuple[float, float], ...]) -> None:
    """The application is back only when it has stayed up for the hold time."""
    outage = measure(*first, (110.0, 130.0), (130.5, 150.0), (150.5, 175.0))

    assert outage["other_interruptions"] == 1
    assert [outage["longest_low_s"], outage["longest_high_s"]] == pytest.approx([64.5, 65.3])


def test_interruption_that_never_ends_has_no_upper_bound() -> None:
    """The application recovered from the fault, but not from the failback."""
    outage = measure((10.5, 36.0), (120.0, 999.0))

    assert (outage["longest_high_s"], outage["longest_low_s"]) == (None, pytest.approx(79.5))
