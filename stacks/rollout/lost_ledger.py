"""The address ledger held against the subnets that stand, and read back from them where it is lost."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network

from govcloud.errors import GateRefused, GovcloudError, TopologyInvalid
from govcloud.text import Text
from stacks.inputs import FoundationInputs
from stacks.rollout.owners import claim, told_by
from stacks.rollout.sites import Connection, answered, ask_all
from stacks.rollout.workspace import Workspace, open_workspace
from stacks.shards import Shard
from topology.addressing import addresses
from topology.addressing.addresses import AddressPlan
from topology.addressing.ledger import path_for
from topology.addressing.slots import SITE_BITS, Ledger
from topology.model import Cloud, Zone

SUBNET = "openstack:networking/subnet:Subnet"
SUBNET_SECONDS = 30.0


@dataclass(frozen=True)
class Subnet:
    """A subnet of a site; `told` is what is written into it."""

    name: str
    cidr: str
    told: str = ""


@dataclass(frozen=True)
class Standing:
    """The subnet that stands of a zone at a site, of a department or of the zone itself."""

    name: str
    zone: str
    site: str
    department: str | None
    cidr: IPv4Network


ReadSubnets = Callable[[Mapping[str, str]], Mapping[str, Sequence[Subnet] | GovcloudError]]
"""Asks sites (name -> entry in clouds.yaml) for all their subnets."""


def read_subnets(sites: Mapping[str, str]) -> Mapping[str, Sequence[Subnet] | GovcloudError]:
    def look(_: str, connection: Connection) -> Sequence[Subnet]:
        fields = {"fields": ["name", "cidr", "description"]}
        listed = answered("network", connection.network.get("/subnets", params=fields))["subnets"]
        return [Subnet(raw["name"], raw["cidr"], told_by(raw)) for raw in listed]

    return ask_all(sites, look, dict.fromkeys(sites, SUBNET_SECONDS))


def check_addresses(workspace: Workspace, shards: Sequence[Shard], read: ReadSubnets) -> Ledger | None:
    """Hold the plan against what stands of these shards; return the ledger that gave it where the file is missing.

    Raises GateRefused when they do not agree, or when a ledger cannot be read back because a site does not answer.
    """
    if path_for(workspace.source).exists():
        seen = _answered(read(workspace.entries(dict.fromkeys(shard.site for shard in shards))))
        refuse_misfits(workspace.addresses, standing(shards, seen))
        return None
    whole = open_workspace(workspace.source, os.environ)
    seen = _answered(read(whole.entries(whole.cloud.sites)))
    return read_back(whole.cloud, list(standing(whole.shards, seen))).ledger


def _answered(answers: Mapping[str, Sequence[Subnet] | GovcloudError]) -> dict[str, Sequence[Subnet]]:
    for site, answer in answers.items():
        if isinstance(answer, GovcloudError):
            what = Text(
                f"without an answer its addresses are not known: {answer.what.en}",
                f"没有应答则无法得知其地址：{answer.what.zh}",
            )
            fix = Text(
                "put the address ledger's copy back beside the topology, or wait for the site",
                "请恢复拓扑旁的地址台账副本，或等待该数据中心恢复",
            )
            raise GateRefused(what, where=site, fix=fix) from answer
    return {site: answer for site, answer in answers.items() if not isinstance(answer, GovcloudError)}


def standing(shards: Iterable[Shard], seen: Mapping[str, Sequence[Subnet]]) -> Iterator[Standing]:
    """Yield what stands of the tenant zones of these shards."""
    for shard in shards:
        nets = shard.typed.zones if isinstance(shard.typed, FoundationInputs) else shard.typed.nets
        for net in nets:
            for subnet in seen.get(shard.site, ()):
                if subnet.name == net.name and claim(SUBNET, subnet.told, shard.stack).is_ours:
                    yield Standing(net.name, net.zone, shard.site, shard.department, IPv4Network(subnet.cidr))


def read_back(cloud: Cloud, found: Sequence[Standing]) -> AddressPlan:
    """Return the plan under the ledger that gave these subnets; GateRefused where there is no such ledger."""
    sites: dict[str, int] = {}
    departments: dict[str, int] = {}
    for one in found:
        block, slot = _numbers(cloud.zones[one.zone], one.cidr)
        sites.setdefault(one.site, block)
        if one.department:
            departments.setdefault(one.department, slot)
    try:
        plan = addresses.plan(cloud, Ledger(sites, departments))
    except TopologyInvalid as invalid:
        raise _unfit(invalid.findings[0].message) from invalid
    refuse_misfits(plan, found)
    return plan


def _numbers(zone: Zone, cidr: IPv4Network) -> tuple[int, int]:
    """Return the block of the site and the slot in it that a subnet of a zone holds."""
    place = int(cidr.network_address) - int(zone.addresses.network_address) >> 32 - zone.subnet_prefix
    bits = zone.subnet_prefix - zone.addresses.prefixlen - SITE_BITS
    return place >> bits, place & (1 << bits) - 1


def refuse_misfits(plan: AddressPlan, found: Iterable[Standing]) -> None:
    """Raise GateRefused when a subnet stands elsewhere than the plan has it: then it is another file, or its ledger."""
    for one in found:
        of = plan.subnet(one.zone, one.site, one.department) if one.department else plan.zone_subnet(one.zone, one.site)
        if of != one.cidr:
            raise _unfit(
                Text(
                    f"{one.name} stands at {one.site} as {one.cidr} and is planned as {of}",
                    f"{one.name} 在 {one.site} 为 {one.cidr}，而规划为 {of}",
                )
            )


def _unfit(why: Text) -> GateRefused:
    what = Text(
        f"the topology and its address ledger are not those that the city was built from: {why.en}",
        f"拓扑及其地址台账与建设该云时所用的不一致：{why.zh}",
    )
    fix = Text("put both back from the same copy", "请用同一份副本恢复两者")
    return GateRefused(what, fix=fix)
