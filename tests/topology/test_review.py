"""Tests that the design review reports design mistakes and accepts harmless changes."""

from datetime import date
from pathlib import Path
from typing import Any

import pytest

from tests.stacks import small
from tests.topology.changes import load_cases, write_quanzhou
from tests.topology.town import list_shipped_topologies
from topology.derived import calendars
from topology.formats.render import build_document, list_notes
from topology.review.context import ReviewContext, sum_resources
from topology.review.run import REVIEW_RULES
from topology.validate import validate

FILE_RULES = {"T612", "T613", "T822", "T823", "T875"}
DATED_RULES = {"T618", "T619"}


def review_ids(folder: Path, changes: dict[str, Any]) -> set[str]:
    return {finding.id for finding in validate([write_quanzhou(folder, changes)]).findings}


@pytest.mark.usefixtures("cached_schedules")
@pytest.mark.parametrize("case", load_cases("mistakes"), ids=lambda case: case["what"])
def test_known_mistake_is_reported_by_its_rule(case: dict[str, Any], tmp_path: Path) -> None:
    """Each change in mistakes.yaml triggers the rule that it names."""
    assert case["rule"] in review_ids(tmp_path, case["set"])


@pytest.mark.usefixtures("cached_schedules")
@pytest.mark.parametrize("case", load_cases("more") + load_cases("incidents"), ids=lambda case: case["what"])
def test_further_mistake_is_reported_or_a_known_gap(case: dict[str, Any], tmp_path: Path) -> None:
    """A case without a rule is a known gap and must yield no findings."""
    ids = review_ids(tmp_path, case["set"])

    assert case["rule"] in ids if case["rule"] else not ids


@pytest.mark.usefixtures("cached_schedules")
@pytest.mark.parametrize("case", load_cases("harmless"), ids=lambda case: case["what"])
def test_harmless_change_yields_no_findings(case: dict[str, Any], tmp_path: Path) -> None:
    """A valid change yields no findings of any severity."""
    assert review_ids(tmp_path, case["set"]) == set()


@pytest.mark.usefixtures("cached_schedules")
@pytest.mark.parametrize("case", load_cases("limits"), ids=lambda case: case["rule"])
def test_rule_triggers_only_beyond_its_limit(case: dict[str, Any], tmp_path: Path) -> None:
    """One change just violates the rule, and the other just satisfies it."""
    assert case["rule"] in review_ids(tmp_path, case["fails"])
    assert case["rule"] not in review_ids(tmp_path, case["passes"])


def test_every_review_rule_has_a_boundary_case() -> None:
    """Each rule is in limits.yaml, or in the file of its topic, except those that need files on disk or a date."""
    cases = [case for name in ("limits", "operations", "rehearsals", "whole-servers") for case in load_cases(name)]

    assert {case["rule"] for case in cases} | FILE_RULES | DATED_RULES == {review.rule.id for review in REVIEW_RULES}


@pytest.mark.parametrize("path", list_shipped_topologies(), ids=lambda path: path.stem)
def test_shipped_topology_passes_the_review(path: Path) -> None:
    """The only findings are the warnings for unreplicated volumes, in the examples that docs/reference/examples.md names."""
    has_volumes = path.stem in {"guizhou", "jinan", "ouhai", "zhoushan"}

    assert {finding.id for finding in validate([path]).findings} == ({"T575"} if has_volumes else set())


def test_symlinked_image_is_checked_by_its_target(tmp_path: Path) -> None:
    """A symlink out of the folder is reported with its target, and so is a qcow2 file declared as raw."""
    path = write_quanzhou(tmp_path / "cloud", {})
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


def test_review_without_systemd_reports_schedules_as_unchecked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Without systemd-analyze, an invalid schedule yields a note instead of a finding."""
    monkeypatch.setitem(calendars._CLEAN_ENV, "PATH", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    path_with_bad_schedule = write_quanzhou(tmp_path, {"drills.weekly-site-loss.schedule": "Sat 25:00"})

    checked = validate([path_with_bad_schedule])

    assert [finding.id for finding in checked.findings] == ["T129"]  # the note on the hotline's job
    assert ["systemd-analyze" in skipped.en for skipped in checked.unseen] == [True]
    assert any(checked.unseen[0].en in line.en for line in list_notes(checked))


def build_acceptance(rule: str, at: str, until: str = "2027-06-30") -> dict[str, Any]:
    return {"accepted.+": {"finding": rule, "at": at, "reason": {"en": "The second follows."}, "until": until}}


def test_accepted_warning_is_suppressed_until_it_expires(tmp_path: Path) -> None:
    """Strict validation passes on the last day; a day later it reports the warning and the expiry."""
    path = write_quanzhou(tmp_path, {"links.1.duct": "d1", **build_acceptance("T501", "links.1.duct")})

    on_the_day = validate([path], strict=True, today=date(2027, 6, 30))
    after = validate([path], strict=True, today=date(2027, 7, 1))

    assert (on_the_day.findings, on_the_day.failed) == ([], False)
    assert "T501" in {one.finding.id for one in on_the_day.accepted}
    assert ([f.id for f in after.findings], after.failed) == (["T501", "T621"], True)
    assert not validate([path], today=date(2027, 7, 1)).failed


def test_acceptance_without_a_matching_warning_is_reported(tmp_path: Path) -> None:
    """An acceptance is unused if it matches no finding or matches an error."""
    unused = validate([write_quanzhou(tmp_path, build_acceptance("T501", "links.1.duct"))])
    error = validate(
        [write_quanzhou(tmp_path, {"tiers.critical.rto": "24s", **build_acceptance("T522", "tiers.critical.rto")})]
    )

    assert [f.id for f in unused.findings] == ["T622"]
    assert [f.id for f in error.findings] == ["T522", "T622"]
    assert error.failed


def test_acceptance_without_a_reason_has_no_effect(tmp_path: Path) -> None:
    """The warning remains, and the missing reason is reported."""
    without_reason = {"accepted.+": {"finding": "T501", "at": "links.1.duct", "reason": {}, "until": "2999-12-31"}}

    checked = validate([write_quanzhou(tmp_path, {"links.1.duct": "d1", **without_reason})])

    assert [(f.id, f.path) for f in checked.findings] == [("T501", "links.1.duct"), ("T622", "accepted.1.reason")]


def test_accepted_warning_appears_in_json(tmp_path: Path) -> None:
    """JSON includes its expiry date."""
    checked = validate([write_quanzhou(tmp_path, {})], today=date(2026, 1, 1))

    (accepted,) = build_document(checked)["accepted"]

    assert (accepted["id"], accepted["until"]) == ("T527", "2029-12-31")


def test_root_volumes_count_towards_the_storage_quota() -> None:
    data = small.topology()
    local = ReviewContext(small.cloud(data)).server_sets
    data["sites"]["east"]["boot_from_volume"] = True

    added = sum_resources(ReviewContext(small.cloud(data)).server_sets) - sum_resources(local)

    east = [one for one in local if one.site == "east"]
    assert added == {
        "volumes": sum(one.servers for one in east),
        "disk_gb": sum(one.servers * one.flavor.disk_gb for one in east),
    }
