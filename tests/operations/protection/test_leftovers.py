"""Ending protection deletes only what we made, and recovery points only on request."""

from dataclasses import replace

import pytest

from commands.protect.status import remove_leftovers, show_status
from govcloud.errors import AnswerNo, GateRefused
from stacks.recovery_points.movers import list_movers
from stacks.recovery_points.removal import release_copies
from stacks.rollout.options import RunOptions
from tests.health.copied_town import FIRST, SECOND, UNPROTECTED, CopiedTown
from tests.stacks import city, commands
from tests.topology.estate_town import DECLARED_SERVERS, REGISTRY, make_server_id

ENDED = {f"{REGISTRY}.protect": None}


@pytest.fixture
def town(tmp_path, monkeypatch):
    """`others` is all that is not this cloud's. The application `archive` was protected once."""
    town = CopiedTown(tmp_path, monkeypatch)
    town.add_source_snapshot(FIRST, cloud="oldtown-two")
    town.east.create("snapshots", {"name": "the owner's", "volume_id": town.guest.disks[0].volume})
    town.east.add("images", name=f"govcloud-oldtown-{FIRST}-copy", owner="tenant")
    town.others = town.list_all()
    for server in (FIRST, SECOND):
        town.add_point(server, 10)
        town.add_source_snapshot(server)
    for site in (town.east, town.west):
        town.add_mover(site, "health")
    town.needed = town.list_all()
    town.add_point(UNPROTECTED, 10, "health-archive")
    town.add_source_snapshot(UNPROTECTED)
    town.east.add("images", name=f"govcloud-oldtown-{UNPROTECTED}-copy", owner="operator")
    town.add_mover(town.east, "roads", "roads-core")
    return town


def remove(town, applications=(), ids=()):
    return town.run(remove_leftovers, applications, ids, yes=True)[0]


def test_status_lists_what_remove_then_deletes(town):
    listed = town.run(show_status, ())[1]["leftovers"]
    rows = [(one["application"], one["site"], one["has_points"], one["snapshots"]) for one in listed["storage"]]

    assert rows == [("health-archive", "east", False, 1), ("health-archive", "west", True, 2)]
    assert listed["movers"] == [{"site": "east", "department": "roads"}]
    assert (remove(town), town.list_all()) == (0, town.needed)
    town.change(ENDED)
    assert (remove(town), town.list_all()) == (0, town.others)


@pytest.mark.parametrize("chosen", [{"applications": ["health-archive"]}, {"ids": [UNPROTECTED]}])
def test_only_the_chosen_servers_lose_their_points(town, chosen):
    town.change(ENDED)
    remove(town, **chosen)

    assert {one["server"] for one in town.run(show_status, ())[1]["leftovers"]["storage"]} == {FIRST, SECOND}


@pytest.mark.parametrize(
    ("arguments", "yes", "error"),
    [(((), ()), False, GateRefused), ((["health-registry"], ()), True, AnswerNo), (((), [FIRST]), True, AnswerNo)],
)
def test_nothing_is_deleted_unconfirmed_or_while_protected(town, arguments, yes, error):
    before = town.list_all()
    with pytest.raises(error):
        town.run(remove_leftovers, *arguments, yes=yes)

    assert town.list_all() == before


def test_failed_over_server_stops_remove_and_destroy(town):
    town.add_point(UNPROTECTED, 5, "health-archive", failed_over=("running", 1))
    before, cloud = town.list_all(), town.open().cloud
    for attempt in (lambda: remove(town), lambda: release_copies(cloud, {"east": None, "west": None}, print)):
        with pytest.raises(GateRefused) as refused:
            attempt()
        assert (refused.value.code, town.list_all()) == ("server-failed-over", before)


def test_declared_servers_keep_their_points_when_the_state_is_missing(town):
    """The source snapshot names no application, so it too is deleted only by its server's ID."""
    town.change(DECLARED_SERVERS)
    remove(town)
    before, declared, nameless = town.list_all(), make_server_id(8), make_server_id(9)
    town.add_point(declared, 10, "schools-clinic")
    town.add_source_snapshot(nameless)
    with_both = town.list_all()

    assert (remove(town), town.list_all()) == (0, with_both)
    assert (remove(town, ids=[declared, nameless]), town.list_all()) == (0, before)


def test_unreachable_site_is_reported_after_the_others_are_done(town):
    town.lost.add("east")
    assert remove(town) == 5
    assert not any(UNPROTECTED in row["name"] for row in town.west.list_own("volumes", "snapshots"))
    town.lost.clear()
    assert (remove(town), town.list_all()) == (0, town.needed)


def test_destroy_removes_movers_and_source_snapshots_but_no_point(town):
    backups, notes = {row["id"] for row in town.west.list_own("volumes", "snapshots")}, []
    release_copies(town.open().cloud, {"east": None, "west": None}, notes.append)

    assert town.list_all() == town.others | backups
    assert sum("protect remove" in note.en for note in notes) == 1


def test_deploy_removes_only_what_blocks_its_deletions(town):
    cloud, before = town.open().cloud, town.list_all()
    release_copies(cloud, {"east": {"another-network", town.guest.disks[1].volume}}, print)
    assert town.list_all() == before

    release_copies(cloud, {"east": {"roads-core-subnet", town.guest.disks[0].volume}}, print)
    assert list_movers(town.east, "oldtown") == ["health"]
    assert set(town.east.rows["snapshots"]) <= town.others <= town.list_all()


def test_deploy_and_destroy_release_after_confirmation_and_before_deleting(tmp_path, monkeypatch):
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setattr(city, "GROUP", "openstack:networking/network:Network")
    sites, calls = city.FakeCloud(), []

    def make(*arguments):
        real = city.backends(sites)(*arguments)
        return replace(real, release_copies=lambda doomed: calls.append((dict(doomed), len(sites.deployed))))

    commands.deploy(
        city.write_city(tmp_path, {"health": 4, "roads": 4}), RunOptions(yes=True), city.FakeTerminal(), make
    )
    path, gone = city.write_city(tmp_path, {"health": 4}), frozenset({"smalltown.east.roads", "smalltown.west.roads"})
    for command in (commands.deploy, commands.destroy):
        with pytest.raises(GateRefused):
            command(path, RunOptions(delete=gone), city.FakeTerminal(says="no"), make)
        command(path, RunOptions(delete=gone, yes=True), city.FakeTerminal(), make)

    assert calls == [({"east": {"1"}, "west": {"1"}}, 6), ({"east": None, "west": None}, 4)]
