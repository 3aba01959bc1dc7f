"""Distinguishes internet addresses and host names from those inside a government network."""

import re
from ipaddress import IPv4Address, IPv4Network
from itertools import chain

from topology.derived.applications import list_applications
from topology.model import Cloud

GOVERNMENT_EXTRANET = IPv4Network("59.192.0.0/10")
"""The public addresses of the national e-government extranet (国家电子政务外网), which is not part of the internet."""
_RESERVED_DOMAINS = (
    "internal", "local", "localdomain", "lan", "corp", "home.arpa", "test", "example", "example.com", "example.net",
    "example.org",
)  # fmt: skip
"""Domains for private use or documentation, in which no internet service exists."""


def is_internet_range(network: IPv4Network) -> bool:
    return network.is_global and not network.subnet_of(GOVERNMENT_EXTRANET)


def is_loopback_host(host: str) -> bool:
    return bool(re.fullmatch(r"localhost(?:\.localdomain)?\.?|127(?:\.\d+){3}|0\.0\.0\.0", host.lower()))


def is_internet_host(cloud: Cloud, host: str) -> bool:
    """Return whether a host name or address is on the internet.

    Names are judged only if the cloud declares its `internal_domains`.
    """
    try:
        address = IPv4Address(host)
    except ValueError:
        name = host.lower().rstrip(".")
        if cloud.internal_domains is None or "." not in name:
            return False
        own = (one.spec.domain for one in list_applications(cloud) if one.spec.domain)
        return not any(f".{name}".endswith(f".{one}") for one in chain(_RESERVED_DOMAINS, cloud.internal_domains, own))
    ranges = (
        *(network for system in cloud.external_systems.values() for network in system.networks),
        *(network for zone in cloud.zones for network in cloud.ranges_of(zone)),
        *(network for site in cloud.sites for network in cloud.management_at(site)),
    )
    return is_internet_range(IPv4Network(address)) and not any(address in network for network in ranges)
