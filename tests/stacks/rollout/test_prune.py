"""Additions are removed only at a site whose own objects are all known."""

from __future__ import annotations

from types import SimpleNamespace as Fake

import pytest

from stacks.rollout import prune
from stacks.rollout.records import BuildResult
from stacks.rollout.site_inventory import SiteResource


@pytest.mark.parametrize(
    ("results", "removed"),
    [
        ({"roads": BuildResult.DONE}, True),
        ({"roads": BuildResult.DONE, "gone": BuildResult.IN_PROGRESS}, True),
        ({"roads": BuildResult.IN_PROGRESS}, False),
        ({"other": BuildResult.DONE}, False),
    ],
)
def test_port_goes_unless_a_declared_stack_is_unfinished(results, removed, monkeypatch):
    """A department whose removal that very port has blocked does not keep it."""
    records = {name: Fake(stack=name, result=result) for name, result in results.items()}
    monkeypatch.setattr(prune, "known_stacks", lambda _: records)
    monkeypatch.setattr(prune, "managed_ids", lambda *_: frozenset({"network"}))
    cloud, shards = Fake(name="town", accepted_drift=()), [Fake(site="west", stack="roads")]
    workspace = Fake(home=None, cloud=cloud, shards=shards, sites=("west",), entries=dict.fromkeys)
    world = Fake(things=[SiteResource("port", "7", "left", "roads", "network", remove=list)])
    backends = Fake(worlds=lambda sites, _: dict.fromkeys(sites, world))

    assert [row.id for row, _ in prune._find_removable(workspace, backends, lambda _: None)] == ["7"] * removed
