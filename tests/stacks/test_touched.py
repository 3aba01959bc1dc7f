"""Tests that the server changes predicted by an assessment match what the program and provider do."""

from collections import Counter
from typing import Any

import pytest

from stacks.engine.openstack.types import KINDS
from tests.stacks import small
from tests.stacks.recorder import record
from topology.assess.server_changes import list_server_changes

INSTANCE, PORT = "openstack:compute/instance:Instance", "openstack:networking/port:Port"
VOLUME = "openstack:blockstorage/volume:Volume"
Program = dict[tuple[str, str], dict[str, Any]]
SITE = "east"
OWNERS = ("departments.data.", "services.citizen-db")
"""The topology paths whose servers the department's program creates."""


def changed(path: str, value: Any) -> dict[str, Any]:
    data = small.topology()
    *parents, last = path.split(".")
    at = data
    for part in parents:
        at = at[part]
    at[last] = value
    return data


def program(data: dict[str, Any]) -> Program:
    """Return the inputs of all that the department's program registers at a site."""
    shards = {shard.stack: shard for shard in small.shards(data)}
    own, foundation = shards[f"smallcity.{SITE}.data"], shards[f"smallcity.{SITE}.foundation"]
    return {(entry.type, entry.name): entry.inputs for entry in record(own.typed, foundation.typed).entries}


def actual_changes(before: Program, after: Program) -> Counter[str]:
    """Return the number of servers per kind of change, according to the provider's rules."""
    found: Counter[str] = Counter()
    for name in {name for type_, name in (*before, *after) if type_ == INSTANCE}:
        if (INSTANCE, name) not in before or (INSTANCE, name) not in after:
            found["make" if (INSTANCE, name) in after else "delete"] += 1
            continue
        changes = {type_: _changes(before[type_, name], after[type_, name]) for type_ in (INSTANCE, PORT)}
        is_replaced = any(KINDS[type_].by_name[key].force_new for type_, keys in changes.items() for key in keys)
        found["replace"] += is_replaced
        smaller = disk_of(before[INSTANCE, name]) > disk_of(after[INSTANCE, name])
        found["refuse-disk"] += not is_replaced and smaller
        found["resize"] += not is_replaced and not smaller and "flavorId" in changes[INSTANCE]
        old, new = (side.get((VOLUME, name), {}).get("size", 0) for side in (before, after))
        found["lose-volume"] += bool(old and not new)
        found["refuse-volume"] += bool(new and old > new)
    return +found


def disk_of(server: dict[str, Any]) -> int:
    """Return the GB of disk that the name of a server's flavor ends with."""
    return int(server["flavorId"].rpartition("-")[2].removesuffix("d"))


def _changes(old: dict[str, Any], new: dict[str, Any]) -> set[str]:
    return {key for key in (*old, *new) if old.get(key) != new.get(key)}


@pytest.mark.parametrize(
    ("path", "value", "acts"),
    [
        ("templates.web.flavor", {"vcpus": 4, "ram_gb": 4, "disk_gb": 40}, {"resize": 2}),
        ("templates.web.flavor", {"vcpus": 4, "ram_gb": 4, "disk_gb": 20}, {"refuse-disk": 2}),
        ("templates.web.zone", "private", {"replace": 2}),
        ("templates.web.count", 3, {"make": 1}),
        ("templates.web.count", 1, {"delete": 1}),
        ("templates.web.volume_gb", 0, {"lose-volume": 2}),
        ("templates.web.volume_gb", 10, {"refuse-volume": 2}),
        ("templates.web.volume_gb", 30, {}),
        ("templates.web.floating", False, {}),
        ("sites.east.availability_zone", "az2", {"replace": 3}),
        ("departments.data.title", {"en": "Data"}, {}),
    ],
)
def test_predicted_server_changes_match_the_program(path: str, value: Any, acts: dict[str, int]) -> None:
    """Each kind of change is checked by recording the program before and after."""
    data = changed(path, value)
    predicted: Counter[str] = Counter()
    for one in list_server_changes(small.cloud(), small.cloud(data)):
        predicted[one.act.id] += one.servers * (one.site == SITE and one.owner.startswith(OWNERS))

    assert actual_changes(program(small.topology()), program(data)) == acts
    assert +predicted == acts
