"""A guest that govcloud did not build survives the loss of its site, and comes back. Its own ledger is the judge.

GOVCLOUD_TEST_ESTATE may name the folder of a running estate.
"""

import shutil
import signal
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
import yaml

from tests.lab.command import Govcloud
from tests.lab.serve.approvers import create_approvers
from tests.lab.whole_servers.estate import (
    CIDR,
    DEPARTMENT,
    LAB_MARKS,
    SOURCE,
    TARGET,
    TIMEOUT_S,
    Estate,
    Guest,
    open_estate,
)
from tests.lab.whole_servers.guest_disk import ensure_guest_disk

pytestmark = [*LAB_MARKS, pytest.mark.extended, pytest.mark.timeout(2400)]

REGISTRY, APPROVER = f"{DEPARTMENT}-registry", "li.na"
SELECTED = ("--application", REGISTRY)
LIMIT_S = 900


@pytest.fixture(scope="module")
def estate() -> Iterator[Estate]:
    with open_estate() as built:
        city = built.city
        if DEPARTMENT not in yaml.safe_load(city.path.read_text(encoding="utf-8"))["departments"]:
            with city.edit() as data:
                built.add_to_topology(data)
        if not (city.folder / "store").exists():
            (city.folder / "store").mkdir()
            create_approvers(city.folder, city.path, [APPROVER])
            city.govcloud.environ["GOVCLOUD_STORE"] = (city.folder / "store").as_uri()
            city.govcloud.run("deploy", city.path, "--yes", limit=LIMIT_S)
        yield built


def prepare_dr_machine(estate: Estate, folder: Path) -> tuple[Govcloud, Path]:
    """Return a machine with only the target's entry in clouds.yaml and the joined state, and its topology."""
    city = estate.city
    clouds = yaml.safe_load((city.folder / "clouds.yaml").read_text(encoding="utf-8"))
    del clouds["clouds"][city.cloud.sites[SOURCE].openstack]
    (folder / "clouds.yaml").write_text(yaml.safe_dump(clouds), encoding="utf-8")
    environ = {"GOVCLOUD_PASSPHRASE_FILE": str(city.home / "passphrase"), "LOGNAME": "zhao.min"}
    machine = Govcloud(folder / "home", folder / "clouds.yaml", **environ)
    (joined,) = machine.run("join", (city.folder / "store").as_uri(), "--output", folder, "--json").document["clouds"]
    return machine, Path(joined["topology"])


def write_record(estate: Estate) -> str:
    estate.registry.wait_until_ready()
    estate.registry.append(text := uuid4().hex)
    return text


def list_copies(estate: Estate) -> list[str]:
    cloud: Any = estate.city.connect(TARGET)
    network = cloud.network
    listings = (cloud.block_storage.volumes, network.ports, network.networks, network.routers, network.security_groups)
    parts = [row.name for listing in listings for row in listing() if (row.name or "").startswith("govcloud-failover")]
    return parts + [server.id for server in cloud.compute.servers() if server.name == "registry"]


def find_running(estate: Estate) -> Any:
    (server,) = (one for one in estate.connect().compute.servers(status="ACTIVE") if one.name == "registry")
    return server


def fail_back(estate: Estate, old: Any) -> None:
    """Write at the target, and fail back. The old server must keep its volumes, and the ledger all its records."""
    city, _ = estate.city, write_record(estate)
    ledger = estate.registry.read_ledger()
    ended = city.govcloud.run("protect", "failback", city.path, REGISTRY, "--yes", "--json", limit=LIMIT_S)
    returned = ended.document["run"]["servers"][estate.registry.id]
    print(f"failback: {ended.seconds:.0f} s; {returned['seconds']} s from the copy's stop until Nova started the guest")
    estate.registry.wait_until_ready()
    assert estate.registry.read_ledger() == ledger
    assert (find_running(estate).id, list_copies(estate)) == (returned["id"], [])
    kept = estate.connect().compute.get_server(old.id)
    assert (kept.status, kept.is_locked, kept.attached_volumes) == ("SHUTOFF", True, old.attached_volumes)


@pytest.mark.first
def test_guest_fails_over_after_a_site_loss_and_fails_back(estate: Estate, tmp_path: Path) -> None:
    city, old, _ = estate.city, find_running(estate), write_record(estate)
    machine, path = prepare_dr_machine(estate, tmp_path)
    saved, saved_at = estate.registry.read_ledger(), datetime.now(UTC)
    city.govcloud.run("protect", "run", city.path, *SELECTED, limit=LIMIT_S)
    write_record(estate)
    city.govcloud.run("lab", "power", "off", city.path, "--site", SOURCE)
    try:
        machine.run("recover", path, "--yes", expect=1)
        plan = machine.run("recover", path, *SELECTED, "--plan-only", "--json", expect=1).document["whole_servers"]
        assert datetime.fromisoformat(plan["servers"][estate.registry.id]["point"]["taken"]) > saved_at
        signer, off, approval = ("--as", APPROVER, "--key", city.folder / APPROVER), tmp_path / "off", tmp_path / "yes"
        machine.run("approve", path, "--plan", plan["plan_file"], *signer, "--output", approval)
        machine.run("vouch", path, "--site", SOURCE, *signer, "--output", off)
        signed = ("recover", path, *SELECTED, "--yes", "--json", "--approval", approval, "--allow-data-loss")
        assert machine.run(*signed, expect=4).document["error"]["code"] == "attestation-required"
        assert not list_copies(estate)

        ended = machine.run(*signed, "--vouched", off, limit=LIMIT_S)
        run = ended.document["whole_servers"]["run"]
        print(
            f"failover: {ended.seconds:.1f} s; Nova started the guest {run['servers'][estate.registry.id]['seconds']} s in"
        )
        assert [(route["cidr"], route["site"]) for route in run["routes"]] == [(CIDR, TARGET)]
        estate.registry.wait_until_ready()
        assert estate.registry.read_ledger() == saved
    finally:
        city.govcloud.run("lab", "power", "on", city.path, "--site", SOURCE, limit=LIMIT_S)

    compute = estate.connect().compute
    compute.reboot_server(old.id, "HARD")  # as a site does that resumes its guests
    compute.wait_for_server(compute.get_server(old.id), interval=1, wait=TIMEOUT_S)
    fenced = city.govcloud.run("recover", city.path, "--json", limit=LIMIT_S).document["whole_servers"]["fenced"]
    assert (fenced, compute.get_server(old.id).status) == ([estate.registry.id], "SHUTOFF")
    assert [port.is_admin_state_up for port in estate.connect().network.ports(device_id=old.id)] == [False]
    fail_back(estate, old)


def test_planned_move_that_is_killed_loses_nothing(estate: Estate) -> None:
    city, old = estate.city, find_running(estate)
    running = city.govcloud.start("recover", city.path, *SELECTED, "--to", TARGET, "--yes")
    running.wait_for_stderr("making a recovery point")
    ledger = [*estate.registry.read_ledger(), write_record(estate)]
    running.wait_for_stderr("starting the copy")
    running.signal(signal.SIGKILL)
    running.wait()

    city.govcloud.run("recover", city.path, "--yes", limit=LIMIT_S)

    estate.registry.wait_until_ready()
    assert estate.registry.read_ledger() == ledger
    fail_back(estate, old)


def deploy_declared_guest(estate: Estate) -> Guest:
    """Deploy the ledger's image from a template, with a volume."""
    city = estate.city
    admin: Any = city.connect(SOURCE)
    admin.image.update_image(estate.image, visibility="public")
    with city.edit() as data:
        data["images"]["ledger"] = {"file": "ledger.raw"}
        data["sites"][SOURCE]["images"] = {"ledger": estate.image}
        flavor, opening = {"vcpus": 1, "ram_gb": 1, "disk_gb": 1}, {"port": 80, "source": "any"}
        template = {"flavor": flavor, "image": "ledger", "zone": "core", "volume_gb": 1, "openings": [opening]}
        data["templates"]["ledger"] = template
        protect = {"to": TARGET, "consistency": "pause", "max_pause": "2m"}
        application = {"template": "ledger", "tier": "standard", "protect": protect}
        quota = {"vcpus": 8, "ram_gb": 16, "disk_gb": 128}
        data["departments"]["tax"] = {"quota": quota, "applications": {"books": application}}
    shutil.copy(ensure_guest_disk(), city.path.with_name("ledger.raw"))
    city.govcloud.run("deploy", city.path, "--yes", limit=LIMIT_S)
    (server,) = (one for one in admin.compute.servers(all_projects=True) if one.metadata.get("application") == "books")
    # The guest uses a second disk only if it has one at its first boot.
    admin.compute.rebuild_server(server, image=estate.image)
    admin.compute.wait_for_server(admin.compute.get_server(server.id), interval=1, wait=TIMEOUT_S)
    (port,) = admin.network.ports(device_id=server.id)
    return Guest(server.id, port.fixed_ips[0]["ip_address"], port.id, [one.id for one in server.attached_volumes])


@pytest.mark.last
def test_declared_server_moves_and_returns_in_place(estate: Estate) -> None:
    city, guest, application = estate.city, deploy_declared_guest(estate), "tax-books"
    admin: Any = city.connect(SOURCE)
    guest.wait_until_ready()
    guest.append("at-the-source")
    city.govcloud.run("protect", "run", city.path, "--application", application, limit=LIMIT_S)
    city.govcloud.run("recover", city.path, "--application", application, "--to", TARGET, "--yes", limit=LIMIT_S)
    city.govcloud.run("deploy", city.path, "--refresh", "--yes", limit=LIMIT_S)
    assert not admin.network.get_port(guest.port).is_admin_state_up
    guest.wait_until_ready()
    guest.append("at-the-target")

    ended = city.govcloud.run("protect", "failback", city.path, application, "--yes", "--json", limit=LIMIT_S)

    print(f"failback in place: {ended.seconds:.0f} s; outage {ended.document['run']['servers'][guest.id]['seconds']} s")
    city.govcloud.run("report", "show", Path(ended.document["run"]["journal"]).parent)
    city.govcloud.run("deploy", city.path, "--refresh", "--yes", limit=LIMIT_S)
    guest.wait_until_ready()
    assert guest.read_ledger() == ["at-the-source", "at-the-target"]
    server = admin.compute.get_server(guest.id)
    assert (server.status, [one.id for one in server.attached_volumes]) == ("ACTIVE", guest.volumes)
    city.govcloud.run("drift", city.path)
