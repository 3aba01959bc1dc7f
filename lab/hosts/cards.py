"""Manages a lab host's NICs: veth pairs with one end in the host and the other on a bridge of the edge router."""

from __future__ import annotations

import json
from collections.abc import Iterable

from govcloud.errors import OutsideFailed
from lab.commands import run
from lab.hosts.spec import Card
from lab.namespaces import NETNS


def batch(namespace: str, lines: Iterable[str]) -> None:
    """Run several `ip` commands in a namespace with a single `ip -batch` process."""
    text = "\n".join(lines)
    if text:
        run("ip", "-n", namespace, "-batch", "-", stdin=f"{text}\n")


def drop_namespace(name: str) -> None:
    """Delete the namespace, and with it the NICs, if it exists."""
    if (NETNS / name).exists():
        run("ip", "netns", "delete", name)


def devices(namespace: str) -> set[str]:
    """Return the names of the network devices in the namespace."""
    return {link["ifname"] for link in json.loads(run("ip", "-n", namespace, "-j", "link", "show") or "[]")}


def plug(host: str, edge: str, cards: Iterable[Card]) -> None:
    """Create the NICs that the host lacks, and bring all of them up with their addresses and routes."""
    have, bridges = devices(host), devices(edge)
    for card in cards:
        if card.bridge not in bridges:
            _bridge(edge, card.bridge)
            bridges.add(card.bridge)
        if card.device not in have:
            _pair(host, edge, card)
        addresses = [f"address replace {address} dev {card.device}" for address in card.addresses]
        routes = [f"route replace {route} dev {card.device}" for route in card.routes]
        batch(host, [*addresses, f"link set {card.device} up", *routes])


def take_down(host: str) -> None:
    """Set the host's NICs down. Its namespace outlives its processes and would otherwise keep answering pings."""
    if (NETNS / host).exists():
        batch(host, [f"link set {device} down" for device in devices(host) - {"lo"}])


def _bridge(edge: str, name: str) -> None:
    try:
        batch(edge, [f"link add {name} type bridge forward_delay 0"])
    except OutsideFailed:
        if name not in devices(edge):  # otherwise another host on this network created it concurrently
            raise
    batch(edge, [f"link set {name} up"])


def _pair(host: str, edge: str, card: Card) -> None:
    run(
        *("ip", "link", "add", card.device, "address", card.mac, "mtu", str(card.mtu), "netns", host),
        *("type", "veth", "peer", "name", card.tap, "mtu", str(card.mtu), "netns", edge),
    )
    batch(edge, [f"link set {card.tap} master {card.bridge} up"])


def unplug(host: str, card: Card) -> None:
    """Delete the NIC from the host, which also deletes its veth peer."""
    if card.device in devices(host):
        batch(host, [f"link delete {card.device}"])
