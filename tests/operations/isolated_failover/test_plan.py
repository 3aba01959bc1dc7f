"""Tests of what a test failover builds, and of what its servers are told."""

import json
from datetime import UTC, datetime
from ipaddress import ip_network

import pytest

from govcloud.errors import GovcloudError
from inventories.credentials import refresh_secrets
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from operations.isolated_failover.credentials import create_credentials
from operations.isolated_failover.network_spec import build_network_spec
from operations.isolated_failover.packages import select_package_files
from operations.isolated_failover.plan import SUBNET_CANDIDATES
from operations.isolated_failover.planner import plan_isolated_failover
from operations.isolated_failover.probing import redirect_application
from operations.isolated_failover.roles import build_application_variables, build_store_variables
from stacks.names import flavor_name
from tests.operations.isolated_failover.cloud import FORMS, LEGACY, LOGIN, PORTAL, build_registry

REGISTRY = build_registry()
PLAN = plan_isolated_failover(REGISTRY, (), "replica")


def test_default_plan_has_the_opted_in_application_and_its_needs() -> None:
    """All data comes from hosts at the DR site."""
    assert [one.name for one in PLAN.applications] == [PORTAL, LOGIN]
    sources = {copy.service: copy.source_host for copy in PLAN.copies}
    assert sources == {"records": "records-away-1", "files": "files-away-1", PORTAL: "", LOGIN: ""}
    assert plan_isolated_failover(REGISTRY, [LOGIN, LOGIN], "backup").get_copy("records").source_host == "files-away-1"


@pytest.mark.parametrize(
    ("names", "edit", "code"),
    [
        (["health-nothing"], lambda _: None, "application-unknown"),
        ([LEGACY], lambda _: None, "test-failover-self-managed"),
        ([FORMS], lambda _: None, "test-failover-self-managed"),
        (
            [],
            lambda d: d["departments"]["health"]["applications"]["portal"].pop("drills"),
            "test-failover-nothing-selected",
        ),
        ([], lambda d: d["services"]["records"]["placement"].pop("away"), "test-failover-source-missing"),
        ([], lambda d: d["services"]["files"]["placement"].pop("away"), "test-failover-source-missing"),
        ([], lambda d: d["sites"]["away"].update(role="active"), "test-failover-source-missing"),
    ],
)
def test_impossible_test_is_refused_with_its_reason(names, edit, code) -> None:
    """An application that needs a self-managed one is refused like that one."""
    with pytest.raises(GovcloudError) as caught:
        plan_isolated_failover(build_registry(edit), names, "replica")
    assert caught.value.code == code


def test_subnet_avoids_the_addresses_of_the_cloud() -> None:
    """Otherwise the controller's route to a production host could lead into the test."""
    registry = build_registry(lambda document: document.update(management="192.168.0.0/16"))
    assert str(plan_isolated_failover(registry, (), "replica").cidr) == SUBNET_CANDIDATES[1]


def test_copies_may_connect_only_to_their_needs() -> None:
    """No rule names an address outside the test, and nothing may connect to the access server."""
    services = {f"{copy.address}/32": copy.service for copy in PLAN.copies}
    reachable = {
        copy.service: {services[rule.peer] for rule in PLAN.list_traffic(copy.address) if rule.direction == "egress"}
        for copy in PLAN.copies
    }
    assert reachable == {"records": set(), "files": set(), PORTAL: {"records", "files", LOGIN}, LOGIN: {"records"}}
    rules = PLAN.list_traffic(PLAN.access_address)
    assert all(rule.direction == "egress" and ip_network(rule.peer).subnet_of(PLAN.cidr) for rule in rules)


def test_servers_get_no_address_or_platform_credential_of_production() -> None:
    """An application's host gets its own `secret` needs, and nothing of another application."""
    production = {
        **refresh_secrets(REGISTRY, None, datetime.now(UTC)).passwords,
        "application/police_login_token": "sms-4711",
    }
    passwords = create_credentials(REGISTRY.cloud, PLAN, production).passwords
    builders = {PORTAL: build_application_variables, LOGIN: build_application_variables, "files": build_store_variables}
    found = {}
    for service, build in builders.items():
        text = json.dumps(build(REGISTRY, PLAN, PLAN.get_copy(service), passwords))
        assert not [host.name for host in REGISTRY.hosts if f'"{host.address}"' in text]
        assert "03:00" not in text
        assert service == LOGIN or passwords["application/police_login_db"] not in text
        found[service] = {name for name, value in production.items() if value in text}
    assert found == {
        PORTAL: {"application/health_portal_key"},
        LOGIN: {"application/police_login_token"},
        "files": set(),
    }


def test_probe_is_sent_only_to_test_addresses() -> None:
    """A probe writes records, and its SQL steps would otherwise go through production's proxies."""
    applications = Fleet.from_variables(derive_inventory(REGISTRY).variables).list_applications()
    portal = redirect_application(next(one for one in applications if one.name == PORTAL), PLAN)
    addresses = [one.address for one in (*portal.instances, *portal.databases["db"].proxies)]
    assert addresses == [PLAN.get_copy(PORTAL).address, PLAN.get_copy("records").address]


def test_volumes_are_sized_by_the_data_and_flavors_must_exist() -> None:
    """A volume is never larger than production's."""
    cloud = REGISTRY.cloud
    flavors = {flavor_name(cloud.name, service.flavor): "id" for service in cloud.services.values()}
    outputs = {"flavors": flavors, "images": {"debian-12": "id"}, "networks": {"core": {"network": "n", "router": "r"}}}
    facts = {"run": "run", "operator": "li", "deadline": datetime.now(UTC), "public_key": ""}
    sizes = {"records": 1 << 30, "files": 100 << 30}
    spec = build_network_spec(cloud, PLAN, lambda _: outputs, sizes, **facts)
    assert [server.volume_gb for server in spec.servers] == [0, 6, 20, 0, 0]
    assert (spec.access_port.router_id, spec.access_port.sources) == ("", (str(cloud.management),))
    with pytest.raises(GovcloudError) as caught:
        build_network_spec(cloud, PLAN, lambda _: outputs | {"flavors": {}}, sizes, **facts)
    assert caught.value.code == "test-failover-site-not-deployed"


def test_package_files_come_only_from_the_index() -> None:
    """A server's output selects among the bundle's packages, and cannot name another file."""
    index = "".join(
        f"Package: {name}\nVersion: {version}\nFilename: debs/{name}_{version}.deb\n\n"
        for name, version in (("a", "1"), ("a", "2"), ("b", "1:3"), ("c", "1"))
    )
    simulated = "Inst a [1] (2 local [amd64])\nInst b:amd64 (1:3 local [all])\nConf c (1 local)\nInst ../key (1 x)\n"
    assert select_package_files(index, simulated) == ["debs/a_2.deb", "debs/b_1:3.deb"]
