"""Tests of pruning unmanaged objects, which needs the complete state of the site."""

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
def test_port_is_pruned_unless_a_declared_stack_is_unfinished(results, removed, monkeypatch):
    """A removed department whose deletion the port blocked does not prevent it."""
    records = {name: Fake(stack=name, result=result) for name, result in results.items()}
    monkeypatch.setattr(prune, "known_stacks", lambda _: records)
    monkeypatch.setattr(prune, "managed_ids", lambda *_: frozenset({"network"}))
    cloud, shards = Fake(name="town", accepted_drift=()), [Fake(site="west", stack="roads")]
    workspace = Fake(home=None, cloud=cloud, shards=shards, sites=("west",), entries=dict.fromkeys)
    inventory = Fake(resources=[SiteResource("port", "7", "left", "roads", "network", remove=list)])
    backends = Fake(inventories=lambda sites, _: dict.fromkeys(sites, inventory))

    assert [row.id for row, _ in prune._find_removable(workspace, backends, lambda _: None)] == ["7"] * removed
