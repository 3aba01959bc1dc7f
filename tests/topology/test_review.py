"""The review of a topology: what a careful colleague would catch, and nothing that he would let pass."""

from __future__ import annotations

import json
from datetime import date
from pathlib import Path
from typing import Any

import pytest

from tests.topology.changes import flagship, rows
from tests.topology.town import shipped
from topology.formats.catalogue import RULES
from topology.formats.render import build_document, list_notes
from topology.formats.sarif import render_sarif
from topology.review import calendars
from topology.review.run import REVIEW_RULES
from topology.validate import validate

ON_DISK = {"T612", "T613"}


def found(folder: Path, changes: dict[str, Any]) -> set[str]:
    return {finding.id for finding in validate([flagship(folder, changes)]).findings}


@pytest.mark.parametrize("row", rows("mistakes"), ids=lambda row: row["what"])
def test_mistake_in_the_flagship_is_found(row: dict[str, Any], tmp_path: Path) -> None:
    """Each of the hundred changes is found by its rule."""
    assert row["rule"] in found(tmp_path, row["set"])


@pytest.mark.parametrize("row", rows("more") + rows("incidents"), ids=lambda row: row["what"])
def test_further_mistake_in_the_flagship_is_found_or_known_to_pass(row: dict[str, Any], tmp_path: Path) -> None:
    """What no rule finds yet is said in the table, and raises nothing else."""
    ids = found(tmp_path, row["set"])

    assert row["rule"] in ids if row["rule"] else not ids


@pytest.mark.parametrize("row", rows("harmless"), ids=lambda row: row["what"])
def test_harmless_change_of_the_flagship_is_let_pass(row: dict[str, Any], tmp_path: Path) -> None:
    """What is right raises nothing, not even a doubt."""
    assert found(tmp_path, row["set"]) == set()


@pytest.mark.parametrize("row", rows("limits"), ids=lambda row: row["rule"])
def test_rule_at_its_limit_finds_one_and_passes_the_other(row: dict[str, Any], tmp_path: Path) -> None:
    """A rule says neither too little nor too much."""
    assert row["rule"] in found(tmp_path, row["fails"])
    assert row["rule"] not in found(tmp_path, row["passes"])


def test_rules_of_the_review_all_have_a_limit() -> None:
    """No rule of the table is without its pair of changes."""
    assert {row["rule"] for row in rows("limits")} | ON_DISK == {row.rule.id for row in REVIEW_RULES}


@pytest.mark.parametrize("path", shipped(), ids=lambda path: path.stem)
def test_shipped_topology_under_review_has_no_finding(path: Path) -> None:
    """The examples to learn from leave nothing to ask."""
    assert validate([path]).findings == []


def test_image_behind_a_link_is_judged_by_what_is_opened(tmp_path: Path) -> None:
    """A link out of the folder is told with where it leads, and a qcow2 that is declared raw with its format."""
    path = flagship(tmp_path / "cloud", {})
    image = tmp_path / "cloud" / "images" / "debian-12.yaml"
    image.replace(tmp_path / "elsewhere")
    image.symlink_to(tmp_path / "elsewhere")
    linked = validate([path]).findings
    image.write_bytes(b"QFI\xfb and more")
    other = validate([path]).findings

    assert [(f.id, str(tmp_path / "elsewhere") in f.message.en) for f in linked] == [("T612", True)]
    assert [(f.id, f.path) for f in other] == [
        ("T612", "images.debian-12.file"),
        ("T613", "images.debian-12.disk_format"),
    ]


def test_review_without_systemd_says_what_it_did_not_see(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A schedule that nobody here can read is neither right nor wrong."""
    monkeypatch.setitem(calendars._CLEAN, "PATH", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    wrong = flagship(tmp_path, {"drills.weekly-site-loss.schedule": "Sat 25:00"})

    checked = validate([wrong])

    assert checked.findings == []
    assert [what.en for what in checked.unseen] == ["schedules (no systemd-analyze here)"]
    assert "not looked at: schedules" in "".join(line.en for line in list_notes(checked))


def accepting(rule: str, at: str, until: str = "2027-06-30") -> dict[str, Any]:
    return {"accepted.+": {"finding": rule, "at": at, "reason": {"en": "The second follows."}, "until": until}}


def test_accepted_warning_is_kept_apart_until_its_last_day(tmp_path: Path) -> None:
    """It does not fail a strict run before, and is back the day after, with its acceptance."""
    path = flagship(tmp_path, {"links.1.duct": "d1", **accepting("T501", "links.1.duct")})

    on_the_day = validate([path], strict=True, today=date(2027, 6, 30))
    after = validate([path], strict=True, today=date(2027, 7, 1))

    assert (on_the_day.findings, on_the_day.failed) == ([], False)
    assert "T501" in {one.finding.id for one in on_the_day.accepted}
    assert ([f.id for f in after.findings], after.failed) == (["T501", "T621"], True)
    assert not validate([path], today=date(2027, 7, 1)).failed


def test_acceptance_of_nothing_or_of_an_error_is_found(tmp_path: Path) -> None:
    """What is not there cannot be accepted, and neither can what never works."""
    idle = validate([flagship(tmp_path, accepting("T501", "links.1.duct"))])
    error = validate([flagship(tmp_path, {"tiers.critical.rto": "24s", **accepting("T522", "tiers.critical.rto")})])

    assert [f.id for f in idle.findings] == ["T622"]
    assert [f.id for f in error.findings] == ["T522", "T622"]
    assert error.failed


def test_acceptance_without_a_reason_accepts_nothing(tmp_path: Path) -> None:
    """Who reads it later must know why."""
    silent = {"accepted.+": {"finding": "T501", "at": "links.1.duct", "reason": {}, "until": "2999-12-31"}}

    checked = validate([flagship(tmp_path, {"links.1.duct": "d1", **silent})])

    assert [(f.id, f.path) for f in checked.findings] == [("T501", "links.1.duct"), ("T622", "accepted.1.reason")]


def test_accepted_warning_is_in_every_document(tmp_path: Path) -> None:
    """JSON has it with reason and day, SARIF as a suppressed result."""
    checked = validate([flagship(tmp_path, {})], today=date(2026, 1, 1))

    (accepted,) = build_document(checked)["accepted"]
    (result,) = json.loads(render_sarif("validate", (), checked.accepted, RULES, "en"))["runs"][0]["results"]

    assert (accepted["id"], accepted["until"]) == ("T527", "2029-12-31")
    assert result["suppressions"] == [{"kind": "inSource", "justification": accepted["reason"]["en"]}]
