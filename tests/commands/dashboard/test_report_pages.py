"""The dashboard renders a report from verified data, whatever the files beside the journal say."""

import re
import shutil

import pytest

from commands.dashboard.report_pages import render_verified_report
from dr_drills.drills.runs import get_drills_directory
from dr_drills.evidence.journal.file import read_events
from dr_drills.evidence.journal.heads import build_head
from tests.commands.dashboard.test_server import send
from tests.dr_drills import city
from tests.dr_drills.evidence.report.folders import good_run
from tests.dr_drills.evidence.report.runs import measured
from tests.dr_drills.evidence.report.test_files import replaced
from tests.dr_drills.evidence.report.test_reassessment import unpack


@pytest.fixture
def folder(monitor):
    return good_run(get_drills_directory(monitor.target.workspace.home) / "one")


@pytest.mark.parametrize(("file", "old", "new"), [("report.html", "24.10", "14.10"), ("report.json", "24.1,", "14.1,")])
def test_edited_report_is_replaced_by_the_journals_and_named(monitor, folder, file, old, new):
    """Before the edit, the page has no alert. Its times are in the cloud's zone."""
    monitor.observe(city.well())
    (intact,) = send(monitor, "/reports/one")
    replaced(file, old, new)(folder)

    (page,) = send(monitor, "/reports/one")

    assert 'role="alert"' not in intact.text
    assert "2026-11-22 10:00:00 UTC+08:00" in intact.text
    assert re.search(rf'role="alert".*{file}', page.text)
    assert (page.status_code, 'class="big">24.10' in page.text, '"big">14.10' in page.text) == (200, True, False)


@pytest.mark.parametrize(
    ("file", "old", "new"),
    [("journal.jsonl", '"samples":964', '"samples":965'), ("attempts.jsonl", '"refused"', '"acknowledged"')],
)
def test_altered_evidence_gets_no_report(monitor, folder, file, old, new):
    """The run stays in the list, and does not look like an unfinished drill."""
    replaced(file, old, new)(folder)
    monitor.observe(city.well())

    home, page = send(monitor, "/", "/reports/one")

    assert (page.status_code, "24.10" in page.text, "report verify" in page.text) == (409, False, True)
    assert 'href="reports/one"' in home.text
    assert "drill heal" not in home.text


def test_rewritten_run_is_refused_by_the_head_in_etcd(tmp_path):
    """A failure was rewritten as a pass, with a valid chain and matching files."""
    folder = good_run(tmp_path / "run", ledger={**measured()["ledger"], "lost": 3})
    heads = [build_head(read_events(folder))]
    assert render_verified_report(city.cloud(), folder, heads)[1] == 200
    shutil.rmtree(folder)

    assert render_verified_report(city.cloud(), good_run(folder), heads)[1] == 409


def test_old_report_keeps_the_verdict_of_its_own_rules(tmp_path):
    """Today's rules would call this run unknown."""
    page, status = render_verified_report(city.cloud(), unpack("389f4449/drill", tmp_path), ())

    assert (status, 'class="stamp pass"' in page, 'role="alert"' in page) == (200, True, False)
