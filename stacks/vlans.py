"""Derives VLAN ids from a hash of the zone name, so they are stable as zones change and differ between clouds."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from topology.addressing.server_slots import find_free_slot

FIRST_VLAN, LAST_VLAN = 100, 3900
"""The VLAN range that a site's physical network `public` must offer. Lower ids are often used by the site itself."""


def edge_vlans(cloud: str, zones: Iterable[str]) -> Mapping[str, int]:
    """Return the VLAN of each edge zone. Collisions between clouds on one OpenStack are rare, and are rejected."""
    taken: dict[int, str] = {}
    for zone in zones:
        taken[find_free_slot(f"{cloud}/{zone}", LAST_VLAN - FIRST_VLAN + 1, taken)] = zone
    return {zone: FIRST_VLAN + number for number, zone in taken.items()}
