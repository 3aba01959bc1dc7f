"""Who streams from whom."""

from __future__ import annotations

from typing import Any

import pytest

from govcloud.errors import InputInvalid
from inventories.derive import derive_inventory
from tests.inventories import clouds


def variables(**changed: Any) -> dict[str, dict[str, Any]]:
    """Return the variables of all hosts of the usual cloud with some services changed."""
    return {host: dict(found) for host, found in derive_inventory(clouds.hosts(**changed)).variables.items()}


def test_city_cluster_keeps_a_slot_for_the_standby_that_streams_from_it() -> None:
    """The DR cluster has its own scope, store and slot, and follows both active sites."""
    found = variables()
    city, far = found["citizen-db-east-1"], found["citizen-db-far-1"]

    assert city["patroni_slots"] == [far["patroni_standby_slot"]] == ["citizen_db_far"]
    assert [peer["name"] for peer in far["patroni_standby_of"]] == ["citizen-db-east-1", "citizen-db-west-1"]
    assert city["patroni_standby_of"] == []
    assert (city["patroni_scope"], far["patroni_scope"]) == ("citizen-db", "citizen-db-far")
    assert [peer["name"] for peer in far["patroni_etcd"]] == ["citizen-db-far-1"]
    assert [peer["name"] for peer in city["patroni_etcd"]] == ["quorum-east-1", "quorum-west-1", "quorum-far-1"]


def test_standby_of_two_servers_shares_a_store_of_one() -> None:
    """The second DR server holds no store, and asks the first one's."""
    found = variables(citizen_db=clouds.service("postgresql", 1, 1, 2))
    first, second = found["citizen-db-far-1"], found["citizen-db-far-2"]

    assert first["patroni_etcd"] == second["patroni_etcd"]
    assert "etcd_name" in first
    assert "etcd_name" not in second


def test_database_without_synchronous_commit_is_told_so() -> None:
    """`sync: none` is asynchronous, and a strict tier is strict in the city alone."""
    plain = variables(citizen_db=clouds.service("postgresql"))
    data = clouds.topology()
    data["tiers"]["critical"]["strict"] = True
    strict = derive_inventory(clouds.hosts(data)).variables

    assert plain["citizen-db-east-1"]["patroni_synchronous"] is False
    assert strict["citizen-db-east-1"]["patroni_strict"] is True
    assert strict["citizen-db-far-1"]["patroni_strict"] is False


def test_commit_with_two_copies_at_a_site_waits_for_two() -> None:
    """One could be the primary's neighbour, and be lost with it."""
    found = variables(citizen_db=clouds.service("postgresql", 2, 1, 1))

    assert found["citizen-db-west-1"]["patroni_synchronous_copies"] == 2
    assert "patroni_synchronous_copies" not in variables()["citizen-db-west-1"]


def test_database_at_no_active_site_is_refused() -> None:
    """Somebody must be primary."""
    with pytest.raises(InputInvalid, match="none could be primary") as caught:
        variables(citizen_db=clouds.service("postgresql", 0, 0, 1))
    assert caught.value.where == "services.citizen-db.placement"


def test_database_names_of_applications_need_no_quotes_in_sql() -> None:
    """A hyphen of a service's name becomes an underscore."""
    found = variables(permits=None, old_permits=clouds.service("app"))

    assert found["citizen-db-east-1"]["patroni_databases"] == [{"name": "old_permits", "owner": "old_permits"}]
    assert found["old-permits-east-1"]["app_database_user"] == "old_permits"


def test_declared_capacity_reaches_servers_and_proxies() -> None:
    """Parameters that Patroni reads only from etcd are kept apart from those of each node."""
    parameters = {"work_mem": "8MB", "max_worker_processes": 16}
    database = clouds.service("postgresql", connections=400, parameters=parameters, pooler="session")
    found = derive_inventory(clouds.hosts(citizen_db=database)).variables
    server, (proxy,) = found["citizen-db-east-1"], found["entrance-east-1"]["haproxy_clusters"]

    assert (server["patroni_connections"], server["patroni_max_connections"], proxy["connections"]) == (400, 410, 400)
    assert server["patroni_parameters"] == {"work_mem": "8MB"}
    assert server["patroni_cluster_parameters"] == {"max_worker_processes": 16}
    assert server["patroni_pooler"] == {"mode": "session", "clients": proxy["pool_clients"], "pool_size": 300}
