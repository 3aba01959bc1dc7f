"""A restore leaves evidence like a drill's: a journal, a verdict with its reasons, and a page."""

from __future__ import annotations

import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from cli import app
from commands.registration import run_cli
from dr_drills.evidence.report.files import document_of
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.home import get_state_directory
from govcloud.text import Text
from operations.restore.plan import TableComparison
from operations.restore.report import RestoredCopy, record_restore_run
from tests.inventories import clouds

WRONG = Text("no", "不")


@pytest.fixture
def service(tmp_path, monkeypatch):
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    (tmp_path / "office").mkdir()
    duties = {"supervise": {"office": {"evidence": f"file://{tmp_path}/office"}}}
    hosts = SimpleNamespace(register=clouds.hosts(clouds.topology() | {"duties": duties}))
    cloud = hosts.register.cloud
    home = get_state_directory(cloud.name, {"GOVCLOUD_HOME": str(tmp_path)})
    return SimpleNamespace(
        name="db", path=tmp_path, cloud=cloud, inventory=hosts, digest="0" * 64, home=home, note=print
    )


def rehearsed(service, *states: str, error: BaseException | None = None) -> Path:
    with record_restore_run(service, "rehearsal") as report:
        tables = [TableComparison("permits", "<deeds>", state, 3, 3) for state in states]
        report.copies.append(RestoredCopy("files-far-1", "1F", "2027-01-01T00:00:00+00:00", 2.0, tables))
        if error:
            raise error
    return report.journal.folder


@pytest.mark.parametrize(
    ("states", "error", "verdict", "rules"),
    [
        (["same"], None, "pass", []),
        (["same", "differs"], None, "fail", ["B02"]),
        ([], None, "unknown", ["B02"]),
        (["same"], OutsideFailed(WRONG), "fail", ["B01"]),
        (["same"], GateRefused(WRONG), "unknown", ["B01"]),
        (["same"], KeyboardInterrupt(), "unknown", ["B01"]),
    ],
)
def test_rehearsal_passes_only_with_equal_tables_from_everywhere(service, states, error, verdict, rules) -> None:
    """`report show` finds the run by its name, and ends as the verdict says."""
    folder = rehearsed(service, *states, error=error)
    report = json.loads((folder / "report.json").read_text())

    assert (report["verdict"], [row["rule"] for row in report["reasons"] if row["verdict"] != "pass"]) == (
        verdict,
        rules,
    )
    assert run_cli(app, ["report", "show", folder.name]) == {"pass": 0, "fail": 1, "unknown": 5}[verdict]
    assert ("&lt;deeds&gt;" in (folder / "report.html").read_text()) is bool(states)


def test_run_that_has_no_end_is_unknown(service) -> None:
    """As after kill -9, with a change that may have been made."""
    with record_restore_run(service, "restore") as report:
        report.changes = [{"action": "create-table", "database": "d", "table": "t", "state": "unknown", "kept": []}]
        report.save()
        found = document_of(report.journal.folder)

    assert {row["rule"]: row["verdict"] for row in found["reasons"]} == {
        "B01": "unknown",
        "B03": "unknown",
        "B04": "pass",
    }


@pytest.mark.parametrize("file", ["report.json", "report.html", "journal.jsonl"])
def test_failed_rehearsal_cannot_be_made_a_pass(service, tmp_path, file) -> None:
    """The supervising party's head vouches for it; without one nothing does."""
    folder = rehearsed(service, "differs")
    verify = ["report", "verify", str(folder), "--head-from", f"file://{tmp_path}/office"]
    assert (run_cli(app, verify), run_cli(app, verify[:3])) == (0, 5)

    (folder / file).write_text((folder / file).read_text().replace("differs", "same"))

    assert run_cli(app, verify) == 1


def test_approval_used_before_restores_had_journals_stays_used(service) -> None:
    """Unless its run changed nothing."""
    with record_restore_run(service, "restore") as report:
        for state in ("done", "not-done"):
            old = {"approval": {"statement": state}, "changes": [{"state": state}]}
            (service.home.folder / f"restores/db/{state}-restore.json").write_text(json.dumps(old))

        assert report.read_used_approvals() == {"done"}
