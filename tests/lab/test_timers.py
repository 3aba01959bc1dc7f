"""Drills that a real systemd timer starts as an ordinary account, and the alerts that a real Alertmanager gets."""

import json
import secrets
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from dr_drills.drills.alert_mark import LIFETIME_S
from dr_drills.drills.scenarios.catalogue import find_scenario_file
from dr_drills.drills.scheduled_runs import read_scheduled_runs
from govcloud.home import StateDirectory
from govcloud.polling import wait_until
from health.kinds.monitoring import query_prometheus
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, THIRD_PARTY_APPLICATION, DeployedCity
from tests.lab.single_site import LAB
from tests.lab.test_production_drills import move_primary_north
from tests.lab.timer_controller import ACCOUNT, HOME, HOST_NAME, UID, TimerController, boot_controller
from topology.kinds.monitoring import ALERTMANAGER
from topology.model.rehearsals import DRILL_KINDS

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]

WATCH = {"kind": "monitoring", "department": "town-hall", "placement": {"south": 1}, "volume_gb": 10}
TABLETOP = {"scenario": "switchover-and-back", "level": "tabletop", "schedule": "*:*:0/20 UTC", "window": "1m"}
SITE_LOSS = {"scenario": "site-network-loss", "site": "north", "schedule": "*:*:0/5 UTC", "window": "30m"}
ALERT_DELAY_S = 180.0
RECOVERY_LIMIT_S = 180.0
FIND_LEFTOVERS = ("find", "/run", "/dev/shm", "/tmp", "-user", ACCOUNT)


@pytest.fixture(scope="module")
def city(small_city: DeployedCity) -> DeployedCity:
    """The shared city with a monitoring server, which knows of the scheduled drill `tabletop`.

    The server stays, so the tests that use it are marked `last`.
    """
    if "watch" not in small_city.path.read_text(encoding="utf-8"):
        with small_city.edit() as data:
            data["services"]["watch"], data["drills"] = WATCH, {"tabletop": TABLETOP}
        small_city.govcloud.run("bundle", small_city.path, limit=DEPLOY_SECONDS)
        small_city.govcloud.run("deploy", small_city.path, "--yes", limit=DEPLOY_SECONDS)
    return DeployedCity(small_city.folder, small_city.source)


@pytest.fixture
def controller(request: pytest.FixtureRequest, small_city: DeployedCity, tmp_path: Path) -> Iterator[TimerController]:
    """A controller with a copy of the state, which is taken after any monitoring server has been added."""
    if "city" in request.fixturenames:
        request.getfixturevalue("city")
    with boot_controller(small_city, tmp_path) as booted:
        yield booted


def build_topology(city: DeployedCity, drills: dict[str, Any], *, is_permitted: bool) -> str:
    """Return the city's topology with these drills, and with or without permission for faults on production."""
    data = yaml.safe_load(city.path.read_text(encoding="utf-8")) | {"drills": drills}
    data.pop("rehearsals", None)
    if is_permitted:
        data["rehearsals"] = {}
        applications = (one for owner in data["departments"].values() for one in owner.get("applications", {}).values())
        for subject in (*data["services"].values(), *applications):
            subject["drills"] = {"allow": list(DRILL_KINDS), "stop_if_down": "3m"}
    return yaml.safe_dump(data, allow_unicode=True, sort_keys=False)


def fire_site_loss(city: DeployedCity, controller: TimerController, *, is_permitted: bool) -> tuple[str, str]:
    """Let a timer start the loss of a site once; return the drill's name and its service."""
    name = f"loss-{secrets.token_hex(3)}"
    unit = f"govcloud-drill-{city.cloud.name}-{name}"
    controller.install_timers(build_topology(city, {name: SITE_LOSS}, is_permitted=is_permitted))
    assert wait_until(lambda: controller.read_property(unit, "ExecMainPID") != "0", 30, 0.2), "the timer did not fire"
    controller.run("systemctl", "stop", f"{unit}.timer")
    return name, unit


def prolong_site_loss(controller: TimerController) -> None:
    """Give the drills' units a longer hold time. The fault would end after about 35 s, and HostDown can need 50 s."""
    original = find_scenario_file(SITE_LOSS["scenario"])
    scenario = yaml.safe_load(original.read_text(encoding="utf-8")) | {"hold": "2m"}
    (controller.files / "hold.yaml").write_text(yaml.safe_dump(scenario))
    (controller.files / "hold.conf").write_text(f"[Service]\nBindReadOnlyPaths={HOME}/hold.yaml:{original}\n")
    controller.run("install", "-Dm644", f"{HOME}/hold.conf", "/run/systemd/system/govcloud-drill-.service.d/hold.conf")


def has_ended(controller: TimerController, unit: str) -> bool:
    return controller.read_property(unit, "ActiveState") in {"inactive", "failed"}


def read_alerts(city: DeployedCity, **labels: str) -> list[dict[str, str]]:
    """Return the labels of the alerts that Alertmanager would send now and that have the given labels."""
    (server,) = city.fleet.of_kind("monitoring")
    query = "silenced=false&inhibited=false"
    alerts = city.web.get(f"https://{server.address}:{ALERTMANAGER}/api/v2/alerts?{query}").parse_json()
    return [alert["labels"] for alert in alerts if labels.items() <= alert["labels"].items()]


def wait_for_alert(city: DeployedCity, **labels: str) -> dict[str, str]:
    found = wait_until(lambda: read_alerts(city, **labels), ALERT_DELAY_S, 2)
    assert found, read_alerts(city)
    return found[0]


def read_report(controller: TimerController) -> dict[str, Any]:
    (file,) = controller.files.rglob("drills/*/report.json")
    return dict(json.loads(file.read_text(encoding="utf-8")))


def stop_during_fault(controller: TimerController, unit: str) -> None:
    assert wait_until(lambda: "== detect" in controller.read_log(unit) or has_ended(controller, unit), 180, 1)
    controller.run("systemctl", "stop", unit)


def test_timer_runs_a_site_loss_on_production_as_an_ordinary_account(
    small_city: DeployedCity, controller: TimerController
) -> None:
    """No key stays on the controller, and the coverage on another machine counts the pass."""
    move_primary_north(small_city)  # only the loss of the primary's site counts
    _, unit = fire_site_loss(small_city, controller, is_permitted=True)
    assert wait_until(lambda: has_ended(controller, unit), 600, 2)

    assert controller.read_property(unit, "Result") == "success", controller.read_log(unit)
    report = read_report(controller)
    assert (report["verdict"], report["environment"]) == ("pass", "production")
    assert (report["operator"], report["host"]) == (ACCOUNT, HOST_NAME)
    assert {path.stat().st_uid for path in controller.files.rglob("*")} == {UID}
    assert not controller.run(*FIND_LEFTOVERS)
    document = small_city.govcloud.run("drill", "list", small_city.path, "--json").document
    coverage = {one["name"]: one["failures"]["site"] for one in document["coverage"]}
    for subject in ("records", THIRD_PARTY_APPLICATION):
        assert (coverage[subject]["production"]["run"], coverage[subject]["current"]) == (report["run"], True)


def test_unit_that_is_stopped_heals_its_fault(small_city: DeployedCity, controller: TimerController) -> None:
    """The same happens when the controller shuts down or the unit reaches its time limit."""
    name, unit = fire_site_loss(small_city, controller, is_permitted=True)
    stop_during_fault(controller, unit)

    assert [fault["healed"] for fault in read_report(controller)["faults"]] == [True], controller.read_log(unit)
    (run,) = read_scheduled_runs(StateDirectory(controller.files / ".govcloud", small_city.cloud.name))
    assert (run.drill, run.outcome, run.code) == (name, "failed", "interrupted")
    small_city.wait_until_healthy(RECOVERY_LIMIT_S)


@pytest.mark.last
def test_alerts_of_a_drill_name_its_run(city: DeployedCity, controller: TimerController) -> None:
    """The drill is then stopped. The alert about that is not part of the drill, and neither is the heartbeat."""
    city.govcloud.run("switchover", city.path, "--to", "north", "--yes", expect=None, limit=DEPLOY_SECONDS)
    prolong_site_loss(controller)
    name, unit = fire_site_loss(city, controller, is_permitted=True)
    host_down = wait_for_alert(city, alertname="HostDown", site="north")
    heartbeat = wait_for_alert(city, alertname="Heartbeat")
    stop_during_fault(controller, unit)
    failed = wait_for_alert(city, alertname="ScheduledDrillFailed", schedule=name)

    assert [alert.get("drill") for alert in (host_down, heartbeat, failed)] == [
        read_report(controller)["run"],
        None,
        None,
    ]
    city.wait_until_healthy(RECOVERY_LIMIT_S)


@pytest.mark.last
def test_mark_of_a_killed_controller_expires(city: DeployedCity, controller: TimerController) -> None:
    """The drill is killed before its fault. The mark's file stays on the server, and Prometheus stops using it."""
    _, unit = fire_site_loss(city, controller, is_permitted=True)
    (server,) = city.fleet.of_kind("monitoring")
    assert wait_until(lambda: "== health gate" in controller.read_log(unit) or has_ended(controller, unit), 180, 0.2)
    controller.run("systemctl", "kill", "--signal=KILL", unit)
    (folder,) = (file.parent for file in controller.files.rglob("drills/*/journal.jsonl"))
    live = f'govcloud_drill_mark_expiry_timestamp_seconds{{job="drill-mark",drill="{folder.name}"}} > time()'

    try:
        assert wait_until(lambda: query_prometheus(city.web, server.address, live), 10, 1)
        assert wait_until(lambda: not query_prometheus(city.web, server.address, live), LIFETIME_S + 5, 1)
        assert not controller.run(*FIND_LEFTOVERS)
    finally:
        city.govcloud.run("drill", "heal", city.path)


@pytest.mark.last
def test_refused_and_missed_runs_raise_alerts(city: DeployedCity, controller: TimerController) -> None:
    """The refusal comes before any journal. The missed drill has no timer anywhere, until one is installed."""
    name, unit = fire_site_loss(city, controller, is_permitted=False)

    alert = wait_for_alert(city, alertname="ScheduledDrillRefused", schedule=name)
    assert (alert["code"], alert["controller"]) == ("lab-required", HOST_NAME)
    assert controller.read_property(unit, "ExecMainStatus") == "4"
    assert not list(controller.files.rglob("drills/*/journal.jsonl"))
    wait_for_alert(city, alertname="ScheduledDrillMissed", schedule="tabletop")
    controller.install_timers(build_topology(city, {"tabletop": TABLETOP}, is_permitted=False))
    assert wait_until(lambda: not read_alerts(city, schedule="tabletop"), ALERT_DELAY_S, 2), read_alerts(city)
