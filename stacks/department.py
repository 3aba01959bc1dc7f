"""Builds one department's project, networks and servers at one site, on top of the site's shared resources."""

from typing import Any

import pulumi
from pulumi_openstack import compute

from stacks import inputs, names
from stacks.access import SiteAccess
from stacks.foundation_outputs import foundation_output
from stacks.network import ZoneNetwork, build_security_group
from stacks.servers import ServerDependencies, ServerGroup
from stacks.tenancy import Tenancy


def build_department(spec: inputs.DepartmentInputs, site_access: SiteAccess) -> dict[str, Any]:
    """Declare a department's OpenStack resources at one site and return the outputs of its Pulumi stack.

    The outputs are `project` (its id), `networks` (network, subnet and router ids by zone), `servers` (one entry per
    server) and `private_key` (the secret key of the department's key pair, or None if it has no servers).
    """
    foundation = pulumi.StackReference(names.stack_reference(spec.foundation))
    tenancy = Tenancy(spec, foundation, site_access)
    networks = _build_networks(spec, foundation, tenancy)
    key, server_outputs = _build_servers(spec, foundation, tenancy, networks)
    return {
        "project": tenancy.project.id,
        "networks": {zone: network.outputs for zone, network in networks.items()},
        "servers": server_outputs,
        "private_key": key,
    }


def _build_networks(
    spec: inputs.DepartmentInputs, foundation: pulumi.StackReference, tenancy: Tenancy
) -> dict[str, ZoneNetwork]:
    edge = None if spec.edge_zone is None else foundation_output(foundation, "external")[spec.edge_zone]["id"]
    fixed = [server.address for servers in spec.sets for server in servers.servers if server.address]
    return {net.zone: ZoneNetwork(net, tenancy, edge, fixed) for net in spec.nets}


def _floating_ip_pool(spec: inputs.DepartmentInputs, foundation: pulumi.StackReference) -> pulumi.Input[str] | None:
    """Return the name of the floating IP network, because the OpenStack provider does not accept a network id."""
    if spec.edge_network and names.is_uuid(spec.edge_network):
        return foundation_output(foundation, "external")[spec.edge_zone]["name"]
    return spec.edge_network


def _build_servers(
    spec: inputs.DepartmentInputs,
    foundation: pulumi.StackReference,
    tenancy: Tenancy,
    networks: dict[str, ZoneNetwork],
) -> tuple[pulumi.Output[str] | None, list[dict[str, Any]]]:
    groups = {group.name: build_security_group(group, tenancy.own, tenancy) for group in spec.security_groups}
    if not any(servers.servers for servers in spec.sets):
        return None, []
    key = compute.Keypair(
        spec.department,
        name=spec.department,
        opts=pulumi.ResourceOptions(parent=tenancy, provider=tenancy.own),
    )
    dependencies = ServerDependencies(
        provider=tenancy.own,
        networks=networks,
        groups=groups,
        shared_groups=foundation_output(foundation, "shared_groups"),
        flavors=foundation_output(foundation, "flavors"),
        images=foundation_output(foundation, "images"),
        key=key,
        edge_network=_floating_ip_pool(spec, foundation),
    )
    server_outputs = [output for servers in spec.sets for output in ServerGroup(spec, servers, dependencies).outputs]
    return pulumi.Output.secret(key.private_key), server_outputs
