"""The servers, fixed addresses and ingress rules that the departments' applications add to the stacks."""

from ipaddress import IPv4Address, IPv4Network
from typing import Any

import pytest

from govcloud.errors import InputInvalid
from inventories.derive import derive_inventory
from inventories.endpoints import list_instances
from stacks.engine.events import Op, ResourceChange
from stacks.inputs import DepartmentInputs
from stacks.rollout.effects import PORT, ServerEffect, ServerSize, StackChanges, find_affected_servers
from stacks.shard_inputs import department_inputs
from tests.inventories import application_clouds, clouds
from tests.stacks import small
from tests.topology.application_town import build_town
from topology.addressing.addresses import fixed_range
from topology.addressing.ledger_text import parse_ledger, render_ledger
from topology.addressing.slots import AddressLedger
from topology.derived.applications import find_application
from topology.kinds.dns import get_write_port, list_proxied_databases

PRIVATE_SERVER, EXTRANET_SERVER, OPERATOR = "10.128.200.20", "10.64.200.20", "10.250.0.1"


def build_inputs(
    data: dict[str, Any], department: str = "roads", ledger: AddressLedger | None = None
) -> DepartmentInputs:
    return department_inputs(*small.planned(data, ledger), "east", department)


def list_addresses(inputs: DepartmentInputs, name: str) -> list[str | None]:
    return [server.address for one in inputs.sets if one.name == name for server in one.servers]


def is_admitted(data: dict[str, Any], department: str, servers: str, port: int, source: str) -> bool:
    """Return whether the security groups that are attached to a set of servers admit a TCP connection."""
    inputs = build_inputs(data, department)
    attached = next(one.groups for one in inputs.sets if one.name == servers)
    rules = (rule for group in inputs.security_groups if group.name in attached for rule in group.openings)
    return any(rule.port == port and IPv4Address(source) in IPv4Network(rule.prefix or "0.0.0.0/0") for rule in rules)


def test_managed_application_is_built_once_as_a_service() -> None:
    """It has no second server set or security group, and takes floating IPs from its template."""
    data = application_clouds.topology()
    data["departments"]["roads"]["applications"]["tracker"]["template"] = "web"
    inputs = build_inputs(data)

    (tracker,) = [one for one in inputs.sets if one.name == "roads-tracker"]
    assert (tracker.service, tracker.application, tracker.floating) == ("roads-tracker", "tracker", True)
    assert [server.name for server in tracker.servers] == ["roads-tracker-east-1", "roads-tracker-east-2"]
    assert [group.name for group in inputs.security_groups] == ["roads-portal", "service.roads-tracker"]


def test_only_routed_self_managed_servers_get_fixed_addresses() -> None:
    """The stack builds the addresses that the DNS servers are told."""
    registry, inputs = application_clouds.hosts(), build_inputs(application_clouds.topology())
    instances = list_instances(registry, find_application(registry.cloud, "roads-portal"))
    reserved = fixed_range(registry.addresses.subnet("extranet", "east", "roads"))

    assert list_addresses(inputs, "roads-portal") == [one["address"] for one in instances if one["site"] == "east"]
    assert all(reserved.first <= IPv4Address(one) <= reserved.last for one in list_addresses(inputs, "roads-portal"))
    assert len({one["name"] for one in instances}) == len({one["address"] for one in instances}) == 5
    assert list_addresses(inputs, "roads-permits") == [None]


def test_fixed_address_is_held_until_the_server_is_removed() -> None:
    """A server keeps its address when its application loses its port, so nobody else may be given that address."""
    data = application_clouds.topology()
    before, ledger = build_inputs(data), small.planned(data)[1].ledger
    applications = data["departments"]["roads"]["applications"]
    applications["portal"] = {"template": "web", "tier": "critical"}

    assert list_addresses(build_inputs(data, ledger=ledger), "roads-portal") == list_addresses(before, "roads-portal")
    assert list_addresses(build_inputs(data), "roads-portal") == [None, None]
    del applications["portal"]
    assert not [key for key in small.planned(data, ledger)[1].ledger.servers if "portal" in key]


def test_ledger_keeps_the_longest_names_on_one_line() -> None:
    """Departments, zones and applications may each have 31 characters."""
    data, long = application_clouds.topology(), "x" * 31
    data["zones"][long] = {"cidr": "10.32.0.0/16"}
    data["templates"]["office"]["zone"] = long
    applications = data["departments"]["roads"]["applications"]
    data["departments"][long] = small.department(
        applications={long: applications["tracker"], "y": applications["portal"]}
    )
    ledger = small.planned(data)[1].ledger
    text = render_ledger(ledger)

    assert max(map(len, ledger.servers)) > 128
    assert parse_ledger(text, "addresses.yaml")[0] == ledger
    assert len(text.partition("servers:\n")[2].splitlines()) == len(ledger.servers)


def test_too_many_routed_servers_are_refused() -> None:
    """A /28 has ten fixed addresses."""
    data = application_clouds.topology()
    data["departments"]["roads"]["applications"]["portal"]["count"] = 11
    data["zones"]["extranet"]["subnet_prefix"] = 28

    with pytest.raises(InputInvalid) as caught:
        build_inputs(data)
    assert caught.value.code == "fixed-addresses-exhausted"


def test_plan_announces_a_running_server_that_gets_a_fixed_address() -> None:
    """The guest keeps its old address until it asks DHCP again."""
    inputs = build_inputs(application_clouds.topology())
    change = ResourceChange(
        Op.UPDATE, f"urn:pulumi:s::govcloud::{PORT}::roads-portal-1", PORT, "id", keys=("fixedIps",)
    )
    disks = {one.flavor: 40 for one in inputs.sets}
    stack = StackChanges("s", "east", (change,), inputs.sets, {"roads-portal-1": ServerSize(40, 20)}, disks)

    assert [one.rule.effect for one in find_affected_servers([stack], lambda _: None)] == [ServerEffect.READDRESSES]


@pytest.mark.parametrize(
    ("servers", "port", "is_open"),
    [("entrance", 5000, True), ("files", 8080, True), ("citizen-db", 5432, False), ("files", 6200, False)],
)
def test_application_in_another_zone_reaches_only_its_needs(servers: str, port: int, *, is_open: bool) -> None:
    """Without the needs, the same port is closed to that zone."""
    data = application_clouds.topology()
    assert is_admitted(data, "data", servers, port, PRIVATE_SERVER) is is_open

    data["departments"]["roads"]["applications"]["tracker"]["needs"] = {}
    assert not is_admitted(data, "data", servers, port, PRIVATE_SERVER)


def test_needed_application_is_open_to_the_zone_of_its_client() -> None:
    """Its template opens nothing."""
    data = application_clouds.topology()
    assert is_admitted(data, "roads", "roads-tracker", 443, EXTRANET_SERVER)

    del data["departments"]["roads"]["applications"]["portal"]["needs"]["tracker"]
    assert not is_admitted(data, "roads", "roads-tracker", 443, EXTRANET_SERVER)


def test_routed_port_is_open_to_dns_servers_and_operators_only() -> None:
    """The template has no `openings`, so the security group exists only for the health checks."""
    data = application_clouds.topology()
    data["departments"]["roads"]["applications"]["portal"]["template"] = "office"
    checkers = [host.address for host in clouds.hosts(data).of_kind("dns")]

    assert all(is_admitted(data, "roads", "roads-portal", 8443, source) for source in (*checkers, OPERATOR))
    assert not is_admitted(data, "roads", "roads-portal", 8443, EXTRANET_SERVER)


@pytest.mark.parametrize(
    ("servers", "port"),
    [("citizen-db", 5432), ("citizen-db", 8008), ("quorum", 2379), ("files", 8080), ("entrance", 7000)],
)
def test_dns_service_in_another_zone_reaches_what_it_routes_to(servers: str, port: int) -> None:
    """The rest of that zone does not."""
    data = application_clouds.topology(entrance=clouds.service("dns", zone="private"))
    proxy = clouds.hosts(data).by_name["entrance-far-1"].address

    assert is_admitted(data, "data", servers, port, proxy)
    assert servers == "files" or not is_admitted(data, "data", servers, port, PRIVATE_SERVER)


def test_needing_another_database_moves_no_proxy_port() -> None:
    """The newly needed databases come earlier in the file than those that are proxied already."""
    data = application_clouds.topology(entrance=clouds.service("dns", uses=["citizen-db"]))
    data["services"] = {name: clouds.service("postgresql", department="roads") for name in ("first", "second")} | data[
        "services"
    ]
    needs, ports = data["departments"]["roads"]["applications"]["portal"]["needs"], []
    for name in ("citizen-db", "second", "first"):
        needs[name.replace("-", "_")] = {"database": name}
        cloud = small.cloud(data)
        ports.append({one: get_write_port(cloud, "entrance", one) for one in list_proxied_databases(cloud, "entrance")})

    assert ports[0] == {"citizen-db": 5000}
    assert ports[0].items() < ports[1].items() < ports[2].items()
    proxied = derive_inventory(clouds.hosts(data)).variables["entrance-east-1"]["haproxy_clusters"]
    assert len({port for one in proxied for port in (one["write_port"], one["read_port"])}) == 6


@pytest.mark.parametrize("is_floating", [True, False])
@pytest.mark.parametrize(("service", "port"), [("entrance", 5000), ("files", 8080), ("packages", 443)])
def test_application_with_a_floating_ip_reaches_its_services(service: str, port: int, *, is_floating: bool) -> None:
    """Its router translates the source address, so its connections come from the edge zone."""
    packages = {"kind": "repository", "department": "cloud", "placement": {"east": 1}}
    data = build_town({"/templates.small.floating": is_floating, "/services.packages": packages})

    assert is_admitted(data, "cloud", service, port, "172.20.0.50") is is_floating
