"""Assigns fixed IP addresses to the servers of services such as PostgreSQL, and of applications with a DNS name."""

from collections.abc import Mapping

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.addressing.addresses import AddressPlan, fixed_range, get_slot_layout
from topology.addressing.server_slots import assign_slots, servers_by_subnet
from topology.model import Cloud


def fixed_addresses(
    cloud: Cloud, addresses: AddressPlan, department: str, zone: str, site: str
) -> Mapping[tuple[str, int], str]:
    """Return the fixed IP addresses assigned to a department's servers in one network zone at a site.

    The keys are (service name, server number). A self-managed application is named by `name_address_owner`.

    Raises InputInvalid if the subnet has fewer addresses than there are servers.
    """
    subnet = addresses.subnet(zone, site, department)
    reserved, layout = fixed_range(subnet), get_slot_layout(subnet)
    wanted = servers_by_subnet(cloud, addresses.ledger.servers, department).get((department, zone, site), [])
    if len(wanted) > layout.capacity:
        raise InputInvalid(
            Text(
                f"{len(wanted)} servers need a fixed IP, but {subnet} has only {layout.capacity} addresses",
                f"{len(wanted)} 台服务器需要固定地址，但子网 {subnet} 只有 {layout.capacity} 个地址",
            ),
            code="fixed-addresses-exhausted",
            where=f"{site}.{department}",
            fix=Text(
                "place fewer servers, or move a service or application to another zone or department",
                "请减少服务器，或把某个服务或应用改到其他网络区或部门",
            ),
        )
    offsets = assign_slots(wanted, layout, addresses.ledger.servers)
    return {(server.service, server.number): str(reserved.first + offsets[server.key]) for server in wanted}
