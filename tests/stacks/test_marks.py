"""Tests of the marks of ownership: on every object that can carry one, and put on in place."""

from __future__ import annotations

from typing import Any

import pytest

from stacks.engine.openstack.check import check_resource_inputs
from stacks.engine.openstack.diff import diff_inputs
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


def told(entry: Entry) -> str:
    """Return what an object says of itself in the field of its type."""
    field = FIELDS[entry.type]
    value = entry.inputs[field] if field else ""
    return str(value["govcloud"] if isinstance(value, dict) else value)


def unmarked(entry: Entry) -> dict[str, Any]:
    """Return what the program asked for before there were marks."""
    field = FIELDS[entry.type]
    kept = {key: value for key, value in entry.inputs.items() if key != field}
    if field == "metadata":
        kept[field] = {key: value for key, value in entry.inputs[field].items() if key != "govcloud"}
    return kept


def test_marks_table_names_every_type_that_programs_make() -> None:
    """A type that is new in the programs needs a row: a mark, or by what its objects are told instead."""
    made = {entry.type for stack in STACKS for entry in entries(stack)}

    assert made == set(FIELDS)
    assert [row.type for row in MARK_LOCATIONS if not (row.field or row.reason)] == []


@pytest.mark.parametrize("stack", STACKS)
def test_program_marks_all_that_can_carry_a_mark(stack: str) -> None:
    """Whoever looks at a site sees the owner of each object."""
    owners = {(entry.type, entry.name): parse_owner(told(entry)) for entry in entries(stack)}

    assert owners == {(type_, name): stack if FIELDS[type_] else "" for type_, name in owners}


@pytest.mark.parametrize("stack", STACKS)
def test_marks_are_put_on_what_exists_without_replacing_it(stack: str) -> None:
    """A city that was built before there were marks gets them by updates, under either engine."""
    for entry in entries(stack):
        kind, field = KINDS[entry.type], FIELDS[entry.type]
        old, new = (check_resource_inputs(kind, inputs, None, "urn::x") for inputs in (unmarked(entry), entry.inputs))
        found = diff_inputs(kind, old, new, {})

        assert (found.changed, found.replace) == ((field,) if field else (), ())
        assert field not in FORCES_NEW[entry.type].split()


def test_description_of_a_rule_would_replace_it() -> None:
    """The control of the test above: Neutron has no update of rules, so they carry none."""
    kind = KINDS["openstack:networking/secGroupRule:SecGroupRule"]

    assert diff_inputs(kind, {}, {"description": owner_mark(STACKS[0])}, {}).replace == ("description",)
