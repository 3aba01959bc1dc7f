"""When observers agree that a site is lost: two places that miss it for long enough, and nobody who sees it."""

from __future__ import annotations

from itertools import product

import pytest

from dr_drills.failover.detection.site_loss import ObserverReport, SiteProbeResult, is_site_lost, summarize_probes
from topology.planning.cluster_state import Tristate


def looks(*sees: bool | None) -> list[SiteProbeResult]:
    return [SiteProbeResult(at * 0.4, at * 0.4 + 0.3, one) for at, one in enumerate(sees)]


def word(where: str, sees: Tristate) -> ObserverReport:
    return ObserverReport("test", where, sees, 3, 1.0)


@pytest.mark.parametrize(
    ("sees", "expected"),
    [
        ((), Tristate.UNKNOWN),
        ((True,), Tristate.YES),
        ((False,), Tristate.UNKNOWN),
        ((False, False), Tristate.UNKNOWN),
        ((False, False, False), Tristate.NO),
        ((False, False, True), Tristate.YES),
        ((False, True, False, False), Tristate.UNKNOWN),
        ((False, False, None), Tristate.UNKNOWN),
        ((None, False, False, False), Tristate.NO),
        ((None, None, None, None), Tristate.UNKNOWN),
    ],
)
def test_observer_misses_a_site_only_after_a_row_of_silent_looks(
    sees: tuple[bool | None, ...], expected: Tristate
) -> None:
    """A look that cannot tell breaks the row, and the newest answer counts at once."""
    found = looks(*sees)

    assert summarize_probes("test", "a", found, found[-1].ended_s if found else 0.0).sees is expected


def test_observer_that_stopped_looking_tells_nothing() -> None:
    """Silence of the observer is not silence of the site."""
    found = looks(False, False, False)

    assert summarize_probes("test", "a", found, found[-1].ended_s + 5).sees is Tristate.UNKNOWN


def test_observers_agree_only_when_two_places_miss_it_and_nobody_sees_it() -> None:
    """All words of three observers: one who sees it is a no, fewer than two who miss it are unknown."""
    for words in product(Tristate, repeat=3):
        found = is_site_lost([word(place, sees) for place, sees in zip("abc", words, strict=True)])
        if Tristate.YES in words:
            assert found is Tristate.NO
        else:
            assert (found is Tristate.YES) == (words.count(Tristate.NO) >= 2)


def test_observers_at_one_place_count_once() -> None:
    """Two ways to look out of the same window are one window."""
    assert is_site_lost([word("a", Tristate.NO), word("a", Tristate.NO)]) is Tristate.UNKNOWN
    assert is_site_lost([word("a", Tristate.NO), word("b", Tristate.NO)]) is Tristate.YES
