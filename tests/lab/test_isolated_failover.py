"""Isolated test failovers on a lab city, observed from outside: by clients, by OpenStack and on the site's bridges."""

import json
import os
import secrets
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import pairwise
from pathlib import Path
from threading import Event, Thread
from typing import Any

import pytest

from dr_drills.evidence.isolated_failovers import read_isolated_failovers
from govcloud.home import get_state_directory
from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from health.probes.transaction import TransactionProbe, WriteReceipt
from lab.namespaces import run_in_namespace
from operations.isolated_failover.isolation import PROBE_SCRIPT
from operations.isolated_failover.plan import SUBNET_CANDIDATES
from operations.isolated_failover.record import PHASE_TITLES
from tests.lab.application_city import ApplicationCity
from tests.lab.command import RunningCommand
from tests.lab.conftest import SMALL_CITY_VARIABLE, add_third_party_application
from tests.lab.serve.deployed_city import SMALL_CITY, THIRD_PARTY_APPLICATION, DeployedCity, deployed

pytestmark = [
    pytest.mark.lab,
    pytest.mark.city,
    pytest.mark.timeout(3600),
    pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK50Warning"),
    pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK60Warning"),
]

ZONES, TICKER, REPLICA = THIRD_PARTY_APPLICATION, "network-office-ticker", "records-away-1"
TEST, REMOVE = "drill test-failover", "drill remove-test-failover"
TEST_SUBNET = SUBNET_CANDIDATES[0]
MAX_GAP_S = 5.0
"""Less than any failover takes. A shorter limit would measure the load on the lab's machine."""
# These hooks see a frame after the security groups have let it pass. SSH replies to the controller are expected.
OBSERVER = f"""
table bridge observer {{
  set senders {{ type ipv4_addr; flags dynamic; }}
  chain record {{
    ip saddr {TEST_SUBNET} ip daddr {TEST_SUBNET} accept
    ip saddr != {TEST_SUBNET} tcp sport 22 accept
    add @senders {{ ip saddr }}
  }}
  chain bridged {{ type filter hook postrouting priority 300; jump record; }}
  chain local {{ type filter hook input priority 300; jump record; }}
}}
"""


@pytest.fixture(scope="module")
def town(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    """A copy of `small_city` for these tests alone, because they add an application."""
    if folder := os.environ.get(SMALL_CITY_VARIABLE):
        yield DeployedCity(Path(folder), SMALL_CITY)
        return
    with deployed(DeployedCity(tmp_path_factory.mktemp("isolated"), SMALL_CITY), add_third_party_application) as made:
        yield made


@pytest.fixture(scope="module")
def city(town: DeployedCity, tmp_path_factory: pytest.TempPathFactory) -> ApplicationCity:
    return ApplicationCity(town.path, {**os.environ, **town.govcloud.environ}, tmp_path_factory.mktemp("scratch"))


@pytest.fixture(scope="module")
def admin(town: DeployedCity) -> Iterator[Any]:
    with town.connect("away") as connection:
        yield connection


@pytest.fixture(autouse=True)
def _remove_leftovers(city: ApplicationCity) -> Iterator[None]:
    """A test that fails must not leave a test failover that blocks the others."""
    yield
    city.run(REMOVE)


def list_resources(admin: Any) -> Counter[tuple[str, str]]:
    """Return all resources of the DR site in all projects, without relying on owner marks."""
    network = admin.network
    listings = {
        "server": admin.compute.servers(all_projects=True),
        "volume": admin.block_storage.volumes(all_projects=True),
        "key pair": admin.compute.keypairs(),
        "project": admin.identity.projects(),
        **{kind: getattr(network, kind)() for kind in ("networks", "subnets", "ports", "routers", "ips")},
        **{kind: getattr(network, kind)() for kind in ("security_groups", "security_group_rules")},
    }
    return Counter((kind, one.id) for kind, listing in listings.items() for one in listing)


def start_test(city: ApplicationCity, *options: str) -> RunningCommand:
    return RunningCommand((*TEST.split(), str(city.path), "--json", *options), city.environ)


def run_in_folder(folder: Path, *argv: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
    """Run ssh with the settings of an access folder."""
    command = ("ssh", "-F", "ssh_config", "-o", "BatchMode=yes", *argv)
    return subprocess.run(command, cwd=folder, input=stdin, capture_output=True, text=True, timeout=120, check=False)


@dataclass
class ClientLog:
    acknowledged: list[tuple[float, WriteReceipt]] = field(default_factory=list)
    failures: list[str] = field(default_factory=list)


@contextmanager
def write_to_production(town: DeployedCity) -> Iterator[ClientLog]:
    """Create a zone in production's PowerDNS twice a second."""
    application = next(one for one in town.fleet.list_applications() if one.name == ZONES)
    probe, log, ended = TransactionProbe(application, town.credentials), ClientLog(), Event()

    def write() -> None:
        while not ended.wait(0.5):
            try:
                receipt = probe.write(application.instances[0], secrets.token_hex(8))
                log.acknowledged.append((time.monotonic(), receipt))
            except NoAnswer as error:
                log.failures.append(error.what.en)

    thread = Thread(target=write)
    thread.start()
    try:
        assert wait_until(lambda: len(log.acknowledged) >= 5, 120, 0.2), log.failures
        del log.acknowledged[:4], log.failures[:]  # only what happens from now on counts
        yield log
    finally:
        ended.set()
        thread.join()


@contextmanager
def observe_senders(city: ApplicationCity) -> Iterator[Any]:
    """Yield a function that returns the source addresses of all packets that the DR site's bridges have delivered."""
    edge = next(site for site in city.sites if site.name == "away").edge

    def read_senders() -> set[str]:
        listed = json.loads(run_in_namespace(edge, "nft", "-j", "list", "set", "bridge", "observer", "senders"))
        return set(listed["nftables"][1]["set"].get("elem", ()))

    run_in_namespace(edge, "nft", "-f", "-", stdin=OBSERVER)
    try:
        yield read_senders
    finally:
        run_in_namespace(edge, "nft", "delete", "table", "bridge", "observer")


def read_through_tunnel(folder: Path, path: str, key: str) -> str:
    """Return a page of a kept application, as the documentation tells its users to get it."""
    with subprocess.Popen(("ssh", "-F", "ssh_config", "-N", "tunnel"), cwd=folder) as tunnel:
        try:
            curl = ("curl", "-sS", "--noproxy", "*", "--retry", "20", "--retry-connrefused", "--retry-delay", "1")
            argv = (*curl, "--cacert", "ca.crt", "-H", "@-", f"https://localhost:8443{path}")
            header = f"X-API-Key: {key}"
            return subprocess.run(
                argv, cwd=folder, input=header, capture_output=True, text=True, timeout=90, check=True
            ).stdout
        finally:
            tunnel.kill()


def test_powerdns_is_tested_while_clients_write_to_production(
    town: DeployedCity, city: ApplicationCity, admin: Any
) -> None:
    """Clients see no gap, no packet leaves, the copy has production's records, and all resources go again."""
    slots = "SELECT count(*) FROM pg_replication_slots"
    before = list_resources(admin), city.query_primary("postgres", slots), city.query(REPLICA, "postgres", slots)
    with write_to_production(town) as log, observe_senders(city) as read_senders:
        report = city.run(TEST, "--application", ZONES, "--keep", "--json").document
        (application,), access = report["applications"], Path(report["access"])
        print("PowerDNS:", application, report["copies"], report["phases"])
        assert (report["verdict"], report["isolation"], report["resources"]) == ("pass", "pass", "kept")
        assert application["data_age_s"] < 30 and application["time_to_service_s"] > 0  # noqa: PT018 - one result

        zones = read_through_tunnel(
            access / ZONES, "/api/v1/servers/localhost/zones", city.read_values(ZONES)[0]["api_key"]
        )
        assert log.acknowledged[0][1].mark in zones
        assert log.acknowledged[-1][1].mark not in zones
        in_production = city.query_primary("network_office_zones_db", "SELECT name || '.' FROM domains").split()
        (written_in_test,) = {one["name"] for one in json.loads(zones)} - set(in_production)
        assert written_in_test.startswith("govcloud-verify")
        assert run_in_folder(access / ZONES, "-o", "ClearAllForwardings=yes", "tunnel", "true").returncode != 0

        (port,) = admin.network.ports(name=f"{report['run']}-routed")
        outer, replica = port.fixed_ips[0]["ip_address"], town.fleet.get_host(REPLICA).address
        senders = read_senders()
        assert replica in senders
        assert not [one for one in senders if one == outer or one.startswith(TEST_SUBNET.removesuffix("0/24"))]

        # The negative control: with one egress rule, both the product's probe and the observer see the leak.
        rule = {"direction": "egress", "remote_ip_prefix": f"{replica}/32"}
        admin.network.create_security_group_rule(security_group_id=port.security_group_ids[0], **rule)
        request = {"inside": [], "outside": [[replica, 5432]], "gateway": ""}
        script = f"{PROBE_SCRIPT.read_text().partition('if __name__')[0]}print(try_connections({request})['outside'])"
        operators = access / "operators"
        assert wait_until(
            lambda: "True" in run_in_folder(operators, "test-access", "python3", stdin=script).stdout, 60, 1
        )
        assert outer in read_senders()

        assert (
            city.run(TEST, "--application", ZONES, "--json", expect=4).document["error"]["code"]
            == "test-failover-in-progress"
        )
        assert city.run("destroy", "--json", expect=4).document["error"]["code"] == "test-failover-in-progress"
        city.run("drift", "--site", "away")
        assert city.run(REMOVE, "--expired", "--json").document["removed"] == {}
        assert list(city.run(REMOVE, "--json").document["removed"]) == [report["run"]]
    gap = max(later - earlier for (earlier, _), (later, _) in pairwise(log.acknowledged))
    print(f"{len(log.acknowledged)} writes to production, longest gap {gap:.1f} s, {before[0].total()} resources")
    assert (log.failures, gap < MAX_GAP_S, access.exists()) == ([], True, False)
    assert (
        list_resources(admin),
        city.query_primary("postgres", slots),
        city.query(REPLICA, "postgres", slots),
    ) == before


def test_single_instance_with_a_folder_and_a_need_starts_from_backups(city: ApplicationCity, admin: Any) -> None:
    """The ticker gets its files, its rows and the application that it needs, but not its job."""
    with city.edit_applications("network-office") as applications:
        is_declared = "ticker" in applications
    if not is_declared:
        options = ("--template", "web", "--tier", "critical", "--from", Path(__file__).parent / "ticker")
        city.run("app add", "network-office", "ticker", *options)
        with city.edit_applications("network-office") as applications:
            applications["ticker"]["run"] = "one"
            applications["ticker"]["needs"]["zones"] = {"application": ZONES}
        city.run("bundle")
        city.deploy()
    mark, before = secrets.token_hex(8), list_resources(admin)
    write = f"mkdir -p '/srv/ticker/a b' && echo {mark} > '/srv/ticker/a b/证明%41?.txt'"
    city.run_on(f"{TICKER}-away-1", "sh", "-c", write)
    city.query_primary("network_office_ticker_db", f"INSERT INTO marks VALUES ('{mark}')")
    city.query_primary("postgres", "SELECT pg_switch_wal()")

    report = city.run(TEST, "--application", TICKER, "--source", "backup", "--keep", "--json").document
    print("ticker:", report["applications"], report["copies"], report["phases"])
    assert {one["name"]: one["verdict"] for one in report["applications"]} == {TICKER: "pass", ZONES: "pass"}
    assert {one["source_host"] for one in report["copies"]} == {"files-away-1"}
    operators, host = Path(report["access"]) / "operators", f"test-{TICKER}-1"
    assert run_in_folder(operators, host, "sudo cat '/srv/ticker/a b/证明%41?.txt'").stdout.strip() == mark
    assert "govcloud-job" not in run_in_folder(operators, host, "systemctl list-unit-files").stdout
    query = "sudo -u postgres psql -Atc 'TABLE marks' network_office_ticker_db"
    assert mark in run_in_folder(operators, "test-records-1", query).stdout
    assert city.run_on("files-away-1", "ls", "/var/lib/pgbackrest/scratch") == ""
    city.run(REMOVE)
    assert list_resources(admin) == before


def test_short_quota_is_refused_before_anything_is_created(city: ApplicationCity, admin: Any) -> None:
    """The test needs three servers."""
    project, before = admin.current_project_id, list_resources(admin)
    limit = admin.compute.get_quota_set(project).instances
    admin.compute.update_quota_set(project, instances=2)
    try:
        error = city.run(TEST, "--application", ZONES, "--json", expect=4).document["error"]
    finally:
        admin.compute.update_quota_set(project, instances=limit)
    assert (error["code"], list_resources(admin)) == ("test-failover-quota-short", before)


@pytest.mark.parametrize("phase", PHASE_TITLES)
def test_next_command_removes_what_a_killed_controller_left(
    city: ApplicationCity, town: DeployedCity, admin: Any, phase: str
) -> None:
    """The run is recorded as abandoned, and never as a pass."""
    before, command = list_resources(admin), start_test(city, "--application", ZONES)
    command.wait_for_stderr(PHASE_TITLES[phase].en)
    time.sleep(0.3 if phase in {"copy", "isolate", "remove"} else 3)
    assert command.signal(signal.SIGKILL)
    command.wait()
    assert list_resources(admin) != before
    (run,) = city.run(REMOVE, "--expired", "--json").document["removed"]
    result = read_isolated_failovers(get_state_directory(town.cloud.name, city.environ))[-1]
    assert (result.run, result.verdict, result.errors[-1].code) == (run, "unknown", "test-failover-abandoned")
    assert list_resources(admin) == before


def test_one_of_two_teams_is_refused_and_the_other_can_press_ctrl_c(city: ApplicationCity, admin: Any) -> None:
    """Both start at the same moment."""
    before, teams = list_resources(admin), [start_test(city, "--application", ZONES) for _ in range(2)]
    ended = wait_until(lambda: [team for team in teams if team.process.poll() is not None], 300, 0.5)
    assert ended
    assert ended[0].wait().code == 4
    (winner,) = (team for team in teams if team is not ended[0])
    winner.wait_for_stderr(PHASE_TITLES["isolate"].en)
    winner.signal(signal.SIGINT)
    result = winner.wait()
    assert (result.code, result.document["resources"], list_resources(admin)) == (130, "removed", before)


def test_stop_switch_ends_and_removes_a_running_test(city: ApplicationCity, admin: Any) -> None:
    """`--keep` does not keep a test that was stopped."""
    before, command = list_resources(admin), start_test(city, "--application", ZONES, "--keep")
    command.wait_for_stderr(PHASE_TITLES["build"].en)
    try:
        city.run("drill stop", expect=None)
        result = command.wait()
    finally:
        city.run("drill allow")
    assert (result.code, result.document["errors"][0]["code"]) == (4, "drills-stopped")
    assert list_resources(admin) == before


def test_servers_power_off_at_the_deadline_without_a_controller(
    city: ApplicationCity, town: DeployedCity, admin: Any
) -> None:
    """They run until then. Afterwards `drift` reports the test, and a machine without any state removes it."""
    before, command = list_resources(admin), start_test(city, "--application", ZONES, "--deadline", "2m")
    command.wait_for_stderr(PHASE_TITLES["install"].en)
    command.signal(signal.SIGKILL)
    command.wait()
    deadline = read_isolated_failovers(get_state_directory(town.cloud.name, city.environ))[-1].deadline

    def read_states() -> set[str]:
        return {server.status for server in admin.compute.servers(name="^test-")}

    assert wait_until(lambda: read_states() != {"ACTIVE"}, 300, 2)
    assert datetime.now(UTC) >= deadline
    assert wait_until(lambda: read_states() == {"SHUTOFF"}, 120, 2)
    (row,) = city.run("drift", "--site", "away", "--json", expect=1).document["drift"]
    assert row["what"].startswith("network test-failover-")
    elsewhere = {**city.environ, "GOVCLOUD_HOME": str(city.scratch / "other-machine")}
    assert RunningCommand((*REMOVE.split(), str(city.path), "--expired"), elsewhere).wait().code == 0
    assert list_resources(admin) == before
