"""Renders the nftables rules that simulate a network cut. They stop matching once their `lease` set times out."""

from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network, IPv6Address, ip_address
from typing import Literal, Self

from playbooks.host.faults import build_table_name

PRIORITY = -350
"""The nftables hook priority. It precedes connection tracking, so that established connections are cut too."""
RULES_TEMPLATE = """\
add table inet {table}
delete table inet {table}
table inet {table} {{
  counter dropped {{ }}
  set lease {{ type nf_proto; flags timeout; }}
  chain incoming {{ type filter hook prerouting priority {priority}; policy accept;
    iif lo accept
    meta nfproto @lease jump cut_incoming
  }}
  chain outgoing {{ type filter hook postrouting priority {priority}; policy accept;
    oif lo accept
    meta nfproto @lease jump cut_outgoing
  }}
  chain cut_incoming {{
    {incoming}
  }}
  chain cut_outgoing {{
    {outgoing}
  }}
}}
"""
KEEP_ADDRESS_RULES = (
    "udp sport { 67, 68 } udp dport { 67, 68 } accept",
    "udp sport { 546, 547 } udp dport { 546, 547 } accept",
    "icmp type destination-unreachable icmp code frag-needed accept",
    "icmpv6 type packet-too-big accept",
    "icmpv6 type { nd-router-solicit, nd-router-advert, nd-neighbor-solicit, nd-neighbor-advert } accept",
)
"""Rules that allow DHCP, path MTU and neighbour discovery, so that a cut host keeps its address and SSH session."""
DROP = "counter name dropped drop"


@dataclass(frozen=True)
class SessionAddresses:
    """The two ends of an SSH session's TCP connection, as the host sees them."""

    client: IPv4Address | IPv6Address
    client_port: int
    server: IPv4Address | IPv6Address
    server_port: int

    @classmethod
    def parse(cls, connection: str) -> Self:
        """Parse the value of $SSH_CONNECTION. Raises ValueError."""
        client, client_port, server, server_port = connection.split()
        return cls(
            ip_address(client.partition("%")[0]),
            int(client_port),
            ip_address(server.partition("%")[0]),
            int(server_port),
        )


@dataclass(frozen=True)
class TrafficCut:
    """The traffic that a host drops to simulate a network failure.

    The scope is `all`, `outside` (all but `networks`), `networks` (only those) or `ssh` (only other SSH sessions).
    """

    scope: Literal["all", "outside", "networks", "ssh"]
    networks: tuple[IPv4Network, ...] = ()


def render_cut(fault_id: str, cut: TrafficCut, session: SessionAddresses, lease_s: float) -> str:
    """Return the `nft -f` script that atomically starts dropping traffic, except that of the SSH `session`."""
    rules = RULES_TEMPLATE.format(
        table=build_table_name(fault_id),
        priority=PRIORITY,
        incoming="\n    ".join(_list_rules(cut, session, remote="s", local="d")),
        outgoing="\n    ".join(_list_rules(cut, session, remote="d", local="s")),
    )
    return rules + render_renewal(fault_id, lease_s)


def render_renewal(fault_id: str, lease_s: float) -> str:
    """Return the `nft -f` script that renews the lease of a network cut. It fails if the table no longer exists."""
    lease, timeout = f"inet {build_table_name(fault_id)} lease", f"timeout {round(lease_s * 1000)}ms"
    return f"flush set {lease}\nadd element {lease} {{ ipv4 {timeout}, ipv6 {timeout} }}\n"


def _list_rules(cut: TrafficCut, session: SessionAddresses, *, remote: str, local: str) -> list[str]:
    """Return the rules for one direction. `remote` and `local` are the prefixes, s or d, of each end's fields."""
    family = "ip" if session.client.version == 4 else "ip6"
    from_client = f"{family} {remote}addr {session.client}"
    exempt = (
        f"{from_client} {family} {local}addr {session.server}"
        f" tcp {remote}port {session.client_port} tcp {local}port {session.server_port} accept"
    )
    networks = f"ip {remote}addr {{ {', '.join(map(str, cut.networks))} }}"
    by_scope = {
        "all": [*KEEP_ADDRESS_RULES, DROP],
        "outside": [
            *KEEP_ADDRESS_RULES,
            f"{from_client} {DROP}",  # The controller or its jump host may be inside the site's networks.
            f"{networks} accept",
            f"ip {remote}addr 169.254.0.0/16 accept",  # The metadata service belongs to the site.
            f"ip6 {remote}addr fe80::/10 accept",
            DROP,
        ],
        "networks": [f"{networks} {DROP}"],
        "ssh": [f"tcp {local}port {session.server_port} {DROP}"],
    }
    return [exempt, *by_scope[cut.scope]]
