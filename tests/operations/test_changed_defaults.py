"""`plan` and `deploy` show what the new defaults change in a cloud that version 1.1 deployed."""

import json
import os
from pathlib import Path
from types import SimpleNamespace

import pytest

from commands.deploy.tables import deployment_plan_tables
from govcloud.home import get_state_directory
from inventories.vault import SECRETS_FILE
from operations import deployment_plan
from operations.deploy import HostOptions, _Phases
from playbooks.controller.deployed_cloud import open_cloud
from stacks.rollout.deployed_topology import MANIFEST_FILE, TOPOLOGY_FOLDER, save_deployed_topology
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport
from tests.stacks.commands import open_workspace
from tests.topology.town import ROOT
from topology.changes.defaults import list_changed_defaults
from topology.editing.init import write_template
from topology.load import load_cloud

ALL = {
    ("records", "sync", "none", "city"),
    ("records", "failover", "lease", "fast"),
    ("records", "strict", "false", "true"),
    ("records", "audit", "false", "true"),
    ("data-bureau-domains (db)", "size_gb", "∞", "20"),
}
DATABASE, TIER = "    kind: postgresql\n", "rpo: 0s,"


@pytest.fixture
def city(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """A starter that omits every key with a changed default, with the state that version 1.1 left."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(deployment_plan, "_plan_host_changes", lambda *_: [])
    monkeypatch.setattr(deployment_plan, "preview", lambda *_: PlanReport("mycity", "", (), (), ()))
    monkeypatch.setattr("operations.deploy.require_deployable", lambda _: None)
    path, notes = write_template(tmp_path / "mycity")[0], []
    path.write_text(path.read_text(encoding="utf-8").replace(", size_gb: 5", ""), encoding="utf-8")
    state = get_state_directory("mycity", os.environ).folder
    (copy := state / TOPOLOGY_FOLDER / path.name).parent.mkdir(parents=True)
    copy.write_bytes(path.read_bytes())
    (state / MANIFEST_FILE).write_text(json.dumps({"source": path.name, "omitted": {}, "replaced": {}}))
    (state / SECRETS_FILE).touch()
    return SimpleNamespace(path=path, copy=copy, state=state, notes=notes)


def plan(city: SimpleNamespace):
    return deployment_plan.plan_deployment(open_cloud(city.path, print), RunOptions(), frozenset(), None)


def test_plan_and_the_gate_of_deploy_show_the_changes_until_they_are_deployed(city: SimpleNamespace) -> None:
    """The gate runs before the confirmation."""
    planned, workspace = plan(city), open_workspace(city.path, os.environ)
    _Phases(open_cloud(city.path, city.notes.append), RunOptions(), HostOptions(), None).check(workspace)

    assert {tuple(one.values()) for one in planned.document()["defaults"]} == ALL
    assert [message for (message,) in list(deployment_plan_tables(planned))[-2].rows] == city.notes
    save_deployed_topology(workspace, city.notes.append)
    assert not plan(city).defaults


@pytest.mark.parametrize("edited", ["path", "copy"])
@pytest.mark.parametrize(
    ("old", "new", "gone"),
    [
        (DATABASE, f"{DATABASE}    sync: city\n", {"sync"}),
        (DATABASE, f"{DATABASE}    audit: false\n", {"audit"}),
        (TIER, f"{TIER} failover: fast, strict: true,", {"failover", "strict"}),
        (DATABASE, f"{DATABASE}    sync: none\n", {"sync", "failover", "strict"}),
    ],
)
def test_explicit_key_is_no_changed_default(city: SimpleNamespace, edited: str, old: str, new: str, gone: set) -> None:
    """The last topology no longer passes validation, but can still be compared."""
    file = getattr(city, edited)
    file.write_text(file.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")

    assert set(plan(city).defaults) == {one for one in ALL if one[1] not in gone}


def test_unreadable_copy_hides_nothing_and_a_new_cloud_has_no_changes(city: SimpleNamespace) -> None:
    """Version 1.0 kept no copy."""
    city.copy.unlink()
    (city.state / MANIFEST_FILE).unlink()
    assert set(plan(city).defaults) == ALL

    (city.state / SECRETS_FILE).unlink()
    assert not plan(city).defaults


def test_the_bucket_of_an_app_service_gets_a_limit() -> None:
    """No key can set it, so the operator must learn of it before the deployment."""
    cloud = load_cloud(ROOT / "topology/quanzhou.yaml")
    (app,), (store,) = cloud.of_kind("app"), cloud.of_kind("object-store")

    assert (f"{app} ({store})", "size_gb") in {one[:2] for one in list_changed_defaults(cloud, cloud)}
