"""A deployment that would drop an application's data is refused until the data is named."""

from contextlib import nullcontext
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock, Mock

import pytest

from commands.deploy.tables import deployment_plan_tables
from govcloud.errors import GateRefused, InputInvalid, WrongUsage
from govcloud.home import StateDirectory, get_state_directory
from operations.deploy import HostOptions, deploy
from operations.deployment_plan import DeploymentPlan
from playbooks.controller.application_data import (
    APPLICATION_DATA_FILE,
    DataPlan,
    forget_destroyed_data,
    plan_data_changes,
    read_data_record,
)
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport
from stacks.rollout.report import RunReport
from tests.dr_drills.error_codes import raises_code
from tests.inventories import clouds
from tests.inventories.recorded import record
from tests.stacks import small
from topology.model import Cloud

NEEDS = {"db": {"database": "citizen-db"}, "docs": {"bucket": "files"}, "key": {"secret": "generated"}}
DATABASE, ACCOUNT = "roads_cases_db", "roads_cases_docs"


def build_cloud(name: str = "cases", needs: dict[str, Any] = NEEDS, **services: Any) -> Cloud:
    data = clouds.topology(**services)
    data["departments"]["roads"]["applications"] = {name: {"template": "office", "tier": "critical", "needs": needs}}
    return small.cloud(data)


def list_outcomes(plan: DataPlan) -> dict[str, str]:
    return {change.data.name: change.outcome for change in plan.changes}


@pytest.fixture
def home(tmp_path: Path) -> StateDirectory:
    """Return the state directory of a cloud on which the application `roads-cases` is deployed."""
    made = get_state_directory("smallcity", {"GOVCLOUD_HOME": str(tmp_path)})
    record(made, clouds.hosts(), "a private key")
    plan_data_changes(build_cloud(), made).save(made)
    return made


def test_rename_is_refused_until_all_its_data_is_named(home: StateDirectory) -> None:
    """Naming only the database is not enough. Once retired, the data needs no option, and the option does no harm."""
    renamed = build_cloud("files")
    assert plan_data_changes(build_cloud(), home).changes == ()
    with raises_code(GateRefused, "application-data-undeclared") as raised:
        plan_data_changes(renamed, home, {DATABASE}).require_allowed()
    assert f"name: {ACCOUNT}" in raised.value.fix.en
    assert "renamed_from" in raised.value.fix.en

    allowed = plan_data_changes(renamed, home, {DATABASE, ACCOUNT})
    allowed.require_allowed()
    allowed.save(home)

    assert plan_data_changes(renamed, home).changes == plan_data_changes(renamed, home, {DATABASE}).changes == ()
    assert {data.name for data in read_data_record(home) if data.is_retired} == {DATABASE, ACCOUNT}


@pytest.mark.parametrize("was_retired", [False, True])
def test_need_with_the_old_name_adopts_the_data(home: StateDirectory, *, was_retired: bool) -> None:
    """A bucket may become a folder. Adopted data is protected like any other afterwards."""
    if was_retired:
        plan_data_changes(build_cloud(needs={}), home, {DATABASE, ACCOUNT}).save(home)
    needs = {
        "db": {"database": "citizen-db", "name": DATABASE},
        "uploads": {"folder": "/srv/uploads", "store": "files", "name": ACCOUNT},
    }

    plan = plan_data_changes(build_cloud("renamed", needs), home)
    plan.save(home)

    assert (list_outcomes(plan), plan.refusal) == ({DATABASE: "adopted", ACCOUNT: "adopted"}, None)
    assert plan_data_changes(build_cloud(needs={}), home).refusal


def test_move_to_another_cluster_is_refused(home: StateDirectory) -> None:
    """The database would start empty there."""
    moved = build_cloud(needs=NEEDS | {"db": {"database": "newer"}}, newer=clouds.service("postgresql"))

    assert list_outcomes(plan_data_changes(moved, home)) == {DATABASE: "refused"}
    assert list_outcomes(plan_data_changes(moved, home, {DATABASE})) == {DATABASE: "retired"}


@pytest.mark.parametrize("name", [DATABASE, "misspelt"])
def test_only_undeclared_data_can_be_retired(home: StateDirectory, name: str) -> None:
    """The option would otherwise seem to have had an effect."""
    with raises_code(WrongUsage, "retire-data-unknown"):
        plan_data_changes(build_cloud(), home, {name})


@pytest.mark.parametrize("content", ["{", '[{"name": "a"}]', "7"])
def test_damaged_record_is_not_taken_for_empty(home: StateDirectory, content: str) -> None:
    """That would let a rename through."""
    (home.folder / APPLICATION_DATA_FILE).write_text(content)

    with raises_code(InputInvalid, "application-data-record-corrupt"):
        plan_data_changes(build_cloud(), home)


def test_destroyed_cloud_has_no_data_to_protect(home: StateDirectory) -> None:
    """The record stays as long as a stack does."""
    forget_destroyed_data(home)
    assert read_data_record(home)
    for state in home.states.iterdir():
        state.unlink()

    assert plan_data_changes(build_cloud(needs={}), home).refusal is None
    forget_destroyed_data(home)
    assert read_data_record(home) == ()


def test_plan_shows_dropped_data_and_fails(home: StateDirectory) -> None:
    """The table, the JSON document and the exit code agree."""
    data = plan_data_changes(build_cloud(needs={}), home, {ACCOUNT})
    plan = DeploymentPlan(PlanReport("smallcity", "", (), (), ()), [], [], data.changes, data.refusal)

    document = plan.document()
    assert (plan.exit_code, document["exit_code"], document["ok"], plan.messages) == (4, 4, False, (plan.data_refusal,))
    assert [entry["outcome"] for entry in document["data"]] == ["refused", "retired"]
    assert [row[0] for row in list(deployment_plan_tables(plan))[-1].rows] == [DATABASE, ACCOUNT]


@pytest.mark.parametrize("refresh", [False, True])
def test_deploy_is_refused_before_it_builds_or_prunes(
    home: StateDirectory, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, refresh: bool
) -> None:
    """With the data named, it gets as far as building."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    cloud, changed = DeployedCloud(tmp_path / "city.yaml", build_cloud(needs={}), "", print), []
    build = Mock(
        confirm=lambda: changed.append("build"), apply=list, results=[], restarts=Mock(services={}, applications={})
    )
    build.report.return_value = RunReport("smallcity", "deploy", (), (), (), 0.0)
    monkeypatch.setattr("operations.deploy.plan_build", lambda *_: nullcontext(build))
    monkeypatch.setattr("operations.deploy.prune", lambda *_: changed.append("prune") or [])
    monkeypatch.setattr("operations.deploy.require_deployable", lambda _: None)
    with raises_code(GateRefused, "application-data-undeclared"):
        deploy(cloud, RunOptions(refresh=refresh), HostOptions(), MagicMock())
    assert changed == []

    deploy(cloud, RunOptions(), HostOptions(retire_data=frozenset({DATABASE, ACCOUNT})), MagicMock())
    assert changed == ["build"]
