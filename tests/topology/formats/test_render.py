"""What a validation says: lines, a document, questions."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from govcloud.errors import InputInvalid
from govcloud.text import Text
from tests.topology.town import BAD, town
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


def test_validate_of_good_and_bad_topologies_keeps_them_apart(tmp_path: Path) -> None:
    """Each path has its own findings; one bad one fails the whole."""
    bad = BAD / "duplicate-key.yaml"

    both = validate([town(tmp_path), bad, bad])

    assert [(Path(name).name, len(found)) for name, found in both.topologies] == [("town.yaml", 0), (bad.name, 1)]
    assert both.failed
    assert not validate([town(tmp_path)]).failed


def test_validate_of_missing_path_raises(tmp_path: Path) -> None:
    """What cannot be read is not a finding."""
    with pytest.raises(InputInvalid):
        validate([tmp_path / "none"])


def test_validate_with_mere_notes_does_not_fail() -> None:
    """Only errors are a no."""
    assert not checked(NOTE).failed


def test_strict_validation_fails_for_warnings_and_no_notes() -> None:
    """What fails is told by the severities, for every format alike."""
    warning = replace(NOTE, severity=Severity.WARNING)

    assert [replace(checked(one), strict=True).failed for one in (NOTE, warning)] == [False, True]
    assert not checked(warning).failed


def test_lines_show_place_remedy_and_count() -> None:
    """One finding is two lines; the last lines count and say what was not looked at."""
    told = "\n".join(line.en for line in format_lines(validate([BAD / "duplicate-key.yaml"]))).splitlines()

    assert ":5:118: error T012 sites.east.role: the key 'role' stands twice; first at " in told[0]
    assert told[1:] == [
        "  -> keep one of the two",
        "1 error(s), 0 other finding(s)",
        "not looked at: anything but errors: they come first",
    ]


def test_document_holds_both_languages() -> None:
    """Machines get everything, whatever the language of the terminal."""
    told = build_document(checked(HOSTILE))

    assert told["ok"] is False
    assert told["findings"] == [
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


def test_suites_name_findings_without_their_lines(tmp_path: Path) -> None:
    """An edit above a finding makes no new failure of it; a good topology is one question that passed."""
    moved = replace(HOSTILE, place=Place("a b/文.yaml", 9, 9))
    (one,), (other,), (good,) = map(build_suites, (checked(HOSTILE), checked(moved), validate([town(tmp_path)])))

    assert one.cases[0].name == other.cases[0].name == ("T001 sites.<x>",) * 2
    assert [(case.name.en, case.findings) for case in good.cases] == [("valid", ())]
