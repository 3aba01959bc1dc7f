"""A site is given up only when no database depends on it, and nothing is sent to it."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from govcloud.errors import GateRefused, WrongUsage
from health.kinds.mysql import GroupView
from health.probes.patroni import read_patroni
from health.status.report import evaluate_health
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from operations.maintenance import site_replacement
from playbooks.controller.deployed_cloud import open_cloud
from playbooks.host.mysql.group import ONLINE, MemberStatus
from stacks.rollout.options import RunOptions
from tests.dr_drills import city
from tests.dr_drills.city import PRIMARY, STANDBY, patroni, swapped, well
from tests.dr_drills.error_codes import raises_code
from tests.inventories import clouds
from tests.stacks.city import FakeCloud, FakeTerminal, backends, write_city
from tests.stacks.commands import deploy, preview, run_deployment
from topology.derived.links import link_names

YES = RunOptions(yes=True, until="verify")
RETIRE = replace(YES, retired_sites=frozenset({"east"}))


@pytest.fixture
def town(tmp_path, monkeypatch):
    """A deployed town whose topology has replaced east with north."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(tmp_path / "clouds.yaml"))
    source, sites = write_city(tmp_path, {"health": 4}), FakeCloud()
    deploy(source, RunOptions(yes=True), FakeTerminal(), backends(sites))
    source.write_text(source.read_text().replace("east", "north"))
    return source, sites


def list_sites(sites):
    return {stack.split(".")[1] for stack in sites.deployed}


def test_a_removed_site_is_not_given_up_unasked(town):
    source, sites = town
    with pytest.raises(GateRefused) as refused:
        deploy(source, YES, FakeTerminal(), backends(sites))
    assert "--retire-site east" in refused.value.fix.en
    assert list_sites(sites) == {"east", "west"}


def test_a_retired_site_keeps_its_resources_and_leaves_the_plan(town):
    source, sites = town
    for _ in range(2):  # the command can be repeated
        assert run_deployment(source, RETIRE, FakeTerminal(), backends(sites)).exit_code == 0
    assert list_sites(sites) == {"east", "west", "north"}
    assert not preview(source, YES, FakeTerminal(), backends(sites)).stacks_to_run
    assert list((open_cloud(source, print).home.folder / "retired-sites/east").rglob("*.json"))


def test_a_site_is_forgotten_only_when_its_successor_is_built(town):
    source, sites = town
    sites.unreachable.add("north")
    assert run_deployment(source, RETIRE, FakeTerminal(), backends(sites)).exit_code
    sites.unreachable.clear()
    assert {one.site for one in preview(source, YES, FakeTerminal(), backends(sites)).stacks_to_run} >= {"east"}


@pytest.mark.parametrize("site", ["west", "eats"])
def test_only_a_removed_site_can_be_retired(town, site):
    source, sites = town
    with raises_code(WrongUsage, "retire-site-unknown"):
        deploy(source, replace(YES, retired_sites=frozenset({"east", site})), FakeTerminal(), backends(sites))
    assert list_sites(sites) == {"east", "west"}


def check(monkeypatch, topology, fleet, report):
    monkeypatch.setattr(site_replacement, "check_configured_hosts", lambda _: report)
    registry = SimpleNamespace(by_name={host.name: host for host in fleet.hosts})
    cloud = SimpleNamespace(cloud=topology, configured_fleet=fleet, registry=registry)
    site_replacement.require_independent_databases(cloud)


@pytest.mark.parametrize(
    ("readings", "strangers", "is_refused"),
    [
        (well, [], False),
        (well, ["citizen-db-old-1"], True),
        (lambda: swapped(read_patroni, {PRIMARY: patroni(STANDBY)}), [], True),
    ],
    ids=["independent", "old-standby", "no-primary"],
)
def test_postgresql_must_run_on_declared_servers(monkeypatch, readings, strangers, is_refused):
    members = [{"name": name} for name in (PRIMARY, STANDBY, *strangers)]
    monkeypatch.setattr(site_replacement, "read_cluster_members", lambda *_: members)
    arguments = city.cloud(), city.everyone(), evaluate_health(city.everyone(), readings(), link_names(city.cloud()))
    if not is_refused:
        return check(monkeypatch, *arguments)
    with raises_code(GateRefused, "retire-site-in-use"):
        check(monkeypatch, *arguments)
    return None


@pytest.mark.parametrize(
    ("primary", "strangers"), [("west", ["10.9.9.9"]), ("far", []), ("", [])], ids=["old-member", "dr", "no-primary"]
)
def test_mysql_must_run_on_declared_servers(monkeypatch, primary, strangers):
    flavor = {"vcpus": 2, "ram_gb": 2, "disk_gb": 10}
    registry = clouds.hosts(clouds.topology(content=clouds.service("mysql", tier="critical", flavor=flavor)))
    fleet = Fleet.from_variables(derive_inventory(registry).variables)

    def check_group(serving, others):
        names = ("content-west-1", "content-far-1")
        members = dict.fromkeys((*names, *others), ONLINE)
        readings = {
            name: MemberStatus(name, state=ONLINE, members=members, is_serving=name == f"content-{serving}-1")
            for name in names
        }
        view = SimpleNamespace(view=GroupView("content", readings, has_backups=False))
        check(monkeypatch, registry.cloud, fleet, SimpleNamespace(views=[view]))

    check_group("west", [])
    with raises_code(GateRefused, "retire-site-in-use"):
        check_group(primary, strangers)
