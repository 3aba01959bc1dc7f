"""What the terminal shows of an incident."""

from __future__ import annotations

import io
from pathlib import Path

import pytest
from rich.cells import cell_len

from commands.drill.live import DrillProgressPrinter
from commands.drill.run import report_run
from commands.drill.tables import run_rows
from dr_drills.drills.active_run import RunResult
from dr_drills.drills.runs import RecordedRun
from dr_drills.evidence.report.assemble import build_drill_report
from govcloud.console import Console
from tests.dr_drills.evidence.report.incidents import COPY, FIRST_RUN, build_failback, build_failover
from tests.dr_drills.evidence.report.runs import site_lost


def show(events, lang):
    out = io.StringIO()
    console, report = Console(lang, out=out, err=out), build_drill_report(events)
    document = report_run(console, RunResult("pass", (), Path("run"), report, Path("run/report.html")))
    return out.getvalue(), document


@pytest.mark.parametrize("lang", ["en", "zh"])
def test_summary_fits_and_names_the_saved_copy_but_not_the_test_rows(lang):
    """The JSON keeps every key of a drill's."""
    text, document = show(build_failback(build_failover()), lang)
    drill_text, drill_document = show(site_lost(), lang)

    assert max(map(cell_len, text.splitlines())) <= 100
    assert all(part in text for part in (FIRST_RUN, COPY["host"], COPY["command"], "chen.jing"))
    assert ("731" in text, "731" in drill_text) == (False, True)
    assert (document["verdict"], document["plan_verdict"]) == ("fail", "pass")
    assert document.keys() > drill_document.keys()


@pytest.mark.parametrize("is_incident", [True, False])
def test_progress_of_an_incident_omits_the_test_rows(is_incident):
    """A drill prints them."""
    err = io.StringIO()
    printer = DrillProgressPrinter(Console("en", err=err), lambda: None, is_incident=is_incident)
    for event in build_failover()[-2:]:
        printer.print_event(event)

    assert ("731" in err.getvalue()) != is_incident


def test_history_names_the_incident_of_each_run():
    """A drill has none."""
    journals = (build_failover(), build_failback(build_failover()), site_lost())
    runs = [RecordedRun(events[0].data["run"], Path(), events) for events in journals]

    assert [row["incident"] for row in run_rows(runs)] == [FIRST_RUN, FIRST_RUN, None]
