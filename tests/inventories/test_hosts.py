"""Hosts have unique names and exist only at the sites of their department."""

import pytest

from govcloud.errors import InputInvalid
from tests.inventories import clouds


def test_duplicate_host_name_is_refused() -> None:
    """Service `a-east` at `west` and service `a` at `east-west` would have the same host name."""
    data = clouds.topology()
    data["sites"]["east-west"] = {**data["sites"]["west"], "openstack": "other"}
    data["services"] = {
        "a-east": {"kind": "etcd", "department": "data", "placement": {"west": 1}},
        "a": {"kind": "etcd", "department": "data", "placement": {"east-west": 1}},
    }

    with pytest.raises(InputInvalid, match="a-east-west-1") as caught:
        clouds.hosts(data)
    assert caught.value.code == "host-name-duplicate"


def test_service_outside_its_departments_sites_is_refused() -> None:
    """A department can have servers only at its own sites."""
    data = clouds.topology(quorum={**clouds.service("etcd"), "department": "empty"})

    with pytest.raises(InputInvalid, match=r"west.*empty") as caught:
        clouds.hosts(data)
    assert caught.value.code == "department-not-at-site"


def test_hosts_keep_the_order_of_the_topology_file() -> None:
    """Hosts are ordered by service, then site, then number."""
    registry = clouds.hosts(quorum=clouds.service("etcd", 2, 1, 0))

    assert [h.name for h in registry.of_service("quorum")] == ["quorum-east-1", "quorum-east-2", "quorum-west-1"]
    assert len({h.address for h in registry.hosts}) == len(registry.hosts)
