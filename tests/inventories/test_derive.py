"""The variables and groups of every host come from the topology alone."""

import json
from pathlib import Path

from hypothesis import given, settings
from hypothesis import strategies as st

from inventories.derive import derive_inventory
from inventories.settings.kinds import KIND_SETTINGS
from tests.inventories import clouds
from tests.inventories.recorded import ROOT, quanzhou
from topology.kind_names import SERVICE_KIND_NAMES

GOLDEN = ROOT / "tests" / "golden" / "inventories" / "quanzhou.json"


def test_quanzhou_inventory_matches_the_golden_file() -> None:
    """All variables and groups are compared."""
    inventory = derive_inventory(quanzhou(), Path("/cache/bundle"))

    plain = json.loads(json.dumps({"groups": inventory.groups, "variables": inventory.variables}))
    assert plain == json.loads(GOLDEN.read_text(encoding="utf-8"))


def test_derive_is_deterministic_for_a_topology() -> None:
    """The topology is the only input."""
    assert derive_inventory(clouds.hosts()) == derive_inventory(clouds.hosts())


def test_derive_without_a_bundle_omits_its_path() -> None:
    """Repositories get no path to a directory that does not exist."""
    inventory = derive_inventory(clouds.hosts())

    assert not [v for v in inventory.variables.values() if "repository_bundle" in v]


def test_derive_groups_hosts_by_what_they_run() -> None:
    """A DR database host also runs etcd, and a DNS host also runs the proxy."""
    groups = derive_inventory(clouds.hosts()).groups

    assert groups["runs_etcd"] == ("citizen-db-far-1", "quorum-east-1", "quorum-west-1", "quorum-far-1")
    assert groups["runs_haproxy"] == groups["runs_dns"] == ("entrance-east-1", "entrance-west-1", "entrance-far-1")
    assert set(groups["role_dr"]) == set(groups["site_far"])
    assert set(groups["duty_operate_provider"]) == {h for hosts in groups.values() for h in hosts}


counts = st.integers(min_value=1, max_value=2)


@settings(max_examples=25, deadline=None)
@given(st.lists(counts, min_size=3, max_size=3), st.lists(counts, min_size=3, max_size=3))
def test_variables_name_only_existing_hosts_for_any_placement(databases: list[int], etcd_counts: list[int]) -> None:
    """Every peer in a variable is a host of the cloud, with its correct address."""
    services = {"citizen_db": clouds.service("postgresql", *databases), "quorum": clouds.service("etcd", *etcd_counts)}
    registry = clouds.hosts(**services)
    inventory = derive_inventory(registry)

    addresses = {host.name: host.address for host in registry.hosts}
    for variables in inventory.variables.values():
        for peer in find_peers(variables):
            assert addresses[peer["name"]] == peer.get("address", addresses[peer["name"]])


@settings(max_examples=25, deadline=None)
@given(st.lists(counts, min_size=3, max_size=3))
def test_cluster_members_get_the_same_settings_for_any_placement(databases: list[int]) -> None:
    """They agree on their etcd members, timings and peers."""
    inventory = derive_inventory(clouds.hosts(citizen_db=clouds.service("postgresql", *databases)))

    shared = ("patroni_etcd", "patroni_ttl", "patroni_peers", "patroni_synchronous", "patroni_standby_of")
    clusters: dict[str, list[object]] = {}
    for variables in inventory.variables.values():
        if "patroni_scope" in variables:
            clusters.setdefault(variables["patroni_scope"], []).append([variables[name] for name in shared])
    assert set(clusters) == {"citizen-db", "citizen-db-far"}
    assert all(member_settings == cluster[0] for cluster in clusters.values() for member_settings in cluster)


def test_host_is_in_a_role_group_exactly_when_it_has_its_variables() -> None:
    """A role's variables are those with the role's name as prefix."""
    inventory = derive_inventory(clouds.hosts())

    for role_name in {role for kind in SERVICE_KIND_NAMES for role in KIND_SETTINGS[kind].ROLES}:
        having = {host for host, v in inventory.variables.items() if any(key.startswith(f"{role_name}_") for key in v)}
        assert having == set(inventory.groups.get(f"runs_{role_name}", ()))


def find_peers(value: object) -> list[dict[str, str]]:
    """Return every mapping with a host's name below a value."""
    if isinstance(value, dict):
        below = [peer for item in value.values() for peer in find_peers(item)]
        return [value, *below] if "name" in value and "address" in value else below
    return [peer for item in value for peer in find_peers(item)] if isinstance(value, list) else []
