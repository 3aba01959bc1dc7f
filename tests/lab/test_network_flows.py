"""Network flows and `status --isolation` on one lab site with booted self-managed servers."""

from pathlib import Path

import pytest

from govcloud.polling import wait_until
from lab.down import tear_down_lab
from lab.injector import LabInjector
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, DeployedCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1200)]

PAYMENTS, FEES, TIMETABLE, WEBSITE = "finance-payments-1", "schools-fees-1", "schools-timetable-1", "tourism-website-1"


@pytest.fixture(scope="module")
def town(tmp_path_factory):
    town = DeployedCity(tmp_path_factory.mktemp("flows"), Path(__file__).with_name("flows_town.yaml"))
    town.copy_topology()
    try:
        town.govcloud.run("lab", "up", town.path, "--boot", "all")
        assert set(check(town).document["unchecked"]) == {f"main/{one}" for one in (PAYMENTS, FEES, TIMETABLE, WEBSITE)}
        deploy(town)
        yield town
    finally:
        tear_down_lab(town.cloud.name, town.layout)


@pytest.fixture(autouse=True)
def _begin_isolated(town):
    assert wait_until(lambda: check(town).code == 0, 120, 2), check(town).text


def deploy(town, *options):
    ended = town.govcloud.start("deploy", town.path, "--yes", *options).wait(DEPLOY_SECONDS)
    assert ended.code == 0, ended.text


def check(town):
    return town.govcloud.start("status", town.path, "--isolation", "--json").wait(180)


def list_failures(town):
    ended = check(town)
    assert ended.code == 1, ended.text
    print(town.govcloud.start("status", town.path, "--isolation").wait(180).text)
    failed = (one for one in ended.document["paths"] if one["verdict"] == "fail")
    return {(one["source"], one["ports"][0], one["reached"], one["opened_by"]) for one in failed}


def find_address(network, server):
    return network.find_port(server, ignore_missing=False).fixed_ips[0]["ip_address"]


def test_flow_opens_exactly_its_path(town) -> None:
    """Bash tries the connections: 1 is a refusal by the target, and 124 is a timeout."""
    address, lab = find_address(town.connect("main").network, PAYMENTS), LabInjector(town.cloud, town.layout)

    def connect(server, port):
        script = f"timeout 2 bash -c '</dev/tcp/{address}/{port}' 2>/dev/null; echo $?"
        return int(lab.enter(server, ("sh", "-c", script), 30))

    assert [connect(FEES, port) for port in (7999, 8000, 8010, 8011)] == [124, 1, 1, 124]
    assert [connect(server, 8000) for server in (TIMETABLE, WEBSITE)] == [124, 124]
    assert {(one["flow"], one["reached"]) for one in check(town).document["paths"]} == {
        ("school-fees", True),
        (None, False),
    }


def test_rules_changed_by_hand_are_found_and_restored(town) -> None:
    """One rule admits a server that is not sampled, one admits a floating IP, and the flow's rule is deleted."""
    network = town.connect("main").network
    group = network.find_security_group("finance-payments", ignore_missing=False)
    sources = {TIMETABLE: find_address(network, TIMETABLE), WEBSITE: next(network.ips()).floating_ip_address}
    rule = {"direction": "ingress", "protocol": "tcp", "port_range_min": 5555, "port_range_max": 5555}
    added = {
        server: network.create_security_group_rule(security_group_id=group.id, remote_ip_prefix=f"{ip}/32", **rule).id
        for server, ip in sources.items()
    }
    network.delete_security_group_rule(next(network.security_group_rules(port_range_min=8000)))

    failures = list_failures(town)
    deploy(town, "--refresh")

    assert failures == {
        *((f"main/{server}", 5555, True, id_) for server, id_ in added.items()),
        (f"main/{FEES}", 8000, False, None),
    }
    assert check(town).code == 0


def test_stopped_server_is_unknown_and_not_isolated(town) -> None:
    """Its silence does not count as closed ports."""
    town.govcloud.run("lab", "power", "off", town.path, "--host", WEBSITE)
    try:
        ended = check(town)
    finally:
        town.govcloud.run("lab", "power", "on", town.path, "--host", WEBSITE)

    assert (ended.code, list(ended.document["unchecked"])) == (5, [f"main/{WEBSITE}"])
    assert {one["verdict"] for one in ended.document["paths"] if one["target"].endswith(WEBSITE)} == {"unknown"}
