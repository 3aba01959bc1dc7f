"""Tests when a site counts as lost: it stays unreachable from two locations and is reachable from none."""

from itertools import product

import pytest

from dr_drills.failover.detection.site_loss import ObserverReport, SiteProbeResult, is_site_lost, summarize_probes
from topology.planning.cluster_state import Tristate


def build_results(*sees: bool | None) -> list[SiteProbeResult]:
    return [SiteProbeResult(at * 0.4, at * 0.4 + 0.3, reachable) for at, reachable in enumerate(sees)]


def build_report(where: str, sees: Tristate) -> ObserverReport:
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
def test_site_is_unreachable_only_after_consecutive_failed_probes(
    sees: tuple[bool | None, ...], expected: Tristate
) -> None:
    """An inconclusive probe resets the count, and a successful one counts at once."""
    results = build_results(*sees)

    assert summarize_probes("test", "a", results, results[-1].ended_s if results else 0.0).sees is expected


def test_observer_with_stale_results_reports_unknown() -> None:
    """An observer that stopped probing says nothing about the site."""
    results = build_results(False, False, False)

    assert summarize_probes("test", "a", results, results[-1].ended_s + 5).sees is Tristate.UNKNOWN


def test_site_is_lost_only_if_two_observers_miss_it_and_none_reaches_it() -> None:
    """All combinations of three observers' reports are checked."""
    for reports in product(Tristate, repeat=3):
        is_lost = is_site_lost([build_report(location, sees) for location, sees in zip("abc", reports, strict=True)])
        if Tristate.YES in reports:
            assert is_lost is Tristate.NO
        else:
            assert (is_lost is Tristate.YES) == (reports.count(Tristate.NO) >= 2)


def test_observers_at_one_location_count_once() -> None:
    """They share one network path, so they are not independent."""
    assert is_site_lost([build_report("a", Tristate.NO), build_report("a", Tristate.NO)]) is Tristate.UNKNOWN
    assert is_site_lost([build_report("a", Tristate.NO), build_report("b", Tristate.NO)]) is Tristate.YES
