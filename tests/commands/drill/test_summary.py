"""Tests of the drill summary, which compares objectives with measurements."""

from __future__ import annotations

import io
import re
from typing import Any

from commands.drill.summary import summarize_run, summary_table
from dr_drills.evidence.report.assemble import build_drill_report
from govcloud.console import Console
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
