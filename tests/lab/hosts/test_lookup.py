"""Finding hosts in the folders of a lab."""

from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

import pytest

from govcloud.errors import WrongUsage
from lab.hosts.lookup import find_machine, list_machines, read_host_statuses
from lab.hosts.machine import LabMachine
from tests.lab.hosts.test_spec import SPEC

EAST = "0a0b0c0d-1111-2222-3333-000000000001"
WEST = "0a0b0c0d-1111-2222-3333-000000000002"
TWIN = "0a0b0c0d-1111-2222-3333-000000000003"


class Room(NamedTuple):
    """A site, as far as the roster needs it."""

    name: str
    namespace: str
    folder: Path


@pytest.fixture
def sites(tmp_path: Path) -> list[Room]:
    """Two sites: db-1 is in the east only, web in both; a folder without a spec is being made."""
    rooms = [Room(name, f"gc.nowhere.{name}", tmp_path / name) for name in ("east", "west")]
    for room, uuid, name in ((0, EAST, "db-1"), (0, TWIN, "web"), (1, WEST, "web")):
        machine = LabMachine(rooms[room].namespace, rooms[room].folder / "hosts" / uuid)
        machine.save(replace(SPEC, uuid=uuid, name=name))
    (rooms[0].folder / "hosts" / "unfinished").mkdir()
    return rooms


def test_host_is_found_by_name_site_and_id(sites: list[Room]) -> None:
    """A host is found by its name, by site/name, and by its server ID."""
    assert find_machine(sites, "db-1").uuid == EAST
    assert find_machine(sites, "west/web").uuid == WEST
    assert find_machine(sites, TWIN).uuid == TWIN


def test_unknown_host_name_lists_the_hosts(sites: list[Room]) -> None:
    """The error lists the valid names."""
    with pytest.raises(WrongUsage) as refused:
        find_machine(sites, "db-2")

    assert "east/db-1, east/web, west/web" in refused.value.fix.en


def test_ambiguous_host_name_is_refused(sites: list[Room]) -> None:
    """The error lists both candidates."""
    with pytest.raises(WrongUsage) as refused:
        find_machine(sites, "web")
    assert refused.value.code == "lab-host-ambiguous"

    assert "east/web, west/web" in refused.value.fix.en


def test_hosts_are_listed_by_name_without_incomplete_ones(sites: list[Room]) -> None:
    """A directory without a spec file is not a host."""
    rows = read_host_statuses("east", list_machines(sites[0].namespace, sites[0].folder))

    assert [(row.name, row.running, row.address) for row in rows] == [
        ("db-1", False, "10.64.0.70"),
        ("web", False, "10.64.0.70"),
    ]
