import random
from itertools import count
from pathlib import Path
from unittest.mock import Mock

import pytest

from dr_drills.evidence.journal.file import read_events
from govcloud.errors import GateRefused
from operations.protection import failback
from operations.protection.failover_journal import fence_returned_source
from stacks.recovery_points.description import find_server
from stacks.recovery_points.failover_site import FailoverSite
from stacks.recovery_points.removal import list_server_storage
from tests.operations.protection.moving_town import GUESTS, NOTHING_LOST, PROJECT, KilledError, MovingTown
from tests.stacks.recovery_points.fake_site import GIB, refuse

SHARED = ("servers", "networks", "subnets", "routers", "ports", "security_groups", "floatingips")


def move_away(folder: Path, monkeypatch: pytest.MonkeyPatch, *, is_declared: bool = False) -> MovingTown:
    (town := MovingTown(folder, monkeypatch, is_declared=is_declared)).copy()
    town.fail_over(town.plan(is_move=True))
    return town


@pytest.fixture
def town(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> MovingTown:
    return move_away(tmp_path, monkeypatch)


def assert_back(town: MovingTown) -> None:
    town.assert_serves(town.east)
    assert town.count_lost_writes() == NOTHING_LOST
    for name, old in town.original.items():
        ((_, successor),) = town.list_running(name)
        assert find_server(town.east, GUESTS[name], PROJECT) == successor
        assert (old["status"], old["locked"], successor["metadata"]["owner"]) == ("SHUTOFF", True, "clinic")
        assert town.list_points(name)[-1].manifest.server.id == successor["id"]
        assert not any(point.notes for point in town.list_points(name))
    (floating,) = town.east.rows["floatingips"].values()
    assert floating["port_id"] == town.east.list_ports(successor["id"])[0]["id"]
    assert [len(town.west.rows[name]) for name in (*SHARED, "volumes")] == [1, 1, 0, 1, 1, 0, 0, 3]
    assert not town.east.list_own("volumes", "snapshots")


def assert_back_in_place(town: MovingTown) -> None:
    town.assert_serves(town.east)
    assert town.count_lost_writes() == NOTHING_LOST
    assert [town.list_running(name)[0][1]["id"] for name in GUESTS] == [*GUESTS.values()]
    assert not any(point.notes for name in GUESTS for point in town.list_points(name))
    assert [len(town.west.rows[name]) for name in (*SHARED, "volumes")] == [1, 1, 0, 1, 1, 0, 0, 3]
    assert not town.east.list_own("volumes")
    roots = {key: row["members"] for key, row in town.east.rows["images"].items() if row["name"].endswith("-root")}
    assert roots == {server["image"]["id"]: [PROJECT] for server in town.original.values()}


def read_saved_disks(town: MovingTown) -> set[tuple[str, int]]:
    """Return the guest and the write count of each image and snapshot that a failback in place has saved."""
    return {
        (name, int.from_bytes(town.east.locate(row["id"]).read_bytes()[:8]))
        for row in town.east.list_own("images", "snapshots")
        for name, server in GUESTS.items()
        if f"{server}-diverged" in row["name"]
    }


def test_declared_servers_return_in_place_and_their_lost_writes_are_saved(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (town := MovingTown(tmp_path, monkeypatch, is_declared=True)).copy()
    town.lose_source()
    old = dict(town.ledgers)
    town.fail_over(town.plan())
    lost = town.count_lost_writes()
    assert all(min(counts) > 0 for counts in lost.values())
    town.ledgers = {name: count - min(lost[name]) for name, count in town.ledgers.items()}
    town.east.is_down = False

    town.fail_back()

    assert_back_in_place(town)
    assert read_saved_disks(town) == {*old.items()}
    assert [row["size"] for row in town.east.list_own("snapshots")] == [1]

    town.fail_over(town.plan(is_move=True))
    town.fail_back()

    assert_back_in_place(town)
    assert read_saved_disks(town) > {*old.items()}
    for stored in list_server_storage(town.east, "oldtown"):
        stored.delete()
    assert (read_saved_disks(town), len(town.east.rows["images"])) == (set(), 2)


@pytest.mark.parametrize("obstacle", ["grown", "added", "taken"])
def test_declared_server_whose_disks_cannot_hold_the_copy_is_not_touched(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, obstacle: str
) -> None:
    town = move_away(tmp_path, monkeypatch, is_declared=True)
    copy = town.list_running("db")[0][1]["id"]
    if obstacle == "grown":
        town.west.resize(town.west.list_attached(copy)[1]["volumeId"], 2)
    elif obstacle == "added":
        town.west.attach(town.west.add_volume(1)["id"], copy)
    else:
        town.east.list_attached(GUESTS["db"])[0]["server_id"] = GUESTS["web"]
    town.changes_left = 0

    with pytest.raises(GateRefused) as raised:
        town.fail_back()

    assert raised.value.code == "failback-not-possible"


def test_half_overwritten_server_is_not_started_when_its_copy_is_given_up(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    town = move_away(tmp_path, monkeypatch, is_declared=True)
    monkeypatch.setattr(failback, "stop_server", Mock(side_effect=KilledError))
    with pytest.raises(KilledError):
        town.fail_back()
    for server in GUESTS.values():
        FailoverSite(town.west, "oldtown").remove_copy(server)

    with pytest.raises(GateRefused) as raised:
        town.fail_back()

    assert (raised.value.code, town.list_running("db")) == ("failback-not-possible", [])


def test_two_round_trips_lose_nothing_and_keep_the_old_disks(town: MovingTown) -> None:
    old_disks = [town.read_disks(town.east, server) for server in town.original.values()]
    assert town.count_lost_writes() == NOTHING_LOST

    assert [(route.cidr, route.site) for route in town.fail_back().routes] == [("192.168.7.0/24", "east")]
    assert_back(town)
    town.fail_over(town.plan(is_move=True))
    town.assert_serves(town.west)
    town.fail_back()

    assert_back(town)
    assert [town.read_disks(town.east, server) for server in town.original.values()] == old_disks


@pytest.mark.slow
@pytest.mark.extended
def test_real_movers_send_back_only_the_differences(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    town = MovingTown(tmp_path, monkeypatch, has_real_movers=True)
    for volume in town.east.rows["volumes"]:
        town.east.locate(volume).write_bytes(bytes(8) + random.Random(volume).randbytes(GIB - 8))
    town.copy()
    town.fail_over(town.plan(is_move=True))

    events = read_events(town.fail_back().journal)

    assert_back(town)
    sent = [event.data["sent_bytes"] for event in events if "sent_bytes" in event.data]
    assert len(sent) == 4
    assert 0 < max(sent) < GIB


@pytest.mark.parametrize("obstacle", ["role", "quota", "port"])
def test_obstacle_is_found_before_anything_changes(
    town: MovingTown, monkeypatch: pytest.MonkeyPatch, obstacle: str
) -> None:
    def refuse_login(*_: object) -> None:
        raise refuse(401, "no role")

    if obstacle == "role":
        monkeypatch.setattr(failback, "connect_to_site", refuse_login)
    elif obstacle == "quota":
        town.east.max_instances = 2
    else:
        town.east.list_ports(GUESTS["db"])[0]["device_id"] = "other"
    town.changes_left = 0

    with pytest.raises(GateRefused) as raised:
        town.fail_back()

    assert raised.value.code == "failback-not-possible"


def test_old_servers_start_again_only_after_the_copies_volumes_are_deleted(town: MovingTown) -> None:
    target = FailoverSite(town.west, "oldtown")
    town.original["db"]["locked"] = False  # as after a power cut, during which nothing could lock it
    for copy in target.list_copies().values():
        town.west.send("compute", "DELETE", f"/servers/{copy['id']}")
    with pytest.raises(GateRefused):
        town.fail_back()
    for volume in (volume for server in GUESTS.values() for volume in target.list_volumes(server)):
        town.west.send("block_storage", "DELETE", f"/volumes/{volume}")

    town.fail_back()

    town.assert_serves(town.east)
    assert [town.list_running(name)[0][1] for name in GUESTS] == [*town.original.values()]
    assert (town.plan().starts, town.plan().unfinished) == ([], {})


@pytest.mark.parametrize("has_new_point", [False, True])
@pytest.mark.parametrize("is_declared", [False, True])
def test_site_loss_during_a_failback_recovers_the_newest_data(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, has_new_point: bool, is_declared: bool
) -> None:
    town = move_away(tmp_path, monkeypatch, is_declared=is_declared)
    copies = {*town.west.rows["servers"]}
    monkeypatch.setattr(failback, "make_point", Mock(side_effect=KilledError))
    with pytest.raises(KilledError):
        town.fail_back()
    assert {*town.plan().unfinished.values()} == {"failback"}
    if has_new_point:
        town.copy()
    town.lose_source()

    town.fail_over(plan := town.plan())

    town.assert_serves(town.west)
    assert plan.needs_second_person
    assert copies.issuperset(town.west.rows["servers"]) is not has_new_point


@pytest.mark.slow
@pytest.mark.parametrize("stride", [13, pytest.param(1, marks=pytest.mark.extended)])
@pytest.mark.parametrize("is_declared", [False, True])
def test_killed_failback_is_finished_by_the_next(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, stride: int, *, is_declared: bool
) -> None:
    for changes in count(0, stride):
        town = move_away(tmp_path, monkeypatch, is_declared=is_declared)
        old = {*((name, town.read_disks(town.east, server)[0]) for name, server in town.original.items())}
        with town.kill_after(changes) as outcome:
            town.fail_back()
        if not outcome.was_killed:
            break
        for state in (state for state in town.plan().survey.states.values() if state.failover):
            assert not fence_returned_source(town.fleet, state.server, state.failover.point)

        town.fail_back()

        if is_declared:
            assert_back_in_place(town)
            assert read_saved_disks(town) == old
        else:
            assert_back(town)
    assert changes > 50
