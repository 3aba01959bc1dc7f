"""Tests of validation results and their output as text, JSON and JUnit suites."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from govcloud.text import Text
from tests.topology.town import BAD, write_town
from topology.diagnostics.findings import Finding, Place, Severity
from topology.formats.render import build_document, build_suites, format_lines
from topology.validate import Checked, validate

HOSTILE = Finding(
    "T001",
    Severity.ERROR,
    Text('</failure><x a="1">&\x00\x1b]]>', "<坏>"),
    Place("a b/文.yaml", 3, 4),
    "sites.<x>",
    Text("fix & go", "改"),
)
NOTE = Finding("note", Severity.NOTE, Text("by the way", "顺便"), Place("whole.yaml"))


def checked(*findings: Finding) -> Checked:
    return Checked((("a b/文.yaml", findings),))


def test_validate_reports_findings_per_topology(tmp_path: Path) -> None:
    """Each path has its own findings, and one invalid topology fails the run."""
    bad = BAD / "duplicate-key.yaml"

    both = validate([write_town(tmp_path), bad, bad])

    assert [(Path(name).name, len(found)) for name, found in both.topologies] == [("town.yaml", 0), (bad.name, 1)]
    assert both.failed
    assert not validate([write_town(tmp_path)]).failed


def test_validate_of_missing_path_raises(tmp_path: Path) -> None:
    """An unreadable path is an input error, not a finding."""
    with pytest.raises(InputInvalid):
        validate([tmp_path / "none"])


def test_validation_with_only_notes_passes() -> None:
    """By default only errors fail validation."""
    assert not checked(NOTE).failed


def test_strict_validation_fails_for_warnings_but_not_notes() -> None:
    """The severity alone decides, in every output format."""
    warning = replace(NOTE, severity=Severity.WARNING)

    assert [replace(checked(one), strict=True).failed for one in (NOTE, warning)] == [False, True]
    assert not checked(warning).failed


def test_text_output_shows_position_fix_and_counts() -> None:
    """A finding takes two lines, followed by the counts and by what was not checked."""
    output = "\n".join(line.en for line in format_lines(validate([BAD / "duplicate-key.yaml"]))).splitlines()

    assert re.search(r":5:118: error T012 sites\.east\.role: .*'role'.*:5:\d+$", output[0])
    fix, counts, skipped = output[1:]
    assert re.fullmatch(r"  -> \S.*", fix)
    assert re.findall(r"\d+", counts) == ["1", "0"]
    assert skipped.startswith("not checked: ")


def test_document_holds_both_languages() -> None:
    """JSON output does not depend on the language of the terminal."""
    output = build_document(checked(HOSTILE))

    assert output["ok"] is False
    assert output["findings"] == [
        {
            "id": "T001",
            "severity": "error",
            "path": "sites.<x>",
            "file": "a b/文.yaml",
            "line": 3,
            "column": 4,
            "message": {"en": HOSTILE.message.en, "zh": "<坏>"},
            "fix": {"en": "fix & go", "zh": "改"},
        }
    ]


def test_suite_case_names_omit_line_numbers(tmp_path: Path) -> None:
    """Moving a finding does not rename its case, and a valid topology has one passing case."""
    moved = replace(HOSTILE, place=Place("a b/文.yaml", 9, 9))
    (one,), (other,), (good,) = map(build_suites, (checked(HOSTILE), checked(moved), validate([write_town(tmp_path)])))

    assert one.cases[0].name == other.cases[0].name == ("T001 sites.<x>",) * 2
    assert [(case.name.en, case.findings) for case in good.cases] == [("valid", ())]
