"""The typed hosts of a cloud, read from the inventory of the Quanzhou topology."""

from pathlib import Path
from typing import Any

import pytest

from inventories.components import Component, ComponentView, PeerHost
from inventories.derive import derive_inventory
from inventories.fleet import Fleet, Host
from tests.inventories import application_clouds, clouds
from tests.inventories.recorded import quanzhou
from tests.topology.flow_town import PROVINCE

BUNDLE = Path("/cache/bundle")
VIEWS = {
    Component.APP: "app",
    Component.APPLICATION: "application",
    Component.DNS: "dns",
    Component.ETCD: "etcd",
    Component.FAILOVER_AGENT: "failover_agent",
    Component.MONITORING: "monitoring",
    Component.MYSQL: "mysql",
    Component.OBJECT_STORE: "object_store",
    Component.PACKAGE_REPOSITORY: "package_repository",
    Component.PATRONI: "patroni",
    Component.PROXY: "proxy",
}
"""The views whose attributes can all be read on every host that runs the component."""


@pytest.fixture(scope="module")
def fleet() -> Fleet:
    return Fleet.from_variables(derive_inventory(quanzhou(), BUNDLE).variables)


@pytest.fixture(scope="module")
def full_fleet() -> Fleet:
    """Return a small cloud with every optional feature, such as monitoring, a pooler, volumes and applications."""
    topology = application_clouds.topology(
        citizen_db=clouds.service("postgresql", tier="critical", sync="city", pooler="session", volume_gb=20),
        permits=clouds.service("app", uses=["files"]),
        content=clouds.service("mysql", sync="city", flavor={"vcpus": 1, "ram_gb": 2, "disk_gb": 10}),
        caches=clouds.service("redis", department="roads"),
        watch=clouds.service(
            "monitoring",
            webhook="http://pager.example/",
            remote_write={"city": {"url": "http://metrics.example/write"}},
        ),
    )
    topology["tiers"]["critical"]["full_backup"] = "daily"
    topology["departments"]["roads"]["applications"]["tracker"]["run"] = "one"
    topology["external_systems"] = {"province": PROVINCE}
    topology["data_flows"] = {"reports": {"source": "roads_tracker_db", "target": "province/db", "tables": ["roads"]}}
    inventory = derive_inventory(clouds.hosts(topology), BUNDLE, {"citizen-db-east-1": "volume-1"})
    return Fleet.from_variables(inventory.variables)


def list_attributes(view: type[ComponentView]) -> list[str]:
    return [name for name in vars(view) if not name.startswith("_")]


def read_attributes(host: Host) -> dict[tuple[type, str], Any]:
    """Return every typed attribute that applies to a host, by view class and attribute name."""
    views = [host.disk, *(getattr(host, name) for component, name in VIEWS.items() if host.runs(component))]
    values = {(type(view), name): getattr(view, name) for view in views for name in list_attributes(type(view))}
    if host.runs(Component.BACKUP):
        name = "stanza" if host.runs(Component.PATRONI) else "stanzas"
        values[type(host.backup), name] = getattr(host.backup, name)
    return values


def test_every_attribute_is_readable_and_set_on_some_host(fleet: Fleet, full_fleet: Fleet) -> None:
    """A renamed variable raises KeyError or, if it is optional, leaves its attribute empty on every host."""
    hosts = (*fleet.hosts, *full_fleet.hosts)
    non_empty = {key for host in hosts for key, value in read_attributes(host).items() if value}

    assert non_empty == {(view, name) for view in ComponentView.__subclasses__() for name in list_attributes(view)}


@pytest.mark.parametrize("component", Component)
def test_every_component_runs_on_some_hosts(fleet: Fleet, full_fleet: Fleet, component: Component) -> None:
    """A component whose variable was renamed would run nowhere."""
    running = (*fleet.running(component), *full_fleet.running(component))

    assert 0 < len(running) < len(fleet.hosts) + len(full_fleet.hosts)


def test_optional_record_fields_are_read(full_fleet: Fleet) -> None:
    """These fields have defaults, which would hide a renamed key."""
    assert full_fleet.get_host("entrance-east-1").proxy.clusters[0].pool_port
    assert full_fleet.get_host("files-far-1").backup.stanzas[0].full_backup == "daily"


def test_dr_database_is_a_standby_with_its_own_etcd(fleet: Fleet) -> None:
    """The database servers at the active sites run no etcd."""
    active, standby = fleet.get_host("citizen-db-donghai-1"), fleet.get_host("citizen-db-changle-1")

    assert (active.patroni.is_dr_standby, standby.patroni.is_dr_standby) == (False, True)
    assert (active.runs(Component.ETCD), standby.runs(Component.ETCD)) == (False, True)
    assert standby.patroni.etcd_members == (PeerHost("citizen-db-changle-1", standby.address),)


def test_running_selects_hosts_with_any_of_the_components(fleet: Fleet) -> None:
    """The DR database host runs both components and is returned once."""
    services = [host.service for host in fleet.running(Component.PATRONI, Component.ETCD)]

    assert services == ["citizen-db"] * 3 + ["quorum"] * 3


def test_fleet_has_every_host_and_site(fleet: Fleet) -> None:
    """Quanzhou has eighteen platform hosts at three sites."""
    assert len(fleet.hosts) - len(fleet.running(Component.APPLICATION)) == 18
    assert fleet.sites == ("donghai", "anxi", "changle")


def test_fleet_groups_hosts_by_patroni_and_etcd_cluster(fleet: Fleet) -> None:
    """The active sites and the DR site each have one cluster of both kinds."""
    assert {name: len(hosts) for name, hosts in fleet.patroni_clusters().items()} == {
        "citizen-db": 2,
        "citizen-db-changle": 1,
    }
    assert {name: len(hosts) for name, hosts in fleet.etcd_clusters().items()} == {
        "quorum": 3,
        "citizen-db-changle": 1,
    }
