"""Tests of the checks that keep old and new names unambiguous."""

from pathlib import Path
from typing import Any

import pytest

from tests.topology.application_town import read_findings, summarize

QUOTA = {"quota": {"vcpus": 8, "ram_gb": 16, "disk_gb": 100}}
SMALL = {"template": "small", "tier": "standard"}
CASES: dict[str, tuple[dict[str, Any], list[str]]] = {
    "same application name in another department": (
        {"/departments.care": {**QUOTA, "applications": {"memos": {**SMALL, "renamed_from": "notes"}}}},
        [],
    ),
    "old department name reused": (
        {"/departments.care": {**QUOTA, "renamed_from": "health"}},
        ["T750 /departments.care.renamed_from"],
    ),
    "old application name reused": ({"portal.renamed_from": "notes"}, ["T750 portal.renamed_from"]),
    "swap": (
        {"portal.renamed_from": "notes", "notes.renamed_from": "portal"},
        ["T750 notes.renamed_from", "T750 portal.renamed_from"],
    ),
    "name passed on": ({"portal.renamed_from": "notes", "notes.renamed_from": "memos"}, ["T750 portal.renamed_from"]),
    "split": (
        {"portal.renamed_from": "old", "notes.renamed_from": "old"},
        ["T750 notes.renamed_from", "T750 portal.renamed_from"],
    ),
    "new name is another's old name": (
        {
            "web-shop": {**SMALL, "renamed_from": "store"},
            "/departments.trade": {**QUOTA, "renamed_from": "health-web", "applications": {"shop": SMALL}},
        },
        ["T751 web-shop"],
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_name_that_stands_for_two_entries_is_an_error(tmp_path: Path, case: str) -> None:
    """One entry must never take over, or be mistaken for, the resources of another."""
    changes, expected = CASES[case]
    assert summarize(read_findings(tmp_path, changes)) == expected
