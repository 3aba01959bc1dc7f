"""Tests that round-trip times follow the declared links, and cross other sites only over transit links."""

from typing import Any

import pytest

from govcloud.errors import InputInvalid
from tests.inventories import clouds
from tests.stacks import small
from topology.derived.distances import longest_round_trip, round_trips

link = clouds.link


def compute_round_trips(*links: dict[str, Any]) -> dict[str, float]:
    """Return the round-trip time in milliseconds for each pair of sites."""
    data = clouds.topology()
    data["links"] = list(links)
    return {"-".join(sorted(pair)): ms for pair, ms in round_trips(small.cloud(data)).items()}


def test_round_trip_over_parallel_links_uses_the_fastest() -> None:
    """The round trip is twice the lowest latency."""
    assert compute_round_trips(link("east", "west", 2), link("east", "west", 1)) == {"east-west": 2}


def test_round_trip_through_a_third_site_needs_transit_on_both_links() -> None:
    """A link without transit carries only the traffic of its own two sites."""
    without_transit = compute_round_trips(link("east", "far", 5, transit=True), link("far", "west", 6))
    with_transit = compute_round_trips(link("east", "far", 5, transit=True), link("far", "west", 6, transit=True))

    assert "east-west" not in without_transit
    assert with_transit["east-west"] == 22


def test_round_trip_uses_a_faster_indirect_route() -> None:
    """The route with the lowest latency is chosen."""
    links = [link("east", "west", 40), link("east", "far", 5, transit=True), link("far", "west", 6, transit=True)]

    assert compute_round_trips(*links)["east-west"] == 22


def test_longest_round_trip_without_a_link_is_refused() -> None:
    """Members that cannot reach each other cannot form a cluster."""
    data = clouds.topology()
    data["links"] = []

    with pytest.raises(InputInvalid, match=r"east.*far") as caught:
        longest_round_trip(small.cloud(data), ["east", "far"], "services.quorum")
    assert caught.value.code == "sites-not-linked"


def test_longest_round_trip_within_one_site_is_zero() -> None:
    """Members at the same site need no link."""
    assert longest_round_trip(small.cloud(), ["east", "east"], "services.quorum") == 0
