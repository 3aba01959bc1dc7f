"""A client's pause widens the bounds of the outage; the verdict is unknown only if they straddle the objective."""

import pytest

from commands.drill.summary import summarize_run, summary_table
from dr_drills.evidence.report.assemble import build_drill_report
from dr_drills.evidence.report.metrics import DRILL_METRICS
from dr_drills.evidence.report.page import render_report_html
from dr_drills.workloads.outage import combine_outages, compute_client_outage
from tests.dr_drills.evidence.report.runs import CLOCK_S, FAULT_T, attempts, site_lost


def judge(down_s: float, pause: tuple[float, float], *, is_legacy: bool = False) -> tuple[str, float, float]:
    """Return verdict and bounds of a run with an RTO of 60 s; one client is silent between two times after the fault."""
    fault_s = CLOCK_S + FAULT_T
    tried = attempts([("writer", "db", "writer", down_s)])
    tried = tuple(attempt for attempt in tried if not pause[0] < attempt.began_s - fault_s < pause[1])
    measured = combine_outages([compute_client_outage(tried, fault_s, 10.0)]).document()
    if is_legacy:
        del measured["observed"]
    report = build_drill_report(site_lost({"whole": measured, "outages": []}), (), tried)
    return report["verdict"], round(measured["low_s"]), round(measured["high_s"])


@pytest.mark.parametrize(
    ("down_s", "pause", "expected"),
    [
        (14.0, (18.5, 20.0), ("pass", 14, 20)),
        (14.0, (11.0, 16.0), ("pass", 11, 16)),
        (55.0, (61.0, 63.0), ("unknown", 55, 63)),
        (64.0, (66.0, 68.0), ("fail", 64, 68)),
        (2.0, (13.0, 75.0), ("unknown", 2, 2)),
    ],
    ids=["after-the-outage", "across-its-end", "straddling", "beyond", "longer-than-the-objective"],
)
def test_pause_raises_only_the_upper_bound(down_s, pause, expected):
    """The service may have been up during the pause, so the pause can never fail a run."""
    assert judge(down_s, pause) == expected


def test_run_measured_by_an_earlier_release_keeps_its_verdict():
    """Its stored report is compared with a new evaluation of its journal."""
    assert judge(14.0, (18.5, 20.0), is_legacy=True)[0] == "unknown"


@pytest.mark.parametrize(
    ("later_s", "shown", "on_page"),
    [(30.0, "30.0 s (29.0 to 30.0), longest of 2, 35.0 s in total", "30.00"), (None, "did not recover", "–")],
)
def test_later_and_longer_outage_is_the_headline(later_s, shown, on_page):
    """The outage at the fault lasted 5 s. One that never ended is not hidden behind it."""
    tried = attempts([("writer", "db", "writer", 5.0)])
    whole = compute_client_outage(tried, CLOCK_S + FAULT_T, 10.0).document() | {"seconds": 5.0}
    span = {"began_s": CLOCK_S + 50, "low_s": CLOCK_S + 79, "back_s": later_s and CLOCK_S + 50 + later_s}
    whole |= {name: [*whole[name], span] for name in ("spans", "observed")}
    client = {"client": "writer", "service": "db", "kind": "writer", **whole}
    report = build_drill_report(site_lost({"whole": whole, "outages": [client]}), (), tried)

    assert str(summary_table(summarize_run(report, "pass", ""))).count(shown) == 2
    assert f'class="big">{on_page}<small> s' in render_report_html(report)
    assert DRILL_METRICS["outage_seconds"](report) == later_s
