"""Tests of ownership marks, which every object that supports one gets by an in-place update."""

from typing import Any

import pytest

from stacks.engine.openstack.provider import check_resource_inputs, diff_inputs
from stacks.engine.openstack.types import KINDS
from stacks.marks import MARK_LOCATIONS
from stacks.names import owner_mark
from stacks.rollout.owners import parse_owner
from tests.stacks import small
from tests.stacks.engine.openstack.reference import FORCES_NEW
from tests.stacks.recorder import Entry, record

SHARDS = {shard.stack: shard for shard in small.shards()}
STACKS = ("smallcity.east.foundation", "smallcity.east.data")
FIELDS = {f"openstack:{row.type}": row.field for row in MARK_LOCATIONS}


def entries(stack: str) -> list[Entry]:
    return record(SHARDS[stack].typed, SHARDS[STACKS[0]].typed).openstack()


def mark_of(entry: Entry) -> str:
    """Return the ownership mark in an object's inputs."""
    field = FIELDS[entry.type]
    value = entry.inputs[field] if field else ""
    return str(value["govcloud"] if isinstance(value, dict) else value)


def unmarked(entry: Entry) -> dict[str, Any]:
    """Return an object's inputs without the ownership mark."""
    field = FIELDS[entry.type]
    kept = {key: value for key, value in entry.inputs.items() if key != field}
    if field == "metadata":
        kept[field] = {key: value for key, value in entry.inputs[field].items() if key != "govcloud"}
    return kept


def test_mark_table_covers_every_resource_type() -> None:
    """Each type has a mark field or a reason for having none."""
    made = {entry.type for stack in STACKS for entry in entries(stack)}

    assert made == set(FIELDS)
    assert [row.type for row in MARK_LOCATIONS if not (row.field or row.reason)] == []


@pytest.mark.parametrize("stack", STACKS)
def test_program_marks_every_object_that_supports_it(stack: str) -> None:
    """The owner of each object is visible at the site."""
    owners = {(entry.type, entry.name): parse_owner(mark_of(entry)) for entry in entries(stack)}

    assert owners == {(type_, name): stack if FIELDS[type_] else "" for type_, name in owners}


@pytest.mark.parametrize("stack", STACKS)
def test_adding_marks_replaces_nothing(stack: str) -> None:
    """A cloud built without marks gets them by updates, with either engine."""
    for entry in entries(stack):
        kind, field = KINDS[entry.type], FIELDS[entry.type]
        old, new = (check_resource_inputs(kind, inputs, None, "urn::x") for inputs in (unmarked(entry), entry.inputs))
        found = diff_inputs(kind, old, new, {})

        assert (found.changed, found.replace) == ((field,) if field else (), ())
        assert field not in FORCES_NEW[entry.type].split()


def test_description_of_a_rule_would_replace_it() -> None:
    """Neutron cannot update rules, so they carry no mark."""
    kind = KINDS["openstack:networking/secGroupRule:SecGroupRule"]

    assert diff_inputs(kind, {}, {"description": owner_mark(STACKS[0])}, {}).replace == ("description",)
