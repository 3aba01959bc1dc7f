"""Assigns fixed IP addresses to service servers."""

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
    """Return the address of each service server of a department in a zone at a site, by (service, number).

    Raises InputInvalid if the subnet reserves fewer addresses than there are servers.
    """
    subnet = addresses.subnet(zone, site, department)
    reserved = fixed_range(subnet)
    wanted = servers_by_subnet(cloud).get((department, zone, site), [])
    if len(wanted) > len(reserved):
        raise InputInvalid(
            Text(
                f"there are {len(wanted)} service servers, but {subnet} reserves only {len(reserved)} addresses",
                f"服务需要 {len(wanted)} 台服务器，但子网 {subnet} 只保留 {len(reserved)} 个地址",
            ),
            code="fixed-addresses-exhausted",
            where=f"{site}.{department}",
            fix=Text("place fewer servers, or move a service to another department", "请减少服务器或改属其他部门"),
        )
    offsets = assign_slots(wanted, len(reserved), addresses.ledger.servers)
    return {(server.service, server.number): str(reserved.first + offsets[server.key]) for server in wanted}
