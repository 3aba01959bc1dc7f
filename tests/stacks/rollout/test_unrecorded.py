"""A machine without the state of a city that stands: it says so, and touches nothing."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from govcloud.errors import GovcloudError, SiteUnreachable, StateMissing
from govcloud.text import Text
from stacks.engine.events import Op
from stacks.rollout.claims import match_claims, read_claims
from stacks.rollout.deploy import deploy, preview
from stacks.rollout.destroy import destroy
from stacks.rollout.drift import drift
from stacks.rollout.options import RunOptions
from stacks.rollout.preview import DeployBackends
from stacks.rollout.workspace import open_workspace
from tests.stacks.city import FakeTerminal, World, backends, records_of, write_city

TWO = {"health": 4, "roads": 4}


@pytest.fixture
def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> World:
    """A city that the first machine has built; the test is at a second one."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "first"))
    world = World()
    deploy(write_city(tmp_path, TWO), RunOptions(yes=True), FakeTerminal(), backends(world))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "second"))
    world.calls.clear()
    return world


def test_plan_without_the_state_of_a_city_says_where_it_stands(tmp_path: Path, world: World) -> None:
    """One message for all sites, with both ways out; nothing is planned to be made."""
    plan = preview(tmp_path / "smalltown.yaml", RunOptions(), FakeTerminal(), backends(world))
    (told,) = plan.messages

    assert plan.exit_code == 4
    assert sum(plan.counts(site)[Op.CREATE] for site in plan.sites) == 0
    assert "the city smalltown stands at east (3 objects marked), west (3 objects marked)" in told.say("en")
    assert all(way in told.say("en") for way in ("GOVCLOUD_HOME", "govcloud state recover", str(tmp_path / "second")))


def test_deploy_without_the_state_of_a_city_touches_nothing(tmp_path: Path, world: World) -> None:
    """Neither the sites nor the records here."""
    held = dict(world.held)
    with pytest.raises(StateMissing, match="smalltown stands at east"):
        deploy(tmp_path / "smalltown.yaml", RunOptions(yes=True), FakeTerminal(), backends(world))
    assert (world.held, dict(world.calls), records_of(tmp_path / "second")) == (held, {}, {})


def test_destroy_without_the_state_of_a_city_leaves_it(tmp_path: Path, world: World) -> None:
    """It is no success to have destroyed nothing of a city that stands."""
    report = destroy(tmp_path / "smalltown.yaml", RunOptions(yes=True), FakeTerminal(), backends(world))
    assert (report.exit_code, len(world.held), dict(world.calls)) == (4, 6, {})
    assert [type(message) for message in report.messages] == [StateMissing]


def test_drift_without_the_state_of_a_city_is_unknown(tmp_path: Path, world: World) -> None:
    """What was built by another machine is not said to be made by hand, nor to be missing."""
    report = drift(tmp_path / "smalltown.yaml", RunOptions(), FakeTerminal(), backends(world))
    assert (report.exit_code, report.rows) == (4, ())
    assert report.document()["sites"] == {"east": "unknown", "west": "unknown"}


def test_home_that_lacks_one_stack_is_told_which(tmp_path: Path, world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    """A department that a colleague has built is not built beside his; destroying what is ours goes on."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "first"))
    world.held["smalltown.east.schools"] = "a colleague's"
    path = write_city(tmp_path, {**TWO, "schools": 4})
    with pytest.raises(StateMissing) as refused:
        deploy(path, RunOptions(yes=True), FakeTerminal(), backends(world))
    assert "no state of it: smalltown.east.schools" in refused.value.say("en")
    assert not world.calls

    report = destroy(path, RunOptions(yes=True), FakeTerminal(), backends(world))
    assert (report.exit_code, set(world.held)) == (4, {"smalltown.east.schools"})


@pytest.mark.parametrize(
    ("told", "owner"), [("govcloud xiamen.east.schools", "of xiamen.east.schools"), ("of Wang", "of an unknown owner")]
)
def test_name_that_another_has_is_neither_made_nor_adopted(
    tmp_path: Path, world: World, monkeypatch: pytest.MonkeyPatch, told: str, owner: str
) -> None:
    """The message says whose it is; the other site gets its department."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "first"))
    world.strangers["smalltown.east.schools"] = told
    path = write_city(tmp_path, {**TWO, "schools": 4})
    report = deploy(path, RunOptions(yes=True), FakeTerminal(), backends(world))

    (message,) = report.messages
    assert (report.exit_code, set(world.calls)) == (4, {"smalltown.west.schools"})
    assert f"project schools, {owner}" in message.say("en")


def test_foundation_whose_network_is_anothers_holds_up_its_departments(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What would stand on it is not built either."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    world = World(strangers={"smalltown.east.foundation": "govcloud xiamen.east.foundation"})
    report = deploy(write_city(tmp_path, TWO), RunOptions(yes=True), FakeTerminal(), backends(world))

    assert report.exit_code == 4
    assert {stack.split(".")[1] for stack in world.held} == {"west"}


def test_known_city_is_never_asked_whose_it_is(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The first deployment asks once, later ones not at all."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    world = World()
    for departments in (TWO, {**TWO, "roads": 8}):
        deploy(write_city(tmp_path, departments), RunOptions(yes=True), FakeTerminal(), backends(world))
    assert world.claims_asked == 1


def test_site_that_cannot_tell_gets_nothing_new(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Unknown is not free: the other site is built."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    world = World()

    def make(*given: Any) -> DeployBackends:
        made = backends(world)(*given)
        silent: dict[str, GovcloudError] = {"west": SiteUnreachable(Text("silent", "无应答"), where="west")}
        return DeployBackends(
            made.engines, made.check_sites, made.inventories, lambda *asked: {**made.claims(*asked), **silent}
        )

    report = deploy(write_city(tmp_path, TWO), RunOptions(yes=True), FakeTerminal(), make)
    assert (report.exit_code, {stack.split(".")[1] for stack in world.held}) == (5, {"east"})


class Site:
    """Answers as Keystone and Neutron do, and keeps what it was asked."""

    def __init__(self, projects: dict[str, str], *, longest: int = 1000) -> None:
        self.projects, self.longest, self.asked = projects, longest, list[str]()
        access = SimpleNamespace(project_domain_id="d", domain_id=None)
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
    """One project by name, several by one list, and by name again where Keystone cuts the list short."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    path = write_city(tmp_path, departments)
    site = Site({"aaa": "", "bbb": "", "ccc": "", "ddd": "", "roads": "govcloud smalltown roads"}, longest=longest)
    monkeypatch.setattr("stacks.rollout.sites.connect", lambda *_: site)
    answer = read_claims({"east": "small-east"}, open_workspace(path, {}, ("east",)).shards)["east"]

    assert site.asked == [*asked, "/networks ['smalltown-extranet']"]
    assert {stack: holder.ours for stack, holder in answer.holders.items()} == {
        "smalltown.east.foundation": True,
        "smalltown.east.roads": True,
    }
    assert answer.marked == 2


def test_claims_of_an_empty_site_are_none(tmp_path: Path) -> None:
    """The place of each stack is free."""
    shards = open_workspace(write_city(tmp_path, TWO), {}, ("east",)).shards
    assert match_claims(shards, []).holders == {}
