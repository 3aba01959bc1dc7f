"""Assigns fixed IP addresses to the servers of services such as PostgreSQL."""

from __future__ import annotations

from collections.abc import Mapping

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.addressing.addresses import AddressPlan, fixed_range
from topology.addressing.server_slots import assign_slots, servers_by_subnet
from topology.model import Cloud


def fixed_addresses(
    cloud: Cloud, addresses: AddressPlan, department: str, zone: str, site: str
) -> Mapping[tuple[str, int], str]:
    """Return the fixed IP of each server that runs one of a department's services in one network zone at a site.

    The keys are (service name, server number).

    Raises InputInvalid if the subnet reserves fewer addresses than there are servers.
    """
    subnet = addresses.subnet(zone, site, department)
    reserved = fixed_range(subnet)
    wanted = servers_by_subnet(cloud).get((department, zone, site), [])
    if len(wanted) > len(reserved):
        raise InputInvalid(
            Text(
                f"{len(wanted)} service servers need a fixed IP, but {subnet} reserves only {len(reserved)} addresses",
                f"服务需要 {len(wanted)} 台服务器，但子网 {subnet} 只保留 {len(reserved)} 个地址",
            ),
            code="fixed-addresses-exhausted",
            where=f"{site}.{department}",
            fix=Text("place fewer servers, or move a service to another department", "请减少服务器或改属其他部门"),
        )
    offsets = assign_slots(wanted, len(reserved), addresses.ledger.servers)
    return {(server.service, server.number): str(reserved.first + offsets[server.key]) for server in wanted}
