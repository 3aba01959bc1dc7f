"""Computing outages from the attempts of clients."""

import json
import math
from random import Random

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from dr_drills.evidence.report.bounds import bound_longest_outage
from dr_drills.workloads.attempts import Attempt, AttemptOutcome
from dr_drills.workloads.outage import combine_outages, compute_client_outage, restrict_to_overall_outage
from tests.dr_drills.workloads.attempting import BAD, DOUBT, GOOD, attempt, paced

TIMES = st.floats(0, 30).map(lambda value: round(value, 3))
ATTEMPTS = st.lists(
    st.builds(attempt, TIMES, st.sampled_from([GOOD, BAD, DOUBT]), st.floats(0, 3).map(lambda value: round(value, 3))),
    max_size=40,
)


@pytest.mark.slow
@given(st.floats(1, 3), st.floats(0.15, 12), st.floats(0.001, 0.3))
def test_outage_bounds_contain_true_recovery_time(fault_s: float, down_s: float, took_s: float) -> None:
    """The bounds are one attempt apart."""
    back_s = fault_s + down_s
    seen = compute_client_outage(paced(back_s + 8, [(fault_s, back_s)], took_s=took_s), fault_s, 5)

    assert seen.held
    assert seen.seconds == seen.high_s
    assert seen.low_s <= down_s <= (seen.high_s or 0)
    assert seen.resolution_s == pytest.approx((seen.high_s or 0) - seen.low_s)
    assert (seen.resolution_s or 9) <= 0.1 + took_s + 1e-6


def test_unnoticed_outage_is_zero_with_upper_bound() -> None:
    """An outage could fit between two acknowledgements."""
    seen = compute_client_outage(paced(20), 5.0, 10)

    assert (seen.seconds, seen.low_s, seen.first_failure_s, seen.failed, seen.held) == (0.0, 0.0, None, 0, True)
    assert seen.high_s == seen.longest_gap_s == pytest.approx(0.1)


def test_outage_without_acknowledgement_is_unknown() -> None:
    """The service never returned, or no attempt was made."""
    never = compute_client_outage(paced(20, [(5, 99)]), 5.0, 10)
    nothing = compute_client_outage([], 5.0, 10)

    assert (never.seconds, never.high_s, never.back_s, never.held) == (None, None, None, False)
    assert never.low_s == pytest.approx(15)
    assert (nothing.seconds, nothing.attempts, nothing.held) == (None, 0, False)


@pytest.mark.parametrize(("served_s", "longest_s", "count"), [(0.5, 80.5, 2), (11.0, 40.0, 3)])
def test_later_outage_also_lasts_until_the_service_stays_up(served_s: float, longest_s: float, count: int) -> None:
    """Two clients fail in turn after the healing. Their outages are separate only if the hold time lies between."""
    clients = paced(150, [(5, 8), (30, 70)]), paced(150, [(70 + served_s, 110 + served_s)])
    whole = combine_outages([compute_client_outage(attempts, 5.0, 10) for attempts in clients])

    assert whole.seconds == pytest.approx(3.01)
    assert bound_longest_outage(whole.document(), ()) == pytest.approx((longest_s, longest_s, count), abs=0.2)


def test_brief_recovery_does_not_end_outage() -> None:
    """A failure after the hold time counts as a separate interruption."""
    attempts = paced(40, [(5, 8), (9, 12)])

    assert compute_client_outage(attempts, 5.0, 10).seconds == pytest.approx(7.01)
    assert compute_client_outage(attempts, 5.0, 0.5).seconds == pytest.approx(3.01)


def test_delayed_outage_counts_from_fault() -> None:
    """The fault is the cause even if clients notice it later."""
    seen = compute_client_outage(paced(60, [(25, 27)]), 5.0, 10)

    assert seen.seconds == pytest.approx(22.01)
    assert seen.first_failure_s == pytest.approx(25)


def test_recovery_watched_too_briefly_has_not_held() -> None:
    """The service returned, but the attempts end before the hold time."""
    seen = compute_client_outage(paced(12, [(5, 8)]), 5.0, 10)

    assert seen.seconds == pytest.approx(3.01)
    assert not seen.held


def test_stalled_call_counts_as_outage() -> None:
    """A response after six seconds means six seconds without service."""
    stalled = [attempt(5 + number / 10, GOOD, 6.1 - number / 10) for number in range(3)]
    seen = compute_client_outage([*paced(4.9), *stalled, *paced(30, began_s=11.2)], 5.0, 10)

    assert seen.seconds == pytest.approx(6.1)
    assert seen.failed == 0
    assert seen.longest_gap_s == pytest.approx(6.19)


def test_stalled_calls_released_together_give_tight_bounds() -> None:
    """No call was served until just before they all returned."""
    failed = [attempt(5 + number / 10, DOUBT, 1.0) for number in range(30)]
    released = [attempt(8 + number / 10, GOOD, 0.95 - number / 10) for number in range(10)]
    seen = compute_client_outage([*paced(4.9), *failed, *released, *paced(30, began_s=9)], 5.0, 10)
    without = compute_client_outage([*failed, *released, *paced(30, began_s=9)], 5.0, 10)

    assert seen.seconds == without.seconds == pytest.approx(3.95)
    assert seen.resolution_s == pytest.approx(0.3)
    assert without.resolution_s == pytest.approx(1.05)


def test_outage_ends_at_first_response_despite_hanging_call() -> None:
    """A later call succeeds while an earlier one still hangs."""
    attempts = [attempt(5.0, BAD), attempt(5.1, GOOD, 0.9), *paced(30, began_s=5.3)]

    assert compute_client_outage(attempts, 5.0, 10).seconds == pytest.approx(0.31)


def test_hung_call_does_not_extend_outage() -> None:
    """A call that hangs on the lost site says nothing about later calls."""
    seen = compute_client_outage([*paced(4.9), attempt(5.0, DOUBT, 3.0), *paced(30, began_s=5.3)], 5.0, 10)

    assert seen.seconds == pytest.approx(0.31)
    assert seen.low_s == pytest.approx(0)


def test_gap_in_attempts_counts_as_outage() -> None:
    """A gap within the limit does not count."""
    silent = compute_client_outage([*paced(5), *paced(30, began_s=9)], 5.0, 10)
    brief = compute_client_outage([*paced(5), *paced(30, began_s=5.9)], 5.0, 10)

    assert silent.seconds == pytest.approx(4.01)
    assert brief.seconds == 0


def test_call_in_flight_counts_from_fault() -> None:
    """The call began before the fault and failed after it."""
    seen = compute_client_outage([attempt(4.9, DOUBT, 1.0), *paced(30, began_s=5.2)], 5.0, 10)

    assert (seen.first_failure_s, seen.failed) == (5.0, 1)
    assert seen.seconds == pytest.approx(0.21)


@pytest.mark.slow
@given(ATTEMPTS, st.randoms(use_true_random=False))
def test_outage_does_not_depend_on_the_order_of_attempts(attempts: list[Attempt], random: Random) -> None:
    """Concurrent attempts can finish in any order."""
    shuffled = list(attempts)
    random.shuffle(shuffled)

    assert compute_client_outage(shuffled, 10, 5) == compute_client_outage(attempts, 10, 5)


@pytest.mark.slow
@given(ATTEMPTS)
def test_outage_bounds_are_always_ordered(attempts: list[Attempt]) -> None:
    """For any attempts, low <= high, a pass requires the hold time, and the result is valid JSON."""
    seen = compute_client_outage(attempts, 10, 5)

    assert seen.low_s >= 0
    assert seen.high_s is None or seen.low_s <= seen.high_s
    assert (seen.seconds is None) == (seen.back_s is None)
    assert not seen.held or (seen.seconds is not None and seen.seen_s - (seen.back_s or math.inf) >= 5)
    assert json.loads(json.dumps(seen.document()))["failed"] == seen.failed


@pytest.mark.slow
@given(st.lists(st.sampled_from([GOOD, GOOD, BAD]), min_size=30, max_size=60), st.floats(0, 30))
def test_additional_failure_never_shortens_outage(outcomes: list[AttemptOutcome], later_s: float) -> None:
    """This holds for any failure after the outage began."""
    attempts = [attempt(10 + turn / 2, outcome) for turn, outcome in enumerate(outcomes)]
    before = compute_client_outage(attempts, 10, 3)
    assume(before.first_failure_s is not None)
    after = compute_client_outage([*attempts, attempt((before.first_failure_s or 0) + later_s, BAD)], 10, 3)

    assert _or_never(after.seconds) >= _or_never(before.seconds)


def _or_never(seconds: float | None) -> float:
    return math.inf if seconds is None else seconds


@pytest.mark.slow
@given(st.lists(ATTEMPTS, min_size=1, max_size=4))
def test_overall_outage_is_at_least_each_clients(several: list[list[Attempt]]) -> None:
    """It ends only when every client has recovered."""
    outages = [compute_client_outage(attempts, 10, 5) for attempts in several]
    everything = combine_outages(outages)

    if any(one.seconds is None for one in outages):
        assert everything.seconds is None
    assert everything.seconds is None or everything.seconds >= max(one.seconds or 0 for one in outages)
    assert everything.failed == sum(one.failed for one in outages)


@pytest.mark.slow
@given(ATTEMPTS)
def test_overall_outage_of_one_client_equals_its_own(attempts: list[Attempt]) -> None:
    """Combining a single outage changes nothing."""
    assert combine_outages([compute_client_outage(attempts, 10, 5)]) == compute_client_outage(attempts, 10, 5)


def test_late_interruption_is_not_part_of_client_outage() -> None:
    """An interruption long after recovery is reported only in the overall result."""
    early, late = compute_client_outage(paced(60, [(5, 8)]), 5, 5), compute_client_outage(paced(60, [(20, 21)]), 5, 5)
    everything = combine_outages([early, late])

    assert late.seconds is not None
    assert everything.seconds is not None
    assert late.seconds > everything.seconds
    assert restrict_to_overall_outage(early, everything) == early
    assert restrict_to_overall_outage(late, everything).seconds == 0
    assert restrict_to_overall_outage(late, everything).spans == late.spans


def test_client_keeps_outage_when_overall_never_ends() -> None:
    """No interruption counts as separate until the overall outage has ended."""
    dead, late = compute_client_outage(paced(60, [(5, 60)]), 5, 5), compute_client_outage(paced(60, [(20, 21)]), 5, 5)

    assert restrict_to_overall_outage(late, combine_outages([dead, late])) == late


def test_overall_outage_ends_when_all_are_served_together() -> None:
    """One client recovers and fails again before the other recovers."""
    first, second = paced(60, [(5, 8), (19, 21)]), paced(60, [(5, 18)])
    one, other = compute_client_outage(first, 5, 10), compute_client_outage(second, 5, 10)
    everything = combine_outages([one, other])

    assert one.seconds == pytest.approx(3.01)
    assert other.seconds == pytest.approx(13.01)
    assert everything.seconds == pytest.approx(16.01)
    assert everything.held


def test_combining_no_outages_or_different_faults_is_refused() -> None:
    """Outages can be combined only if they follow the same fault."""
    with pytest.raises(ValueError, match="same fault"):
        combine_outages([])
    with pytest.raises(ValueError, match="same fault"):
        combine_outages([compute_client_outage(paced(9), 1, 1), compute_client_outage(paced(9), 2, 1)])
