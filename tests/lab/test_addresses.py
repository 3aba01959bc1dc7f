"""Allocating address slots, link subnets and site indices for labs."""

from ipaddress import IPv4Network

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lab.addresses import (
    BENCHMARK_RANGE,
    SITES_PER_LAB,
    SLOT_COUNT,
    MachineRoute,
    choose_slot,
    edge_link,
    find_address_conflicts,
    management_block,
    number_sites,
    operator_link,
    seat_link,
    site_link,
    slot_network,
)
from tests.lab.conftest import read_city

MANAGEMENT = IPv4Network("10.250.0.0/16")


def test_slots_cover_the_range_without_overlap() -> None:
    """Every slot is a /24 of its own inside the benchmarking range."""
    networks = [slot_network(slot) for slot in range(SLOT_COUNT)]

    assert len(set(networks)) == SLOT_COUNT
    assert all(network.subnet_of(BENCHMARK_RANGE) for network in networks)


def test_link_subnets_of_a_slot_never_overlap() -> None:
    """The links of the largest possible cloud fit into the lab's two blocks."""
    block, slot = management_block(MANAGEMENT, 7), slot_network(7)
    lines = [(make(7, index), slot) for make in (site_link, edge_link) for index in range(SITES_PER_LAB)]
    lines += [(make(MANAGEMENT, 7, n), block) for make in (operator_link, seat_link) for n in range(SITES_PER_LAB)]

    assert len({line.inside.network for line, _ in lines}) == 4 * SITES_PER_LAB
    assert all(line.outside.network == line.inside.network for line, _ in lines)
    assert all(line.inside.network.subnet_of(within) for line, within in lines)


def test_management_blocks_wrap_around_in_a_small_range() -> None:
    """In a range that fits two labs, the third gets the block of the first."""
    narrow = IPv4Network("10.9.9.0/25")

    assert management_block(narrow, 0) == management_block(narrow, 2) != management_block(narrow, 1)
    assert management_block(narrow, 511).subnet_of(narrow)


def test_slot_moves_when_its_management_block_is_taken() -> None:
    """A foreign route inside the block moves the lab; a default route does not."""
    own, whole = management_block(MANAGEMENT, 3), IPv4Network("10.0.0.0/8")

    assert choose_slot("city", MANAGEMENT, [whole], wanted=3) == 3
    assert choose_slot("city", MANAGEMENT, [IPv4Network((own.network_address, 30))], wanted=3) != 3


def test_previous_slot_is_kept_when_free() -> None:
    """A lab keeps the slot it had."""
    assert choose_slot("city", MANAGEMENT, [], wanted=3) == 3


def test_previous_slot_is_left_when_taken() -> None:
    """A wide route that covers the slot moves the lab to another."""
    chosen = choose_slot("city", MANAGEMENT, [IPv4Network("198.18.0.0/16")], wanted=3)

    assert chosen is not None
    assert not slot_network(chosen).overlaps(IPv4Network("198.18.0.0/16"))


def test_no_slot_is_chosen_when_all_are_taken() -> None:
    """No slot outside the range is used."""
    assert choose_slot("city", MANAGEMENT, [IPv4Network("198.18.0.0/15")]) is None


def test_same_name_gets_the_same_slot() -> None:
    """The first choice depends on the name alone."""
    assert choose_slot("quanzhou", MANAGEMENT, []) == choose_slot("quanzhou", MANAGEMENT, [])


@pytest.mark.parametrize(
    ("network", "near", "collides"),
    [
        ("10.80.3.0/24", True, True),
        ("10.80.3.0/24", False, True),
        ("10.0.0.0/8", True, True),
        ("10.0.0.0/8", False, False),
        ("10.250.0.0/16", True, True),
        ("10.250.9.0/30", True, False),
        ("192.168.1.0/24", True, False),
    ],
)
def test_machine_routes_that_overlap_a_zone_collide(*, network: str, near: bool, collides: bool) -> None:
    """A wider route through a gateway and a link inside the management range do not collide."""
    route = MachineRoute(IPv4Network(network), "eth9", near)

    assert bool(find_address_conflicts(read_city(), [route])) == collides


@given(st.lists(st.sampled_from("abcdefgh"), unique=True), st.lists(st.sampled_from("abcdefgh"), unique=True))
def test_site_indices_are_stable_and_unique(before: list[str], after: list[str]) -> None:
    """Existing sites keep their index when others are added or removed."""
    first = number_sites(before, {})
    second = number_sites(after, first)

    assert len(set(second.values())) == len(after)
    assert all(second[name] == first[name] for name in after if name in first)


def test_a_successor_does_not_take_the_index_of_a_site_that_still_has_interfaces() -> None:
    assert number_sites(["harbour", "south"], {"north": 0, "south": 1}) == {"harbour": 2, "south": 1}
