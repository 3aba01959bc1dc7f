"""Drills on a cloud that the controller reaches only through clouds.yaml and SSH, with the lab out of its reach."""

import json
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from govcloud.polling import wait_until
from lab.injector import LabInjector
from tests.lab.command import CommandResult, Govcloud, RunningCommand
from tests.lab.serve.background_clients import BackgroundClients
from tests.lab.serve.deployed_city import THIRD_PARTY_APPLICATION, DeployedCity
from tests.lab.serve.leftovers import diff_snapshots, snapshot_lab
from tests.lab.serve.production import allow_drills, build_production_command, build_second_machine
from tests.lab.single_site import LAB
from tests.lab.test_drills import run_drill

pytestmark = [*LAB, pytest.mark.timeout(1200)]

SITE_LOSS = ("site-network-loss-fast", "--site", "north")
DRILLS = (SITE_LOSS, ("city-partition",), ("host-crash",))
NORTH_DATABASE = "records-north-1"
EXPIRY_S = 30.0
LIMIT_S = 600.0


@pytest.fixture
def production(small_city: DeployedCity) -> Iterator[Govcloud]:
    """The command as on production, for a city that has opted in."""
    with allow_drills(small_city):
        yield build_production_command(small_city)


def move_primary_north(small_city: DeployedCity) -> None:
    """The proxies and applications are at south, so north is the site that a drill may take away.

    Patroni's own command is quicker than `govcloud switchover`, which also measures the outage.
    """
    if small_city.web.get(f"https://{small_city.fleet.get_host(NORTH_DATABASE).address}:8008/primary").status != 200:
        switchover = ("patronictl", "switchover", "--force", "--candidate", NORTH_DATABASE)
        assert "Successfully" in LabInjector(small_city.cloud, small_city.layout).enter(
            NORTH_DATABASE, switchover, 60.0
        )
        small_city.wait_until_healthy()


def start_drill(command: Govcloud, small_city: DeployedCity, until: str, name: str, *options: str) -> RunningCommand:
    """Start a drill that keeps its faults for a long time, and return once it has printed `until`."""
    scenario = small_city.write_short_scenario(name)
    scenario.write_text(scenario.read_text().replace("hold: 3s", "hold: 150s").replace("hold: 20s", "hold: 150s"))
    drill = command.start("drill", "run", small_city.path, scenario, *options, "--json")
    drill.wait_for_stderr(until)
    return drill


def list_fault_rules(small_city: DeployedCity) -> list[str]:
    """Return the firewall elements by which injected faults drop packets now, read from outside the hosts."""
    return [
        line
        for line in snapshot_lab(small_city.layout)
        if " nft: " in line and "elements" in line and "ipv4 timeout" in line
    ]


def count_fences(small_city: DeployedCity) -> int:
    return sum("table inet govcloud_fence" in line for line in snapshot_lab(small_city.layout))


def assert_stopped(ended: CommandResult, code: str, small_city: DeployedCity) -> None:
    assert (ended.code, ended.document["error"]["code"]) == (6, code), ended.text
    newest = max(small_city.home.rglob("drills/*/report.json"), key=lambda path: path.stat().st_mtime)
    assert json.loads(newest.read_text())["verdict"] == "unknown"


def recover(command: Govcloud, small_city: DeployedCity) -> dict[str, Any]:
    ended = command.run("recover", small_city.path, "--yes", "--json", limit=LIMIT_S)
    print(f"recover: {ended.seconds:.1f} s")
    return ended.document


def test_site_loss_on_production_fails_over_without_data_loss(small_city: DeployedCity, production: Govcloud) -> None:
    """Two observers agree, the lost site is fenced, the synchronous standby takes the lease, and nothing is left."""
    before = snapshot_lab(small_city.layout)
    drill = run_drill(small_city, *SITE_LOSS, command=production)

    assert (drill["environment"], drill["rows"]["lost"]) == ("production", 0)
    assert drill["not_tested"]
    assert drill["whole"]["seconds"] > 0
    assert diff_snapshots(before, snapshot_lab(small_city.layout)) == []
    events = [json.loads(line) for line in (Path(drill["folder"]) / "journal.jsonl").read_text().splitlines()]
    assert any(event["row"] == "two-observers" for event in events)
    assert [event["data"]["evidence"]["hosts"] for event in events if event["kind"] == "fault-injected"] == [
        sorted(host.name for host in small_city.fleet.hosts if host.site == "north")
    ]
    (application,) = drill["applications"]
    assert (application["name"], application["result"]) == (THIRD_PARTY_APPLICATION, "pass")
    assert application["records"]["acknowledged"] > 0
    assert (application["records"]["lost"], application["control"]) == (0, "missing")


@pytest.mark.bench
@pytest.mark.parametrize("drill", DRILLS, ids=lambda drill: drill[0])
def test_outage_on_production_matches_the_labs_injector(
    small_city: DeployedCity, production: Govcloud, drill: tuple[str, ...]
) -> None:
    """The two RTOs differ by at most 20 % or 1 s."""
    move_primary_north(small_city)
    in_lab = run_drill(small_city, *drill)
    move_primary_north(small_city)
    at_hosts = run_drill(small_city, *drill, command=production)

    assert (in_lab["environment"], at_hosts["environment"]) == ("lab", "production")
    assert at_hosts["whole"]["seconds"] == pytest.approx(in_lab["whole"]["seconds"], rel=0.2, abs=1.0)


@pytest.mark.city
@pytest.mark.parametrize("drill", [*DRILLS, ("frozen-primary",)], ids=lambda drill: drill[0])
def test_fault_of_a_killed_controller_expires_and_loses_no_write(
    small_city: DeployedCity, production: Govcloud, drill: tuple[str, ...]
) -> None:
    """The fault ends with no command run, a fence stays, the next command explains, and `recover` finishes the job."""
    move_primary_north(small_city)
    with BackgroundClients(small_city, "killed") as clients:
        running = start_drill(production, small_city, "== hold", *drill)
        fences = count_fences(small_city)
        assert list_fault_rules(small_city)
        running.signal(signal.SIGKILL)
        killed_s = time.monotonic()
        running.wait()
        assert wait_until(lambda: not list_fault_rules(small_city), EXPIRY_S, 1.0)
        print(f"{drill[0]}: the fault expired after {time.monotonic() - killed_s:.1f} s; {fences} fences")
        assert count_fences(small_city) == fences
        assert bool(fences) is (drill == SITE_LOSS)
        assert "govcloud recover" in production.run("status", small_city.path, expect=None).err
        recover(production, small_city)
    impact = clients.measure_impact()
    print(impact)

    assert (impact.lost, count_fences(small_city)) == (0, 0)
    assert impact.rows > 0


@pytest.mark.city
def test_second_machine_cannot_start_a_drill_but_can_stop_one(
    small_city: DeployedCity, production: Govcloud, tmp_path: Path
) -> None:
    """The stop also refuses the next drill on the first machine."""
    other = build_second_machine(small_city, tmp_path / "home")
    running = start_drill(production, small_city, "== baseline", *SITE_LOSS)
    other.run("drill", "run", small_city.path, *SITE_LOSS, expect=4)
    running.wait_for_stderr("== hold")
    try:
        print(f"drill stop: {other.run('drill', 'stop', small_city.path).seconds:.1f} s")
        assert not list_fault_rules(small_city)
        assert_stopped(running.wait(), "drill-stopped", small_city)
        recover(production, small_city)
        refused = production.run("drill", "run", small_city.path, "city-partition", "--json", expect=4)
        assert refused.document["error"]["code"] == "drills-stopped"
    finally:
        production.run("drill", "allow", small_city.path)


@pytest.mark.city
def test_recover_on_a_second_machine_takes_over_from_a_drill(
    small_city: DeployedCity, production: Govcloud, tmp_path: Path
) -> None:
    """One command ends the drill and leaves the cloud healthy."""
    other = build_second_machine(small_city, tmp_path / "home")
    running = start_drill(production, small_city, "== hold", *SITE_LOSS)
    try:
        recover(other, small_city)
        assert_stopped(running.wait(), "drill-stopped", small_city)
    finally:
        production.run("drill", "allow", small_city.path)


@pytest.mark.city
def test_real_failure_ends_the_drill_and_recover_repairs_it(small_city: DeployedCity, production: Govcloud) -> None:
    """The DR site's database stops while north is cut off. No client notices that, but the drill must."""
    running = start_drill(production, small_city, "== hold", *SITE_LOSS)
    small_city.govcloud.run("lab", "shell", small_city.path, "records-away-1", "--", "systemctl", "stop", "patroni")
    failed_s = time.monotonic()
    running.wait_for_stderr("healed: ")
    print(f"healed {time.monotonic() - failed_s:.1f} s after the real failure")
    ended = running.wait()

    assert_stopped(ended, "drill-real-failure", small_city)
    assert "records-away-1" in ended.document["error"]["what"]
    assert [repair["host"] for repair in recover(production, small_city)["repairs"]] == ["records-away-1"]


@pytest.mark.city
def test_outage_beyond_stop_if_down_ends_the_drill(small_city: DeployedCity, production: Govcloud) -> None:
    """A failover by lease expiry takes much longer than the five seconds allowed here."""
    move_primary_north(small_city)
    with allow_drills(small_city, "5s"):
        running = start_drill(production, small_city, "injected: ", "site-network-loss-lease", "--site", "north")
        assert_stopped(running.wait(), "drill-stop-limit-reached", small_city)
    recover(production, small_city)
