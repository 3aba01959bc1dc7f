"""Every check with facts that just pass, and with facts that do not."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import IPv4Network
from typing import Any

import pytest

from govcloud.errors import InputInvalid, OutsideFailed, SiteUnreachable
from govcloud.text import Text
from health.preflight.check import evaluate_check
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
from health.preflight.registry import CHECKS
from health.verdicts import Verdict
from tests.health.preflight import town
from tests.health.preflight.town import IMAGE, PUBLIC, SUBNET, WELL

SILENT = SiteUnreachable(
    Text("no token within 2 s", "2 秒内未取得令牌"), fix=Text("limits: {api: 10s}", "limits: {api: 10s}")
)
REFUSED = OutsideFailed(Text("the site refuses our credentials", "凭据被拒绝"), fix=Text("check clouds.yaml", "请检查"))
GIVEN, FILE = "sites/east/external", "images/debian-12"
VLAN = {GIVEN: {"edge": {"physical_network": "physnet1", "segment": 200}}}
FLAT = {GIVEN: {"edge": {"physical_network": "physnet1", "type": "flat"}}}
TAGGED = SiteNetwork("net-2", "office", kind="vlan", physical="physnet1", segment=200)
FOREIGN = SiteSubnet("sub-2", "net-9", "backup", IPv4Network("10.64.224.0/24"), without_nat=True)
OURS = "govcloud smallcity.east.foundation"
STORED = {"sites/east/images": {"debian-12": "debian"}}

BAD: list[tuple[str, str, dict[str, Any], dict[str, Any], str, str]] = [
    # check, case, topology, facts, what is told, remedy
    ("P01", "credentials refused", {}, {"login": REFUSED}, "refuses our credentials", "check clouds.yaml"),
    (
        "P01",
        "no administrator",
        {},
        {"login": replace(WELL.login, roles=frozenset({"member"}))},
        "role member",
        "role admin",
    ),
    ("P01", "one Keystone for two", {}, {"twins": ("west",)}, "east, west are regions", "keep one of them"),
    (
        "P01",
        "region left open",
        {},
        {"login": replace(WELL.login, region="", regions=("North", "South"))},
        "North, South",
        "region_name: North",
    ),
    (
        "P02",
        "no block storage",
        {},
        {"services": town.without("block-storage")},
        "no block-storage",
        "add it to the catalogue",
    ),
    (
        "P03",
        "role that nobody has",
        {"sites/east/roles": {"manager": "boss"}},
        {},
        "no role boss",
        "sites.east.roles: {manager: manager}",
    ),
    ("P02", "no image service", {}, {"services": town.without("image")}, "no image", "add it to the catalogue"),
    (
        "P02",
        "old Nova",
        {},
        {"services": {**WELL.services, "compute": ApiVersion((2, 1), (2, 60))}},
        "compute is 2.60",
        "newer",
    ),
    (
        "P03",
        "roles of an older Keystone",
        {},
        {"roles": WELL.roles - {"manager"}},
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
        {f"{GIVEN}/edge": {"network": "ext"}},
        {},
        "no network ext; the external ones are public",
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
    ("P04", "no gateway", {}, {"subnets": (replace(SUBNET, gateway=None),)}, "no gateway", "set it"),
    (
        "P04",
        "another range",
        {f"{GIVEN}/edge/cidr": "192.0.2.0/24"},
        {},
        "cidr of the external network is 198.51.100.0/24",
        "edge.cidr: 198.51.100.0/24",
    ),
    (
        "P04",
        "another type",
        {f"{GIVEN}/edge/type": "vlan"},
        {},
        "type of the external network is flat",
        "edge.type: flat",
    ),
    (
        "P04",
        "another gateway",
        {f"{GIVEN}/edge": {"network": "public", "cidr": "198.51.100.0/24", "gateway": "198.51.100.2"}},
        {},
        "gateway of the external network is 198.51.100.1",
        "edge.gateway: 198.51.100.1",
    ),
    ("P04", "one address too few", {}, {"addresses": {"net-1": 1}}, "3 of 4 addresses", "larger allocation pool"),
    ("P04", "flat one in use", FLAT, {}, "taken by the network public", "{network: public}"),
    ("P04", "VLAN in use", VLAN, {"networks": (TAGGED,)}, "taken by the network office", "{network: NAME}"),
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
        {GIVEN: {}},
        {"physical": PhysicalNetworks(frozenset({"physnet1"}))},
        "no physical network public; there are physnet1",
        "{network: public}",
    ),
    (
        "P05",
        "project of others",
        {},
        {"taken": (TakenName("project", "roads", "road works"),)},
        "project roads",
        "other names for roads",
    ),
    (
        "P05",
        "flavor of another cloud",
        {},
        {"taken": (TakenName("flavor", "smallcity-1c-1g-10d", "govcloud smallcity2.a.b"),)},
        "flavor smallcity-1c",
        "other names",
    ),
    (
        "P05",
        "built from another machine",
        {},
        {"taken": (TakenName("project", "roads", "govcloud smallcity.east.roads"),)},
        "no state of it: roads",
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
        {"allowance": {**WELL.allowance, "security_group_rule": 4}},
        "4 more of security_group_rule",
        "larger quota",
    ),
    ("P06", "one tenant network too few", {}, {"segments": 3}, "3 tenant networks left", "vni_ranges"),
    ("P06", "one virtual CPU too few", {}, {"rooms": (FreeCapacity(5, 99999, 999),)}, "5 vCPU", "more compute hosts"),
    (
        "P07",
        "fewer hosts than servers of a set",
        {},
        {"hosts": (ComputeHost("h1", "nova", up=True), ComputeHost("h2", "nova", up=False))},
        "1 compute host(s)",
        "fewer servers for data-portal",
    ),
    (
        "P07",
        "no such zone",
        {"sites/east/availability_zone": "az2"},
        {},
        "no availability zone az2",
        "availability_zone: nova",
    ),
    ("P07", "no volume back end", {}, {"pools": ()}, "no volume back end", "cinder-volume"),
    ("P07", "a gigabyte too few", {}, {"pools": (CinderPool("lvm", 89.0),)}, "89 GiB", "more block storage"),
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
        "servers of citizen-db",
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
        "comes from 192.0.2.9",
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
        {"roles": WELL.roles - {"manager"}},
    ),
    ("P04", "named by its id", {f"{GIVEN}/edge": {"network": "net-1"}}, {}),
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
    ("P06", "no limit", {}, {"allowance": dict.fromkeys(WELL.allowance, -1)}),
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


@pytest.mark.parametrize("check", CHECKS, ids=lambda check: check.id)
def test_check_of_a_site_that_has_just_enough_passes(check: Any) -> None:
    """The baseline of all cases below: take one thing away and a check fails."""
    found = evaluate_check(check, town.needs(), WELL)
    assert (found.verdict, found.problems) == (Verdict.PASS, ())


@pytest.mark.parametrize(
    ("check", "topology", "facts", "told", "remedy"),
    [(c, t, f, told, fix) for c, _, t, f, told, fix in BAD],
    ids=[f"{row[0]}-{row[1]}" for row in BAD],
)
def test_check_of_a_bad_site_fails_with_cause_and_remedy(
    check: str, topology: Any, facts: Any, told: str, remedy: str
) -> None:
    """One message says what is there and what to do; both languages say it."""
    found = town.result(check, town.needs(topology), **facts)
    assert found.verdict is Verdict.FAIL
    (remark,) = found.problems
    assert told in remark.observed.en
    assert remedy in f"{remark.site_request.en} {remark.fix.en}"
    assert all(text.zh and text.en for text in (remark.observed, remark.needed))


@pytest.mark.parametrize(
    ("check", "topology", "facts"), [(c, t, f) for c, _, t, f in GOOD], ids=[f"{row[0]}-{row[1]}" for row in GOOD]
)
def test_check_of_an_unusual_but_sound_site_passes(check: str, topology: Any, facts: Any) -> None:
    """What looks like trouble and is none."""
    found = town.result(check, town.needs(topology), **facts)
    assert (found.verdict, found.problems) == (Verdict.PASS, ())


@pytest.mark.parametrize("check", [check for check in CHECKS if check.reads], ids=lambda check: check.id)
def test_check_of_a_silent_site_is_unknown(check: Any) -> None:
    """Nothing that was not learned passes; only the first check says why."""
    found = evaluate_check(check, town.needs(), replace(WELL, login=SILENT))
    assert found.verdict is Verdict.UNKNOWN
    assert [remark.observed for remark in found.problems] == ([SILENT.what] if check.id == "P01" else [])


@pytest.mark.parametrize(
    ("check", "question"), [(check.id, question) for check in CHECKS for question in check.reads if question != "login"]
)
def test_check_without_an_answer_is_no_pass(check: str, question: str) -> None:
    """A question that a check stands on and that got no answer makes it unknown, with the reason."""
    topology = (
        {**STORED, "images/other": {"file": "images/a"}, "templates/office/image": "other"} if check == "P08" else {}
    )
    if question == "physical":
        topology = VLAN
    files = {"other": ImageFile("recipe")}
    found = town.result(check, town.needs(topology), files=files, images=(IMAGE,)) if check == "P08" else None
    assert found is None or found.verdict is Verdict.FAIL  # the recipe is there to be judged

    found = town.result(check, town.needs(topology), **{"files": files, "images": (IMAGE,), question: REFUSED})
    assert found.verdict is Verdict.UNKNOWN
    assert REFUSED.what in [remark.observed for remark in found.problems]


def test_service_that_answers_503_is_unknown_not_missing() -> None:
    """It may come back; the others are judged all the same."""
    services = {**WELL.services, "network": SILENT}
    found = town.result("P02", town.needs(), services=services)
    assert (found.verdict, len(found.problems)) == (Verdict.UNKNOWN, 1)


def test_entry_that_is_missing_fails() -> None:
    """A file that lacks an entry stays so."""
    missing = InputInvalid(Text("no usable entry in clouds.yaml", "没有条目"))
    assert town.result("P01", town.needs(), login=missing).verdict is Verdict.FAIL
