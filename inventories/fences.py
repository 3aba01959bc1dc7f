"""The nftables rules with which a host fences a failed site. They are installed on every host in advance."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from ipaddress import IPv4Network, collapse_addresses

from inventories.hosts import Register

Networks = Mapping[str, Sequence[IPv4Network]]
"""The networks of each site."""
MARK = "govcloud_fence_"
FIRST = -310
"""Runs before every other filter, so that a fence does not depend on the host's other firewall rules."""
RULES = """\
add table inet {table}
delete table inet {table}
table inet {table} {{
  chain input {{ type filter hook input priority {first}; policy accept;
    tcp dport 22 accept
    ip saddr {networks} drop
  }}
  chain output {{ type filter hook output priority {first}; policy accept;
    tcp sport 22 accept
    meta nfproto ipv4 ip daddr {networks} ip protocol tcp reject with tcp reset
    ip daddr {networks} drop
  }}
}}
"""
"""SSH stays open, so that an operator at any site can lift the fence again."""


def networks_of(hosts: Register) -> dict[str, tuple[IPv4Network, ...]]:
    """Return the networks of each site, except edge zones whose addresses the topology does not specify."""
    cloud, addresses = hosts.cloud, hosts.addresses
    said = {site: [zone for zone in cloud.zones if addresses.given.get((zone, site), site)] for site in cloud.sites}
    return {
        site: tuple(collapse_addresses(addresses.site_block(zone, site) for zone in zones))
        for site, zones in said.items()
    }


def table_of(site: str) -> str:
    """Return the name of the nftables table that fences a site."""
    return MARK + site.replace("-", "_")


def rules_of(site: str, networks: Networks) -> str:
    """Return the idempotent `nft -f` script that fences a site."""
    refused = ", ".join(map(str, networks[site]))
    return RULES.format(table=table_of(site), first=FIRST, networks=f"{{ {refused} }}")
