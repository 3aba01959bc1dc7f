"""Fits new fixed addresses around the addresses that Neutron has already given to deployed servers."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cache
from ipaddress import ip_address

from govcloud.errors import GovcloudError
from govcloud.home import StateDirectory
from stacks import names
from stacks.rollout.effects import server_sizes
from topology.addressing.addresses import AddressPlan, fixed_range, plan_addresses
from topology.addressing.server_slots import name_address_owner, servers_by_subnet, subnet_of
from topology.derived.hostnames import server_name
from topology.model import Cloud


def keep_pool_addresses(
    cloud: Cloud, plan: AddressPlan, recorded: Mapping[str, int], read_pool: Callable[[str], Mapping[str, str]]
) -> AddressPlan:
    """Return the plan in which a deployed server that now needs a fixed address keeps the one that it has.

    Other new fixed addresses avoid those of deployed servers. `recorded` holds the slots in the address ledger, which
    never change. `read_pool` returns the addresses that Neutron chose for a stack's servers, by server name.
    """
    if plan.ledger.servers.keys() <= recorded.keys():
        return plan
    deployed, read_once = dict[str, int](), cache(read_pool)
    for (department, zone, site), servers in servers_by_subnet(cloud, recorded).items():
        if all(one.key in recorded for one in servers) or zone in plan.edge_zones:
            continue
        owners = {name_address_owner(key): f"{department}-{key}" for key in cloud.departments[department].applications}
        keys = {server_name(owners[one.service], one.number): one.key for one in servers if one.service in owners}
        subnet, taken = plan.subnet(zone, site, department), {recorded.get(one.key) for one in servers}
        for name, address in read_once(names.stack_name(cloud.name, site, names.department_shard(department))).items():
            slot = int(ip_address(address)) - int(fixed_range(subnet).first)
            if ip_address(address) in subnet and slot not in taken:
                # No server has the number 0, so such an entry only keeps new servers away from its slot.
                deployed[keys.get(name, f"{department}/{zone}/{site}/{name}/0")] = slot
    if not deployed:
        return plan
    occupied = {(subnet_of(key), slot) for key, slot in deployed.items()}
    kept = {key: slot for key, slot in recorded.items() if (subnet_of(key), slot) not in occupied}
    return plan_addresses(cloud, replace(plan.ledger, servers=deployed | kept))


def read_pool_addresses(home: StateDirectory, stack: str) -> dict[str, str]:
    """Return the addresses that Neutron chose for a stack's servers, from the embedded engine's local state."""
    if not home.states.is_dir():
        return {}
    from stacks.engine.secrets import SecretsCipher  # noqa: PLC0415 - slow to import, and rarely needed
    from stacks.engine.state import StackState  # noqa: PLC0415 - as above

    try:
        resources = StackState.open(home.states, stack, SecretsCipher("")).live.values()
    except GovcloudError:  # planning reports a damaged state, and `state recover` must still start
        return {}
    return {name: one.pool_address for name, one in server_sizes(resources, {}).items() if one.pool_address}
