"""The requirements of a small cloud, and the facts of a site that meets them exactly."""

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
    RuleTemplate,
    SiteConventions,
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
    """Return a copy of the data with values set at slash-separated paths."""
    copied = copy.deepcopy(data)
    for path, value in changes.items():
        *parents, last = path.split("/")
        node = copied
        for parent in parents:
            node = node.setdefault(parent, {})
        node[last] = copy.deepcopy(value)
    return copied


def needs(
    changes: Mapping[str, Any] | None = None, records: Mapping[str, BuildRecord] | None = None, site: str = SITE
) -> SiteRequirements:
    """Return what the small cloud requires of a site; `east` has the external network `public`."""
    data = changed(small.topology(), {f"sites/{SITE}/external": {"edge": EDGE}, **(changes or {})})
    cloud, addresses = small.planned(data)
    return compute_requirements(cloud, addresses, small.shards(data), site, records or {})


def seen(address: str | None, allowed: str = "10.250.0.0/16", through: str = "") -> SourceAddressCheck:
    """Return the result of the source address check for an operator machine at this address."""
    data = changed(small.topology(), {f"sites/{SITE}/access": {"management": allowed}})
    return evaluate_source_addresses(small.cloud(data), SITE, [address and IPv4Address(address)], through)


PUBLIC = SiteNetwork("net-1", "public", external=True, kind="flat", physical="physnet1")
RANGE = IPv4Network("198.51.100.0/24")
POOL = (IPv4Address("198.51.100.10"), IPv4Address("198.51.100.13"))
"""Four addresses: two routers of departments, two floating."""
SUBNET = SiteSubnet("sub-1", "net-1", "public", RANGE, IPv4Address("198.51.100.1"), (POOL,), without_nat=True)
BASELINE = SiteFacts(
    login=KeystoneLogin(1.9, frozenset({"admin", "member"}), "p1", "default", "RegionOne", ("RegionOne",)),
    services={
        "identity": ApiVersion((3, 14)),
        "network": ApiVersion((2,)),
        "image": ApiVersion((2, 15)),
        "compute": ApiVersion((2, 1), (2, 79)),
        "block-storage": ApiVersion((3, 0), (3, 70)),
    },
    roles=frozenset({"admin", "manager", "member", "reader"}),
    implied_roles={"admin": frozenset({"manager"}), "manager": frozenset({"member"}), "member": frozenset({"reader"})},
    has_domain=True,
    rule_templates=(RuleTemplate("egress", is_ipv4=True),),
    networks=(PUBLIC,),
    subnets=(SUBNET,),
    addresses={"net-1": 0},
    physical=PhysicalNetworks(),
    taken=(TakenName("project", "admin"), TakenName("flavor", "m1.small")),
    remaining_quota={"network": 2, "subnet": 2, "security_group": 1, "security_group_rule": 5},
    segments=4,
    free_capacity=(FreeCapacity(4, 6 * 1024, 60), FreeCapacity(2, 5 * 1024, 50)),
    hosts=(ComputeHost("h1", "nova", up=True), ComputeHost("h2", "nova", up=True), ComputeHost("h3", "nova", up=False)),
    pools=(CinderPool("lvm", 90.0),),
    conventions=SiteConventions(),
    hypervisors=frozenset({"QEMU"}),
    files={"debian-12": ImageFile("disk", 2)},
    origin=seen("10.250.0.7"),
    bundle=True,
)


def result(check: str, needed: SiteRequirements, **facts: Any) -> PreflightResult:
    """Evaluate one check on the baseline facts, with these facts replaced."""
    definition = next(definition for definition in CHECKS if definition.id == check)
    return evaluate_check(definition, needed, replace(BASELINE, **facts))


IMAGE = GlanceImage("img-1", "debian", "active", "public", "qcow2", 3, 512, cdrom_bus="scsi")


def without(kind: str) -> dict[str, ApiVersion]:
    """Return the site's services except one."""
    return {name: service for name, service in BASELINE.services.items() if name != kind}
