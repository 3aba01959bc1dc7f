"""Checks the address ledger (the file of assigned subnets) against Neutron, and rebuilds the file if it is lost."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network

from govcloud.errors import GateRefused, GovcloudError, InputInvalid, TopologyInvalid
from govcloud.text import Text
from stacks.inputs import FoundationInputs
from stacks.rollout.owners import determine_ownership, read_mark
from stacks.rollout.workspace import Workspace, build_workspace
from stacks.shards import Shard
from stacks.sites import Connection, list_objects, query_sites
from topology.addressing import addresses
from topology.addressing.addresses import AddressPlan
from topology.addressing.ledger import ledger_path
from topology.addressing.slots import SITE_BITS, AddressLedger
from topology.model import Cloud, Zone

SUBNET = "openstack:networking/subnet:Subnet"
SUBNET_TIMEOUT_S = 30.0


@dataclass(frozen=True)
class ListedSubnet:
    """A subnet as Neutron lists it. `mark_text` is its ownership label (`govcloud <stack>`) or its description."""

    name: str
    cidr: str
    mark_text: str = ""


@dataclass(frozen=True)
class DeployedSubnet:
    """A deployed subnet of a network zone at a site. `department` is None if all departments share the subnet."""

    name: str
    zone: str
    site: str
    department: str | None
    cidr: IPv4Network


ReadSubnets = Callable[[Mapping[str, str]], Mapping[str, Sequence[ListedSubnet] | GovcloudError]]
"""A function that lists all Neutron subnets of the given sites (site name -> clouds.yaml entry)."""


def read_subnets(sites: Mapping[str, str]) -> Mapping[str, Sequence[ListedSubnet] | GovcloudError]:
    def list_subnets(_: str, connection: Connection) -> Sequence[ListedSubnet]:
        fields = {"fields": ["name", "cidr", "description"]}
        listed = list_objects(connection, "network", "subnets", fields)
        return [ListedSubnet(raw["name"], raw["cidr"], read_mark(raw)) for raw in listed]

    return query_sites(sites, list_subnets, dict.fromkeys(sites, SUBNET_TIMEOUT_S))


def check_addresses(workspace: Workspace, shards: Sequence[Shard], read: ReadSubnets) -> AddressLedger | None:
    """Verify that the planned subnets of these stacks match the subnets deployed in Neutron.

    If the file of assigned addresses (the ledger) is missing, return a ledger rebuilt from the deployed subnets.

    Raises GateRefused if plan and subnets disagree, or if a site does not respond.
    """
    if ledger_path(workspace.source).exists():
        listed = _require_responses(read(workspace.entries(dict.fromkeys(shard.site for shard in shards))))
        require_matching_subnets(workspace.addresses, deployed_subnets(shards, listed))
        return None
    all_sites = build_workspace(workspace.cloud, workspace.source, workspace.digest, workspace.home)
    listed = _require_responses(read(all_sites.entries(all_sites.cloud.sites)))
    return rebuild_address_plan(all_sites.cloud, list(deployed_subnets(all_sites.shards, listed))).ledger


def _require_responses(
    answers: Mapping[str, Sequence[ListedSubnet] | GovcloudError],
) -> dict[str, Sequence[ListedSubnet]]:
    for site, answer in answers.items():
        if isinstance(answer, InputInvalid):
            raise answer
        if isinstance(answer, GovcloudError):
            what = Text(
                f"cannot read the site's subnets: {answer.what.en}",
                f"无法读取该数据中心的子网：{answer.what.zh}",
            )
            fix = Text(
                "restore the address ledger next to the topology, or wait until the site is reachable",
                "请恢复拓扑旁的地址台账副本，或等待该数据中心恢复",
            )
            raise GateRefused(what, code="site-subnets-unreadable", where=site, fix=fix) from answer
    return {site: answer for site, answer in answers.items() if not isinstance(answer, GovcloudError)}


def deployed_subnets(shards: Iterable[Shard], listed: Mapping[str, Sequence[ListedSubnet]]) -> Iterator[DeployedSubnet]:
    """Yield the subnets in `listed` that belong to the tenant network zones of these stacks."""
    for shard in shards:
        nets = shard.typed.zones if isinstance(shard.typed, FoundationInputs) else shard.typed.nets
        for net in nets:
            for subnet in listed.get(shard.site, ()):
                if subnet.name == net.name and determine_ownership(SUBNET, subnet.mark_text, shard.stack).is_ours:
                    yield DeployedSubnet(net.name, net.zone, shard.site, shard.department, IPv4Network(subnet.cidr))


def rebuild_address_plan(cloud: Cloud, found: Sequence[DeployedSubnet]) -> AddressPlan:
    """Return the address plan that yields exactly these deployed subnets. Raises GateRefused if no plan can."""
    sites: dict[str, int] = {}
    departments: dict[str, int] = {}
    for subnet in found:
        block, slot = _block_and_slot(cloud.zones[subnet.zone], subnet.cidr)
        sites.setdefault(subnet.site, block)
        if subnet.department:
            departments.setdefault(subnet.department, slot)
    try:
        plan = addresses.plan_addresses(cloud, AddressLedger(sites, departments))
    except TopologyInvalid as invalid:
        raise _mismatch_error(invalid.findings[0].message) from invalid
    require_matching_subnets(plan, found)
    return plan


def _block_and_slot(zone: Zone, cidr: IPv4Network) -> tuple[int, int]:
    """Return where a subnet lies in its zone's address range: the index of the site's block, and the index in it."""
    index = int(cidr.network_address) - int(zone.addresses.network_address) >> 32 - zone.subnet_prefix
    bits = zone.subnet_prefix - zone.addresses.prefixlen - SITE_BITS
    return index >> bits, index & (1 << bits) - 1


def require_matching_subnets(plan: AddressPlan, found: Iterable[DeployedSubnet]) -> None:
    """Raise GateRefused if a deployed subnet differs from the plan: the topology or address ledger file is wrong."""
    for subnet in found:
        planned = (
            plan.subnet(subnet.zone, subnet.site, subnet.department)
            if subnet.department
            else plan.zone_subnet(subnet.zone, subnet.site)
        )
        if planned != subnet.cidr:
            raise _mismatch_error(
                Text(
                    f"subnet {subnet.name} at {subnet.site} is {subnet.cidr} but is planned as {planned}",
                    f"{subnet.name} 在 {subnet.site} 为 {subnet.cidr}，而规划为 {planned}",
                )
            )


def _mismatch_error(why: Text) -> GateRefused:
    what = Text(
        f"the topology and its address ledger do not match the deployed cloud: {why.en}",
        f"拓扑及其地址台账与建设该云时所用的不一致：{why.zh}",
    )
    fix = Text(
        "restore the topology file and its address ledger from the same backup",
        "请从同一份备份恢复拓扑文件及其地址台账",
    )
    return GateRefused(what, code="ledger-deployment-mismatch", fix=fix)
