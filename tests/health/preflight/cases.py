"""Site facts that fail one preflight check (BAD), and unusual ones that pass it (GOOD)."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import IPv4Network
from typing import Any

from govcloud.errors import OutsideFailed, SiteUnreachable
from govcloud.text import Text
from health.preflight.facts import (
    ApiVersion,
    CinderPool,
    ComputeHost,
    FreeCapacity,
    ImageFile,
    PhysicalNetworks,
    SiteNetwork,
    SiteSubnet,
    TakenName,
)
from tests.health.preflight import town
from tests.health.preflight.town import BASELINE, IMAGE, PUBLIC, SUBNET

UNREACHABLE = SiteUnreachable(
    Text("no token within 2 s", "2 秒内未取得令牌"), fix=Text("limits: {api: 10s}", "limits: {api: 10s}")
)
REFUSED = OutsideFailed(Text("the site refuses our credentials", "凭据被拒绝"), fix=Text("check clouds.yaml", "请检查"))
EXTERNAL, FILE = "sites/east/external", "images/debian-12"
VLAN = {EXTERNAL: {"edge": {"physical_network": "physnet1", "segment": 200}}}
FLAT = {EXTERNAL: {"edge": {"physical_network": "physnet1", "type": "flat"}}}
TAGGED = SiteNetwork("net-2", "office", kind="vlan", physical="physnet1", segment=200)
FOREIGN = SiteSubnet("sub-2", "net-9", "backup", IPv4Network("10.64.224.0/24"), without_nat=True)
OURS = "govcloud smallcity.east.foundation"
STORED = {"sites/east/images": {"debian-12": "debian"}}

BAD: list[tuple[str, str, dict[str, Any], dict[str, Any], str, str]] = [
    # check, case, topology, facts, part of the observation, part of the fix
    ("P01", "credentials refused", {}, {"login": REFUSED}, "refuses our credentials", "check clouds.yaml"),
    (
        "P01",
        "no administrator",
        {},
        {"login": replace(BASELINE.login, roles=frozenset({"member"}))},
        ": member",
        "admin role",
    ),
    ("P01", "one Keystone for two", {}, {"twins": ("west",)}, "east, west are regions", "only one"),
    (
        "P01",
        "region left open",
        {},
        {"login": replace(BASELINE.login, region="", regions=("North", "South"))},
        "North, South",
        "region_name: North",
    ),
    (
        "P02",
        "no block storage",
        {},
        {"services": town.without("block-storage")},
        "no block-storage",
        "catalog",
    ),
    (
        "P03",
        "role that nobody has",
        {"sites/east/roles": {"manager": "boss"}},
        {},
        "no role boss",
        "sites.east.roles: {manager: manager}",
    ),
    ("P02", "no image service", {}, {"services": town.without("image")}, "no image", "catalog"),
    (
        "P02",
        "old Nova",
        {},
        {"services": {**BASELINE.services, "compute": ApiVersion((2, 1), (2, 60))}},
        "2.60",
        "upgrade",
    ),
    (
        "P03",
        "roles of an older Keystone",
        {},
        {"roles": BASELINE.roles - {"manager"}},
        "no role manager",
        "sites.east.roles: {manager: member}",
    ),
    (
        "P03",
        "role of another name",
        {"sites/east/roles": {"reader": "auditor"}},
        {},
        "no role auditor",
        "sites.east.roles: {reader: reader}",
    ),
    (
        "P04",
        "no such network",
        {f"{EXTERNAL}/edge": {"network": "ext"}},
        {},
        "ext; existing external networks: public",
        "{network: public}",
    ),
    (
        "P04",
        "two of one name",
        {},
        {"networks": (PUBLIC, replace(PUBLIC, id="net-7"))},
        "2 external networks",
        "net-1, net-7",
    ),
    ("P04", "not external", {}, {"networks": (replace(PUBLIC, external=False),)}, "not external", "--external net-1"),
    ("P04", "no subnet", {}, {"subnets": ()}, "no IPv4 subnet", "external network"),
    ("P04", "no gateway", {}, {"subnets": (replace(SUBNET, gateway=None),)}, "no gateway", "gateway"),
    (
        "P04",
        "another range",
        {f"{EXTERNAL}/edge/cidr": "192.0.2.0/24"},
        {},
        "cidr of the external network is 198.51.100.0/24",
        "edge.cidr: 198.51.100.0/24",
    ),
    (
        "P04",
        "another type",
        {f"{EXTERNAL}/edge/type": "vlan"},
        {},
        "type of the external network is flat",
        "edge.type: flat",
    ),
    (
        "P04",
        "another gateway",
        {f"{EXTERNAL}/edge": {"network": "public", "cidr": "198.51.100.0/24", "gateway": "198.51.100.2"}},
        {},
        "gateway of the external network is 198.51.100.1",
        "edge.gateway: 198.51.100.1",
    ),
    ("P04", "one address too few", {}, {"addresses": {"net-1": 1}}, "3 of 4 addresses", "allocation pool"),
    ("P04", "flat one in use", FLAT, {}, "network public", "{network: public}"),
    ("P04", "VLAN in use", VLAN, {"networks": (TAGGED,)}, "network office", "{network: NAME}"),
    (
        "P04",
        "VLAN not offered",
        VLAN,
        {"physical": PhysicalNetworks(frozenset({"physnet1"}), {"physnet1": ((201, 300),)})},
        "VLANs 201 to 300",
        "`segment`",
    ),
    (
        "P04",
        "no such physical network",
        {EXTERNAL: {}},
        {"physical": PhysicalNetworks(frozenset({"physnet1"}))},
        "public; existing ones: physnet1",
        "{network: public}",
    ),
    (
        "P05",
        "project of others",
        {},
        {"taken": (TakenName("project", "roads", "road works"),)},
        ": roads",
        "roads",
    ),
    (
        "P05",
        "flavor of another cloud",
        {},
        {"taken": (TakenName("flavor", "smallcity-1c-1g-10d", "govcloud smallcity2.a.b"),)},
        "smallcity-1c-1g-10d",
        "other names",
    ),
    (
        "P05",
        "built from another machine",
        {},
        {"taken": (TakenName("project", "roads", "govcloud smallcity.east.roads"),)},
        "state: roads",
        "GOVCLOUD_HOME",
    ),
    (
        "P05",
        "range in use",
        {},
        {"subnets": (SUBNET, FOREIGN)},
        "10.64.224.0/24 is in use by the subnet backup",
        "zones.*.cidr",
    ),
    (
        "P06",
        "quota smaller than the servers",
        {"departments/data/quota/vcpus": 4},
        {},
        "quota.vcpus is 4",
        "quota: {vcpus: 5}",
    ),
    (
        "P06",
        "no floating addresses",
        {"departments/data/quota/floating_addresses": 1},
        {},
        "floating_addresses is 1",
        "{floating_addresses: 2}",
    ),
    (
        "P06",
        "administrator's quota",
        {},
        {"allowance": {**BASELINE.allowance, "security_group_rule": 4}},
        "4 left of its security_group_rule",
        "security_group_rule quota",
    ),
    ("P06", "one tenant network too few", {}, {"segments": 3}, "only 3 ", "vni_ranges"),
    ("P06", "one virtual CPU too few", {}, {"rooms": (FreeCapacity(5, 99999, 999),)}, "5 vCPU", "compute hosts"),
    (
        "P07",
        "fewer hosts than servers of a set",
        {},
        {"hosts": (ComputeHost("h1", "nova", up=True), ComputeHost("h2", "nova", up=False))},
        "1 compute host(s)",
        "data-portal",
    ),
    (
        "P07",
        "no such zone",
        {"sites/east/availability_zone": "az2"},
        {},
        "no availability zone az2",
        "availability_zone: nova",
    ),
    ("P07", "Cinder", {}, {"pools": ()}, "Cinder", "cinder-volume"),
    ("P07", "a gigabyte too few", {}, {"pools": (CinderPool("lvm", 89.0),)}, "89 GiB", "block storage"),
    (
        "P08",
        "qcow2 declared raw",
        {},
        {"files": {"debian-12": ImageFile("qcow2", 2)}},
        "is a qcow2 disk",
        "images.debian-12.disk_format: qcow2",
    ),
    (
        "P08",
        "raw declared qcow2",
        {f"{FILE}/disk_format": "qcow2"},
        {},
        "is a raw disk",
        "images.debian-12.disk_format: raw",
    ),
    (
        "P08",
        "the lab's recipe",
        {},
        {"files": {"debian-12": ImageFile("recipe")}},
        "recipe for the lab",
        "sites.east.images",
    ),
    (
        "P08",
        "disk larger than flavors",
        {},
        {"files": {"debian-12": ImageFile("disk", 11)}},
        "citizen-db",
        "larger flavor",
    ),
    ("P08", "not in Glance", STORED, {"images": ()}, "no image debian", "sites.east.images.debian-12"),
    ("P08", "queued in Glance", STORED, {"images": (replace(IMAGE, status="queued"),)}, "is queued", "upload it again"),
    (
        "P08",
        "private in Glance",
        STORED,
        {"images": (replace(IMAGE, visibility="private"),)},
        "is private",
        "--public img-1",
    ),
    (
        "P09",
        "outside of management",
        {},
        {"origin": town.seen("192.0.2.9")},
        "192.0.2.9",
        "management: 192.0.2.9/32",
    ),
    ("P09", "no route", {}, {"origin": town.seen(None)}, "no route", "jump"),
    ("P10", "no bundle", {}, {"bundle": False}, "not on this machine", "govcloud bundle"),
]
WITHOUT_VOLUMES = {"templates/web/volume_gb": 0, "services/citizen-db/volume_gb": 0}
GOOD: list[tuple[str, str, dict[str, Any], dict[str, Any]]] = [
    ("P02", "no block storage where nothing needs it", WITHOUT_VOLUMES, {"services": town.without("block-storage")}),
    (
        "P03",
        "duties mapped to what is there",
        {"sites/east/roles": {"manager": "member"}},
        {"roles": BASELINE.roles - {"manager"}},
    ),
    ("P04", "named by its id", {f"{EXTERNAL}/edge": {"network": "net-1"}}, {}),
    (
        "P04",
        "VLAN that is offered",
        VLAN,
        {"physical": PhysicalNetworks(frozenset({"physnet1"}), {"physnet1": ((100, 200),)})},
    ),
    ("P04", "VLAN beside others", VLAN, {"networks": (replace(TAGGED, segment=201),)}),
    ("P04", "our own of an earlier try", VLAN, {"networks": (replace(TAGGED, mark=OURS), replace(TAGGED, segment=1))}),
    (
        "P05",
        "names of others that we do not want",
        {},
        {"taken": (TakenName("group", "roads"), TakenName("project", "rail"))},
    ),
    ("P05", "our own range", {}, {"subnets": (SUBNET, replace(FOREIGN, mark=OURS))}),
    (
        "P05",
        "the range of a trial that was killed",
        {},
        {"subnets": (SUBNET, replace(FOREIGN, mark="govcloud smallcity-try.east.foundation"))},
    ),
    ("P05", "a range behind translation", {}, {"subnets": (SUBNET, replace(FOREIGN, without_nat=False))}),
    ("P06", "tenant networks that nobody counts", {}, {"segments": None}),
    ("P06", "no limit", {}, {"allowance": dict.fromkeys(BASELINE.allowance, -1)}),
    ("P07", "volumes without a limit", {}, {"pools": (CinderPool("ceph"),)}),
    (
        "P08",
        "a recipe where nothing boots disks",
        {},
        {"files": {"debian-12": ImageFile("recipe")}, "hypervisors": frozenset({"fake"})},
    ),
    (
        "P08",
        "two of a name, one of them public",
        STORED,
        {"images": (replace(IMAGE, id="x", visibility="private"), IMAGE)},
    ),
    ("P08", "an image of Glance", STORED, {"images": (IMAGE,), "files": {}}),
    (
        "P09",
        "a management network of the site's own",
        {"sites/east/access": {"management": "192.0.2.0/24"}},
        {"origin": town.seen("192.0.2.9", "192.0.2.0/24")},
    ),
]
