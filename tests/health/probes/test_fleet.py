"""The hosts of Quanzhou by what they run."""

from __future__ import annotations

from health.probes.fleet import Fleet
from tests.dr_drills.city import everyone, variables


def test_fleet_knows_every_host_and_site() -> None:
    """Eighteen hosts at three sites."""
    assert len(everyone().hosts) == 18
    assert everyone().sites == ("donghai", "anxi", "changle")


def test_fleet_tells_the_city_cluster_from_that_of_the_dr_site() -> None:
    """Two database clusters, and a store for each."""
    assert {name: len(places) for name, places in everyone().patroni_clusters().items()} == {
        "citizen-db": 2,
        "citizen-db-changle": 1,
    }
    assert {name: len(places) for name, places in everyone().etcd_clusters().items()} == {
        "quorum": 3,
        "citizen-db-changle": 1,
    }


def test_fleet_of_some_services_has_their_hosts_alone() -> None:
    """What is not asked for is not looked at."""
    assert {place.service for place in Fleet.from_variables(variables(), ["quorum"]).hosts} == {"quorum"}
