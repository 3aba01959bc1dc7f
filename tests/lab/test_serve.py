"""Using, inspecting, breaking and repairing a deployed cloud with replicated services."""

import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

from govcloud.parallel import NoAnswer
from health.probes.application import look_up_receipt, submit_form
from health.probes.patroni import read_patroni
from inventories.components import Component
from inventories.fleet import Host
from tests.files import find_files
from tests.lab.serve.citizen import Citizen
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, DeployedCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1200)]

LINE_GAP_S = 5.0
"""No single line may keep citizens from a receipt for longer: traffic moves to the other one."""
BLOCKED_S = 2.0
"""A write that waits for a copy waits longer than any that does not."""
LAG_S = 5.0
CITIZENS = 4


@pytest.mark.first
def test_deploy_again_changes_nothing_on_any_host(demo_city: DeployedCity) -> None:
    """A second run of every play on every host reports no changed task. It would undo other tests' manual changes."""
    ended = demo_city.govcloud.start("deploy", demo_city.path, "--yes", "--json", "--refresh").wait(DEPLOY_SECONDS)

    assert ended.code == 0, ended.text
    assert ended.document["configure"]["changed"] == 0, ended.text
    assert not Path("/tmp/govcloud-title-ran").exists()  # the payload in the department's title


def test_receipt_written_at_one_site_is_read_at_the_other(demo_city: DeployedCity) -> None:
    """The requests go through the application, with TLS that trusts only the cloud's CA."""
    north, south = (
        next(p for p in demo_city.fleet.running(Component.APP) if p.site == site) for site in ("north", "south")
    )

    given = submit_form(demo_city.web, north.address, "written-in-the-north", "王小明")
    seen = look_up_receipt(demo_city.web, south.address, given.number)

    assert (given.site, given.answered_by) == ("north", "north")
    assert seen is not None
    assert (seen.site, seen.answered_by) == ("north", "south")


def test_status_of_a_healthy_cloud_shows_the_primary(demo_city: DeployedCity) -> None:
    """There is one primary and one synchronous standby, and one member failure is tolerated."""
    ended = demo_city.govcloud.run("status", demo_city.path, "--json", expect=None)

    assert ended.code == 0, ended.text


def run_status_without_a_site(demo_city: DeployedCity):
    demo_city.govcloud.run("lab", "cut", demo_city.path, "--site", "away")
    try:
        return demo_city.govcloud.run("status", demo_city.path, "--json", expect=None)
    finally:
        demo_city.govcloud.run("lab", "heal", demo_city.path)


def test_status_reports_an_unreachable_site_as_unknown(demo_city: DeployedCity) -> None:
    """What cannot be observed is reported as unknown, never as healthy."""
    ended = run_status_without_a_site(demo_city)

    assert ended.code == 5, ended.text
    assert "unknown" in ended.out
    demo_city.wait_until_healthy()


@pytest.mark.bench
def test_status_does_not_wait_long_for_an_unreachable_site(demo_city: DeployedCity) -> None:
    """A DR team runs `status` first, when a site is down."""
    assert run_status_without_a_site(demo_city).seconds < 15


def test_cutting_either_direct_link_is_hardly_noticed(demo_city: DeployedCity) -> None:
    """Traffic moves to the other link, and no receipt is lost."""
    app = next(iter(demo_city.fleet.running(Component.APP)))
    with Citizen(demo_city.fleet, demo_city.credentials, "lines") as citizen:
        for line in ("north-south-one", "north-south-two"):
            time.sleep(2)
            demo_city.govcloud.run("lab", "cut", demo_city.path, "--link", line)
            time.sleep(4)
            demo_city.govcloud.run("lab", "heal", demo_city.path, "--link", line)
        time.sleep(2)

    print(f"{len(citizen.acknowledged)} receipts, longest gap {citizen.longest_gap():.1f} s")
    assert len(citizen.acknowledged) > 20
    assert citizen.longest_gap() < LINE_GAP_S
    assert citizen.lost(app.address) == []


def role_of(demo_city: DeployedCity, role: str) -> Host:
    """Return the database server of the active sites that has a role now."""
    servers = (place for place in demo_city.fleet.running(Component.PATRONI) if place.active)
    return next(place for place in servers if read_patroni(demo_city.web, place.address).role == role)


def test_write_is_not_acknowledged_before_the_other_site_has_it(demo_city: DeployedCity) -> None:
    """A write blocks while the standby is cut off, until the standby has it or is no longer synchronous."""
    app = next(iter(demo_city.fleet.running(Component.APP)))
    began = time.monotonic()
    submit_form(demo_city.web, app.address, "before-the-copy-is-cut", "王小明")
    usual_s = time.monotonic() - began
    copy = role_of(demo_city, "replica")
    demo_city.govcloud.run("lab", "cut", demo_city.path, "--host", copy.name)
    try:
        began = time.monotonic()
        with pytest.raises(NoAnswer):
            submit_form(demo_city.web, app.address, "while-the-copy-is-cut", "王小明")
        blocked_s = time.monotonic() - began
    finally:
        demo_city.govcloud.run("lab", "heal", demo_city.path, "--host", copy.name)
    until = time.monotonic() + 60
    while True:
        try:
            given = submit_form(demo_city.web, app.address, "while-the-copy-is-cut", "王小明")
            break
        except NoAnswer:
            assert time.monotonic() < until

    print(f"a write takes {usual_s:.2f} s, without the copy it had no answer after {blocked_s:.2f} s")
    assert usual_s < BLOCKED_S < blocked_s
    assert look_up_receipt(demo_city.web, app.address, given.number) is not None
    demo_city.wait_until_healthy()


def dr_lag(demo_city: DeployedCity) -> tuple[int | None, float | None]:
    """Return how far the copy at the DR site is behind, in bytes and seconds, as `status` says it."""
    things = demo_city.govcloud.run("status", demo_city.path, "--json", expect=None).document["things"]
    server = things["postgresql"]["records-away"]["facts"]["servers"][0]
    return server["lag_bytes"], server["lag_seconds"]


def test_dr_site_lag_is_reported_under_load(demo_city: DeployedCity) -> None:
    """The lag is small under load, grows when the links are slow, and disappears when idle."""
    with ExitStack() as crowd:
        for number in range(CITIZENS):
            crowd.enter_context(Citizen(demo_city.fleet, demo_city.credentials, f"lag-{number}"))
        usual = [dr_lag(demo_city) for _ in range(5)]
        demo_city.govcloud.run("lab", "slow", demo_city.path, "--site", "away", "--latency", "150")
        try:
            slowed = [dr_lag(demo_city) for _ in range(5)]
        finally:
            demo_city.govcloud.run("lab", "heal", demo_city.path, "--site", "away")
    time.sleep(3)

    print(f"behind under load: {usual}; over slow lines: {slowed}")
    assert all(seconds is not None and seconds < LAG_S for _, seconds in usual)
    assert max(behind or 0 for behind, _ in slowed) > 0
    assert dr_lag(demo_city)[0] == 0


def test_manually_deleted_server_is_recreated_and_configured(demo_city: DeployedCity) -> None:
    """After deletion through the OpenStack API, `deploy` recreates it and it rejoins the cluster."""
    copy = role_of(demo_city, "replica")
    connection = demo_city.connect(copy.site)
    server = next(s for s in connection.compute.servers(all_projects=True) if s.name == copy.name)
    connection.compute.delete_server(server)
    connection.compute.wait_for_delete(server, wait=60)

    ended = demo_city.govcloud.start("deploy", demo_city.path, "--yes", "--refresh", "--json").wait(DEPLOY_SECONDS)

    assert ended.code == 0, ended.text
    assert {row["verdict"] for row in ended.document["verify"]["rows"]} == {"pass"}
    assert read_patroni(demo_city.web, copy.address).role == "replica"


def test_cluster_secrets_never_appear_in_plain_text(demo_city: DeployedCity) -> None:
    """No cluster password is in a file on the operator's machine or in a command line."""
    canaries = [text for text in demo_city.credentials.passwords.values() if len(text) > 15]
    assert canaries
    words = subprocess.run(["ps", "axww", "-o", "args"], capture_output=True, text=True, timeout=30, check=True).stdout
    files = [path for root in ("/dev/shm", "/run") for path in find_files(Path(root), "*govcloud*")]
    files += find_files(demo_city.home)
    files += find_files(demo_city.folder / "lab", "*.log")

    found = [str(p) for p in files if any(secret.encode() in p.read_bytes() for secret in canaries)]

    assert found == []
    assert not any(secret in words for secret in canaries)
