"""Tests of the commands under `govcloud app` after a rename."""

from pathlib import Path

import pytest

from tests.commands.app.test_group import SMALL, Run, run, town
from tests.topology.application_town import TOWN
from tests.topology.renamed_town import build_renamed_town, write_topology
from topology.load import load_cloud

__all__ = ["run", "town"]  # fixtures


def test_renamed_application_keeps_its_secrets_under_the_new_name(run: Run, town: Path) -> None:
    """Both names lead to the same values."""
    run("secret", town, "health-notes", "db", "--rotate")
    before = run("credentials", town, "health-notes")["values"]
    write_topology(town.parent, build_renamed_town())

    assert run("credentials", town, "care-memos")["values"] == before
    assert run("credentials", town, "health-notes")["values"] == before
    assert run("secret", town, "care-memos", "token", "--rotate")["exit_code"] == 4
    assert [one["current_name"] for one in run("list", town)["applications"]] == ["care-memos", "care-portal"]


@pytest.mark.parametrize("department", ["care", "health"])
def test_add_to_a_renamed_department_avoids_old_and_new_names(run: Run, town: Path, department: str) -> None:
    """The entry goes under the department's current name."""
    text = TOWN.replace("  health:\n", "  care:\n    renamed_from: health\n")
    town.write_text(text.replace("      notes:\n", "      memos:\n        renamed_from: notes\n"), encoding="utf-8")

    assert run("add", town, department, "cases", *SMALL)["application"]["current_name"] == "care-cases"
    assert "cases" in load_cloud(town).departments["health"].applications
    for taken in ("notes", "memos"):
        assert run("add", town, department, taken, *SMALL)["error"]["code"] == "application-already-exists"
