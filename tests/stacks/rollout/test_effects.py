"""What a planned change does to whom: each row of the table, and what it leaves alone."""

from __future__ import annotations

import pytest

from stacks.engine.events import Change, Op
from stacks.engine.openstack.types import server_update
from stacks.inputs import DepartmentInputs
from stacks.rollout import ports
from stacks.rollout.effects import (
    FLAVOR,
    INSTANCE,
    ROWS,
    STOPPING,
    VOLUME,
    Effect,
    Judged,
    Size,
    Touched,
    disks_of,
    sizes,
    touched,
)
from tests.stacks import small
from topology.assess.touched import Pause

HARMLESS = {"name", "metadata", "securityGroups", "adminPass", "tags"}
UNKNOWN = Size()
PORT = "openstack:networking/port:Port"


def urn(type_: str, name: str, site: str = "east") -> str:
    return f"urn:pulumi:smallcity.{site}.data::govcloud::{type_}::{name}"


def change(type_: str, name: str, *keys: str, op: Op = Op.UPDATE, site: str = "east") -> Change:
    return Change(op, urn(type_, name, site), type_, "1", keys)


def judged(*changes: Change, site: str = "east", was: Size = UNKNOWN, disk_gb: int = 10) -> Judged:
    """Return the department of the small city with these changes; all its servers had one size."""
    (shard,) = (shard for shard in small.shards() if shard.stack == f"smallcity.{site}.data")
    assert isinstance(shard.typed, DepartmentInputs)
    names = [server.name for one in shard.typed.sets for server in one.servers]
    disks = {one.flavor: disk_gb for one in shard.typed.sets}
    return Judged(shard.stack, site, changes, shard.typed.sets, dict.fromkeys(names, was), disks)


def found(*stacks: Judged) -> list[Touched]:
    return list(touched(stacks, lambda _: Pause(5.0)))


@pytest.mark.parametrize(
    ("made", "was", "effect"),
    [
        (change(INSTANCE, "citizen-db-east-1", "flavorId"), Size(10), Effect.RESIZES),
        (change(INSTANCE, "citizen-db-east-1", "flavorId"), Size(11), Effect.REFUSED),
        (change(INSTANCE, "citizen-db-east-1", "flavorId"), Size(0), Effect.RESIZES),
        (change(INSTANCE, "citizen-db-east-1", "powerState"), Size(10), Effect.RESTARTS),
        (change(INSTANCE, "citizen-db-east-1", "networks", op=Op.REPLACE), Size(10), Effect.REPLACES),
        (change(VOLUME, "citizen-db-east-1", "size"), Size(10, 51), Effect.REFUSED),
        (change(VOLUME, "citizen-db-east-1", "size"), Size(10, 49), None),
        (change(INSTANCE, "citizen-db-east-1", "metadata"), Size(10), None),
        (change(INSTANCE, "citizen-db-east-1", op=Op.CREATE), Size(), None),
        (change(PORT, "citizen-db-east-1", "securityGroupIds"), Size(10), None),
    ],
)
def test_change_does_to_a_server_what_its_row_says(made: Change, was: Size, effect: Effect | None) -> None:
    """What grows, is renamed or is new stops nobody."""
    assert [one.row.effect for one in found(judged(made, was=was))] == ([effect] if effect else [])


def test_servers_of_one_service_are_told_together_over_all_sites() -> None:
    """With the pause of their database; those of an application have none."""
    east = judged(
        change(INSTANCE, "citizen-db-east-1", "flavorId"), change(INSTANCE, "data-portal-2", "flavorId"), was=Size(10)
    )
    west = judged(change(INSTANCE, "citizen-db-west-1", "flavorId", site="west"), site="west", was=Size(10))
    database, portal = found(east, west)

    assert [server.name for server in database.servers] == ["citizen-db-east-1", "citizen-db-west-1"]
    assert (database.owner, database.service, database.pause) == ("citizen-db", "citizen-db", Pause(5.0))
    assert (portal.owner, portal.service, portal.pause) == ("data-portal", "", None)
    assert database.document()["servers"] == ["citizen-db-east-1", "citizen-db-west-1"]


def test_every_change_of_a_server_in_place_is_judged() -> None:
    """A step that the provider learns must be called harmless or have a row; the program never changes an image."""
    known = {row.property for row in ROWS if row.type == INSTANCE}
    steps = {name for names in server_update._STEPS for name in names}

    assert steps - known - HARMLESS == {"flavorName", "imageId", "imageName"}
    assert {row.effect for row in ROWS} | {effect for _, effect, _ in ports.EFFECTS.values()} == set(Effect)
    assert STOPPING - set(Effect) == set()


def test_sizes_are_read_from_what_a_stack_holds() -> None:
    """The disk is that of the flavor; one that nobody knows any more is 0."""
    held = [
        {"urn": urn(INSTANCE, "a"), "type": INSTANCE, "inputs": {"flavorId": "f1"}},
        {"urn": urn(VOLUME, "a"), "type": VOLUME, "inputs": {"size": 20}},
        {"urn": urn(INSTANCE, "b"), "type": INSTANCE, "inputs": {"flavorId": "gone"}},
    ]
    flavors = disks_of([{"urn": urn(FLAVOR, "x"), "type": FLAVOR, "id": "f1", "inputs": {"disk": 40}}, held[0]])

    assert flavors == {"f1": 40}
    assert sizes(held, flavors) == {"a": Size(40, 20), "b": Size(0, 0)}
