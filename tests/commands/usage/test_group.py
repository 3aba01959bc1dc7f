"""The `govcloud usage` commands, and the budgets in `govcloud validate`."""

import csv
import json
import subprocess
from decimal import Decimal
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from commands.usage.output import UsageTable, render_csv
from govcloud.text import NOTHING
from tests.operations.usage.county import APRIL, MAY, RENAMED, record_servers, store, write_county
from tests.topology.town import ROOT
from topology.validate import validate

__all__ = ["store"]


def run_usage(*words: str | Path) -> int:
    return run_cli(cli.app, ["usage", *map(str, words)])


def test_report_agrees_in_all_formats_and_keeps_titles_inert(store, tmp_path, capsys) -> None:
    """The department was renamed after its usage was recorded, and its title is a formula with markup."""
    record_servers(store, APRIL, MAY)
    path = write_county(tmp_path, {"departments.care.title": {"zh": '=1+1,"<b>卫生局'}}, RENAMED)
    sheet, page = tmp_path / "bill.csv", tmp_path / "bill.html"

    assert (
        run_usage("report", path, "--period", "2025-04", "--output", sheet, "--output", page, "--json", "--lang", "zh")
        == 0
    )

    document, html = json.loads(capsys.readouterr().out), page.read_text(encoding="utf-8")
    rows = list(csv.DictReader(sheet.read_text(encoding="utf-8-sig").splitlines()))
    assert sheet.read_bytes().startswith(b"\xef\xbb\xbf")
    assert (rows[0]["部门"], rows[0]["部门标识"], rows[0]["主管单位"]) == ("'=1+1,\"<b>卫生局", "care", "welfare")
    assert document["total"]["amount"] == str(sum(Decimal(row["费用"]) for row in rows)) == "691.20"
    assert all(
        text in html for text in ("total cost is 691.20", "费用合计 691.20", "&lt;b&gt;卫生局", 'width="100.00%"')
    )
    assert "<b>" not in html


@pytest.mark.parametrize(
    ("text", "safe"),
    [("+1", "'+1"), ("-1", "'-1"), ("@A", "'@A"), (" =1", "' =1"), ("＝1", "'＝1"), ("a;=1", "a;'=1"), ("a-1", "a-1")],
)
def test_csv_escapes_formulas_but_not_numbers(text: str, safe: str) -> None:
    """A negative number stays a number."""
    assert render_csv(UsageTable(NOTHING, (), [(text, Decimal(-1))]), "en").decode().endswith(f'"{safe}",-1\r\n')


@pytest.mark.parametrize(("by", "row"), [("owner", "welfare"), ("site", "east"), ("month", "2025-04")])
def test_incomplete_report_without_prices_shows_quantities(store, tmp_path, capsys, by: str, row: str) -> None:
    """The readings end in May, so the year is incomplete."""
    record_servers(store, APRIL, MAY)

    assert run_usage("report", write_county(tmp_path, {"billing": None}), "--period", "2025", "--by", by) == 6

    first = capsys.readouterr().out.splitlines()[2].split()
    assert (first[0], first[1], first[-1]) == (row, "2,880.00" if by == "owner" else "5,760.00", "-")


def test_advice_without_measurements_is_unknown(store, tmp_path) -> None:
    """An earlier patch is emptied, so that it is not applied by mistake."""
    record_servers(store, APRIL)
    patch = tmp_path / "old.patch"
    patch.write_text("old")

    assert run_usage("advise", write_county(tmp_path), "--output", patch, "--output", tmp_path / "page.html") == 6
    assert patch.read_text() == ""


def test_zhoushan_plan_fits_until_the_pending_request(capsys) -> None:
    """The example's comment says so."""
    assert run_usage("plan", ROOT / "topology" / "zhoushan.yaml", "--year", "2027") == 0
    assert "in 2027-09, base needs 1,634 vCPUs, but its capacity is 1,600" in capsys.readouterr().out


def test_plan_names_the_first_month_that_does_not_fit(tmp_path, capsys) -> None:
    """Of 64 vCPUs, 8 are declared. Last year's open request counts, and a delivered one does not."""
    request = {"department": "care", "site": "east", "approved_by": ["office"]}
    demand = {
        "open": request | {"since": "2026-12-01", "vcpus": 56},
        "done": request | {"since": "2027-01-01", "vcpus": 4, "delivered": True},
        "last": request | {"since": "2027-05-31", "vcpus": 1},
    }

    assert run_usage("plan", write_county(tmp_path, {"demand": demand}, RENAMED), "--year", "2027", "--json") == 1
    assert json.loads(capsys.readouterr().out)["first_shortfall"]["month"] == "2027-05"


@pytest.mark.parametrize(("budget", "refused"), [(8409.60, []), (8409.59, ["owners.county.budget"])])
def test_budget_includes_lower_owners_to_the_cent(tmp_path, budget: float, refused: list[str]) -> None:
    """Two servers cost 0.48 an hour each, for 8,760 hours."""
    findings = validate([write_county(tmp_path, {"owners.county.budget": budget}, RENAMED)]).findings

    assert [one.path for one in findings if one.id == "T420"] == refused


@pytest.mark.parametrize("minutes", ["15", "60"])
def test_systemd_accepts_the_timer(tmp_path, minutes: str) -> None:
    """Its service takes one reading."""
    path = write_county(tmp_path)

    assert run_cli(cli.app, ["timers", str(path), "--output", str(tmp_path), "--every", minutes]) == 0

    subprocess.run(["systemd-analyze", "verify", tmp_path / "govcloud-usage-county.timer"], check=True, timeout=120)
    assert f"usage record {path}\n" in (tmp_path / "govcloud-usage-county.service").read_text()
