"""Bills, budgets and right-sizing advice on a real OpenStack, compared with independent measurements.

If GOVCLOUD_TEST_METERED names the folder of a city deployed from metered.yaml, that city is used and left running.
"""

import os
import subprocess
import time
from collections.abc import Iterator
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from govcloud.home import get_state_directory
from govcloud.locks import hold_cloud_lock
from govcloud.polling import wait_until
from health.probes.http_client import ProbeClient
from operations.usage import record, sites
from operations.usage.record import RecordingResult, record_usage
from operations.usage.store import locate_usage_file
from tests.lab.serve.deployed_city import CITY, DeployedCity, deployed
from tests.lab.single_site import LAB
from topology.derived.applications import list_needs_of_service
from topology.load import load_cloud

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]
METERED = CITY.with_name("metered.yaml")
PHASE_S = 60
LOAD = """
import os, sys, time
child, start = os.fork(), time.monotonic()
print("started", file=sys.stderr, flush=True)
while not os.path.exists(sys.argv[2]) and (elapsed := time.monotonic() - start) < 90:
    if time.process_time() > float(sys.argv[1]) * elapsed:
        time.sleep(0.01)
if child:
    os.wait()
    print(sum(os.times()[:4]) / elapsed / 2)
"""
"""Keeps two CPUs at a given load until a file appears, and prints the load that it achieved."""


@pytest.fixture(scope="module")
def metered(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    if folder := os.environ.get("GOVCLOUD_TEST_METERED"):
        yield DeployedCity(Path(folder), METERED)
        return
    with deployed(DeployedCity(tmp_path_factory.mktemp("metered"), METERED)) as made:
        yield made


@pytest.fixture
def city(metered: DeployedCity, monkeypatch: pytest.MonkeyPatch) -> Iterator[DeployedCity]:
    """The city without any readings. Its topology file is restored afterwards."""
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(metered.layout.clouds_yaml))
    locate_usage_file(metered.cloud.name, metered.govcloud.environ).unlink(missing_ok=True)
    yield metered
    metered.copy_topology()


def take_reading(city: DeployedCity) -> RecordingResult:
    return record_usage(city.cloud, city.govcloud.environ)


def read_report(city: DeployedCity, expect: int = 0) -> dict[str, Any]:
    return city.govcloud.run("usage", "report", city.path, "--json", expect=expect).document


class TimedServers:
    """Changes servers through Nova, and adds up their cost from the moments at which polling sees each change."""

    def __init__(self, city: DeployedCity, department: str) -> None:
        admin = city.connect("base")
        project = admin.identity.find_project(department, ignore_missing=False)
        admin.identity.assign_project_role_to_user(
            project, admin.current_user_id, admin.identity.find_role("member", ignore_missing=False)
        )
        self.nova = admin.connect_as(project_name=department).compute
        self.flavors = {one["name"]: one["id"] for one in self.nova.get("/flavors").json()["flavors"]}
        self.image = admin.image.get("/images").json()["images"][0]["id"]
        self.cost, self.running = 0.0, {}

    def create(self, flavor: str, hourly: int) -> str:
        body = {"name": "timed", "flavorRef": self.flavors[flavor], "imageRef": self.image, "networks": "none"}
        server = self.nova.post("/servers", json={"server": body}, microversion="2.58").json()["server"]["id"]
        self.wait(server, "ACTIVE", hourly)
        return server

    def change(self, server: str, action: dict[str, Any], status: str, hourly: int) -> None:
        self.nova.post(f"/servers/{server}/action", json=action).raise_for_status()
        self.wait(server, status, hourly)

    def delete(self, server: str) -> None:
        self.nova.delete(f"/servers/{server}").raise_for_status()
        self.wait(server, None, 0)

    def wait(self, server: str, status: str | None, hourly: int) -> None:
        assert wait_until(
            lambda: self.nova.get(f"/servers/{server}").json().get("server", {}).get("status") == status, 180, 0.2
        )
        since, earlier = self.running.get(server, (0, 0))
        self.cost += (time.monotonic() - since) * earlier / 3600
        self.running[server] = time.monotonic(), hourly


def test_jinan_bill_is_within_one_percent_of_a_stopwatch(city: DeployedCity) -> None:
    """No reading sees the short-lived server alive, the stopped one stopped, or the resized one running at its new size."""
    small, large = ("metered-1c-2g-10d", 360 + 2 * 36), ("metered-4c-8g-10d", 4 * 360 + 8 * 36)
    timed = TimedServers(city, "transport")
    take_reading(city)
    resized, stopped = timed.create(*small), timed.create(*large)
    take_reading(city)
    brief = timed.create(*large)
    time.sleep(PHASE_S)
    timed.change(resized, {"resize": {"flavorRef": timed.flavors[large[0]]}}, "VERIFY_RESIZE", large[1])
    timed.change(resized, {"confirmResize": None}, "ACTIVE", large[1])
    timed.change(stopped, {"os-stop": None}, "SHUTOFF", 0)
    time.sleep(PHASE_S)
    timed.delete(brief)
    timed.change(stopped, {"os-start": None}, "ACTIVE", large[1])
    time.sleep(PHASE_S)
    timed.delete(resized)
    take_reading(city)
    timed.delete(stopped)
    take_reading(city)

    report = read_report(city)
    # Both departments also have the same declared server.
    billed = float(report["owners"]["transport-cloud"]["amount"]) - float(report["owners"]["tourism-cloud"]["amount"])
    print(f"billed {billed:.2f}, stopwatch {timed.cost:.2f}")
    assert billed == pytest.approx(timed.cost, rel=0.01)
    assert [one["kind"] for one in report["caveats"]] == ["before-readings"]


def test_suspended_and_shelved_time_is_not_billed(city: DeployedCity) -> None:
    """Paused time is. Nova logs whole seconds, so each of the six changes may differ by a second or two."""
    timed, hourly = TimedServers(city, "logistics"), 360 + 2 * 36
    take_reading(city)
    server = timed.create("metered-1c-2g-10d", hourly)
    for action, status, undo in (
        ("suspend", "SUSPENDED", "resume"),
        ("shelve", "SHELVED_OFFLOADED", "unshelve"),
        ("pause", "PAUSED", "unpause"),
    ):
        timed.change(server, {action: None}, status, hourly if action == "pause" else 0)
        take_reading(city)
        time.sleep(15)
        timed.change(server, {undo: None}, "ACTIVE", hourly)
    timed.delete(server)
    take_reading(city)

    owners = read_report(city)["owners"]
    billed = float(owners["logistics-cloud"]["amount"]) - float(owners["tourism-cloud"]["amount"])
    assert billed == pytest.approx(timed.cost, abs=8 * hourly / 3600)


@pytest.mark.parametrize(
    ("edit", "is_billed"),
    [({"name": "Renamed"}, True), ({"tags": []}, True), ({"name": "Renamed", "tags": []}, False)],
    ids=["renamed", "untagged", "both"],
)
def test_edited_project_is_billed_or_has_a_caveat(city: DeployedCity, edit: dict[str, Any], *, is_billed: bool) -> None:
    """A project that the tagged listing omits is looked up by name, as it is after a truncated listing."""
    site = next(iter(city.cloud.sites))
    keystone = city.connect(site).identity
    project = keystone.find_project("transport", ignore_missing=False)
    path, original = f"/projects/{project.id}", {"name": project.name, "tags": list(project.tags)}
    assert keystone.patch(path, json={"project": edit}).ok
    try:
        reading = take_reading(city).sources[f"{site}/servers"]
    finally:
        keystone.patch(path, json={"project": original})

    assert ("transport" in {one.department for one in reading.resources.values()}) is is_billed
    assert list(reading.caveats) == ([] if is_billed else [("unmeasured", f"{site}/transport")])


def test_controller_with_a_wrong_clock_reads_no_site(city: DeployedCity, monkeypatch: pytest.MonkeyPatch) -> None:
    """It would bill an hour that has not passed."""
    monkeypatch.setattr(sites, "time", SimpleNamespace(time=lambda: time.time() + 3600))

    assert "clock" in take_reading(city).sources["base/servers"].reason.en


def test_jinan_advice_shrinks_only_the_idle_host(city: DeployedCity) -> None:
    """Both hosts have two vCPUs. The busy one needs most of two real cores, so the machine must be otherwise idle."""
    stop, shares = f"/run/stop-{time.time_ns()}", {"packages": "0.05", "entrance": "0.75"}
    shells = {name: ("lab", "shell", city.path, f"{name}-base-1", "--") for name in shares}
    # A process of `lab shell` is outside the host's cgroup, so the host's systemd starts the loops.
    program = ("systemd-run", "--quiet", "--pipe", "python3", "-c", LOAD)
    loops = {name: city.govcloud.start(*shells[name], *program, shares[name], stop) for name in shares}
    for loop in loops.values():
        loop.wait_for_stderr("started")
    take_reading(city)
    time.sleep(25)
    take_reading(city)
    for shell in reversed(shells.values()):
        city.govcloud.run(*shell, "touch", stop)
    achieved = {name: float(loop.wait().out) for name, loop in loops.items()}
    patch = city.folder / "smaller.patch"

    ended = city.govcloud.run("usage", "advise", city.path, "--min-hours", "0", "--output", patch, "--json", expect=6)
    subprocess.run(["git", "-C", city.folder, "apply", patch], check=True, timeout=60)

    advice, services = {one["name"]: one for one in ended.document["advice"]}, load_cloud(city.path).services
    measured = {name: advice[name]["mean_cpu"] for name in shares}
    print(f"achieved {achieved}, measured {measured}")
    assert measured == pytest.approx(achieved, rel=0.25, abs=0.02)
    assert advice["packages"]["peak_memory"] is None
    assert services["files"].flavor.ram_gb < 256
    assert advice["food-desk"]["verdict"] == "unknown"
    assert (advice["packages"]["verdict"], services["packages"].flavor.vcpus) == ("shrink", 1)
    assert achieved["entrance"] > 0.5, "the machine is too busy to put a host under load"
    assert (advice["entrance"]["verdict"], services["entrance"].flavor.vcpus) == ("keep", 2)


def test_guizhou_owners_get_bills_across_an_outage(city: DeployedCity) -> None:
    """Another command holds the cloud's lock during all readings. The usual owner's baseline is twice its cost."""
    home = get_state_directory(city.cloud.name, city.govcloud.environ)
    with hold_cloud_lock(home.lock, "recover"):
        holder, first = home.lock.read_bytes(), take_reading(city).sources["base/servers"].at
        city.govcloud.run("lab", "cut", city.path, "--site", "base")
        try:
            assert "base/servers" in city.govcloud.run("usage", "record", city.path, expect=5).err
            assert read_report(city, expect=6)["status"] == "incomplete"
        finally:
            city.govcloud.run("lab", "heal", city.path)
        last = take_reading(city).sources["base/servers"].at
        assert home.lock.read_bytes() == holder

    report = read_report(city)
    seconds = (datetime.fromisoformat(report["end"]) - datetime.fromisoformat(report["start"])).total_seconds()
    owners = {name: {key: Decimal(value) for key, value in one.items()} for name, one in report["owners"].items()}
    assert len(owners) == 7
    assert all(0 < one["amount"] < one["budget"] and one["savings"] > 0 for one in owners.values())
    assert float(owners["tourism-cloud"]["amount"]) == pytest.approx(0.12 * (last - first), abs=0.011)
    assert float(owners["tourism-cloud"]["baseline"]) == pytest.approx(0.24 * seconds, rel=0.01)
    commerce = {one["meter"]: float(one["quantity"]) for one in report["lines"] if one["department"] == "commerce"}
    months = (last - first) / (30 * 86400)
    assert (commerce["address_month"], commerce["volume_gb_month"]) == pytest.approx((months, 2 * months), rel=0.25)


def test_guizhou_owner_over_budget_is_refused_by_name(city: DeployedCity) -> None:
    """A second server fits the department's quota, but not its owner's budget."""
    city.path.write_text(city.path.read_text().replace("template: large,", "template: large, count: 2,"))

    ended = city.govcloud.run("validate", city.path, expect=1)

    assert ended.text.count("T420") == ended.text.count("the resources of commerce-cloud cost") == 1


def test_objects_are_measured_in_all_buckets_and_pages(city: DeployedCity, monkeypatch: pytest.MonkeyPatch) -> None:
    """One object's name has a character that XML does not allow."""
    (need,), web = list_needs_of_service(city.cloud, "files"), ProbeClient(city.credentials, 60)
    address = city.fleet.get_host("files-base-1").address
    for path, mib in {"/data/a": 1, "/data/b%01": 2, "/data/%E4%B8%AD": 4, "/more": 0, "/more/d": 8}.items():
        headers = record.sign_s3_request(need.storage_name, city.credentials.passwords[need.secret_name], "PUT", path)
        assert web.request("PUT", f"https://{address}:8080{path}", bytes(mib << 20), headers).status in {200, 409}
    monkeypatch.setattr(record, "PAGE_SIZE", 2)

    (account,) = take_reading(city).sources["files:food_desk_scans"].resources.values()

    assert (account.department, account.amounts) == ("food", {"object_gb_month": 15})
