"""Tests of VLAN ids derived from the hash of a name."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from stacks.edges import FIRST_VLAN, LAST_VLAN, edge_vlans
from topology.addressing.server_slots import find_free_slot

names = st.from_regex(r"[a-z][a-z0-9-]{0,20}", fullmatch=True)


@pytest.mark.slow
@given(cloud=names, zones=st.lists(names, unique=True, max_size=8))
def test_edge_vlans_are_unique_and_in_range(cloud: str, zones: list[str]) -> None:
    """Every edge zone has its own VLAN within the allowed range."""
    vlans = edge_vlans(cloud, zones)

    assert list(vlans) == zones
    assert len(set(vlans.values())) == len(zones)
    assert all(FIRST_VLAN <= vlan <= LAST_VLAN for vlan in vlans.values())


def test_edge_vlans_of_two_clouds_differ() -> None:
    """The id depends on the cloud's name and must stay the same across releases."""
    assert edge_vlans("quanzhou", ["edge"]) == {"edge": 1819}
    assert edge_vlans("xiamen", ["edge"]) != edge_vlans("quanzhou", ["edge"])


def test_appended_zone_keeps_existing_vlans() -> None:
    """The VLAN of a network in use cannot be changed."""
    assert edge_vlans("quanzhou", ["edge", "second"])["edge"] == edge_vlans("quanzhou", ["edge"])["edge"]


def test_taken_slot_yields_the_next_and_wraps() -> None:
    """The last slot is followed by the first."""
    start = find_free_slot("a", 10, ())

    assert find_free_slot("a", 10, {start}) == (start + 1) % 10
    assert find_free_slot("a", 10, set(range(10)) - {(start + 9) % 10}) == (start + 9) % 10
