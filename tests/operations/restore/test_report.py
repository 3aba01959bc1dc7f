"""Tests that a restore leaves the same evidence as a drill: a journal, a verdict with reasons, and an HTML report."""

import json
from pathlib import Path

import pytest

from cli import app
from commands.registration import run_cli
from dr_drills.evidence.report.files import derive_report
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.home import get_state_directory
from govcloud.text import Text
from operations.restore.plan import TableComparison
from operations.restore.report import PlannedChange, RestoredCopy, record_restore_run
from tests.inventories import clouds
from tests.playbooks.host.local_calls import build_service

REASON = Text("no", "不")


@pytest.fixture
def service(tmp_path, monkeypatch):
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    (tmp_path / "office").mkdir()
    duties = {"supervise": {"office": {"evidence": f"file://{tmp_path}/office"}}}
    registry = clouds.hosts(clouds.topology() | {"duties": duties})
    home = get_state_directory(registry.cloud.name, {"GOVCLOUD_HOME": str(tmp_path)})
    return build_service(None, path=tmp_path, cloud=registry.cloud, registry=registry, digest="0" * 64, home=home)


def record_rehearsal(service, *states: str, error: BaseException | None = None) -> Path:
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
        (["same"], OutsideFailed(REASON), "fail", ["B01"]),
        (["same"], GateRefused(REASON), "unknown", ["B01"]),
        (["same"], KeyboardInterrupt(), "unknown", ["B01"]),
    ],
)
def test_rehearsal_passes_only_with_equal_tables_from_everywhere(service, states, error, verdict, rules) -> None:
    """`report show` finds the run by its name, and its exit code follows the verdict."""
    folder = record_rehearsal(service, *states, error=error)
    report = json.loads((folder / "report.json").read_text())

    assert (report["verdict"], [row["rule"] for row in report["reasons"] if row["verdict"] != "pass"]) == (
        verdict,
        rules,
    )
    assert run_cli(app, ["report", "show", folder.name]) == {"pass": 0, "fail": 1, "unknown": 5}[verdict]
    assert ("&lt;deeds&gt;" in (folder / "report.html").read_text()) is bool(states)


@pytest.mark.parametrize(
    ("fields", "stored"),
    [
        (
            {"action": "replace-rows", "database": "d", "table": "t", "state": "done", "kept": ["old"]},
            '{"action": "replace-rows", "database": "d", "table": "t", "second_person": true, "state": "done", "kept": ["old"]}',
        ),
        (
            {"action": "restore-files", "details": {"need": "n", "path": "n/"}},
            '{"action": "restore-files", "database": null, "table": null, "need": "n", "path": "n/", "second_person": true, "state": "not-done", "kept": []}',
        ),
        (
            {"action": "resync", "flow": "f", "state": "done", "result": {"rows": 2}},
            '{"action": "resync", "flow": "f", "state": "done", "kept": [], "rows": 2}',
        ),
    ],
)
def test_planned_change_keeps_its_stored_format(service, fields, stored) -> None:
    """Scripts read these keys, and a later restore reads `state` to refuse an approval that was used."""
    with record_restore_run(service, "restore") as report:
        report.changes = [PlannedChange(second_person=True, **fields)]

    assert json.dumps(report.document()["changes"]) == f"[{stored}]"
    assert report.journal.events[-1].data["state"]["changes"] == [json.loads(stored)]


def test_unfinished_run_is_unknown(service) -> None:
    """After SIGKILL, a change may or may not have been made."""
    with record_restore_run(service, "restore") as report:
        report.changes = [
            PlannedChange(action="create-table", second_person=False, database="d", table="t", state="unknown")
        ]
        report.save()
        document = derive_report(report.journal.folder)

    assert {row["rule"]: row["verdict"] for row in document["reasons"]} == {
        "B01": "unknown",
        "B03": "unknown",
        "B04": "pass",
    }


@pytest.mark.parametrize("file", ["report.json", "report.html", "journal.jsonl"])
def test_tampering_with_a_failed_rehearsal_is_detected(service, tmp_path, file) -> None:
    """Verification needs the supervising party's head; without it the result is unknown."""
    folder = record_rehearsal(service, "differs")
    verify = ["report", "verify", str(folder), "--head-from", f"file://{tmp_path}/office"]
    assert (run_cli(app, verify), run_cli(app, verify[:3])) == (0, 5)

    (folder / file).write_text((folder / file).read_text().replace("differs", "same"))

    assert run_cli(app, verify) == 1


def test_approval_used_before_restores_had_journals_stays_used(service) -> None:
    """An approval whose run changed nothing can be used again."""
    with record_restore_run(service, "restore") as report:
        for state in ("done", "not-done"):
            old = {"approval": {"statement": state}, "changes": [{"state": state}]}
            (service.deployed.home.folder / f"restores/db/{state}-restore.json").write_text(json.dumps(old))

        assert report.read_used_approvals() == {"done"}
