"""The nftables rules with which a host fences a failed site. They are installed on every host in advance."""

from collections.abc import Iterable, Mapping, Sequence
from ipaddress import IPv4Network, collapse_addresses

from inventories.hosts import HostRegistry

SiteNetworks = Mapping[str, Sequence[IPv4Network]]
"""The networks of each site."""
FENCE_TABLE_PREFIX = "govcloud_fence_"
FENCE_PRIORITY = -310
"""The nftables priority of the chains that block a failed site's traffic.

They run before every other filter, so that fencing does not depend on the host's other firewall rules.
"""
FENCE_TEMPLATE = """\
add table inet {table}
delete table inet {table}
table inet {table} {{
{sets}  chain input {{ type filter hook input priority {first}; policy accept;
    tcp dport 22 accept
    ip saddr {networks} drop
  }}
  chain output {{ type filter hook output priority {first}; policy accept;
    tcp sport 22 accept
    meta nfproto ipv4 ip daddr {networks} ip protocol tcp reject with tcp reset
    ip daddr {networks} drop
  }}
  chain forward {{ type filter hook forward priority {first}; policy accept;
    ip saddr {networks} drop
    meta nfproto ipv4 ip daddr {networks} ip protocol tcp reject with tcp reset
    ip daddr {networks} drop
  }}
}}
"""
"""The nftables script that blocks a site's networks. SSH stays open, so that any operator can remove the block.

Forwarded packets are those of an application's containers.
"""


def site_networks(hosts: HostRegistry) -> dict[str, tuple[IPv4Network, ...]]:
    """Return the networks of each site, except edge zones whose addresses the topology does not specify."""
    cloud, addresses = hosts.cloud, hosts.addresses
    known_zones = {
        site: [zone for zone in cloud.zones if addresses.provider_ranges.get((zone, site), site)]
        for site in cloud.sites
    }
    return {
        site: tuple(collapse_addresses(addresses.site_block(zone, site) for zone in zones))
        for site, zones in known_zones.items()
    }


def exclude_addresses(networks: Sequence[IPv4Network], addresses: Iterable[str]) -> list[IPv4Network]:
    """Return the networks that cover all of `networks` but these addresses."""
    left = list(networks)
    for host in map(IPv4Network, addresses):
        left = [part for one in left for part in (one.address_exclude(host) if host.subnet_of(one) else (one,))]
    return left


def fence_table_name(site: str) -> str:
    """Return the name of the nftables table that fences a site."""
    return FENCE_TABLE_PREFIX + site.replace("-", "_")


def render_fence_rules(site: str, networks: SiteNetworks) -> str:
    """Return the idempotent `nft -f` script that fences a site."""
    refused = ", ".join(map(str, networks[site]))
    return FENCE_TEMPLATE.format(
        table=fence_table_name(site), first=FENCE_PRIORITY, sets="", networks=f"{{ {refused} }}"
    )


def render_expiring_block(site: str, networks: Sequence[IPv4Network], seconds: int) -> str:
    """Return an `nft -f` script that blocks a site's traffic for `seconds`.

    The block expires by itself, so it does not count as fencing the site.
    """
    elements = ", ".join(map(str, networks))
    blocked = f"  set blocked {{ type ipv4_addr; flags interval; timeout {seconds}s; elements = {{ {elements} }}; }}\n"
    return FENCE_TEMPLATE.format(table=fence_table_name(site), first=FENCE_PRIORITY, sets=blocked, networks="@blocked")
