"""Tests of the table of stateful resource types."""

from functools import cache

import pytest

from stacks.stateful import STATEFUL_TYPES, StatefulType, is_stateful
from tests.stacks import small
from tests.stacks.recorder import record


@cache
def built() -> frozenset[str]:
    """Return the types of a foundation and of a department that has everything."""
    shards = {shard.stack: shard for shard in small.shards()}
    base = shards["smallcity.east.foundation"].typed
    recordings = [record(shards[stack].typed, base) for stack in ("smallcity.east.foundation", "smallcity.east.data")]
    return frozenset(entry.type for recording in recordings for entry in recording.entries)


@pytest.mark.parametrize("row", STATEFUL_TYPES, ids=[row.type for row in STATEFUL_TYPES])
def test_every_stateful_type_is_built_by_the_program(row: StatefulType) -> None:
    """A misspelled type would protect nothing."""
    assert row.type in built()


@pytest.mark.parametrize("type_", ["openstack:networking/secGroupRule:SecGroupRule", "pulumi:providers:openstack", ""])
def test_other_types_are_not_stateful(type_: str) -> None:
    """Resources that a rerun re-creates need no permission to be deleted."""
    assert not is_stateful(type_)
