"""Builds a department's network in one zone: the subnet, a router to the external network, and security groups."""

from collections.abc import Iterable, Iterator
from ipaddress import IPv4Address
from typing import Any

import pulumi
from pulumi_openstack import Provider, networking

from stacks import inputs
from stacks.tenancy import Tenancy


def split_pool(net: inputs.NetworkInput, fixed: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield the ranges of a subnet's pool without the fixed addresses, which Neutron must not give to other ports."""
    first, last = IPv4Address(net.first), IPv4Address(net.last)
    for gap in (*sorted(one for one in map(IPv4Address, fixed) if first <= one <= last), last + 1):
        if first < gap:
            yield str(first), str(gap - 1)
        first = gap + 1


class ZoneNetwork(pulumi.ComponentResource):
    """One department's network, subnet and router in one zone. Servers and floating IPs must depend on `routed`."""

    def __init__(
        self, net: inputs.NetworkInput, tenancy: Tenancy, edge_id: pulumi.Output[str] | None, fixed: Iterable[str]
    ) -> None:
        super().__init__("govcloud:stacks:ZoneNetwork", net.name)
        self._own = pulumi.ResourceOptions(parent=self, provider=tenancy.own)
        self.network = networking.Network(net.name, name=net.name, admin_state_up=True, opts=self._own)
        self.subnet = networking.Subnet(
            net.name,
            name=net.name,
            network_id=self.network.id,
            cidr=net.cidr,
            ip_version=4,
            gateway_ip=net.gateway,
            enable_dhcp=True,
            dns_nameservers=list(net.dns_servers) or None,
            allocation_pools=[
                networking.SubnetAllocationPoolArgs(start=first, end=last) for first, last in split_pool(net, fixed)
            ],
            opts=self._own,
        )
        self.router = None if edge_id is None else self._router(net, tenancy, edge_id)
        self.routed = [] if self.router is None else [self._interface(net, self.router)]
        self.register_outputs(self.outputs)

    @property
    def outputs(self) -> dict[str, Any]:
        """The ids of the network, subnet and router, exported for inventories and failure drills."""
        router = None if self.router is None else self.router.id
        return {"network": self.network.id, "subnet": self.subnet.id, "router": router}

    def _router(self, net: inputs.NetworkInput, tenancy: Tenancy, edge_id: pulumi.Output[str]) -> networking.Router:
        # Use the administrator's provider: Neutron allows only administrators to set `enable_snat`.
        return networking.Router(
            net.name,
            name=net.name,
            admin_state_up=True,
            external_network_id=edge_id,
            enable_snat=False,
            tenant_id=tenancy.project.id,
            opts=pulumi.ResourceOptions(parent=self, provider=tenancy.site, depends_on=[tenancy.own]),
        )

    def _interface(self, net: inputs.NetworkInput, router: networking.Router) -> networking.RouterInterface:
        return networking.RouterInterface(net.name, router_id=router.id, subnet_id=self.subnet.id, opts=self._own)


def build_security_group(
    group: inputs.SecurityGroup, provider: Provider, parent: pulumi.Resource
) -> networking.SecGroup:
    """Build a security group with its ingress rules. Neutron's default rules allow all egress."""
    options = pulumi.ResourceOptions(parent=parent, provider=provider)
    made = networking.SecGroup(group.name, name=group.name, opts=options)
    for opening in group.openings:
        networking.SecGroupRule(
            _rule_name(group.name, opening),
            security_group_id=made.id,
            direction="ingress",
            ethertype="IPv4",
            protocol=opening.protocol,
            port_range_min=opening.port,
            port_range_max=opening.last_port or opening.port,
            remote_ip_prefix=opening.prefix,
            opts=options,
        )
    return made


def _rule_name(group: str, opening: inputs.IngressRuleInput) -> str:
    port = "all" if opening.port is None else str(opening.port)
    port += f"..{opening.last_port}" if opening.last_port else ""
    source = "any" if opening.prefix is None else opening.prefix.replace("/", "_")
    return f"{group}-{opening.protocol}-{port}-{source}"
