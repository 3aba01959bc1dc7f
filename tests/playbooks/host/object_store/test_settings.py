"""Where the object store puts partitions, when it replicates them, and when one site writes alone."""

from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from inventories.derive import derive_inventory
from playbooks.host.object_store.schedule import FULL_PASS_SECONDS, Schedule
from playbooks.host.object_store.settings import Server, Settings, assignment
from playbooks.host.object_store.takeover import is_takeover
from tests.inventories import clouds


def holders(*counts: int) -> list[list[Server]]:
    """Return the servers of each partition for a placement."""
    own = derive_inventory(
        clouds.hosts(files=clouds.service("object-store", *counts), citizen_db=clouds.service("postgresql", 1, 1, 0))
    ).variables["files-far-1"]
    servers = [Server(**one) for one in own["object_store_servers"]]
    return [[servers[index] for index in column] for column in zip(*assignment(servers), strict=True)]


@pytest.mark.parametrize(
    ("counts", "copies", "sites"),
    [((1, 1, 1), 3, 3), ((3, 2, 1), 3, 3), ((2, 0, 1), 2, 2), ((0, 0, 1), 1, 1), ((0, 0, 4), 3, 1)],
)
def test_every_partition_is_at_every_site(counts: tuple[int, ...], copies: int, sites: int) -> None:
    """No server has two copies, and every server has a share."""
    partitions = holders(*counts)

    assert {(len(row), len(set(row)), len({one.site for one in row})) for row in partitions} == {
        (copies, copies, sites)
    }
    assert len({one.loopback for row in partitions for one in row}) == sum(counts)


def test_new_server_takes_only_its_own_share() -> None:
    """Nothing moves between the servers that were there."""
    pairs = zip(holders(2, 2, 2), holders(3, 2, 2), strict=True)
    moved = Counter(name for old, new in pairs for name in {one.name for one in new} - {one.name for one in old})

    assert list(moved) == ["files-east-3"]
    assert 60 < moved["files-east-3"] < 110


def settings_of(host: str, counts: tuple[int, ...] = (1, 1, 1), **services: Any) -> Settings:
    """Return the settings that the inventory gives a server."""
    own = derive_inventory(clouds.hosts(files=clouds.service("object-store", *counts), **services)).variables[host]
    servers = tuple(Server(**one) for one in own["object_store_servers"])
    databases = {one["name"]: one["tunnel"] for one in own.get("object_store_databases", ())}
    return Settings(host, servers, {}, "", 5, databases, alone=False)


@pytest.mark.parametrize(
    ("host", "counts", "unreachable", "promoted", "expected"),
    [
        ("far", (1, 1, 1), "east-1 west-1", True, True),
        ("far", (1, 1, 1), "east-1 west-1", False, False),
        ("far", (1, 1, 1), "east-1 west-1", None, False),
        ("far", (1, 1, 1), "east-1", True, False),
        ("far", (2, 1, 2), "east-1 east-2 west-1", True, True),
        ("far", (2, 1, 2), "east-1 east-2", True, False),
        ("far", (1, 0, 1), "east-1", True, False),
        ("east", (1, 1, 1), "west-1 far-1", True, False),
    ],
)
def test_only_a_promoted_dr_site_without_quorum_writes_alone(
    host: str, counts: tuple[int, ...], unreachable: str, *, promoted: bool | None, expected: bool
) -> None:
    """Isolation, an unanswered query, a planned move with the city up and a primary in the city do not count."""
    settings = settings_of(f"files-{host}-1", counts, citizen_db=clouds.service("postgresql", 1, 0, 1))
    answers = {} if promoted is None else dict.fromkeys(("citizen-db-far-1", "citizen-db-east-1"), promoted)

    assert is_takeover(settings, [f"files-{name}" for name in unreachable.split()], answers) is expected


@pytest.mark.parametrize(("uses", "expected"), [(["citizen-db"], True), (["citizen-db", "other-db"], False)])
def test_takeover_needs_every_database_of_the_apps(uses: list[str], *, expected: bool) -> None:
    """While the city serves one of the store's apps, objects need two sites; unrelated databases have no say."""
    app = clouds.service("app", uses=["citizen-db", "files"])
    other = clouds.service("app", uses=[uses[-1], "files"])
    settings = settings_of("files-far-1", other_db=clouds.service("postgresql"), permits=app, licences=other)
    promoted = {"citizen-db-far-1": True, "other-db-far-1": False}

    assert is_takeover(settings, ["files-east-1", "files-west-1"], promoted) is expected


def test_schedule_replicates_only_when_there_is_a_reason(tmp_path: Path) -> None:
    """The start, a write, a restarted peer and the periodic pass are reasons; idleness is none."""
    passes: list[set[int]] = []
    schedule = Schedule(tmp_path, lambda due: not passes.append(due))
    for name in ("1", "2"):
        (tmp_path / name).mkdir()
    schedule.run({"b": 1.0}, 0)
    schedule.run({"b": 1.0}, 1)
    (tmp_path / "2" / "hashes.invalid").touch()
    schedule.run({"b": 1.0}, 2)
    assert schedule.in_sync({"b": 1.0})
    assert not schedule.in_sync({"b": 2.0})
    schedule.run({"b": 2.0}, 3)
    schedule.run({"b": 2.0}, 3 + FULL_PASS_SECONDS)

    assert passes == [{1, 2}, {2}, {1, 2}, {1, 2}]


@pytest.mark.parametrize(("started", "tries"), [(1.0, 2), (None, 1)])
def test_failed_pass_is_repeated_unless_a_peer_is_away(tmp_path: Path, started: float | None, tries: int) -> None:
    """In neither case is the server in sync."""
    passes: list[set[int]] = []
    schedule = Schedule(tmp_path, lambda due: bool(passes.append(due)))
    (tmp_path / "1").mkdir()
    for now in (0, 1):
        schedule.run({"b": started}, now)

    assert len(passes) == tries
    assert not schedule.in_sync({"b": started})
