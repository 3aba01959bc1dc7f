"""The failover benchmark takes the right moment as the end of an outage, and computes its statistics correctly."""

import pytest

from tests.soak.cluster import NotReady
from tests.soak.failover import Trial, find_service_restored, list_missed_limits, summarize
from tests.soak.writers import Acknowledgement


def acknowledge_at(timeline: int, *moments: float) -> list[Acknowledgement]:
    return [Acknowledgement(0, "proxy", "server", timeline, moment - 0.1, moment) for moment in moments]


def test_outage_ends_at_the_first_steady_write_on_a_new_timeline() -> None:
    """Neither the old primary's last writes nor a single write before a second interruption end it."""
    history = acknowledge_at(1, 0, 1, 2, 3) + acknowledge_at(2, 4, 9, 10, 11)

    assert find_service_restored(history, 1) == 9


def test_outage_does_not_end_before_writes_are_steady() -> None:
    """The benchmark keeps waiting."""
    with pytest.raises(NotReady):
        find_service_restored(acknowledge_at(1, 0, 1, 2, 3) + acknowledge_at(2, 4, 5), 1)


@pytest.mark.parametrize(
    ("fault", "mode", "outage_s", "is_missed"),
    [
        ("disk-stall", "fast", 14, False),
        ("disk-stall", "lease", 16, True),
        ("site-cut", "fast", 14, True),
        ("site-cut", "lease", 25, False),
    ],
)
def test_stalled_volume_has_its_own_limit_in_both_modes(
    fault: str, mode: str, outage_s: int, *, is_missed: bool
) -> None:
    """A stall takes longer to detect than a lost host, but needs no failover agent."""
    series = summarize([Trial(fault, mode, "north", outage_s, 0, 0, 0, True, False, 0, ())])

    assert bool(list_missed_limits(series, 5.0)) == is_missed


def test_p95_of_twenty_trials_is_the_second_slowest() -> None:
    """The nearest rank is always a measured value."""
    trials = [Trial("site-cut", "fast", "north", n, 0, 0, 0, True, False, 0, ()) for n in range(20, 0, -1)]

    summary = summarize(trials)

    assert (summary["median_s"], summary["p95_s"], summary["max_s"]) == (10.5, 19, 20)
