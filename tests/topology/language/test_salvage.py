"""Tests of building a partial cloud by dropping invalid entries."""

import copy

import yaml

from tests.topology.town import TOWN
from topology.language.schema_errors import salvage_cloud


def test_salvage_drops_only_the_invalid_entries() -> None:
    """The department of an invalid application is kept, and the input is not modified."""
    data = yaml.safe_load(TOWN)
    data["departments"]["health"]["applications"]["portal"]["count"] = "two"
    data["links"].append(5)
    before = copy.deepcopy(data)

    cloud = salvage_cloud(data, [("departments", "health", "applications", "portal", "count"), ("links", 1)])

    assert cloud is not None
    assert list(cloud.departments) == ["health", "schools"]
    assert cloud.departments["health"].applications == {}
    assert len(cloud.links) == 1
    assert data == before


def test_salvage_of_several_list_items_keeps_the_valid_ones() -> None:
    """Indexes are sorted as numbers, so dropping item 2 does not shift item 10."""
    data = yaml.safe_load(TOWN)
    good = data["links"][0]
    data["links"] = [dict(good, carrier=f"c{i}") if i not in {2, 10} else i for i in range(12)]

    cloud = salvage_cloud(data, [("links", 2), ("links", 10)])

    assert cloud is not None
    assert [link.carrier for link in cloud.links] == [f"c{i}" for i in range(12) if i not in {2, 10}]


def test_salvage_without_required_keys_returns_none() -> None:
    """Without a name or sites there is no cloud."""
    assert salvage_cloud({"sites": 5}, [("sites",), ("cloud",)]) is None
