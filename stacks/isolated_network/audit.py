"""Verifies, by reading its settings back from Neutron, that a test failover's network is really isolated."""

from collections.abc import Collection, Iterator
from ipaddress import IPv4Network, ip_network
from typing import Any

from govcloud.text import Text
from stacks.isolated_network.api import NEUTRON, SiteApi, list_collection
from stacks.isolated_network.build import BuiltNetwork
from stacks.isolated_network.spec import IsolatedNetworkSpec


def list_isolation_defects(api: SiteApi, spec: IsolatedNetworkSpec, built: BuiltNetwork) -> list[Text]:
    """Return each setting that could let a packet leave the test network. Raises GovcloudError."""

    def list_matching(collection: str, **query: Any) -> list[Any]:
        return list_collection(api, NEUTRON, f"/{collection}", collection.replace("-", "_"), query)

    servers = list(built.server_ids.values())
    defects = [
        Text(f"the subnet {subnet['cidr']} has a gateway or DHCP", f"子网 {subnet['cidr']} 有网关或 DHCP")
        for subnet in list_matching("subnets", network_id=built.network_id)
        if subnet["gateway_ip"] or subnet["enable_dhcp"] or subnet["host_routes"]
    ]
    # OVN adds a port for its metadata agent to every network. It has no address unless the subnet has DHCP.
    defects += [
        describe_foreign_port(port)
        for port in list_matching("ports", network_id=built.network_id)
        if port["device_id"] not in servers and port["fixed_ips"]
    ]
    for port in list_matching("ports", device_id=servers):
        is_routed = port["id"] == built.outer_port_id
        if port["network_id"] != built.network_id and not is_routed:
            defects.append(describe_outside_port(port))
        defects += list_port_defects(api, port, () if is_routed else (spec.cidr,))
    return defects


def describe_foreign_port(port: Any) -> Text:
    return Text(
        f"the network has a port that is not the test's own: {port['id']}", f"网络中有不属于本测试的端口 {port['id']}"
    )


def describe_outside_port(port: Any) -> Text:
    name = port["name"] or port["id"]
    return Text(f"the port {name} is outside the test network", f"端口 {name} 不在测试网络中")


def list_port_defects(api: SiteApi, port: Any, allowed: Collection[IPv4Network]) -> Iterator[Text]:
    """Yield each setting with which a port could send to an address outside `allowed`."""
    name, groups = port["name"] or port["id"], port["security_groups"]
    if not port["port_security_enabled"] or port["allowed_address_pairs"]:
        yield Text(f"the port {name} can spoof its source address", f"端口 {name} 可以伪造源地址")
    query = {"security_group_id": groups}
    for rule in list_collection(api, NEUTRON, "/security-group-rules", "security_group_rules", query) if groups else ():
        peer = ip_network(rule["remote_ip_prefix"] or "0.0.0.0/0", strict=False)
        is_inside = isinstance(peer, IPv4Network) and any(map(peer.subnet_of, allowed))
        if rule["direction"] == "egress" and not is_inside:
            yield Text(f"the port {name} may open connections to {peer}", f"端口 {name} 可以向 {peer} 发起连接")
