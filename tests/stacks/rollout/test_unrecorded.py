"""Tests of commands on a machine that lacks the state of a deployed cloud."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from govcloud.errors import GovcloudError, SiteUnreachable, StateMissing
from govcloud.text import Text
from stacks.engine.events import Op
from stacks.rollout.claims import PROJECT, ExistingObject, match_claims, read_claims
from stacks.rollout.options import RunOptions
from stacks.rollout.preview import DeployBackends
from stacks.shards import plan_shards
from tests.stacks.city import FakeCloud, FakeTerminal, backends, records_of, write_city
from tests.stacks.commands import deploy, destroy, drift, open_workspace, preview
from topology.addressing.ledger import load_address_plan
from topology.load import load_cloud

TWO = {"health": 4, "roads": 4}


@pytest.fixture
def fake_cloud(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeCloud:
    """A cloud deployed from a first machine, seen from a second one."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "first"))
    fake_cloud = FakeCloud()
    deploy(write_city(tmp_path, TWO), RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "second"))
    fake_cloud.calls.clear()
    return fake_cloud


def test_plan_without_state_names_the_deployed_sites(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """One error covers all sites and gives both fixes, and nothing is planned."""
    plan = preview(tmp_path / "smalltown.yaml", RunOptions(), FakeTerminal(), backends(fake_cloud))
    (detail,) = plan.messages

    assert plan.exit_code == 4
    assert sum(plan.counts(site)[Op.CREATE] for site in plan.sites) == 0
    assert detail.code == "state-missing"
    assert all(part in detail.what.en for part in ("smalltown", "east (3 ", "west (3 "))
    assert all(way in detail.say("en") for way in ("GOVCLOUD_HOME", "govcloud state recover", str(tmp_path / "second")))


def test_deploy_without_state_changes_nothing(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """Neither the sites nor the local records change."""
    held = dict(fake_cloud.deployed)
    with pytest.raises(StateMissing, match=r"smalltown .* east") as caught:
        deploy(tmp_path / "smalltown.yaml", RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    assert caught.value.code == "state-missing"
    assert (fake_cloud.deployed, dict(fake_cloud.calls), records_of(tmp_path / "second")) == (held, {}, {})


def test_destroy_without_state_fails(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """Destroying nothing of a deployed cloud is not a success."""
    report = destroy(tmp_path / "smalltown.yaml", RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    assert (report.exit_code, len(fake_cloud.deployed), dict(fake_cloud.calls)) == (4, 6, {})
    assert [type(message) for message in report.messages] == [StateMissing]


def test_drift_without_state_is_unknown(tmp_path: Path, fake_cloud: FakeCloud) -> None:
    """Resources built by another machine count as neither extra nor missing."""
    report = drift(tmp_path / "smalltown.yaml", RunOptions(), FakeTerminal(), backends(fake_cloud))
    assert (report.exit_code, report.rows) == (4, ())
    assert report.document()["sites"] == {"east": "unknown", "west": "unknown"}


def test_stack_without_local_state_is_named(
    tmp_path: Path, fake_cloud: FakeCloud, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A colleague's department is not built twice, and destroy removes only known stacks."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "first"))
    fake_cloud.deployed["smalltown.east.schools"] = "a colleague's"
    path = write_city(tmp_path, {**TWO, "schools": 4})
    with pytest.raises(StateMissing) as refused:
        deploy(path, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    assert "smalltown.east.schools" in refused.value.say("en")
    assert not fake_cloud.calls

    report = destroy(path, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    assert (report.exit_code, set(fake_cloud.deployed)) == (4, {"smalltown.east.schools"})


@pytest.mark.parametrize(
    ("detail", "owner"), [("govcloud xiamen.east.schools", "xiamen.east.schools"), ("of Wang", "unknown")]
)
def test_name_in_use_is_neither_created_nor_adopted(
    tmp_path: Path, fake_cloud: FakeCloud, monkeypatch: pytest.MonkeyPatch, detail: str, owner: str
) -> None:
    """The error names the owner, and the other site gets its department."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "first"))
    fake_cloud.foreign_marks["smalltown.east.schools"] = detail
    path = write_city(tmp_path, {**TWO, "schools": 4})
    report = deploy(path, RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))

    (message,) = report.messages
    assert (report.exit_code, set(fake_cloud.calls)) == (4, {"smalltown.west.schools"})
    assert message.code == "resource-name-taken"
    assert "project schools" in message.what.en
    assert owner in message.what.en


def test_foundation_with_a_foreign_network_blocks_its_departments(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nothing that depends on that foundation is built."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    fake_cloud = FakeCloud(foreign_marks={"smalltown.east.foundation": "govcloud xiamen.east.foundation"})
    report = deploy(write_city(tmp_path, TWO), RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))

    assert report.exit_code == 4
    assert {stack.split(".")[1] for stack in fake_cloud.deployed} == {"west"}


def test_claims_are_not_read_for_known_stacks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Only the first deploy queries ownership."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    fake_cloud = FakeCloud()
    for departments in (TWO, {**TWO, "roads": 8}):
        deploy(write_city(tmp_path, departments), RunOptions(yes=True), FakeTerminal(), backends(fake_cloud))
    assert fake_cloud.claims_reads == 1


def test_site_with_unreadable_claims_gets_no_new_stacks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A name of unknown ownership is not treated as free."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    fake_cloud = FakeCloud()

    def make(*given: Any) -> DeployBackends:
        made = backends(fake_cloud)(*given)
        errors: dict[str, GovcloudError] = {"west": SiteUnreachable(Text("silent", "无应答"), where="west")}
        return DeployBackends(
            made.engines, made.check_sites, made.inventories, lambda *asked: {**made.claims(*asked), **errors}
        )

    report = deploy(write_city(tmp_path, TWO), RunOptions(yes=True), FakeTerminal(), make)
    assert (report.exit_code, {stack.split(".")[1] for stack in fake_cloud.deployed}) == (5, {"east"})


class Site:
    """A fake Keystone and Neutron connection that records its requests."""

    def __init__(self, projects: dict[str, str], *, longest: int = 1000) -> None:
        self.projects, self.longest, self.asked = projects, longest, list[str]()
        access = SimpleNamespace(project_domain_id="default", domain_id=None)
        self.session = SimpleNamespace(auth=SimpleNamespace(get_access=lambda _: access))
        self.identity = self.network = self

    def get(self, path: str, params: dict[str, Any]) -> SimpleNamespace:
        self.asked.append(f"{path} {params.get('name', '')}")
        if path == "/networks":
            networks = {"networks": [{"name": "smalltown-extranet", "description": ""}]}
            return SimpleNamespace(status_code=200, json=lambda: networks)
        found = [{"name": n, "description": d, "tags": []} for n, d in self.projects.items()]
        mine = [raw for raw in found if params.get("name") in {None, raw["name"]}]
        page = {"projects": mine[: self.longest], **({"truncated": True} if len(mine) > self.longest else {})}
        return SimpleNamespace(status_code=200, json=lambda: page)


@pytest.mark.parametrize(
    ("departments", "longest", "asked"),
    [
        ({"roads": 1}, 9, ["/projects roads"]),
        (TWO, 9, ["/projects "]),
        (TWO, 4, ["/projects ", "/projects health", "/projects roads"]),
    ],
)
def test_claims_are_read_with_few_calls(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, departments: dict[str, int], longest: int, asked: list[str]
) -> None:
    """One project is read by name, and several by a list, or by name if Keystone truncates it."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    path = write_city(tmp_path, departments)
    site = Site({"aaa": "", "bbb": "", "ccc": "", "ddd": "", "roads": "govcloud smalltown roads"}, longest=longest)
    monkeypatch.setattr("stacks.sites.connect", lambda *_: site)
    answer = read_claims({"east": "small-east"}, open_workspace(path, {}, ("east",)).shards)["east"]

    assert site.asked == [*asked, "/networks ['smalltown-extranet']"]
    assert {stack: holder.ours for stack, holder in answer.holders.items()} == {
        "smalltown.east.foundation": True,
        "smalltown.east.roads": True,
    }
    assert answer.marked == 2


def test_claims_of_an_empty_site_are_none(tmp_path: Path) -> None:
    """No stack's name is in use at an empty site."""
    shards = open_workspace(write_city(tmp_path, TWO), {}, ("east",)).shards
    assert match_claims(shards, []).holders == {}


def test_project_whose_name_differs_only_in_case_is_a_clash(tmp_path: Path) -> None:
    """Keystone would refuse to create `health` beside `Health`."""
    cloud = load_cloud(path := write_city(tmp_path, TWO))
    planned = plan_shards(cloud, load_address_plan(cloud, path), dict.fromkeys(cloud.images, ""))
    foreign = ExistingObject(PROJECT, "Health", "")

    claims = match_claims([shard for shard in planned if shard.site == "east"], [foreign])

    assert claims.holders == {"smalltown.east.health": foreign}
