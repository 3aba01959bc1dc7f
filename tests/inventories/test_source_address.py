"""Servers let operators in from one network, and this machine may come from another."""

from __future__ import annotations

from ipaddress import IPv4Address
from typing import Any

import pytest

from inventories.source_address import SourceAddressCheck, check_source_address, find_source_address
from tests.inventories import clouds
from tests.stacks import small

INSIDE, OUTSIDE = IPv4Address("10.250.3.4"), IPv4Address("203.0.113.7")


def seen(own: IPv4Address | None, **access: Any) -> SourceAddressCheck:
    """Return how a machine stands towards the east, whose address there is `own`."""
    data = clouds.topology()
    data["sites"]["east"]["access"] = access
    return check_source_address(*small.planned(data), "east", lambda _: own)


def test_origin_in_the_management_network_is_inside() -> None:
    """The cloud's own network holds where a site names none."""
    assert seen(INSIDE).is_allowed is True


def test_origin_outside_the_management_network_names_both() -> None:
    """The message has what to compare."""
    found = seen(OUTSIDE)

    assert found.is_allowed is False
    assert "203.0.113.7" in found.reason.en
    assert "10.250.0.0/16" in found.reason.zh


def test_origin_at_a_site_with_a_network_of_its_own_is_judged_by_both() -> None:
    """Its servers let operators in from there beside the cloud's own network."""
    assert seen(OUTSIDE, management="203.0.113.0/24").is_allowed is True
    assert seen(INSIDE, management="203.0.113.0/24").is_allowed is True
    assert seen(IPv4Address("192.0.2.1"), management="203.0.113.0/24").is_allowed is False


def test_origin_without_a_route_is_not_known() -> None:
    """No route is no answer to the question, and the reason says so."""
    found = seen(None)

    assert found.is_allowed is None
    assert "no route" in found.reason.en


def test_origin_behind_a_jump_host_is_not_known() -> None:
    """Only the last jump host's address is seen, and this machine does not know it."""
    found = seen(INSIDE, jump=["ops@a.example", "ops@b.example:2222"])

    assert found.is_allowed is None
    assert "b.example" in found.reason.en


def test_origin_where_one_of_several_routes_is_wrong_is_outside() -> None:
    """A machine with two legs must come from the right one towards every subnet."""
    legs = iter([INSIDE, OUTSIDE, INSIDE, INSIDE, INSIDE, INSIDE])

    assert check_source_address(*small.planned(clouds.topology()), "east", lambda _: next(legs)).is_allowed is False


def test_origin_of_a_site_with_floating_addresses_looks_towards_those() -> None:
    """They are what is entered."""
    data = clouds.topology()
    data["sites"]["east"]["access"] = {"floating": True}
    cloud, addresses = small.planned(data)
    asked: list[IPv4Address] = []
    check_source_address(cloud, addresses, "east", asked.append)

    assert asked
    assert all(one in addresses.edge_subnet("east") for one in asked)


def test_origin_towards_floating_addresses_of_an_unknown_range_is_not_known() -> None:
    """A network that the site has may be named without its range."""
    data = clouds.topology()
    data["sites"]["east"] |= {"access": {"floating": True}, "external": {"edge": {"network": "public"}}}

    assert check_source_address(*small.planned(data), "east", lambda _: INSIDE).is_allowed is None


@pytest.mark.parametrize("own", ["127.0.0.1"])
def test_towards_this_machine_gives_its_own_address(own: str) -> None:
    """The kernel's table is asked, and nothing is sent."""
    assert find_source_address(IPv4Address(own)) == IPv4Address(own)
