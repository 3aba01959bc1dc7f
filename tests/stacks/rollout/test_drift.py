"""Tests of drift detection: the sites compared with the topology."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from govcloud.errors import GovcloudError, SiteUnreachable
from govcloud.text import Text
from stacks.engine.events import Op, ResourceChange, RunOutcome
from stacks.rollout.drift import DriftItem, DriftKind
from stacks.rollout.engines import EngineOptions
from stacks.rollout.options import RunOptions
from stacks.rollout.parity import SiteSummary, expected_summary
from stacks.rollout.preview import DeployBackends
from stacks.rollout.site_inventory import SiteInventory, SiteResource
from stacks.rollout.workspace import Workspace
from stacks.shards import Shard
from tests.stacks.city import PROJECT, FakeCloud, FakeEngine, FakeTerminal, backends, fake_claims, urn, write_city
from tests.stacks.commands import deploy, drift

TWO = {"health": 4, "roads": 4}


@dataclass
class ManualChanges:
    """Manual changes to the sites: refresh results by stack, extra resources, and site summaries."""

    refreshed: dict[str, list[ResourceChange]] = field(default_factory=dict)
    resources: dict[str, tuple[SiteResource, ...]] = field(default_factory=dict)
    summaries: dict[str, SiteSummary] = field(default_factory=dict)
    unreachable: tuple[str, ...] = ()


class RefreshingEngine(FakeEngine):
    """A fake engine whose refresh reports the manual changes."""

    def __init__(self, fake_cloud: FakeCloud, manual: ManualChanges) -> None:
        super().__init__(fake_cloud)
        self.manual = manual

    def preview(self, shard: Shard, run: EngineOptions) -> RunOutcome:
        outcome = super().preview(shard, run)
        extra = self.manual.refreshed.get(shard.stack, []) if run.refresh else []
        return replace(outcome, changes=[*outcome.changes, *extra])


def backends_with(fake_cloud: FakeCloud, manual: ManualChanges) -> Any:
    def make(workspace: Workspace, options: RunOptions, terminal: FakeTerminal) -> DeployBackends:
        def inventories(sites: Mapping[str, str], cloud: str) -> Mapping[str, SiteInventory | GovcloudError]:
            assert cloud == workspace.cloud.name
            return {
                site: SiteInventory(
                    manual.summaries.get(site) or expected_summary(workspace.shards, site),
                    manual.resources.get(site, ()),
                )
                for site in sites
            }

        def reach(sites: Mapping[str, str]) -> Mapping[str, GovcloudError]:
            return {s: SiteUnreachable(Text("dark", "暗"), where=s) for s in sites if s in manual.unreachable}

        return DeployBackends(
            lambda _: RefreshingEngine(fake_cloud, manual), reach, inventories, fake_claims(fake_cloud)
        )

    return make


@pytest.fixture
def fake_cloud(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeCloud:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    fake_cloud = FakeCloud()
    deploy(write_city(tmp_path, TWO), RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    fake_cloud.calls.clear()
    return fake_cloud


def find(folder: Path, fake_cloud: FakeCloud, manual: ManualChanges) -> tuple[int, list[DriftItem]]:
    report = drift(folder / "smalltown.yaml", RunOptions(), FakeTerminal(), backends_with(fake_cloud, manual))
    return report.exit_code, list(report.rows)


def test_unchanged_cloud_has_no_drift(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """The exit code is 0, and nothing is changed."""
    assert find(tmp_path, fake_cloud, ManualChanges()) == (0, [])
    assert not fake_cloud.calls


def test_drift_reports_changed_and_missing_resources(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """A refresh update counts as changed, and a forget with a create as missing."""
    stack = "smalltown.east.roads"
    changed, gone = urn(stack, PROJECT, "a"), urn(stack, PROJECT, "b")
    refreshed = [
        ResourceChange(Op.UPDATE, changed, PROJECT, keys=("description",)),
        ResourceChange(Op.FORGET, gone, PROJECT),
        ResourceChange(Op.CREATE, gone, PROJECT),
    ]
    assert find(tmp_path, fake_cloud, ManualChanges(refreshed={stack: refreshed})) == (
        1,
        [
            DriftItem("east", DriftKind.CHANGED, f"{stack} Project a", "description"),
            DriftItem("east", DriftKind.MISSING, f"{stack} Project b"),
        ],
    )


def test_drift_reports_manually_created_resources(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """An object in a department's project is extra if no stack manages it."""
    resources = (SiteResource("server", "77", "by-hand", "roads"), SiteResource("network", "1", "ours", "roads"))
    code, rows = find(tmp_path, fake_cloud, ManualChanges(resources={"west": resources}))
    assert (code, rows) == (1, [DriftItem("west", DriftKind.EXTRA, "server by-hand", "roads 77", "77")])


def test_drift_reports_rules_added_to_a_managed_group(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """Rules of an unmanaged security group are not listed separately."""
    resources = (
        SiteResource("rule", "77", "ingress tcp 22", "roads", parent_id="1"),
        SiteResource("rule", "78", "ingress", "", parent_id="9"),
    )
    code, rows = find(tmp_path, fake_cloud, ManualChanges(resources={"west": resources}))
    assert (code, rows) == (1, [DriftItem("west", DriftKind.EXTRA, "rule ingress tcp 22", "roads 77", "77")])


def test_drift_reports_missing_and_undeclared_departments(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """An absent department is missing, and an undeclared one is extra."""
    manual = ManualChanges()
    workspace: list[Workspace] = []

    def spy(w: Workspace, options: RunOptions, terminal: Any) -> Any:
        workspace.append(w)
        return backends_with(fake_cloud, manual)(w, options, terminal)

    drift(tmp_path / "smalltown.yaml", RunOptions(), FakeTerminal(), spy)
    whole = expected_summary(workspace[0].shards, "west")
    departments = {"health": whole.departments["health"], "ghost": whole.departments["roads"]}
    manual.summaries["west"] = replace(whole, departments=departments)
    code, rows = find(tmp_path, fake_cloud, manual)
    assert code == 1
    assert {(row.kind, row.what) for row in rows} == {
        (DriftKind.MISSING, "department roads"),
        (DriftKind.EXTRA, "department ghost"),
    }


def test_topology_change_is_reported_as_undeployed(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """A pending topology change does not count as a manual change."""
    write_city(tmp_path, {**TWO, "roads": 8, "schools": 4})
    code, rows = find(tmp_path, fake_cloud, ManualChanges())
    assert code == 1
    assert {row.kind for row in rows} == {DriftKind.UNDEPLOYED}
    assert "smalltown.east.schools" in {row.what for row in rows}


def test_drift_at_an_unreachable_site_is_unknown(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """A site that cannot be read never passes."""
    report = drift(
        tmp_path / "smalltown.yaml",
        RunOptions(),
        FakeTerminal(),
        backends_with(fake_cloud, ManualChanges(unreachable=("west",))),
    )
    assert report.exit_code == 5
    assert report.document()["sites"] == {"east": "as declared", "west": "unknown"}


def test_only_replicas_on_one_hypervisor_are_drift(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    servers = [("db-1", "roads", "db", "a"), ("db-2", "roads", "db", "b"), ("db-3", "roads", "db", "a")]
    servers += [("web-1", "roads", "web", "a"), ("db-1", "health", "db", "b")]
    resources = tuple(
        SiteResource("server", "1", name, project, placement=(*rest,)) for name, project, *rest in servers
    )

    code, rows = find(tmp_path, fake_cloud, ManualChanges(resources={"west": resources}))

    assert (code, [(row.kind, row.what) for row in rows]) == (1, [(DriftKind.CHANGED, "server db-1, db-3")])


def test_root_volume_is_drift_only_without_a_managed_server(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    servers = {"ours": "1", "foreign": "other", "left": ""}
    resources = tuple(SiteResource("volume", name, name, "roads", root_of=id_) for name, id_ in servers.items())

    _, rows = find(tmp_path, fake_cloud, ManualChanges(resources={"west": resources}))

    assert [row.what for row in rows] == ["volume foreign", "volume left"]
