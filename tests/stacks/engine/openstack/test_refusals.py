"""Tests of API rejections: exceeded quotas, permanent failures and requests that may have started."""

from typing import Any

import pytest

from stacks.engine.openstack.provider import OpenStackProvider
from stacks.engine.openstack.quotas import ExceededQuota, parse_quota_error
from stacks.engine.provider import ApiRejected, ResponseLost
from tests.stacks.engine.openstack.fake_site import PROJECT, FakeSite, answer

NETWORK, SERVER_GROUP = "openstack:networking/network:Network", "openstack:compute/serverGroup:ServerGroup"
NETS, GROUPS = "/network/v2.0/networks", "/compute/os-server-groups"
FULL = {"NeutronError": {"type": "OverQuota", "message": "Quota exceeded for resources: ['network']."}}


@pytest.mark.parametrize(
    ("message", "quotas"),
    [
        (
            "Quota exceeded for cores, ram: Requested 1, 512, but already used 10, 20480 of 10, 20480 cores, ram",
            (ExceededQuota("cores", 10, 10), ExceededQuota("ram", 20480, 20480)),
        ),
        (
            "Quota exceeded for instances: Requested 1, but already used 10 of 10 instances",
            (ExceededQuota("instances", 10, 10),),
        ),
        ("Quota exceeded, too many server groups.", (ExceededQuota("server_groups"),)),
        ("Quota exceeded, too many servers in group", (ExceededQuota("server_group_members"),)),
        ("Quota exceeded for resources: ['network', 'subnet'].", (ExceededQuota("network"), ExceededQuota("subnet"))),
        (
            "Requested volume exceeds allowed gigabytes quota. Requested 5G, quota is 10G and 8G has been consumed.",
            (ExceededQuota("gigabytes", 8, 10),),
        ),
        (
            "VolumeLimitExceeded: Maximum number of volumes allowed (10) exceeded for quota 'volumes'.",
            (ExceededQuota("volumes", None, 10),),
        ),
        (
            "Project p is over a limit for [Resource image_count_total is over limit of 5 due to current usage 5 and delta 1]",
            (ExceededQuota("image_count_total", 5, 5),),
        ),
        ("Unable to complete operation on network n1. There are one or more ports still in use", ()),
    ],
)
def test_quota_message_of_each_service_is_parsed(message: str, quotas: tuple[ExceededQuota, ...]) -> None:
    """A message that is not about a quota is ignored."""
    assert parse_quota_error(message) == quotas


@pytest.mark.parametrize(
    ("tenant", "details", "shown"),
    [
        ({}, answer(200, {"quota": {"network": {"used": 10, "limit": 10, "reserved": 0}}}), "network (10 of 10 used)"),
        ({"tenantId": "p2"}, answer(200, {"quota": {"network": {"used": 3, "limit": 3}}}), "network (3 of 3 used)"),
        ({}, answer(403, {"message": "not yours"}), "network"),
    ],
)
def test_neutron_quota_error_is_completed_with_usage(
    site: FakeSite, provider: OpenStackProvider, tenant: dict[str, str], details: Any, shown: str
) -> None:
    """The usage of the network's project is queried; without permission only the quota's name is reported."""
    project = tenant.get("tenantId", PROJECT)
    site.on("POST", NETS, answer(409, FULL))
    site.on("GET", f"/network/v2.0/quotas/{project}/details", details)

    with pytest.raises(ApiRejected) as caught:
        provider.create(NETWORK, {"name": "n", **tenant}, 10)

    meaning = caught.value.meaning
    assert meaning is not None
    assert meaning.code == "project-quota-exceeded"
    assert meaning.what.en.endswith(f": {shown}")
    assert "openstack quota set" in meaning.fix.zh
    assert len(site.seen) == 2


def test_server_group_quota_is_not_a_permission_error(site: FakeSite, provider: OpenStackProvider) -> None:
    """Nova returns 403 for both, so a policy 403 is the negative control."""
    usage = {"quota_set": {"server_groups": {"in_use": 10, "limit": 10}}}
    site.on("GET", f"/compute/os-quota-sets/{PROJECT}/detail", answer(200, usage))
    site.on(
        "POST",
        GROUPS,
        answer(403, {"forbidden": {"message": "Quota exceeded, too many server groups."}}),
        answer(403, {"forbidden": {"message": "Policy doesn't allow os_compute_api:os-server-groups:create"}}),
    )
    errors = []
    for _ in range(2):
        with pytest.raises(ApiRejected) as caught:
            provider.create(SERVER_GROUP, {"name": "g", "policies": "anti-affinity"}, 10)
        assert caught.value.meaning is not None
        errors.append(caught.value.meaning)
    assert errors[0].what.en.endswith("server_groups (10 of 10 used)")
    assert [error.code for error in errors] == ["project-quota-exceeded", "api-permission-denied"]
    assert "Policy" in errors[1].what.en
    assert "role" in errors[1].fix.en


def test_exhausted_network_pool_is_not_retried(site: FakeSite, provider: OpenStackProvider) -> None:
    """Retrying does not help with this 503."""
    message = "Unable to create the network. No tenant network is available for allocation."
    site.on("POST", NETS, answer(503, {"NeutronError": {"type": "NoNetworkAvailable", "message": message}}))
    with pytest.raises(ApiRejected) as caught:
        provider.create(NETWORK, {"name": "n"}, 10)
    assert len(site.seen) == 1
    assert caught.value.meaning is not None
    assert caught.value.meaning.code == "tenant-networks-exhausted"
    assert "vni_ranges" in caught.value.meaning.fix.zh


def test_other_neutron_503_has_an_unknown_outcome(site: FakeSite, provider: OpenStackProvider) -> None:
    """Only a caller that can look the object up may retry; `test_client` covers a proxy's 503."""
    site.on("POST", NETS, answer(503, {"NeutronError": {"type": "OvsdbConnectionUnavailable", "message": "no OVN"}}))
    with pytest.raises(ResponseLost, match="no OVN") as caught:
        provider.create(NETWORK, {"name": "n"}, 10)
    assert caught.value.busy
    assert len(site.seen) == 1
