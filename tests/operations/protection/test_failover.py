import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from itertools import count
from pathlib import Path
from threading import Event

import pytest

from govcloud.errors import GovcloudError
from operations.protection import failover, movers
from operations.protection.failover_plan import order_servers
from stacks.recovery_points import fencing
from stacks.recovery_points.description import REPLACED_BY
from tests.operations.protection.moving_town import FLOATING, GUESTS, NOTHING_LOST, MovingTown
from topology.model.applications import Need

NewTown = Callable[[], MovingTown]


@pytest.fixture
def new_town(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> NewTown:
    return partial(MovingTown, tmp_path, monkeypatch)


@pytest.fixture
def town(new_town: NewTown) -> MovingTown:
    (made := new_town()).copy()
    return made


def read_code(act: Callable[[], object]) -> str:
    with pytest.raises(GovcloudError) as raised:
        act()
    return raised.value.code


def count_missing_writes(town: MovingTown, at: int = -1) -> dict[str, set[int]]:
    """Return how many writes each guest has made since one of its points."""
    roots = {name: town.west.locate(town.list_points(name)[at].id).read_bytes() for name in GUESTS}
    return {name: {town.ledgers[name] - int.from_bytes(root[:8])} for name, root in roots.items()}


def assert_fenced(town: MovingTown) -> None:
    for server in town.original.values():
        assert (server["status"], server["locked"]) == ("SHUTOFF", True)
        assert [port["admin_state_up"] for port in town.east.list_ports(server["id"])] == [False]


def test_lost_servers_start_in_order_from_their_newest_points(town: MovingTown) -> None:
    town.copy()
    town.lose_source()
    missing = count_missing_writes(town)

    result = town.fail_over(plan := town.plan())

    town.assert_serves(town.west)
    assert (plan.needs_second_person, plan.list_unconfirmed_sites()) == (True, ["east"])
    assert town.count_lost_writes() == missing != count_missing_writes(town, 0)
    assert [row["name"] for row in town.west.rows["servers"].values()][1:] == ["db", "web"]
    assert {(route.cidr, route.site, route.via) for route in result.routes} == {
        ("192.168.7.0/24", "west", ("172.20.0.9",))
    }
    assert [*result.floating] == [FLOATING]
    assert not town.plan().starts


def test_earlier_point_of_a_running_source_starts_only_after_the_fence(town: MovingTown) -> None:
    before_attack = datetime.now(UTC)
    town.copy()
    town.original["web"]["status"] = "PAUSED"

    town.fail_over(town.plan(before_attack))

    town.assert_serves(town.west)
    assert_fenced(town)
    assert ["failed_over" in point.notes for point in town.list_points("db")] == [True, False]


def test_source_that_does_not_stop_keeps_the_copy_from_starting(
    town: MovingTown, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(fencing, "STOP_TIMEOUT_S", 0)
    town.original["db"]["OS-EXT-STS:task_state"] = "powering-off"

    assert read_code(lambda: town.fail_over(town.plan(datetime.now(UTC)))) == "server-not-fenced"
    assert len(town.west.rows["servers"]) == 1
    assert not any(point.notes for name in GUESTS for point in town.list_points(name))


def test_forged_successor_does_not_hide_the_source_from_the_fence(town: MovingTown) -> None:
    stranger = town.east.add_server()
    town.original["db"]["metadata"][REPLACED_BY] = stranger["id"]

    town.fail_over(town.plan(datetime.now(UTC)))

    assert_fenced(town)
    assert stranger["status"] == "ACTIVE"


def test_town_notices_a_guest_that_runs_twice(town: MovingTown, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(failover, "fence_server", lambda *_: None)

    town.fail_over(town.plan(datetime.now(UTC)))

    assert town.twice == {*GUESTS}


def test_scheduled_copy_fences_a_source_that_returns(town: MovingTown) -> None:
    town.lose_source()
    town.fail_over(town.plan())
    assert read_code(town.copy) == "server-failed-over"

    town.east.is_down, town.original["db"]["status"] = False, "ACTIVE"
    town.servers.reverse()
    assert read_code(town.copy) == "server-failed-over"
    town.servers.reverse()
    assert read_code(town.copy) == "server-failed-over"

    assert_fenced(town)
    assert len(town.list_points("db")) == 1


def test_dead_mover_does_not_block_a_failover(town: MovingTown, monkeypatch: pytest.MonkeyPatch) -> None:
    ended, began = Event(), time.monotonic()
    monkeypatch.setattr(failover, "LEASE_WAIT_S", 0.1)
    monkeypatch.setattr(movers.Mover, "hold_lease", lambda *_: ended.wait(30))
    town.lose_source()

    town.fail_over(town.plan())
    ended.set()

    town.assert_serves(town.west)
    assert time.monotonic() - began < 30


@pytest.mark.parametrize("collection", ["networks", "volumes", "ports", "servers"])
def test_second_controller_at_any_creation_starts_no_second_copy(town: MovingTown, collection: str) -> None:
    """The second runs from start to end just after the first has found that it must create something."""
    town.lose_source()
    send, others = town.west.send, [town.plan]

    def interleave(service: str, method: str, path: str, *rest: object, **options: object) -> object:
        if (method, path) == ("POST", f"/{collection}") and others:
            town.fail_over(others.pop()())
        return send(service, method, path, *rest, **options)

    town.west.send = interleave
    with suppress(GovcloudError):
        town.fail_over(town.plan())

    assert not others
    town.assert_serves(town.west)


def test_plan_that_another_controller_has_overtaken_is_refused(town: MovingTown) -> None:
    earlier = datetime.now(UTC)
    town.copy()
    town.lose_source()
    slow = town.plan(earlier)
    town.fail_over(town.plan())

    assert read_code(lambda: town.fail_over(slow)) == "plan-stale"
    town.assert_serves(town.west)


def test_plan_says_why_a_server_cannot_be_recovered(town: MovingTown) -> None:
    town.lose_source()
    del town.west.rows["snapshots"][town.list_points("db")[0].manifest.disks[1].snapshot]
    assert ([one.server.id for one in town.plan().starts], [*town.plan().refused]) == ([GUESTS["web"]], [GUESTS["db"]])

    town.west.rows["flavors"].clear()
    assert (town.plan().starts, {*town.plan().refused}) == ([], {*GUESTS.values()})


def test_applications_start_after_those_that_they_need(town: MovingTown) -> None:
    def declare(name: str, *needed: str) -> object:
        server, needs = town.servers[0], {one: Need(application=f"d-{one}") for one in needed}
        spec = server.application.spec.model_copy(update={"needs": needs})
        return replace(server, id=name, application=replace(server.application, name=f"d-{name}", spec=spec))

    servers = [declare("a", "b"), declare("b", "c"), declare("c", "other"), declare("x", "y"), declare("y", "x")]

    assert ["".join(one.id for one in wave) for wave in order_servers(servers)] == ["c", "b", "a", "xy"]


@pytest.mark.slow
@pytest.mark.parametrize("is_move", [False, True])
@pytest.mark.parametrize("stride", [7, pytest.param(1, marks=pytest.mark.extended)])
def test_killed_failover_is_finished_by_the_next(new_town: NewTown, stride: int, *, is_move: bool) -> None:
    for changes in count(0, stride):
        (town := new_town()).copy()
        if not is_move:
            town.lose_source()
        missing = NOTHING_LOST if is_move else count_missing_writes(town)
        approved = (plan := town.plan(is_move=is_move)).build_content("")
        with town.kill_after(changes) as outcome:
            town.fail_over(plan)

        if (rest := town.plan(is_move=is_move)).starts:
            assert not rest.needs_second_person or rest.build_content("") == approved
            town.fail_over(rest)

        town.assert_serves(town.west)
        assert town.count_lost_writes() == missing
        assert [len(town.west.rows[name]) for name in ("servers", "routers", "floatingips")] == [3, 3, 1]
        if not outcome.was_killed:
            break
    assert changes > 20
