"""Adding and removing departments, and repairing drift, at real sites."""

from collections.abc import Iterator

import pytest

from tests.lab import census, town
from tests.lab.conftest import TestCity
from tests.lab.fault_proxy import Call
from tests.lab.single_site import LAB
from tests.lab.two_sites import TwoSiteDeployment, two_site_deployment
from topology.load import load_cloud

pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(600)]

GATEWAY = "?/ network:router_gateway"
"""Neutron keeps a router's port at the edge in no project."""
OLD = ("o-archive", "o-bridges")


@pytest.fixture(scope="module")
def twin(testcity: TestCity, tmp_path_factory: pytest.TempPathFactory) -> Iterator[TwoSiteDeployment]:
    """Two sites with two departments, one with servers, volumes and floating addresses."""
    with two_site_deployment(testcity, tmp_path_factory.mktemp("departments"), "movetown", "127.0.77.3") as twin:
        twin.add(o_archive=town.department("pair", "high"), o_bridges=town.department("idle"))
        twin.deploy()
        yield twin


def _owned(twin: TwoSiteDeployment, departments: tuple[str, ...]) -> set[str]:
    """Return the ids of departments' projects, networks, routers, groups and servers at the near site."""
    connection = twin.near_connection
    projects = {project.id for project in connection.identity.projects() if project.name in departments}
    things = [
        *connection.network.networks(),
        *connection.network.subnets(),
        *connection.network.routers(),
        *connection.network.security_groups(),
        *connection.compute.servers(all_projects=True),
    ]
    return projects | {thing.id for thing in things if thing.project_id in projects}


def _about(calls: list[Call], ids: set[str]) -> list[str]:
    """Return the calls that mention one of the ids, or were made in a project that is one of them."""
    return [
        f"{call.method} {call.path} {call.body[:200]}"
        for call in calls
        if call.project in ids or any(id_ in call.path or id_ in call.body for id_ in ids)
    ]


def _new_names(before: census.Census, after: census.Census) -> list[str]:
    return [name for names in census.minus(after, before).values() for name in names]


def test_adding_a_department_touches_no_other(twin: TwoSiteDeployment) -> None:
    """Only the new department's stacks run, and no API call concerns the others."""
    others = _owned(twin, OLD)
    before, _ = twin.census()
    twin.proxy.forget()
    twin.add(a_new=town.department("idle"))

    ended = twin.deploy()

    assert {row["stack"] for row in ended.document["stacks"]} == {
        f"{twin.name}.{site}.a-new" for site in (twin.near, twin.far)
    }
    assert sum(call.changes for call in twin.proxy.calls) > 10
    assert _about(twin.proxy.calls, others) == []
    after, _ = twin.census()
    assert census.minus(after, before)["projects"] == ["a-new"]
    assert [name for name in _new_names(before, after) if "a-new" not in name and GATEWAY not in name] == []
    assert not any(census.minus(before, after).values())
    counted = ended.document["sites"][twin.near]["api_calls"]
    print(f"add a department: {counted} calls counted, {len(twin.proxy.calls)} seen, none of another department's")


def test_refresh_reads_the_other_departments(twin: TwoSiteDeployment) -> None:
    """Negative control: with --refresh, the proxy sees calls for the other departments."""
    others = _owned(twin, OLD)
    twin.proxy.forget()

    ended = twin.deploy("--refresh")

    assert len(_about(twin.proxy.calls, others)) > 10
    assert not [call for call in twin.proxy.calls if call.changes]
    assert ended.document["errors"] == []


def test_removed_department_is_deleted_only_with_delete_option(twin: TwoSiteDeployment) -> None:
    """Exit 4 lists the options to add; with them, only that department is deleted, completely."""
    before, _ = twin.census()
    twin.add(r_gone=town.department("plain"))
    twin.deploy()
    twin.change(("departments/r-gone", None))

    refused = twin.deploy(expect=4)
    kept, _ = twin.census()
    named = [word for site in (twin.near, twin.far) for word in ("--delete", f"{twin.name}.{site}.r-gone")]
    assert all(word in refused.document["error"]["fix"] for word in named), refused.text
    assert "r-gone" in kept["projects"]
    assert "r-gone/default" in kept["security groups"]

    site = twin.near_connection
    project = next(site.identity.projects(name="r-gone")).id
    site.network.create_port(
        network_id=next(site.network.networks(project_id=project)).id, project_id=project, name="left"
    )
    twin.deploy(*named, "--refresh")

    after, _ = twin.census()
    assert census.differences(before, after) == []
    assert after["orphans"] == []


def test_unchanged_topology_makes_no_api_call(twin: TwoSiteDeployment) -> None:
    """A second deployment contacts no site."""
    twin.proxy.forget()

    ended = twin.deploy()

    assert ended.document["stacks"] == []
    assert twin.proxy.calls == []
    print(f"nothing to change: {ended.seconds:.2f} s, {ended.cpu:.2f} s of CPU")


def test_manual_changes_are_reported_by_drift_and_reverted_by_refresh(twin: TwoSiteDeployment) -> None:
    """A renamed subnet, a changed quota and a deleted rule are each reported and repaired."""
    before, _ = twin.census()
    connection = twin.near_connection
    project = next(p for p in connection.identity.projects() if p.name == "o-archive")
    subnet = next(iter(connection.network.subnets(project_id=project.id)))
    group = next(iter(connection.network.security_groups(project_id=project.id, name="o-archive-desk")))
    rule = next(r for r in connection.network.security_group_rules(security_group_id=group.id) if r.port_range_min)
    assert twin.govcloud.run("drift", twin.path, "--json").document["ok"]
    connection.network.update_subnet(subnet, name="renamed-by-hand")
    connection.compute.update_quota_set(project, cores=7)
    connection.network.delete_security_group_rule(rule)

    found = twin.govcloud.run("drift", twin.path, expect=1)

    for word in ("o-archive", "quota", "cores", "Subnet", "SecGroupRule"):
        assert word in found.out + found.err, found.text
    assert twin.near in found.out
    changed, _ = twin.census()
    assert len(census.differences(before, changed)) == 5, census.differences(before, changed)
    twin.deploy("--refresh")
    after, _ = twin.census()
    assert census.differences(before, after) == []
    twin.govcloud.run("drift", twin.path)


def test_unmanaged_resources_are_reported_and_removed_unless_accepted(twin: TwoSiteDeployment) -> None:
    """A volume is reported with its creator but never removed; nothing is removed without --yes."""
    site, text = twin.near_connection, twin.path.read_text(encoding="utf-8")
    network, project = site.network, next(site.identity.projects(name="o-archive"))
    ours = next(port for port in network.ports(project_id=project.id) if port.device_owner.startswith("compute:"))
    (fixed,), router = ours.fixed_ips, next(network.routers(project_id=project.id))
    rule = network.create_security_group_rule(security_group_id=ours.security_group_ids[0], direction="ingress")
    network.create_port(network_id=ours.network_id, project_id=project.id, name="forgotten")
    network.update_port(ours, allowed_address_pairs=[{"ip_address": "192.0.2.1"}])
    route = [{"destination": "192.0.2.0/24", "nexthop": fixed["ip_address"]}]
    network.update_router(router, routes=route)
    network.update_subnet(fixed["subnet_id"], host_routes=route)
    site.identity.assign_project_role_to_user(project, site.current_user_id, next(site.identity.roles(name="member")))
    volume = site.block_storage.create_volume(
        size=1, name="stray", description=f"govcloud {load_cloud(twin.path).name}"
    )

    def drift() -> list[dict[str, str]]:
        return twin.govcloud.run("drift", twin.path, "--json", expect=None).document["drift"]

    twin.govcloud.run("deploy", twin.path, "--refresh", expect=4)
    found = [row for row in drift() if row["kind"] == "extra"]
    assert [row["what"].split()[0] for row in found] == [
        "access",
        "address",
        "port",
        "route",
        "route",
        "rule",
        "volume",
    ]
    assert found[-1]["made"].endswith(" admin")
    accepted = f"accepted_drift: [{{id: {rule.id}, reason: {{en: audit}}, until: '2099-01-01'}}]\n"
    twin.path.write_text(text + accepted, encoding="utf-8")
    twin.deploy("--refresh")
    assert [row["what"] for row in drift()] == ["volume stray"]
    assert network.get_security_group_rule(rule.id)

    twin.path.write_text(text, encoding="utf-8")
    site.block_storage.delete_volume(volume)
    network.update_port(ours.id, is_port_security_enabled=False, security_group_ids=[])
    twin.deploy("--refresh")
    assert drift() == []
