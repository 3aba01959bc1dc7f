"""Tests that the address plan is collision-free and stable, and that impossible plans are rejected."""

import re
from collections.abc import Collection, Iterable
from ipaddress import IPv4Network
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from govcloud.errors import TopologyInvalid
from topology.addressing.addresses import AddressPlan, allocation_pool, fixed_range, gateway_address, plan_addresses
from topology.addressing.slots import AddressLedger
from topology.diagnostics.findings import Finding
from topology.model import Cloud

SITES = ("donghai", "anxi", "changle")
Zones = dict[str, dict[str, object]]
# 8 blocks of 16 slots, one of them reserved for the zone, so that collisions and exhaustion occur quickly.
TIGHT: Zones = {"extranet": {"cidr": "10.64.0.0/19", "subnet_prefix": 26}, "private": {"cidr": "10.128.0.0/19"}}
WIDE: Zones = {"extranet": {"cidr": "10.64.0.0/12", "subnet_prefix": 27}, "private": {"cidr": "10.128.0.0/11"}}
EDGE: Zones = {"edge": {"cidr": "172.20.0.0/16", "kind": "edge"}}
MAX_DEPARTMENTS = 15
QUOTA = {"quota": {"vcpus": 1, "ram_gb": 1, "disk_gb": 1}}

names = st.text("abcxyz019-", max_size=5).map(lambda tail: f"d{tail}")
department_sets = st.sets(names, min_size=1, max_size=MAX_DEPARTMENTS)


def make_cloud(departments: Iterable[str], zones: Zones | None = None, sites: Iterable[str] = SITES) -> Cloud:
    site = {"role": "active", "city": "c", "openstack": "o", "capacity": {"vcpus": 1, "ram_gb": 1, "disk_tb": 1}}
    return Cloud.model_validate(
        {
            "cloud": "c",
            "sites": dict.fromkeys(sites, site),
            "zones": TIGHT | EDGE if zones is None else zones,
            "departments": dict.fromkeys(departments, QUOTA),
        }
    )


def list_subnets(planned: AddressPlan, departments: Collection[str]) -> dict[tuple[str, str, str], IPv4Network]:
    tenants = [name for name, zone in planned.zones.items() if zone.kind == "tenant"]
    keys = [(zone, site, department) for zone in tenants for site in planned.ledger.sites for department in departments]
    return {key: planned.subnet(*key) for key in keys}


def plan_findings(cloud: Cloud, ledger: AddressLedger | None = None) -> tuple[Finding, ...]:
    with pytest.raises(TopologyInvalid) as caught:
        plan_addresses(cloud, ledger)
    return caught.value.findings


@pytest.mark.slow
@given(department_sets, st.sets(names, min_size=1, max_size=8))
def test_plan_of_any_names_never_overlaps(departments: set[str], sites: set[str]) -> None:
    """No two networks of different zone, site or department share an address."""
    planned = plan_addresses(make_cloud(departments, sites=sites))
    own = [planned.zone_subnet(zone, site) for zone in planned.zones for site in sites]

    ordered = sorted([*list_subnets(planned, departments).values(), *own])
    assert not [(a, b) for a, b in pairwise(ordered) if a.overlaps(b)]


@pytest.mark.slow
@given(department_sets)
def test_plan_of_any_names_stays_inside_zone_and_site(departments: set[str]) -> None:
    """Every subnet lies in its site's block and every block in its zone."""
    planned = plan_addresses(make_cloud(departments))

    for (zone, site, _), subnet in list_subnets(planned, departments).items():
        assert subnet.subnet_of(planned.site_block(zone, site))
        assert planned.site_block(zone, site).subnet_of(planned.zones[zone].cidr)


@pytest.mark.slow
@given(department_sets)
def test_plan_of_department_uses_one_slot_everywhere(departments: set[str]) -> None:
    """A department has the same offset within the site block in every zone and at every site."""
    planned = plan_addresses(make_cloud(departments))

    for department in departments:
        offsets = {
            int(subnet.network_address) - int(planned.site_block(zone, site).network_address)
            for (zone, site, _), subnet in list_subnets(planned, {department}).items()
        }
        assert len(offsets) == 1


@pytest.mark.slow
@given(st.lists(department_sets, min_size=2, max_size=6))
def test_plan_with_ledger_keeps_existing_subnets(history: list[set[str]]) -> None:
    """Departments keep their subnets when others are added or removed, even in a full zone."""
    ledger, known = AddressLedger(), set[str]()
    before: dict[tuple[str, str, str], IPv4Network] = {}
    for departments in history:
        planned = plan_addresses(make_cloud(departments), ledger)
        remaining = departments & known
        assert list_subnets(planned, remaining) == {key: net for key, net in before.items() if key[2] in remaining}
        ledger, before, known = planned.ledger, list_subnets(planned, departments), departments


@pytest.mark.slow
@given(
    department_sets.flatmap(
        lambda departments: st.tuples(st.permutations(sorted(departments)), st.permutations(sorted(departments)))
    )
)
def test_plan_without_ledger_ignores_the_order_of_the_file(orders: tuple[list[str], list[str]]) -> None:
    """The same departments in a different order get the same plan."""
    one, other = (plan_addresses(make_cloud(order)).ledger for order in orders)

    assert one == other


@pytest.mark.slow
@given(department_sets, st.sets(names, max_size=3))
def test_readded_department_gets_its_old_subnet(departments: set[str], newcomers: set[str]) -> None:
    """A removed department's slot stays reserved as long as new departments find free slots."""
    removed = min(departments)
    others = set(sorted(departments - {removed})[: MAX_DEPARTMENTS - 4])
    first = plan_addresses(make_cloud(others | {removed}))
    away = plan_addresses(make_cloud(others | newcomers - {removed}), first.ledger)

    again = plan_addresses(make_cloud(others | newcomers | {removed}), away.ledger)

    assert list_subnets(again, {removed}) == list_subnets(first, {removed})
    assert removed in away.ledger.retired_departments
    assert removed not in again.ledger.retired_departments


def test_plan_when_only_retired_slots_are_left_reuses_one() -> None:
    """A retired slot is assigned last, and its former owner is then dropped from the ledger."""
    departments = [f"d{n}" for n in range(MAX_DEPARTMENTS)]
    full = plan_addresses(make_cloud(departments))

    planned = plan_addresses(make_cloud([*departments[1:], "newcomer"]), full.ledger)

    assert planned.ledger.departments["newcomer"] == full.ledger.departments["d0"]
    assert planned.ledger.retired_departments == {}


def test_plan_prefers_free_slots_to_retired_ones() -> None:
    """With one free and one retired slot, the new department gets the free one."""
    departments = [f"d{n}" for n in range(MAX_DEPARTMENTS - 1)]
    first = plan_addresses(make_cloud(departments))

    planned = plan_addresses(make_cloud([*departments[1:], "newcomer"]), first.ledger)

    assert planned.ledger.departments["newcomer"] not in first.ledger.departments.values()
    assert planned.ledger.retired_departments == {"d0": first.ledger.departments["d0"]}


def test_adding_or_removing_a_site_keeps_other_blocks() -> None:
    """A new site gets a free block, and the block of a removed site is retired."""
    two = plan_addresses(make_cloud(["d"], sites=["anxi", "changle"]))
    three = plan_addresses(make_cloud(["d"], sites=SITES), two.ledger)
    back = plan_addresses(make_cloud(["d"], sites=["changle", "donghai"]), three.ledger)

    assert three.ledger.sites.items() > two.ledger.sites.items()
    assert back.ledger.retired_sites == {"anxi": two.ledger.sites["anxi"]}


def test_plan_of_full_zone_is_refused_with_figures() -> None:
    """The error states how many departments fit and which prefix length would be enough."""
    assert plan_addresses(make_cloud([f"d{n}" for n in range(MAX_DEPARTMENTS)]))

    findings = plan_findings(make_cloud([f"d{n}" for n in range(MAX_DEPARTMENTS + 1)]))

    assert [(f.id, f.path) for f in findings] == [
        ("zone-too-small", "zones.extranet.cidr"),
        ("zone-too-small", "zones.private.cidr"),
    ]
    assert {"15", "16"} <= set(re.findall(r"\d+", findings[0].message.en))
    assert "/18" in findings[0].fix.en


@pytest.mark.slow
@given(st.integers(min_value=1, max_value=400), st.integers(min_value=20, max_value=29))
def test_full_zone_error_recommends_the_smallest_sufficient_cidr(count: int, prefix: int) -> None:
    """The recommended range is large enough, and half of it is not."""
    departments = [f"d{n}" for n in range(count)]
    zone = {"cidr": f"10.0.0.0/{prefix}", "subnet_prefix": prefix}
    recommended = int(plan_findings(make_cloud(departments, {"z": zone}))[0].fix.en.split("/")[1].split()[0])

    assert plan_addresses(make_cloud(departments, {"z": zone | {"cidr": f"0.0.0.0/{recommended}"}}))
    assert plan_findings(make_cloud(departments, {"z": zone | {"cidr": f"0.0.0.0/{recommended + 1}"}}))


@pytest.mark.parametrize(
    ("zones", "rule_id"),
    [
        ({"a": {"cidr": "10.0.0.0/16"}, "b": {"cidr": "10.0.128.0/17"}}, "zone-overlap"),
        ({"a": {"cidr": "10.0.0.0/16"}, "b": {"cidr": "10.0.0.0/17", "kind": "edge"}}, "zone-overlap"),
        (EDGE, "zone-missing"),
        ({"a": {"cidr": "10.0.0.0/16"}, "e": {"cidr": "172.20.0.0/24", "kind": "edge"}}, "zone-too-small"),
        ({"a": {"cidr": "10.0.0.0/30"}}, "zone-too-small"),
    ],
)
def test_plan_of_impossible_zones_is_refused(zones: Zones, rule_id: str) -> None:
    """Overlapping, missing and undersized zones are reported as findings."""
    assert rule_id in {finding.id for finding in plan_findings(make_cloud(["d"], zones))}


@pytest.mark.parametrize(
    ("ledger", "rule_id", "path"),
    [
        (AddressLedger(departments={"d": 16}), "T407", "ledger.departments.d"),
        (AddressLedger(departments={"d": 0}), "T407", "ledger.departments.d"),
        (AddressLedger(sites={"anxi": 8}), "T407", "ledger.sites.anxi"),
        (AddressLedger(departments={"d": 3, "e": 3}), "T408", "ledger.departments.e"),
        (AddressLedger(sites={"anxi": 3}, retired_sites={"old": 3}), "T408", "ledger.retired.sites.old"),
        (AddressLedger(departments={"d": 3}, retired_departments={"d": 4}), "T409", "ledger.retired.departments.d"),
    ],
)
def test_plan_under_impossible_ledger_is_refused(ledger: AddressLedger, rule_id: str, path: str) -> None:
    """A duplicate or out-of-range number in the ledger is reported with its path."""
    assert [(f.id, f.path) for f in plan_findings(make_cloud(["d"]), ledger)] == [(rule_id, path)]


@given(st.integers(min_value=20, max_value=29))
def test_subnet_is_divided_without_gaps(prefix: int) -> None:
    """The gateway, fixed addresses and allocation pool are contiguous and cover all host addresses."""
    subnet = IPv4Network(f"10.0.0.0/{prefix}")
    fixed, free = fixed_range(subnet), allocation_pool(subnet)

    assert gateway_address(subnet) + 1 == fixed.first
    assert fixed.last + 1 == free.first
    assert free.last == subnet.broadcast_address - 1
    assert 1 + len(fixed) + len(free) == subnet.num_addresses - 2


def test_default_subnet_reserves_nine_addresses() -> None:
    """In a /26 the gateway is host 1, services use hosts 2 to 9, and OpenStack allocates from host 10."""
    subnet = IPv4Network("10.0.0.64/26")

    assert str(gateway_address(subnet)) == "10.0.0.65"
    assert (str(fixed_range(subnet).first), str(fixed_range(subnet).last)) == ("10.0.0.66", "10.0.0.73")
    assert (str(allocation_pool(subnet).first), str(allocation_pool(subnet).last)) == ("10.0.0.74", "10.0.0.126")


def test_edge_subnet_of_site_is_the_whole_block() -> None:
    """Floating addresses and router gateways share one large external subnet at each site."""
    planned = plan_addresses(make_cloud(["d"]), AddressLedger(sites={"donghai": 0, "anxi": 1}))

    assert planned.edge_subnet("anxi") == planned.zone_subnet("edge", "anxi") == IPv4Network("172.20.32.0/19")
    with pytest.raises(ValueError, match="edge"):
        planned.subnet("edge", "anxi", "d")


def test_edge_subnet_without_edge_zone_is_a_key_error() -> None:
    """A tenant zone named `edge` does not provide an external subnet."""
    planned = plan_addresses(make_cloud(["d"], {"edge": {"cidr": "10.64.0.0/16"}}))

    with pytest.raises(KeyError):
        planned.edge_subnet("anxi")
    with pytest.raises(KeyError):
        planned.edge_subnet("anxi", "edge")


def test_every_department_of_a_province_gets_its_own_subnets() -> None:
    """It has 3,300 departments at three sites in two zones."""
    departments = [f"office-{n}" for n in range(3300)]
    planned = plan_addresses(make_cloud(departments, WIDE | EDGE))

    assert len(set(list_subnets(planned, departments).values())) == 3300 * 3 * 2
