"""Two vendors' containers through a site loss, updates, restores and a test failover.

GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from mysql_city.yaml after `import_deliveries`.
"""

import secrets
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

import pytest

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.parallel import NoAnswer
from govcloud.polling import wait_until
from health.probes.application_agent import read_agent
from health.probes.http_client import ProbeClient
from health.probes.transaction import Presence
from tests.lab.application_city import (
    AGENT_TIMEOUTS,
    ApplicationCity,
    list_ready_instances,
    wait_for_single_instance,
    watch_processes,
)
from tests.lab.containers.city import (
    DEPARTMENT,
    REDMINE,
    WIKI,
    edit_application,
    open_container_city,
    replace_image,
)
from tests.lab.mysql_city import inject
from tests.lab.ransomware import restore_with_approval

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

CONTAINERS = {REDMINE: "web", WIKI: "wiki"}
DATABASES = {REDMINE: "records", WIKI: "content"}
BOTH = pytest.mark.parametrize("name", CONTAINERS)
CONNECT = "require 'socket'; puts((Socket.tcp(ARGV[0], ARGV[1].to_i, connect_timeout: 3) && 'open' rescue 'closed'))"
FIND_SECRETS = """
import json, pathlib, subprocess
secrets = json.load(open("/etc/govcloud/application/active.json"))["secrets"].values()
places = [*pathlib.Path("/proc").glob("[0-9]*/cmdline"), *pathlib.Path("/etc/systemd/system").rglob("govcloud*.service")]
text = subprocess.run(["cat", *places], capture_output=True).stdout + subprocess.check_output(["journalctl", "-ao", "export"])
print(b"govcloud-container-" in text, sum(secret.encode() in text for secret in secrets))
"""
LOG_TO_JOURNAL = """
systemctl stop govcloud-application redmine
systemctl set-environment RAILS_LOG_TO_STDOUT=1
systemctl start govcloud-application
"""
"""Makes the installed Redmine log as the image does."""
USE_KERNEL_OVERLAY = """
systemctl stop govcloud-application govcloud-container-web
mount -t tmpfs none /var/lib/containers/storage
rm -rf /run/containers/storage
systemctl start govcloud-application
"""
"""A lab host's root is an overlay, on which Podman uses the slower fuse-overlayfs. A real host does not need that."""


@pytest.fixture(scope="module")
def city() -> Iterator[ApplicationCity]:
    with open_container_city() as opened:
        yield opened


@pytest.fixture(autouse=True)
def _begin_healthy(city: ApplicationCity) -> None:
    city.wait_until_healthy()


def list_hosts(city: ApplicationCity, name: str) -> list[str]:
    return [instance.name for instance in city.read_application(name).instances]


def read_container_ids(city: ApplicationCity, name: str) -> dict[str, str]:
    return {host: city.run_on(host, "podman", "ps", "--quiet") for host in list_hosts(city, name)}


def test_a_container_reaches_its_needs_but_not_its_host(city: ApplicationCity) -> None:
    """The host has the listeners that its container cannot reach. Its secrets are in no argument, unit or log."""
    instance = city.read_application(REDMINE).instances[0]

    def run_inside(*argv: str) -> str:
        return city.run_on(instance.name, "podman", "exec", CONTAINERS[REDMINE], *argv)

    for target in (("db", "5432"), ("127.0.0.1", "15432"), (instance.address, "443")):
        assert run_inside("ruby", "-e", CONNECT, *target) == "open", target
    for target in (("127.0.0.1", "22"), (instance.address, "22"), (instance.address, "7080")):
        city.run_on(instance.name, "bash", "-c", ": < /dev/tcp/$0/$1", *target)
        assert run_inside("ruby", "-e", CONNECT, *target) == "closed", target
    with pytest.raises(OutsideFailed, match="refused"):
        city.run_on(instance.name, "bash", "-c", f": < /dev/tcp/{instance.address}/3000")
    assert set(run_inside("find", "/etc/govcloud", "-type", "f", "-printf", "%f ").split()) == {"ca.crt", "ca.jks"}
    for name in CONTAINERS:
        assert city.run_on(list_hosts(city, name)[0], "python3", "-c", FIND_SECRETS) == "True 0"


@BOTH
def test_a_site_loss_loses_no_record_and_no_file(city: ApplicationCity, name: str) -> None:
    """The lost site has the application's primary. The clients of both engines at once would saturate two cores."""
    (other,) = set(CONTAINERS) - {name}
    only = ("--level", "functional", "--service", DATABASES[name], "--exclude-application", other)
    entry = city.run_drill("site-network-loss", *only)["applications"][name]

    assert entry["result"] == "pass", entry
    for count in (entry["records"], entry["files"]):
        assert (count["acknowledged"] > 0, count["lost"], count["unverified"]) == (True, 0, 0), entry


@BOTH
def test_a_new_image_rolls_out_under_writes_and_restarts_no_other_application(city: ApplicationCity, name: str) -> None:
    """An instance is ready at all times, and the old image is deleted."""
    (other,) = set(CONTAINERS) - {name}
    application, hosts, untouched = city.read_application(name), list_hosts(city, name), read_container_ids(city, other)
    read_version = ("podman", "exec", CONTAINERS[name], "cat", "/etc/image-version")
    version = "2" if city.run_on(hosts[0], *read_version) == "1" else "1"
    replace_image(city, name.removeprefix(f"{DEPARTMENT}-"), version)
    probe, receipts = city.create_probe(application), list[Any]()
    with ThreadPoolExecutor() as pool:
        deployment = pool.submit(city.deploy)
        while not deployment.done():
            ready = list_ready_instances(application)
            assert ready
            with suppress(GovcloudError, NoAnswer):  # not acknowledged
                receipts.append(probe.write(secrets.choice(ready), secrets.token_hex(8)))
            time.sleep(10)
    print(f"{name}: updated in {deployment.result().seconds:.0f} s, with {len(receipts)} writes")

    results = [probe.read(application.instances[0], receipt) for receipt in receipts]
    assert {(result.record, result.file) for result in results} == {(Presence.PRESENT, Presence.PRESENT)}
    assert {city.run_on(host, *read_version) for host in hosts} == {version}
    assert {len(city.run_on(host, "ls", "/var/lib/govcloud/application/images").split()) for host in hosts} == {1}
    assert read_container_ids(city, other) == untouched


@BOTH
def test_a_restore_brings_back_rows_and_files(city: ApplicationCity, name: str) -> None:
    """Both are written, deleted and read through the application."""
    application = city.read_application(name)
    probe, instance = city.create_probe(application), application.instances[0]
    earlier = probe.write(instance, secrets.token_hex(8))
    time.sleep(2)
    at = datetime.now(UTC).isoformat()
    later = probe.write(instance, secrets.token_hex(8))
    probe.clean_up(instance, earlier)
    assert probe.read(instance, earlier).file is Presence.MISSING

    restore_with_approval(city.run, city.path, city.scratch, "--application", name, "--at", at)

    city.wait_until_healthy()
    results = [city.create_probe(application).read(instance, receipt) for receipt in (earlier, later)]
    assert [(one.record, one.file) for one in results] == [(Presence.PRESENT,) * 2, (Presence.MISSING,) * 2]
    city.write_record(name)


def test_a_test_failover_runs_the_container_on_a_copy(city: ApplicationCity) -> None:
    ended = city.run("drill test-failover", "--application", REDMINE, "--json")

    print(f"test failover: {ended.seconds:.0f} s")
    assert [one["verdict"] for one in ended.document["applications"]] == ["pass"]


def test_an_image_that_never_starts_stops_the_rollout(city: ApplicationCity) -> None:
    """The message has the container's own output, and the other hosts keep theirs."""
    before = read_container_ids(city, WIKI)
    with city.restore_afterwards(city.path):
        with edit_application(city, "mediawiki") as entry:
            entry["program"]["containers"]["wiki"]["command"] = ["apache2", "-f", "/no-such-file"]
        ended = city.deploy(expect=None)
        untouched = {host for host, _ in before.items() & read_container_ids(city, WIKI).items()}

        assert ended.code != 0, ended.text
        assert "no-such-file" in "".join(ended.text.split())
        assert {one.name for one in list_ready_instances(city.read_application(WIKI))} == untouched
        assert len(untouched) == len(before) - 1


@pytest.mark.last
def test_a_single_container_never_runs_twice_and_its_job_runs(city: ApplicationCity) -> None:
    """First its host is cut off, and then the agent of its successor is killed."""
    with edit_application(city, "mediawiki") as entry:
        entry["run"] = "one"
        job = {"container": "install", "command": ["test", "-w", "/var/lib/mediawiki/images"], "schedule": "*:*:0/30"}
        entry["program"]["jobs"] = {"check": job}
    city.deploy()
    wiki = city.read_application(WIKI)
    first = wait_for_single_instance(wiki)

    with watch_processes(city, wiki, "apache2") as history:
        with inject(city, "cut", "host", first.name):
            second = wait_for_single_instance(wiki)
            assert second != first
            city.write_record(WIKI)
        seen = len(history.host_sets)
        city.run_on(second.name, "systemctl", "kill", "--signal=KILL", "govcloud-application")
        assert wait_until(lambda: frozenset() in history.host_sets[seen:], 5, 0.1)
        last = wait_for_single_instance(wiki)
        city.write_record(WIKI)

    print(history)
    assert max(map(len, history.host_sets)) == 1, history
    assert history.host_sets[0] == {first.name}
    assert wait_until(lambda: any(job.has_succeeded for job in read_agent(last.address, AGENT_TIMEOUTS).jobs), 120, 2)


@pytest.mark.bench
def test_a_request_takes_at_most_a_tenth_longer_than_without_a_container(city: ApplicationCity) -> None:
    """Both instances are at the primary's site and take turns. The container's queries go through the gateway."""
    city.add_application(DEPARTMENT, "direct", "redmine", "--database", "records", "--dr-count", "0")
    site, client = city.find_primary_site(), ProbeClient(city.read_credentials(), 30.0)
    names = (f"{DEPARTMENT}-direct", REDMINE)
    instances = [next(one for one in city.read_application(name).instances if one.site == site) for name in names]
    unused = [host.name for host in city.read_fleet().hosts if host.service in {DATABASES[WIKI], "caches"}]
    seconds: list[list[float]] = [[], []]
    with inject(city, "power", "host", *unused, *list_hosts(city, WIKI)):
        for name, instance, script in zip(names, instances, (LOG_TO_JOURNAL, USE_KERNEL_OVERLAY), strict=True):
            city.run_on(instance.name, "sh", "-ec", script)
            assert wait_until(lambda n=name, i=instance: i in list_ready_instances(city.read_application(n)), 180, 2)
        for _ in range(600):
            for instance, measured in zip(instances, seconds, strict=True):
                began = time.perf_counter()
                client.get(f"https://{instance.address}/login").require_ok()
                measured.append(time.perf_counter() - began)

    direct, contained = (statistics.median(measured[100:]) for measured in seconds)
    print(f"median of 500 requests: {direct * 1000:.2f} ms directly, {contained * 1000:.2f} ms in a container")
    assert contained <= 1.1 * direct
