"""Nova: the requested and actual NICs of a server."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from stacks.engine.openstack.api import Api
from stacks.engine.openstack.rows import Inputs, Outputs, Raw
from stacks.engine.provider import RefusedByApi

_MAC = "OS-EXT-IPS-MAC:mac_addr"
_KIND = "OS-EXT-IPS:type"


def wanted_cards(api: Api, inputs: Inputs) -> list[Raw]:
    """Return the `networks` value of a server create request. Network names are resolved to IDs."""
    return [_wanted(api, network) for network in inputs.get("networks") or []]


def _wanted(api: Api, network: Mapping[str, Any]) -> Raw:
    if network.get("port"):
        return {"port": network["port"]}
    fixed = network.get("fixedIpV4") or network.get("fixedIpV6")
    card = {"uuid": network.get("uuid") or _network_id(api, network.get("name") or "")}
    return {**card, "fixed_ip": fixed} if fixed else card


def _network_id(api: Api, name: str) -> str:
    found = api.get("network", "/networks", {"name": name, "fields": "id"})["networks"]
    if len(found) != 1:
        raise RefusedByApi(404, f"site {api.site}: {len(found)} networks are named {name}; expected exactly one")
    return str(found[0]["id"])


def _network_of(api: Api, network: Mapping[str, Any]) -> str:
    """Return the ID of a requested network, or "" if only its name is known."""
    if network.get("uuid") or not network.get("port"):
        return str(network.get("uuid") or "")
    # Asking Neutron takes a fifth of the time that Nova needs to list the server's interfaces.
    return str(api.get("network", f"/ports/{network['port']}", {"fields": "network_id"})["port"]["network_id"])


def shown_cards(api: Api, server: Raw, inputs: Inputs, *, made: bool = False) -> list[Raw]:
    """Return the `networks` output: one entry per requested NIC, in the program's order.

    A server that was `just_created` is known to have its requested port. Later, someone may have replaced the port.
    """
    cards, wanted = _cards(server), inputs.get("networks") or []
    if not wanted or not cards:
        return [_card({}, card) for card in cards]
    only = len(wanted) == len(cards) == 1 and (made or not wanted[0].get("port"))
    if only and (uuid := _network_of(api, wanted[0])):
        return [_card({**wanted[0], "uuid": uuid}, cards[0])]
    interfaces = api.get("compute", f"/servers/{server['id']}/os-interface")["interfaceAttachments"]
    by_mac = {interface["mac_addr"]: interface for interface in interfaces}
    left = [{**card, **_ids(by_mac.get(card["mac"], {}))} for card in cards]
    return [_card(network, card) for network in wanted for card in _take(network, left)]


def _ids(interface: Mapping[str, Any]) -> Raw:
    return {"uuid": interface.get("net_id") or "", "portId": interface.get("port_id") or ""}


def _take(network: Mapping[str, Any], left: list[Raw]) -> list[Raw]:
    """Remove the NIC of a requested network from `remaining` and return it in a list, which is empty if none fits."""
    keys = {"port": "portId", "uuid": "uuid", "name": "name"}
    asked = next(((keys[name], network[name]) for name in keys if network.get(name)), None)
    for card in left:
        if asked is None or card[asked[0]] == asked[1]:
            left.remove(card)
            return [card]
    return []


def _card(network: Mapping[str, Any], card: Mapping[str, Any]) -> Raw:
    return {
        "uuid": network.get("uuid") or card.get("uuid") or "",
        "name": card["name"],
        "port": network.get("port") or "",
        "fixedIpV4": card["fixedIpV4"],
        "fixedIpV6": card["fixedIpV6"],
        "mac": card["mac"],
        "accessNetwork": bool(network.get("accessNetwork")),
    }


def _cards(server: Raw) -> list[Raw]:
    """Return one NIC per MAC address with its fixed IPs, in Nova's order."""
    cards: dict[str, Raw] = {}
    for name, shown in (server.get("addresses") or {}).items():
        for item in shown:
            card = cards.setdefault(
                item.get(_MAC) or "", {"name": name, "mac": item.get(_MAC) or "", "fixedIpV4": "", "fixedIpV6": ""}
            )
            if item.get(_KIND) != "floating":
                card["fixedIpV6" if item["version"] == 6 else "fixedIpV4"] = item["addr"]
    return list(cards.values())


def access_addresses(server: Raw, cards: list[Raw]) -> Outputs:
    """Return the server's access IPs, from the NIC on the access network or else from the first NIC."""
    preferred = sorted(cards, key=lambda card: not card["accessNetwork"])
    return {
        output: next((card[key] for card in preferred if card[key]), server.get(own) or "")
        for output, key, own in (("accessIpV4", "fixedIpV4", "accessIPv4"), ("accessIpV6", "fixedIpV6", "accessIPv6"))
    }
