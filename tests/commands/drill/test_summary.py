"""Tests of the drill summary, which compares objectives with measurements."""

import io
import re
from pathlib import Path
from typing import Any

import pytest
from rich.cells import cell_len

from commands.drill.live import DrillProgressPrinter
from commands.drill.run import report_run
from commands.drill.summary import summarize_run, summary_table
from commands.drill.tables import run_rows
from dr_drills.drills.active_run import RunResult
from dr_drills.drills.runs import RecordedRun
from dr_drills.evidence.report.assemble import build_drill_report
from govcloud.console import Console
from tests.dr_drills.evidence.report.incidents import COPY, FIRST_RUN, build_failback, build_failover
from tests.dr_drills.evidence.report.runs import CLIENTS, measured, site_lost

PAGE = "/evidence/report.html"


def facts(changes: dict[str, Any] | None = None, verdict: str = "pass", **more: Any) -> dict[str, Any]:
    return summarize_run(build_drill_report(site_lost(changes, **more)), verdict, PAGE)


def shown(found: dict[str, Any], lang: str = "en") -> list[list[str]]:
    out = io.StringIO()
    Console(lang, out=out).print_table(summary_table(found))
    return [re.split(r" {2,}", line.strip()) for line in out.getvalue().splitlines()]


def test_summary_of_site_loss_compares_objectives_with_measurements() -> None:
    """It shows a row per client kind, lost rows, the rejoin and the report's path."""
    rows = shown(facts())

    assert rows == [
        ["metric", "objective", "measured"],
        ["all clients (RTO)", "at most 60 s", "24.1 s (24.0 to 24.2)"],
        ["writes", "23.3 s (23.2 to 23.4)"],
        ["reads", "0.7 s (0.6 to 0.8)"],
        ["receipts", "24.1 s (24.0 to 24.2)"],
        ["DNS", "none (960 attempts)"],
        ["acknowledged rows lost", "none", "0 of 731"],
        ["time to healthy after heal", "12.6 s"],
        ["verdict", "pass"],
    ]


def test_summary_document_matches_the_table() -> None:
    """Each kind is represented by its worst client, with the attempts of all its clients."""
    worse = ("writer-2", "citizen-db", "writer", 40.0)
    found = facts(measured((*CLIENTS, worse)))
    (writes,) = [row for row in found["clients"] if row["kind"] == "writer"]

    assert (writes["clients"], writes["seconds"], writes["attempts"], writes["failed"]) == (2, 40.0, 1920, 633)
    assert found["promised"] == {"rto_s": 60, "rpo_rows": 0, "outage": "tier"}
    assert (found["rows"]["lost"], found["rows"]["acknowledged"]) == (0, 731)
    assert (found["rejoin_s"], found["verdict"], found["report"]) == (12.6, "pass", PAGE)


def test_summary_treats_unrecovered_client_as_the_worst() -> None:
    """An outage that never ended counts as the longest."""
    rows = measured((*CLIENTS, ("writer-2", "citizen-db", "writer", 2.0)))
    rows["outages"][-1]["seconds"] = None
    (writes,) = [row for row in facts(rows)["clients"] if row["kind"] == "writer"]

    assert writes["seconds"] is None
    assert ["writes", "did not recover"] in shown(facts(rows))


def test_summary_without_measurements_says_so() -> None:
    """This happens when a gate was closed or the database could not be read."""
    nothing: dict[str, Any] = {"outages": [], "whole": None, "ledger": None, "rejoin_s": None}
    rows = shown(facts(nothing, "unknown"), "zh")

    assert ["全部客户端（RTO）", "不超过 60 秒", "未测得"] in rows
    assert ["丢失的已确认记录", "不得丢失", "未测得"] in rows
    assert ["结论", "无法判定"] in rows


def test_summary_names_other_kinds_of_objectives() -> None:
    """These are no client impact, and data loss within the tier's RPO."""
    table = shown(facts(expect={"outage": "none", "rpo_rows": None, "rpo_s": 5.0}))

    assert table[1][1] == "no outage"
    assert ["acknowledged rows lost", "none older than 5 s", "0 of 731"] in table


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
