"""Tests that no stack is built for a department's existing project, and that no plan destroys it."""

from pathlib import Path

import pytest

from govcloud.errors import GateRefused
from stacks.rollout.options import RunOptions
from tests.stacks.city import FakeCloud, FakeTerminal, backends
from tests.stacks.commands import deploy, destroy, drift, run_deployment
from tests.topology.estate_town import write_estate_town

YES, EAST = RunOptions(yes=True), "oldtown.east.health"
BEFORE_DISCOVERY = {"departments.health.existing": None, "departments.health.applications": None}


@pytest.fixture
def sites(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeCloud:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    return FakeCloud()


def test_existing_project_gets_no_stack(tmp_path: Path, sites: FakeCloud) -> None:
    """The project even has the department's name, which would otherwise be a conflict."""
    path, sites.foreign_marks = write_estate_town(tmp_path), {EAST: "made by hand"}

    assert run_deployment(path, YES, FakeTerminal(), backends(sites)).exit_code == 0
    assert set(sites.deployed) == {"oldtown.east.foundation", "oldtown.west.foundation", "oldtown.west.health"}
    assert drift(path, YES, FakeTerminal(), backends(sites)).exit_code == 0
    assert destroy(path, YES, FakeTerminal(), backends(sites)).exit_code == 0
    assert (sites.deployed, sites.calls[EAST]) == ({}, 0)


def test_stack_at_a_newly_existing_site_is_deleted_only_by_name(tmp_path: Path, sites: FakeCloud) -> None:
    deploy(write_estate_town(tmp_path, BEFORE_DISCOVERY), YES, FakeTerminal(), backends(sites))
    path = write_estate_town(tmp_path)

    with pytest.raises(GateRefused) as refused:
        deploy(path, YES, FakeTerminal(), backends(sites))
    assert (refused.value.code, EAST in sites.deployed) == ("data-loss-not-allowed", True)

    deploy(path, RunOptions(yes=True, delete=frozenset({EAST})), FakeTerminal(), backends(sites))
    assert EAST not in sites.deployed


@pytest.mark.parametrize("command", [deploy, destroy])
def test_stack_whose_project_is_listed_as_existing_is_never_deleted(tmp_path: Path, sites: FakeCloud, command) -> None:
    """Every project of the fake sites has the ID 1."""
    deploy(write_estate_town(tmp_path, BEFORE_DISCOVERY), YES, FakeTerminal(), backends(sites))
    path, before = write_estate_town(tmp_path, {"departments.health.existing.east": "1"}), dict(sites.deployed)

    with pytest.raises(GateRefused) as refused:
        command(path, RunOptions(yes=True, delete=frozenset({EAST})), FakeTerminal(), backends(sites))

    assert (refused.value.code, sites.deployed) == ("existing-resource-in-stack", before)
