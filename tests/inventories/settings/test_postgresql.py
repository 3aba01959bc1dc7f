"""The Patroni variables: replication, etcd membership and capacity."""

from typing import Any

import pytest

from govcloud.errors import InputInvalid
from inventories.applications import ProxiedDatabase
from inventories.derive import derive_inventory
from tests.inventories import clouds
from tests.playbooks.host.database.application_databases import derive_variables


def variables(**changed: Any) -> dict[str, dict[str, Any]]:
    """Return the variables of all hosts of the default cloud with some services changed."""
    return {host: dict(by_host) for host, by_host in derive_inventory(clouds.hosts(**changed)).variables.items()}


def test_primary_cluster_keeps_a_slot_for_the_dr_standby() -> None:
    """The DR cluster has its own scope, etcd and slot, and can stream from both active sites."""
    by_host = variables()
    city, far = by_host["citizen-db-east-1"], by_host["citizen-db-far-1"]

    assert city["patroni_slots"] == [far["patroni_standby_slot"]] == ["citizen_db_far"]
    assert [peer["name"] for peer in far["patroni_standby_of"]] == ["citizen-db-east-1", "citizen-db-west-1"]
    assert city["patroni_standby_of"] == []
    assert (city["patroni_scope"], far["patroni_scope"]) == ("citizen-db", "citizen-db-far")
    assert [peer["name"] for peer in far["patroni_etcd"]] == ["citizen-db-far-1"]
    assert [peer["name"] for peer in city["patroni_etcd"]] == ["quorum-east-1", "quorum-west-1", "quorum-far-1"]


def test_two_dr_servers_share_one_etcd_member() -> None:
    """The second server runs no etcd and uses that of the first."""
    by_host = variables(citizen_db=clouds.service("postgresql", 1, 1, 2))
    first, second = by_host["citizen-db-far-1"], by_host["citizen-db-far-2"]

    assert first["patroni_etcd"] == second["patroni_etcd"]
    assert "etcd_name" in first
    assert "etcd_name" not in second


def test_sync_and_strict_settings_reach_patroni() -> None:
    """`sync: none` is asynchronous, and a strict tier is strict at the DR site too, for a planned move."""
    plain = variables(citizen_db=clouds.service("postgresql", sync="none"))
    data = clouds.topology()
    data["tiers"]["critical"]["strict"] = True
    strict = derive_inventory(clouds.hosts(data)).variables

    assert plain["citizen-db-east-1"]["patroni_synchronous"] is False
    assert strict["citizen-db-east-1"]["patroni_strict"] is True
    assert strict["citizen-db-far-1"]["patroni_strict"] is True


def test_two_servers_at_one_site_require_two_synchronous_standbys() -> None:
    """A single one could be at the primary's site and be lost with it."""
    by_host = variables(citizen_db=clouds.service("postgresql", 2, 1, 1))

    assert by_host["citizen-db-west-1"]["patroni_synchronous_copies"] == 2
    assert "patroni_synchronous_copies" not in variables()["citizen-db-west-1"]


def test_database_without_an_active_site_is_refused() -> None:
    """No server could become primary."""
    with pytest.raises(InputInvalid) as caught:
        variables(citizen_db=clouds.service("postgresql", 0, 0, 1))
    assert caught.value.code == "database-without-active-site"
    assert caught.value.where == "services.citizen-db.placement"


def test_app_database_names_need_no_sql_quoting() -> None:
    """A hyphen in a service name becomes an underscore."""
    by_host = variables(permits=None, old_permits=clouds.service("app"))

    assert by_host["citizen-db-east-1"]["patroni_databases"] == [{"name": "old_permits", "owner": "old_permits"}]
    assert by_host["old-permits-east-1"]["app_database_user"] == "old_permits"


def test_declared_capacity_reaches_servers_and_proxies() -> None:
    """Parameters that Patroni reads only from etcd are kept apart from those of each node."""
    parameters = {"work_mem": "8MB", "max_worker_processes": 16}
    database = clouds.service("postgresql", connections=400, parameters=parameters, pooler="session")
    by_host = derive_inventory(clouds.hosts(citizen_db=database)).variables
    server, (proxy,) = by_host["citizen-db-east-1"], by_host["entrance-east-1"]["haproxy_clusters"]

    assert (server["patroni_connections"], server["patroni_max_connections"], proxy["connections"]) == (400, 410, 400)
    assert server["patroni_parameters"] == {"work_mem": "8MB"}
    assert server["patroni_cluster_parameters"] == {"max_worker_processes": 16}
    assert server["patroni_pooler"] == {"mode": "session", "clients": proxy["pool_clients"], "pool_size": 300}


def test_cluster_without_the_demo_has_the_probe_database() -> None:
    """It comes first, because health checks log in to the first database. A cluster with the demo has none."""
    server = derive_variables({"cases": {}})
    probe = ProxiedDatabase.from_variable(server["govcloud_probe_database"])

    assert [database["name"] for database in server["patroni_databases"]] == [probe.name, "roads_cases_db"]
    assert [proxy.site for proxy in probe.proxies] == ["east", "west", "far"]
    assert "govcloud_probe_database" not in variables()["citizen-db-east-1"]
    assert variables(permits=None, entrance=None)["citizen-db-east-1"]["govcloud_probe_database"]["proxies"] == []


def test_needs_change_no_setting_that_requires_a_restart() -> None:
    """They take their connections from the platform's role, and each gets a pool within its own limit."""
    needs = {f"app{number}": {"connections": 8, "size_gb": 1} for number in range(55)}
    before, after = (derive_variables(each, pooler="transaction", volume_gb=500) for each in ({}, needs))

    changed = {name for name in after if name.startswith("patroni_") and after[name] != before[name]}
    assert changed == {"patroni_databases", "patroni_connections", "patroni_owners", "patroni_passwords"}
    assert after["patroni_connections"] == 1000 - 55 * 8
    need = after["patroni_databases"][1]
    assert (need["limits"], need["pool_size"]) == ({"connections": 8, "size_mb": 1024, "temp_file_mb": 1024}, 6)


def test_declared_temporary_file_limit_is_not_overridden() -> None:
    """Without it, all sessions of a need together get a quarter of the volume."""
    derived, declared = (
        derive_variables({"cases": {}}, volume_gb=80, parameters=parameters)["patroni_databases"][1]["limits"]
        for parameters in ({}, {"temp_file_limit": "9GB"})
    )

    assert (derived["temp_file_mb"], declared["temp_file_mb"]) == (1024, None)


def test_proxies_in_another_zone_may_log_in() -> None:
    """Only their own addresses are admitted, not their zone."""
    by_host = variables(permits=None, entrance=clouds.service("dns", zone="private"))
    proxies = [f"{host['govcloud_address']}/32" for name, host in by_host.items() if name.startswith("entrance-")]

    assert by_host["citizen-db-east-1"]["patroni_clients"] == [
        *variables()["citizen-db-east-1"]["patroni_clients"],
        *proxies,
    ]


@pytest.mark.parametrize("standbys", [0, 1])
def test_database_without_dr_standby_is_guarded_if_its_etcd_can_be_forced(standbys: int) -> None:
    """Where no database has a takeover, the boot guard would only delay a start."""
    databases = {"citizen_db": clouds.service("postgresql", far=standbys), "tax": clouds.service("postgresql", far=0)}

    assert variables(**databases, permits=None)["tax-east-1"].get("patroni_shared_etcd", False) == bool(standbys)
