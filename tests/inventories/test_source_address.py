"""The check that this machine's source address is in a management network of the site."""

from ipaddress import IPv4Address
from typing import Any

import pytest

from inventories.source_address import SourceAddressCheck, check_source_address, find_source_address
from tests.inventories import clouds
from tests.stacks import small

INSIDE, OUTSIDE = IPv4Address("10.250.3.4"), IPv4Address("203.0.113.7")


def check_from(source: IPv4Address | None, **access: Any) -> SourceAddressCheck:
    """Check access to the site `east` from a machine with this source address."""
    data = clouds.topology()
    data["sites"]["east"]["access"] = access
    return check_source_address(*small.planned(data), "east", lambda _: source)


def test_source_in_the_management_network_is_allowed() -> None:
    """The cloud's management network applies if the site declares none."""
    assert check_from(INSIDE).is_allowed is True


def test_source_outside_the_management_network_is_rejected() -> None:
    """The reason has both the address and the network."""
    result = check_from(OUTSIDE)

    assert result.is_allowed is False
    assert "203.0.113.7" in result.reason.en
    assert "10.250.0.0/16" in result.reason.zh


def test_site_management_network_is_allowed_as_well() -> None:
    """The cloud's management network remains allowed."""
    assert check_from(OUTSIDE, management="203.0.113.0/24").is_allowed is True
    assert check_from(INSIDE, management="203.0.113.0/24").is_allowed is True
    assert check_from(IPv4Address("192.0.2.1"), management="203.0.113.0/24").is_allowed is False


def test_source_without_a_route_is_unknown() -> None:
    """No source address can be determined."""
    result = check_from(None)

    assert result.is_allowed is None
    assert "no route" in result.reason.en


def test_source_behind_a_jump_host_is_unknown() -> None:
    """Servers see the last jump host's address, which this machine does not know."""
    result = check_from(INSIDE, jump=["ops@a.example", "ops@b.example:2222"])

    assert result.is_allowed is None
    assert "b.example" in result.reason.en


def test_one_wrong_source_among_several_routes_is_rejected() -> None:
    """A multihomed machine must use an allowed address towards every subnet."""
    sources = iter([INSIDE, OUTSIDE, INSIDE, INSIDE, INSIDE, INSIDE])

    assert check_source_address(*small.planned(clouds.topology()), "east", lambda _: next(sources)).is_allowed is False


def test_site_with_floating_ips_is_checked_towards_its_external_subnet() -> None:
    """SSH connects to the floating addresses."""
    data = clouds.topology()
    data["sites"]["east"]["access"] = {"floating": True}
    cloud, addresses = small.planned(data)
    destinations: list[IPv4Address] = []
    check_source_address(cloud, addresses, "east", destinations.append)

    assert destinations
    assert all(address in addresses.edge_subnet("east") for address in destinations)


def test_source_towards_floating_ips_of_an_unknown_range_is_unknown() -> None:
    """An existing external network can be named without its CIDR."""
    data = clouds.topology()
    data["sites"]["east"] |= {"access": {"floating": True}, "external": {"edge": {"network": "public"}}}

    assert check_source_address(*small.planned(data), "east", lambda _: INSIDE).is_allowed is None


@pytest.mark.parametrize("source", ["127.0.0.1"])
def test_source_address_towards_loopback_is_loopback(source: str) -> None:
    """The kernel's routing table is queried without sending a packet."""
    assert find_source_address(IPv4Address(source)) == IPv4Address(source)
