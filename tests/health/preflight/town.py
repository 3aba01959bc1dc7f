"""A small city that needs a bit of everything of its site, and a site that has exactly that and no more."""

from __future__ import annotations

import copy
from collections.abc import Mapping
from dataclasses import replace
from ipaddress import IPv4Address, IPv4Network
from typing import Any

from health.preflight.check import PreflightResult, evaluate_check
from health.preflight.facts import (
    ApiVersion,
    CinderPool,
    ComputeHost,
    FreeCapacity,
    GlanceImage,
    ImageFile,
    KeystoneLogin,
    PhysicalNetworks,
    SiteFacts,
    SiteNetwork,
    SiteSubnet,
    TakenName,
)
from health.preflight.registry import CHECKS
from health.preflight.requirements import SiteRequirements, compute_requirements
from inventories.source_address import SourceAddressCheck, evaluate_source_addresses
from stacks.rollout.records import BuildRecord
from tests.stacks import small

SITE = "east"
EDGE = {"network": "public"}


def changed(data: dict[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Return the data with values put at dotted paths."""
    made = copy.deepcopy(data)
    for path, value in changes.items():
        *parents, last = path.split("/")
        where = made
        for parent in parents:
            where = where.setdefault(parent, {})
        where[last] = copy.deepcopy(value)
    return made


def needs(
    changes: Mapping[str, Any] | None = None, records: Mapping[str, BuildRecord] | None = None, site: str = SITE
) -> SiteRequirements:
    """Return what the small city needs of a site, by default of `east`, which has the external network `public`."""
    data = changed(small.topology(), {f"sites/{SITE}/external": {"edge": EDGE}, **(changes or {})})
    cloud, addresses = small.planned(data)
    return compute_requirements(cloud, addresses, small.shards(data), site, records or {})


def seen(address: str | None, allowed: str = "10.250.0.0/16", through: str = "") -> SourceAddressCheck:
    """Return how the site sees this machine."""
    data = changed(small.topology(), {f"sites/{SITE}/access": {"management": allowed}})
    return evaluate_source_addresses(small.cloud(data), SITE, [address and IPv4Address(address)], through)


PUBLIC = SiteNetwork("net-1", "public", external=True, kind="flat", physical="physnet1")
RANGE = IPv4Network("198.51.100.0/24")
POOL = (IPv4Address("198.51.100.10"), IPv4Address("198.51.100.13"))
"""Four addresses: two routers of departments, two floating."""
SUBNET = SiteSubnet("sub-1", "net-1", "public", RANGE, IPv4Address("198.51.100.1"), (POOL,), without_nat=True)
WELL = SiteFacts(
    login=KeystoneLogin(1.9, frozenset({"admin", "member"}), "p1", "default", "RegionOne", ("RegionOne",)),
    services={
        "identity": ApiVersion((3, 14)),
        "network": ApiVersion((2,)),
        "image": ApiVersion((2, 15)),
        "compute": ApiVersion((2, 1), (2, 64)),
        "block-storage": ApiVersion((3, 0), (3, 70)),
    },
    roles=frozenset({"admin", "manager", "member", "reader"}),
    networks=(PUBLIC,),
    subnets=(SUBNET,),
    addresses={"net-1": 0},
    physical=PhysicalNetworks(),
    taken=(TakenName("project", "admin"), TakenName("flavor", "m1.small")),
    allowance={"network": 2, "subnet": 2, "security_group": 1, "security_group_rule": 5},
    segments=4,
    rooms=(FreeCapacity(4, 6 * 1024, 60), FreeCapacity(2, 5 * 1024, 50)),
    hosts=(ComputeHost("h1", "nova", up=True), ComputeHost("h2", "nova", up=True), ComputeHost("h3", "nova", up=False)),
    pools=(CinderPool("lvm", 90.0),),
    hypervisors=frozenset({"QEMU"}),
    files={"debian-12": ImageFile("disk", 2)},
    origin=seen("10.250.0.7"),
    bundle=True,
)


def result(check: str, needed: SiteRequirements, **facts: Any) -> PreflightResult:
    """Return what one check makes of the site when these facts are others."""
    row = next(row for row in CHECKS if row.id == check)
    return evaluate_check(row, needed, replace(WELL, **facts))


IMAGE = GlanceImage("img-1", "debian", "active", "public", "qcow2", 3, 512)


def without(kind: str) -> dict[str, ApiVersion]:
    """Return the services of the site but one."""
    return {name: service for name, service in WELL.services.items() if name != kind}
