"""Planning a site's bridges, routers and routes from a Neutron snapshot."""

from lab.edge.plan import SiteNetworkPlan, plan_site_network
from lab.edge.snapshot import bridge_name, tap_name
from tests.lab.edge.town import read, small_site
from tests.lab.neutron import Neutron

MARK = "gc.town.one."


def plan(neutron: Neutron, *names: str) -> SiteNetworkPlan:
    return plan_site_network(read(neutron, *names), MARK)


def test_plan_without_hosts_is_empty() -> None:
    """Without a booted server there is no bridge, router or announced route."""
    assert plan(small_site()) == SiteNetworkPlan()


def test_plan_has_only_the_router_that_a_host_needs() -> None:
    """Only the host's bridge, the external bridge and the router between them are planned."""
    neutron = small_site()
    made = plan(neutron, "h1")

    assert set(made.bridges) == {bridge_name(neutron.id("tenant")), bridge_name(neutron.id("public"))}
    assert made.taps == {tap_name(neutron.id("h1")): bridge_name(neutron.id("tenant"))}
    assert [router.namespace for router in made.routers] == [f"{MARK}r-{neutron.id('router')[:13]}"]


def test_plan_edge_is_the_gateway_of_external_networks_only() -> None:
    """The tenant's gateway is the router, and the router's gateway is the edge."""
    neutron = small_site()
    made = plan(neutron, "h1")
    legs = {leg.device[:2]: leg for leg in made.routers[0].interfaces}

    assert made.bridges[bridge_name(neutron.id("public"))] == ("10.97.1.1/24",)
    assert made.bridges[bridge_name(neutron.id("tenant"))] == ()
    assert legs["qr"].addresses == ("10.96.1.1/26",)
    assert made.routers[0].routes == (("default", "10.97.1.1"),)


def test_plan_routed_tenant_is_announced_with_the_external_network() -> None:
    """A router without SNAT announces its subnets."""
    made = plan(small_site(), "h1")

    assert made.routes == {"10.96.1.0/26": "10.97.1.5"}
    assert made.announced == ("10.96.1.0/26", "10.97.1.0/24")


def test_snat_router_announces_no_tenant_subnet() -> None:
    """Addresses behind a router with SNAT are not routed."""
    neutron = small_site()
    neutron.rows["routers"][0]["external_gateway_info"]["enable_snat"] = True
    made = plan(neutron, "h1")

    assert made.announced == ("10.97.1.0/24",)
    assert "snat to 10.97.1.5" in made.routers[0].nat


def test_floating_ip_is_on_the_gateway_with_nat_both_ways() -> None:
    """The router holds the address and translates it to and from the host's."""
    router = plan(small_site(), "h1").routers[0]
    outer = next(leg for leg in router.interfaces if leg.device.startswith("qg"))

    assert outer.addresses == ("10.97.1.5/24", "10.97.1.9/32")
    assert "ip daddr 10.97.1.9 dnat to 10.96.1.2" in router.nat
    assert f'oifname "{outer.device}" ip saddr 10.96.1.2 snat to 10.97.1.9' in router.nat


def test_plan_two_routers_with_one_subnet_announces_the_first() -> None:
    """Of two overlapping tenant subnets, only the first is routed."""
    neutron = small_site()
    neutron.rows["subnets"][1]["cidr"] = "10.96.1.0/26"
    neutron.port("twin", "other", "10.96.1.2", "compute:nova", "server-4", "web")
    first = min(neutron.id("router"), neutron.id("elsewhere"))
    made = plan(neutron, "h1", "twin")

    assert made.routes == {"10.96.1.0/26": "10.97.1.5" if first == neutron.id("router") else "10.97.1.6"}
    assert len(made.routers) == 2


def test_plan_ignores_an_unrouted_copy_of_a_subnet() -> None:
    """A test boot has its source's address, and must not attract the source's traffic."""
    neutron = small_site()
    neutron.network("copy", "10.96.1.0/26")
    neutron.port("twin", "copy", "10.96.1.2", "compute:nova", "server-9", "web")

    assert plan(neutron, "twin").announced == ()
    assert plan(neutron, "h1", "twin").routes == plan(neutron, "h1").routes
    assert plan(neutron, "h1", "twin").bridges[bridge_name(neutron.id("copy"))] == ()
