"""Renders Neutron security groups as an nftables script.

The script has a bridge layer and an inet layer, because only the inet layer can track connections.
"""

from collections.abc import Iterator, Sequence

from lab.edge.snapshot import (
    SHORT_ID_LENGTH,
    TAP_PREFIX,
    NeutronPort,
    NeutronRule,
    NeutronSnapshot,
    bridge_name,
    tap_name,
)

TABLE = "govcloud_groups"
PORT_PROTOCOLS = {"tcp": "tcp", "6": "tcp", "udp": "udp", "17": "udp", "sctp": "sctp", "132": "sctp"}
ICMP = frozenset({"icmp", "1"})
NO_ADDRESS = "0.0.0.0"  # noqa: S104 - placeholder that matches no server's packets


def render_security_groups(snapshot: NeutronSnapshot) -> str:
    """Return the script that applies the booted servers' security groups in one transaction.

    The bridge layer prevents address spoofing, blocks unknown interfaces and marks each packet with its destination
    server. The inet layer, which bridged packets reach through br_netfilter, tracks connections and applies the rules.
    It identifies the sender by bridge and MAC address and the receiver by mark. Each bridge has its own conntrack zone.
    """
    ports = sorted(snapshot.ports, key=lambda port: port.id)
    secured = [(number, port) for number, port in enumerate(ports, 1) if port.secured]
    return "\n".join([*_bridge_layer(ports, secured), *_inet_layer(snapshot, secured)]) + "\n"


def _bridge_layer(ports: Sequence[NeutronPort], secured: Sequence[tuple[int, NeutronPort]]) -> Iterator[str]:
    known = ", ".join(f'"{tap_name(port.id)}"' for port in ports)
    yield from (f"add table bridge {TABLE}", f"delete table bridge {TABLE}", f"table bridge {TABLE} {{")
    for _, port in secured:
        yield from _render_anti_spoofing(port)
    yield "  chain from_server {"
    yield from _render_verdict_map(
        "iifname", (f'"{tap_name(port.id)}" : jump from_{_chain_suffix(port)}' for _, port in secured)
    )
    yield "  }"
    for hook, selectors in (("forward", ("iifname", "oifname")), ("input", ("iifname",)), ("output", ("oifname",))):
        yield f"  chain {hook} {{ type filter hook {hook} priority -250;"
        for selector in selectors:
            unknown = f" {selector} != {{ {known} }}" if known else ""
            yield f'    {selector} "{TAP_PREFIX}*"{unknown} drop'
        if "iifname" in selectors:
            yield "    jump from_server"
        if hook == "forward":
            yield from _render_marks(secured)
        yield "  }"
    yield "}"


def _render_marks(secured: Sequence[tuple[int, NeutronPort]]) -> Iterator[str]:
    yield "    meta mark set 0"
    if secured:
        marks = ", ".join(f'"{tap_name(port.id)}" : {number}' for number, port in secured)
        yield f"    meta mark set oifname map {{ {marks} }}"


def _render_anti_spoofing(port: NeutronPort) -> Iterator[str]:
    """Yield the chain that drops a server's packets with a spoofed source address."""
    macs = ", ".join(sorted({port.mac, *(pair.mac for pair in port.pairs)}))
    own = {fixed.address for fixed in port.fixed} | {pair.address for pair in port.pairs if ":" not in pair.address}
    addresses = ", ".join(sorted(own)) or NO_ADDRESS
    yield f"  chain from_{_chain_suffix(port)} {{"
    yield f"    ether saddr != {{ {macs} }} drop"
    yield "    ether type ip6 drop"
    yield f"    arp saddr ip != {{ {addresses} }} drop"
    yield f"    ip saddr != {{ {addresses} }} drop"
    yield "  }"


def _inet_layer(snapshot: NeutronSnapshot, secured: Sequence[tuple[int, NeutronPort]]) -> Iterator[str]:
    yield from (f"add table inet {TABLE}", f"delete table inet {TABLE}", f"table inet {TABLE} {{")
    for _, port in secured:
        yield from _render_port_chain(snapshot, port, ingress=False)
        yield from _render_port_chain(snapshot, port, ingress=True)
    yield "  chain zone { type filter hook prerouting priority raw;"
    zones = ", ".join(f'"{bridge_name(id_)}" : {zone}' for zone, id_ in enumerate(sorted(snapshot.networks), 1))
    if zones:
        yield f"    ct zone set iifname map {{ {zones} }}"
    yield from ("  }", "  chain forward { type filter hook forward priority 0;")
    yield from ('    iifname != "br-*" accept', '    oifname != "br-*" accept')
    yield from ("    ct state established,related accept", "    ct state invalid drop")
    senders = (
        f'"{bridge_name(port.network)}" . {mac} : jump out_{_chain_suffix(port)}'
        for _, port in secured
        for mac in sorted({port.mac, *(pair.mac for pair in port.pairs)})
    )
    yield from _render_verdict_map("iifname . ether saddr", senders)
    yield from _render_verdict_map(
        "meta mark", (f"{number} : jump in_{_chain_suffix(port)}" for number, port in secured)
    )
    yield from ("  }", "}")


def _render_verdict_map(key: str, entries: Iterator[str]) -> Iterator[str]:
    listed = ", ".join(entries)
    if listed:
        yield f"    {key} vmap {{ {listed} }}"


def _render_port_chain(snapshot: NeutronSnapshot, port: NeutronPort, *, ingress: bool) -> Iterator[str]:
    yield f"  chain {'in' if ingress else 'out'}_{_chain_suffix(port)} {{"
    mine = [rule for rule in snapshot.rules if rule.group in port.groups and rule.ingress == ingress]
    matches = {match for rule in mine if (match := _render_match(snapshot, rule)) is not None}
    yield from (f"    {match} return" for match in sorted(matches))
    yield from ("    drop", "  }")


def _render_match(snapshot: NeutronSnapshot, rule: NeutronRule) -> str | None:
    """Return the nftables match expression for a security group rule.

    Returns None if no packet can match the rule, for example because its remote group is empty.
    """
    selector = "ip saddr" if rule.ingress else "ip daddr"
    parts = []
    if rule.prefix and not rule.prefix.endswith("/0"):
        parts.append(f"{selector} {rule.prefix}")
    if rule.remote:
        members = snapshot.members.get(rule.remote, ())
        if not members:
            return None
        parts.append(f"{selector} {{ {', '.join(members)} }}")
    return " ".join([*parts, *_render_protocol(rule)])


def _render_protocol(rule: NeutronRule) -> Iterator[str]:
    protocol = rule.protocol
    if protocol is None:
        yield "meta nfproto ipv4"
    elif protocol in PORT_PROTOCOLS and rule.first is not None:
        last = "" if rule.last in {None, rule.first} else f"-{rule.last}"
        yield f"{PORT_PROTOCOLS[protocol]} dport {rule.first}{last}"
    elif protocol in ICMP and rule.first is not None:
        yield f"icmp type {rule.first}" + ("" if rule.last is None else f" icmp code {rule.last}")
    else:
        yield f"meta l4proto {'icmp' if protocol in ICMP else PORT_PROTOCOLS.get(protocol, protocol)}"


def _chain_suffix(port: NeutronPort) -> str:
    """Return the suffix that identifies a Neutron port in the names of its nftables chains."""
    return port.id[:SHORT_ID_LENGTH].replace("-", "_")
