"""The networks in which recovery points are booted for a test, with their own addresses.

The guests need DHCP, and Neutron's DHCP port also relays DNS queries and requests for metadata. So the missing route
is not enough: their security group lets them send only to each other. Neutron admits DHCP itself without a rule.
"""

from collections.abc import Iterator, Sequence
from ipaddress import IPv4Network, ip_network
from typing import Any

from govcloud.text import Text
from stacks.isolated_network.api import NEUTRON, list_collection
from stacks.isolated_network.audit import describe_foreign_port, describe_outside_port, list_port_defects
from stacks.isolated_network.quota import DEFAULT_EGRESS_RULES
from stacks.isolated_network.resources import ROUTER_INTERFACES
from stacks.recovery_points.boot import ServerBuilder
from stacks.recovery_points.description import ServerDescription

DHCP_OWNERS = frozenset({"network:dhcp", "network:distributed"})
ROUTER_OWNERS = ROUTER_INTERFACES | {"network:router_centralized_snat"}


class Sandbox:
    """The copies of some servers' networks and ports, and a prober's port in each IPv4 subnet.

    `guest_ports` are by the ID of the server, and `prober_ports` by that of the original subnet.
    """

    def __init__(self, builder: ServerBuilder, servers: Sequence[ServerDescription]) -> None:
        self._builder, self._api, self._servers = builder, builder.api, servers
        self._ports = [port for server in servers for port in server.ports]
        self._networks = {port.network for port in self._ports}
        self.subnets = {key: one for server in servers for key, one in server.subnets.items() if one["ip_version"] == 4}
        addresses = {IPv4Network(one) for port in self._ports for one in port.addresses if ":" not in one}
        self._peers = sorted(one for one in addresses if not one.is_link_local)  # the metadata service is link-local
        self._copies: dict[str, str] = {}
        self._router = ""
        self.guest_ports: dict[str, list[str]] = {}
        self.prober_ports: dict[str, Any] = {}

    def count_quota(self) -> dict[str, int]:
        """Return how much of each of Neutron's quotas `build` needs. Each network also gets a port for DHCP."""
        routed = self._list_routed_subnets()
        return {
            "networks": len(self._networks),
            "subnets": len({subnet for server in self._servers for subnet in server.subnets}),
            "routers": int(bool(routed)),
            "ports": len(self._ports) + len(self.subnets) + len(routed) + len(self._networks),
            "secgroups": 1,
            "secgroup-rules": max(len(self._peers) + 1, DEFAULT_EGRESS_RULES),
        }

    def build(self) -> None:
        """Create everything, with DHCP still off, so that the prober cannot take a guest's routes for its own."""
        builder, quiet = self._builder, {key: one | {"enable_dhcp": False} for key, one in self.subnets.items()}
        servers = [one.model_copy(update={"subnets": one.subnets | quiet}) for one in self._servers]
        self._copies = copies = builder.copy_networks(servers)
        rules = [{"direction": "egress", "ethertype": "IPv4", "remote_ip_prefix": str(peer)} for peer in self._peers]
        group = builder.ensure_group("inside", [*rules, {"direction": "ingress", "ethertype": "IPv4"}])
        secured = {"security_groups": [group], "port_security_enabled": True, "allowed_address_pairs": []}
        self.guest_ports = {server.id: builder.copy_ports(server, copies, **secured) for server in servers}
        if routed := self._list_routed_subnets():
            self._router = builder.ensure("router", "inside")["id"]
            builder.route_subnets(self._router, [copies[subnet] for subnet in routed])
        networks = {subnet: port.network for port in self._ports for subnet in port.addresses.values()}
        for subnet in self.subnets:
            place = {"network_id": copies[networks[subnet]], "fixed_ips": [{"subnet_id": copies[subnet]}]}
            self.prober_ports[subnet] = builder.ensure("port", f"prober-{subnet}", **place, **secured)

    def start_dhcp(self) -> None:
        for key, subnet in self.subnets.items():
            if subnet["enable_dhcp"]:
                self._api.send(NEUTRON, "PUT", f"/subnets/{self._copies[key]}", {"subnet": {"enable_dhcp": True}})

    def list_defects(self, prober: str) -> Iterator[Text]:
        """Read the settings back from Neutron, and yield each that could let a packet in or out."""

        def list_matching(collection: str, key: str, wanted: Sequence[str]) -> list[Any]:
            return list_collection(self._api, NEUTRON, f"/{collection}", collection, {key: wanted}) if wanted else []

        networks, routers = [self._copies[one] for one in self._networks], [self._router] if self._router else []
        own = {one for ports in self.guest_ports.values() for one in ports}
        own |= {port["id"] for port in self.prober_ports.values()}
        for network in list_matching("networks", "id", networks):
            if network.get("shared") or network.get("router:external"):
                yield Text(f"other projects can use the network {network['id']}", f"其他项目可使用网络 {network['id']}")
        for port in list_matching("ports", "network_id", networks):
            is_routing = port["device_id"] in routers and port["device_owner"] in ROUTER_OWNERS
            if port["id"] in own:
                own.remove(port["id"])
                yield from list_port_defects(self._api, port, self._peers)
            elif not is_routing and port["device_owner"] not in DHCP_OWNERS:
                yield describe_foreign_port(port)
        yield from (Text(f"Neutron does not list the port {one}", f"Neutron 未列出端口 {one}") for one in own)
        for port in list_matching("ports", "device_id", [prober, *routers]):
            if port["network_id"] not in networks and port["device_owner"] != "network:router_ha_interface":
                is_login = port["device_id"] == prober
                yield from list_port_defects(self._api, port, ()) if is_login else [describe_outside_port(port)]

    def _list_routed_subnets(self) -> list[str]:
        """Return the subnets that a router without a gateway connects. Of two that overlap, Neutron takes only one."""
        routed: dict[str, Any] = {}
        for key, subnet in self.subnets.items():
            cidr = ip_network(subnet["cidr"])
            if subnet["gateway_ip"] and not any(map(cidr.overlaps, routed.values())):
                routed[key] = cidr
        return list(routed) if len(routed) > 1 else []
