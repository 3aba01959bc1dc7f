"""Additions are removed only at a site whose own objects are all known."""

from __future__ import annotations

from types import SimpleNamespace as Fake

import pytest

from stacks.rollout import prune
from stacks.rollout.records import Result
from stacks.rollout.world import Thing


@pytest.mark.parametrize(
    ("results", "removed"),
    [
        ({"roads": Result.DONE}, True),
        ({"roads": Result.DONE, "gone": Result.ACTING}, True),
        ({"roads": Result.ACTING}, False),
        ({"other": Result.DONE}, False),
    ],
)
def test_port_goes_unless_a_declared_stack_is_unfinished(results, removed, monkeypatch):
    """A department whose removal that very port has blocked does not keep it."""
    records = {name: Fake(stack=name, result=result) for name, result in results.items()}
    monkeypatch.setattr(prune, "known_stacks", lambda _: records)
    monkeypatch.setattr(prune, "held_ids", lambda *_: frozenset({"network"}))
    cloud, shards = Fake(name="town", accepted_drift=()), [Fake(site="west", stack="roads")]
    workspace = Fake(home=None, cloud=cloud, shards=shards, sites=("west",), entries=dict.fromkeys)
    world = Fake(things=[Thing("port", "7", "left", "roads", "network", remove=list)])
    backends = Fake(worlds=lambda sites, _: dict.fromkeys(sites, world))

    assert [row.id for row, _ in prune._removable(workspace, backends, lambda _: None)] == ["7"] * removed
