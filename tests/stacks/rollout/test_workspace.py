"""Tests of plans and deployments that are limited to some departments."""

from pathlib import Path

import pytest

from commands.tables import plan_tables, run_tables
from govcloud.errors import GateRefused, WrongUsage
from stacks.rollout.options import RunOptions
from tests.stacks.city import FakeCloud, FakeTerminal, backends, write_city
from tests.stacks.commands import deploy, preview

ALL = RunOptions(yes=True)
HEALTH = RunOptions(yes=True, departments=("health",))


@pytest.fixture
def sites(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeCloud:
    """Two sites with three deployed departments."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    sites = FakeCloud()
    deploy(write_city(tmp_path, {"health": 4, "roads": 4, "parks": 4}), ALL, FakeTerminal(), backends(sites))
    sites.calls.clear()
    return sites


def edit_city(folder: Path, old: str, new: str) -> Path:
    path = folder / "smalltown.yaml"
    path.write_text(path.read_text().replace(old, new))
    return path


def list_pending(path: Path, options: RunOptions, sites: FakeCloud) -> dict[str, str]:
    plan = preview(path, options, FakeTerminal(), backends(sites))
    return {one.stack.removeprefix("smalltown."): one.status for one in plan.stacks_to_run}


def test_other_departments_stay_as_they_are_and_stay_pending(tmp_path: Path, sites: FakeCloud) -> None:
    """One of them is changed, one is removed, and one is new."""
    path = write_city(tmp_path, {"health": 8, "roads": 8, "water": 4})

    assert deploy(path, HEALTH, FakeTerminal(), backends(sites)).exit_code == 0

    assert set(sites.calls) == {"smalltown.east.health", "smalltown.west.health"}
    pending = list_pending(path, RunOptions(("east",)), sites)
    assert pending == {"east.roads": "changed", "east.parks": "gone", "east.water": "new"}


def test_reports_name_the_selected_departments(tmp_path: Path, sites: FakeCloud) -> None:
    """Having nothing to change must not read as a statement about the whole cloud."""
    arguments = (write_city(tmp_path, {"health": 4, "roads": 8}), HEALTH, FakeTerminal(), backends(sites))

    plan, report = preview(*arguments), deploy(*arguments)

    assert plan.document()["departments"] == report.document()["departments"] == ["health"]
    assert "only health" in next(plan_tables(plan)).title.en
    assert "only health" in next(run_tables(report)).title.en


def test_renamed_department_that_leaves_a_site_loses_only_that_stack(tmp_path: Path, sites: FakeCloud) -> None:
    """It is selected by the name that it has in the topology now."""
    path = edit_city(tmp_path, "health: {", "care: {renamed_from: health, sites: [east], ")

    assert list_pending(path, RunOptions(departments=("care",)), sites) == {"west.health": "gone"}
    with pytest.raises(WrongUsage, match="no department 'health'"):
        list_pending(path, HEALTH, sites)


def test_change_to_shared_resources_is_refused(tmp_path: Path, sites: FakeCloud) -> None:
    """The other departments use those resources, and would not be updated."""
    path = edit_city(tmp_path, "zones:", "management: 10.251.0.0/16\nzones:")

    assert preview(path, HEALTH, FakeTerminal(), backends(sites)).exit_code == 4
    with pytest.raises(GateRefused, match="all departments share"):
        deploy(path, HEALTH, FakeTerminal(), backends(sites))
    assert not sites.calls
