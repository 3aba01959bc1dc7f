"""Nova: the requested and actual NICs of a server."""

from collections.abc import Mapping
from typing import Any

from stacks.engine.openstack.api import OpenStackApi
from stacks.engine.openstack.specs import ApiObject, Inputs, Outputs
from stacks.engine.provider import ApiRejected

_MAC = "OS-EXT-IPS-MAC:mac_addr"
_KIND = "OS-EXT-IPS:type"


def build_requested_nics(api: OpenStackApi, inputs: Inputs) -> list[ApiObject]:
    """Return the `networks` value of a server create request. Network names are resolved to IDs."""
    return [_build_nic_request(api, network) for network in inputs.get("networks") or []]


def _build_nic_request(api: OpenStackApi, network: Mapping[str, Any]) -> ApiObject:
    if network.get("port"):
        return {"port": network["port"]}
    fixed = network.get("fixedIpV4") or network.get("fixedIpV6")
    nic = {"uuid": network.get("uuid") or _network_id(api, network.get("name") or "")}
    return {**nic, "fixed_ip": fixed} if fixed else nic


def _network_id(api: OpenStackApi, name: str) -> str:
    found = api.get("network", "/networks", {"name": name, "fields": "id"})["networks"]
    if len(found) != 1:
        raise ApiRejected(404, f"site {api.site}: {len(found)} networks are named {name}; expected exactly one")
    return str(found[0]["id"])


def _resolve_network_id(api: OpenStackApi, network: Mapping[str, Any]) -> str:
    """Return the ID of a requested network, or "" if only its name is known."""
    if network.get("uuid") or not network.get("port"):
        return str(network.get("uuid") or "")
    # Asking Neutron takes a fifth of the time that Nova needs to list the server's interfaces.
    return str(api.get("network", f"/ports/{network['port']}", {"fields": "network_id"})["port"]["network_id"])


def read_nics(api: OpenStackApi, server: ApiObject, inputs: Inputs, *, just_created: bool = False) -> list[ApiObject]:
    """Return the `networks` output: one entry per requested NIC, in the program's order.

    A server that was `just_created` is known to have its requested port. Later, someone may have replaced the port.
    """
    nics, wanted = _list_nics(server), inputs.get("networks") or []
    if not wanted or not nics:
        return [_build_nic_output({}, nic) for nic in nics]
    only = len(wanted) == len(nics) == 1 and (just_created or not wanted[0].get("port"))
    if only and (uuid := _resolve_network_id(api, wanted[0])):
        return [_build_nic_output({**wanted[0], "uuid": uuid}, nics[0])]
    interfaces = api.get("compute", f"/servers/{server['id']}/os-interface")["interfaceAttachments"]
    by_mac = {interface["mac_addr"]: interface for interface in interfaces}
    remaining = [{**nic, **_ids(by_mac.get(nic["mac"], {}))} for nic in nics]
    return [_build_nic_output(network, nic) for network in wanted for nic in _pop_matching_nic(network, remaining)]


def _ids(interface: Mapping[str, Any]) -> ApiObject:
    return {"uuid": interface.get("net_id") or "", "portId": interface.get("port_id") or ""}


def _pop_matching_nic(network: Mapping[str, Any], remaining: list[ApiObject]) -> list[ApiObject]:
    """Remove the NIC of a requested network from `remaining` and return it in a list, which is empty if none fits."""
    keys = {"port": "portId", "uuid": "uuid", "name": "name"}
    requested = next(((keys[name], network[name]) for name in keys if network.get(name)), None)
    for nic in remaining:
        if requested is None or nic[requested[0]] == requested[1]:
            remaining.remove(nic)
            return [nic]
    return []


def _build_nic_output(network: Mapping[str, Any], nic: Mapping[str, Any]) -> ApiObject:
    return {
        "uuid": network.get("uuid") or nic.get("uuid") or "",
        "name": nic["name"],
        "port": network.get("port") or "",
        "fixedIpV4": nic["fixedIpV4"],
        "fixedIpV6": nic["fixedIpV6"],
        "mac": nic["mac"],
        "accessNetwork": bool(network.get("accessNetwork")),
    }


def _list_nics(server: ApiObject) -> list[ApiObject]:
    """Return one NIC per MAC address with its fixed IPs, in Nova's order."""
    nics: dict[str, ApiObject] = {}
    for name, shown in (server.get("addresses") or {}).items():
        for item in shown:
            nic = nics.setdefault(
                item.get(_MAC) or "", {"name": name, "mac": item.get(_MAC) or "", "fixedIpV4": "", "fixedIpV6": ""}
            )
            if item.get(_KIND) != "floating":
                nic["fixedIpV6" if item["version"] == 6 else "fixedIpV4"] = item["addr"]
    return list(nics.values())


def access_addresses(server: ApiObject, nics: list[ApiObject]) -> Outputs:
    """Return the server's access IPs: those of the NIC marked as the access network, or else of the first NIC."""
    preferred = sorted(nics, key=lambda nic: not nic["accessNetwork"])
    return {
        output: next((nic[key] for nic in preferred if nic[key]), server.get(own) or "")
        for output, key, own in (("accessIpV4", "fixedIpV4", "accessIPv4"), ("accessIpV6", "fixedIpV6", "accessIPv6"))
    }
