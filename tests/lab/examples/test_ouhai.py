"""Ouhai at its full size, with every server booted."""

import openstack
import pytest

from govcloud.polling import wait_until
from tests.lab.examples.profiles import open_example
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def city():
    with open_example("ouhai", "--boot", "all") as opened:
        yield opened


@pytest.fixture(scope="module")
def admin(city):
    config = openstack.config.OpenStackConfig(config_files=[city.environ["OS_CLIENT_CONFIG_FILE"]])
    with openstack.connection.Connection(config=config.get_one(cloud="ouhai")) as connection:
        yield connection


def test_all_servers_run_on_140_cores(admin):
    """Nova's own list is counted."""
    servers = admin.compute.get("/servers/detail?all_tenants=1", microversion="2.58").json()["servers"]

    assert [server["status"] for server in servers] == ["ACTIVE"] * 102
    assert sum(server["flavor"]["vcpus"] for server in servers) <= 140


def test_rule_opened_by_hand_between_two_tenants_is_found(city, admin):
    """Without the rule, the check passes."""
    assert wait_until(lambda: city.run("status", "--isolation", expect=None).code == 0, 120, 2)
    source = admin.network.find_port("economy-it-workflow-1", ignore_missing=False).fixed_ips[0]["ip_address"]
    rule = admin.network.create_security_group_rule(
        security_group_id=admin.network.find_security_group("finance-treasury", ignore_missing=False).id,
        remote_ip_prefix=f"{source}/32",
        direction="ingress",
        protocol="tcp",
        port_range_min=5555,
        port_range_max=5555,
    )
    try:
        ended = city.run("status", "--isolation", "--json", expect=1)
    finally:
        admin.network.delete_security_group_rule(rule)

    print(f"{len(ended.document['paths'])} paths checked in {ended.seconds:.0f} s")
    (path,) = (one for one in ended.document["paths"] if one["verdict"] != "pass")
    assert (path["source"], path["opened_by"], path["reached"]) == ("ouhai/economy-it-workflow-1", rule.id, True)
