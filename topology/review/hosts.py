"""Distinguishes internet addresses and host names from those inside a government network."""

from __future__ import annotations

import re
from ipaddress import IPv4Address, IPv4Network

from topology.model import Cloud

GOVERNMENT_EXTRANET = IPv4Network("59.192.0.0/10")
"""The public addresses of the national e-government extranet (国家电子政务外网), which is not part of the internet."""
_PUBLIC_NAME = re.compile(r"\.(?:com|net|org|io|cn|edu|gov|co|dev|app|me|cc|info|ai|sh|site|xyz|top|hk|tw|jp|de|uk)$")
_INTERNAL_NAME = re.compile(r"(?:^|\.)(?:gov\.cn|cegn\.cn|example\.\w+)$|(?:^|[.-])(?:internal|intranet|intra|corp)\.")


def is_internet_range(network: IPv4Network) -> bool:
    return network.is_global and not network.subnet_of(GOVERNMENT_EXTRANET)


def is_loopback_host(host: str) -> bool:
    return bool(re.fullmatch(r"localhost(?:\.localdomain)?\.?|127(?:\.\d+){3}|0\.0\.0\.0", host.lower()))


def is_internet_host(cloud: Cloud, host: str) -> bool:
    """Return whether a host name or address is on the internet.

    Government domains, and domains named after the cloud or one of its cities, are assumed to resolve internally.
    """
    try:
        address = IPv4Address(host)
    except ValueError:
        name = host.lower().rstrip(".")
        own = {cloud.name, *(site.city for site in cloud.sites.values())}
        is_own = _INTERNAL_NAME.search(name) or not own.isdisjoint(name.split(".")[-2:-1])
        return bool(_PUBLIC_NAME.search(name)) and not is_own
    ranges = (
        *(network for zone in cloud.zones for network in cloud.ranges_of(zone)),
        *(network for site in cloud.sites for network in cloud.management_at(site)),
    )
    return is_internet_range(IPv4Network(address)) and not any(address in network for network in ranges)
