"""`recover` on real hosts and services: it names what is down, says what clients get, and starts it again."""

import time
from collections.abc import Iterator
from typing import Any

import pytest

from govcloud.home import get_state_directory
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.extended, pytest.mark.timeout(1500)]

LIMIT_S, NOTICE_S = 600.0, 60.0


@pytest.fixture
def city(small_city: DeployedCity, request: pytest.FixtureRequest) -> Iterator[DeployedCity]:
    """The shared city; a test that fails does not leave it broken for the next."""
    failed = request.session.testsfailed
    yield small_city
    if request.session.testsfailed > failed:
        small_city.govcloud.run("recover", small_city.path, "--yes", expect=None, limit=LIMIT_S)


def recover(city: DeployedCity, option: str, code: int) -> dict[str, Any]:
    return city.govcloud.run("recover", city.path, option, "--json", expect=code, limit=LIMIT_S).document


def power_off(city: DeployedCity, *hosts: str) -> None:
    city.govcloud.run("lab", "power", "off", city.path, *(f"--host={host}" for host in hosts))


def run_on(city: DeployedCity, host: str, script: str) -> None:
    city.govcloud.run("lab", "shell", city.path, host, "--", "sh", "-ec", script)


def list_causes(document: dict[str, Any]) -> set[tuple[str, str]]:
    return {(one["id"], one["where"]) for one in document["findings"] if one["repair"]}


def list_repairs(document: dict[str, Any]) -> set[tuple[str, str]]:
    return {(one["action"], one["host"]) for one in document["repairs"] if one["ok"]}


@pytest.mark.city
def test_database_host_that_is_off_is_named_and_started(city: DeployedCity) -> None:
    """It is not mistaken for what a takeover left behind, so no plan runs."""
    host = "records-north-1"
    power_off(city, host)

    document = recover(city, "--yes", 0)

    assert host in {one["where"] for one in document["findings"] if one["component"] == "host"}
    assert (list_repairs(document), document["runs"]) == ({("start-server", host)}, [])
    city.govcloud.run("status", city.path)


def test_application_outage_is_reported_and_repaired(city: DeployedCity) -> None:
    """The database has its primary all the while. A standby whose Patroni is stopped is started in the same run."""
    apps = [place.name for place in city.fleet.of_kind("app")]
    power_off(city, *apps)

    outage = recover(city, "--plan-only", 1)
    assert (outage["clients"]["permits"]["served"], outage["clients"]["records"]["served"]) == ("no", "yes")
    assert outage["services"]["records"]["served"] == "no"

    (standby,) = {"records-north-1", "records-south-1"} - {f"records-{outage['services']['records']['leader']}-1"}
    run_on(city, standby, "systemctl stop patroni")
    document = recover(city, "--yes", 0)

    assert list_repairs(document) == {("start-service", standby), *(("start-server", host) for host in apps)}
    assert document["clients"]["permits"]["served"] == "yes"


@pytest.mark.city
def test_etcd_member_is_replaced_although_recover_is_killed(city: DeployedCity) -> None:
    """The kill comes after the journal entry, while the member is being replaced."""
    host, journals = "quorum-north-1", get_state_directory(city.cloud.name, city.govcloud.environ).folder / "repairs"
    before = set(journals.glob("*/journal.jsonl"))
    run_on(city, host, 'systemctl stop etcd; . /etc/default/etcd; rm -r "${ETCD_DATA_DIR:?}"')
    assert list_causes(recover(city, "--plan-only", 1)) == {("etcd-data-lost", host)}

    started, until = city.govcloud.start("recover", city.path, "--yes"), time.monotonic() + NOTICE_S
    while not any("step-intent" in path.read_text() for path in set(journals.glob("*/journal.jsonl")) - before):
        assert time.monotonic() < until
        time.sleep(0.1)
    started.process.kill()
    started.wait()

    assert recover(city, "--yes", 0)["runs"] == []
    assert all("run-ended" in path.read_text() for path in journals.glob("*/journal.jsonl"))


def test_stopped_units_that_no_client_misses_are_reported_and_started(city: DeployedCity) -> None:
    """Only the next failover or backup would show them. A suspended PostgreSQL process is resumed in the same run."""
    stopped = {
        city.fleet.of_kind("dns")[0].name: "govcloud-lease-agent",
        "records-north-1": "govcloud-catchup.timer",
        "quorum-north-1": "nftables",
    }
    for host, unit in stopped.items():
        run_on(city, host, f"systemctl stop {unit}")
    run_on(city, "records-away-1", "pkill -STOP -u postgres -f 'background writer'")

    remarks = city.govcloud.run("status", city.path, "--json", expect=1).document["remarks"]
    repairs = list_repairs(recover(city, "--yes", 0))

    assert {one["where"] for one in remarks if one["rule"] == "S75"} == set(stopped)
    assert repairs == {("resume-service", "records-away-1"), *(("start-service", host) for host in stopped)}


@pytest.mark.city
def test_frozen_lease_agent_is_restarted_by_its_watchdog(city: DeployedCity) -> None:
    """Its proxy would otherwise not follow the next failover. The new agent outlives the watchdog's timeout."""
    pid = "$(systemctl show --property=MainPID --value govcloud-lease-agent)"
    script = f"old={pid}; kill -STOP $old; sleep 25; new={pid}; test $new -gt 0 -a $new != $old; sleep 22"
    run_on(city, city.fleet.of_kind("dns")[0].name, f"{script}; test {pid} = $new")
