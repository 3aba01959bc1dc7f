"""Tests of how planned changes affect running servers."""

import pytest

from stacks.engine.events import Op, ResourceChange
from stacks.engine.openstack.types.instance import _STEPS
from stacks.inputs import DepartmentInputs
from stacks.rollout import ports
from stacks.rollout.effects import (
    EFFECT_RULES,
    FLAVOR,
    INSTANCE,
    RESTARTING_EFFECTS,
    VOLUME,
    AffectedServers,
    ServerEffect,
    ServerSize,
    StackChanges,
    find_affected_servers,
    flavor_disk_sizes,
    server_sizes,
)
from tests.stacks import small
from topology.assess.server_changes import WritePause

HARMLESS = {"name", "metadata", "securityGroups", "adminPass", "tags"}
UNKNOWN = ServerSize()
PORT = "openstack:networking/port:Port"


def urn(type_: str, name: str, site: str = "east") -> str:
    return f"urn:pulumi:smallcity.{site}.data::govcloud::{type_}::{name}"


def change(type_: str, name: str, *keys: str, op: Op = Op.UPDATE, site: str = "east") -> ResourceChange:
    return ResourceChange(op, urn(type_, name, site), type_, "1", keys)


def stack_changes(
    *changes: ResourceChange, site: str = "east", was: ServerSize = UNKNOWN, disk_gb: int = 10
) -> StackChanges:
    """Return the data department's stack with these changes; all its servers had the size `was`."""
    (shard,) = (shard for shard in small.shards() if shard.stack == f"smallcity.{site}.data")
    assert isinstance(shard.typed, DepartmentInputs)
    names = [server.name for item in shard.typed.sets for server in item.servers]
    disks = {item.flavor: disk_gb for item in shard.typed.sets}
    return StackChanges(shard.stack, site, changes, shard.typed.sets, dict.fromkeys(names, was), disks)


def affected(*stacks: StackChanges) -> list[AffectedServers]:
    return list(find_affected_servers(stacks, lambda _: WritePause(5.0)))


@pytest.mark.parametrize(
    ("planned", "was", "effect"),
    [
        (change(INSTANCE, "citizen-db-east-1", "flavorId"), ServerSize(10), ServerEffect.RESIZES),
        (change(INSTANCE, "citizen-db-east-1", "flavorId"), ServerSize(11), ServerEffect.REFUSED),
        (change(INSTANCE, "citizen-db-east-1", "flavorId"), ServerSize(0), ServerEffect.RESIZES),
        (change(INSTANCE, "citizen-db-east-1", "powerState"), ServerSize(10), ServerEffect.RESTARTS),
        (change(INSTANCE, "citizen-db-east-1", "networks", op=Op.REPLACE), ServerSize(10), ServerEffect.REPLACES),
        (change(VOLUME, "citizen-db-east-1", "size"), ServerSize(10, 51), ServerEffect.REFUSED),
        (change(VOLUME, "citizen-db-east-1", "size"), ServerSize(10, 49), None),
        (change(INSTANCE, "citizen-db-east-1", "metadata"), ServerSize(10), None),
        (change(INSTANCE, "citizen-db-east-1", op=Op.CREATE), ServerSize(), None),
        (change(PORT, "citizen-db-east-1", "securityGroupIds"), ServerSize(10), None),
    ],
)
def test_change_has_the_effect_of_its_rule(
    planned: ResourceChange, was: ServerSize, effect: ServerEffect | None
) -> None:
    """Growing a volume, changing metadata and creating a server have no effect."""
    assert [item.rule.effect for item in affected(stack_changes(planned, was=was))] == ([effect] if effect else [])


def test_affected_servers_are_grouped_by_service_across_sites() -> None:
    """A database has a write pause, and an application has none."""
    east = stack_changes(
        change(INSTANCE, "citizen-db-east-1", "flavorId"),
        change(INSTANCE, "data-portal-2", "flavorId"),
        was=ServerSize(10),
    )
    west = stack_changes(
        change(INSTANCE, "citizen-db-west-1", "flavorId", site="west"), site="west", was=ServerSize(10)
    )
    database, portal = affected(east, west)

    assert [server.name for server in database.servers] == ["citizen-db-east-1", "citizen-db-west-1"]
    assert (database.owner, database.service, database.pause) == ("citizen-db", "citizen-db", WritePause(5.0))
    assert (portal.owner, portal.service, portal.pause) == ("data-portal", "", None)
    assert database.document()["servers"] == ["citizen-db-east-1", "citizen-db-west-1"]


def test_every_in_place_server_update_is_classified() -> None:
    """Each update step is harmless, has a rule, or is never used by the program."""
    known = {row.property for row in EFFECT_RULES if row.type == INSTANCE}
    steps = {name for names in _STEPS for name in names}

    assert steps - known - HARMLESS == {"flavorName", "imageId", "imageName"}
    assert {row.effect for row in EFFECT_RULES} | {effect for _, effect, _ in ports.EFFECTS.values()} == set(
        ServerEffect
    )
    assert RESTARTING_EFFECTS - set(ServerEffect) == set()


def test_server_sizes_are_read_from_the_state() -> None:
    """The disk size comes from the flavor and is 0 if the flavor is unknown."""
    resources = [
        {"urn": urn(INSTANCE, "a"), "type": INSTANCE, "inputs": {"flavorId": "f1"}},
        {"urn": urn(VOLUME, "a"), "type": VOLUME, "inputs": {"size": 20}},
        {"urn": urn(INSTANCE, "b"), "type": INSTANCE, "inputs": {"flavorId": "gone"}},
    ]
    flavors = flavor_disk_sizes(
        [{"urn": urn(FLAVOR, "x"), "type": FLAVOR, "id": "f1", "inputs": {"disk": 40}}, resources[0]]
    )

    assert flavors == {"f1": 40}
    assert server_sizes(resources, flavors) == {"a": ServerSize(40, 20), "b": ServerSize(0, 0)}


@pytest.mark.parametrize(("disk_gb", "rule"), [(10, "resize"), (20, "resize-without-root")])
def test_plan_says_that_a_root_volume_does_not_grow(disk_gb: int, rule: str) -> None:
    name, inputs = "citizen-db-east-1", {"flavorId": "f", "blockDevices": [{"volumeSize": 10}]}
    was = server_sizes([{"urn": urn(INSTANCE, name), "type": INSTANCE, "inputs": inputs}], {"f": 10})[name]

    (found,) = affected(stack_changes(change(INSTANCE, name, "flavorId"), was=was, disk_gb=disk_gb))

    assert (found.rule.id, found.rule.effect) == (rule, ServerEffect.RESIZES)
