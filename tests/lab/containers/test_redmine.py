"""A vendor's Redmine on PostgreSQL, through a site loss, an update, a restore and a test failover.

GOVCLOUD_TEST_TOPOLOGY names a running lab that was deployed from mysql_city.yaml after `import_delivery`.
"""

import statistics
import time
from collections.abc import Iterator

import pytest

from govcloud.errors import OutsideFailed
from govcloud.polling import wait_until
from health.probes.http_client import ProbeClient
from tests.lab.application_city import ApplicationCity, list_ready_instances
from tests.lab.containers import checks
from tests.lab.containers.city import DEPARTMENT, REDMINE, open_container_city

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(3600)]

CONNECT = "require 'socket'; puts((Socket.tcp(ARGV[0], ARGV[1].to_i, connect_timeout: 3) && 'open' rescue 'closed'))"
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
    with open_container_city(REDMINE) as opened:
        yield opened


@pytest.fixture(autouse=True)
def _begin_healthy(city: ApplicationCity) -> None:
    city.wait_until_healthy()


def test_no_secret_leaks_on_the_host(city: ApplicationCity) -> None:
    checks.check_secrets(city, REDMINE)


def test_a_site_loss_loses_no_record_and_no_file(city: ApplicationCity) -> None:
    checks.check_site_loss(city, REDMINE)


def test_a_new_image_rolls_out_under_writes(city: ApplicationCity) -> None:
    checks.check_rollout(city, REDMINE)


def test_a_restore_brings_back_rows_and_files(city: ApplicationCity) -> None:
    checks.check_restore(city, REDMINE)


def test_a_container_reaches_its_needs_but_not_its_host(city: ApplicationCity) -> None:
    """The host has the listeners that its container cannot reach."""
    instance = city.read_application(REDMINE.name).instances[0]

    def run_inside(*argv: str) -> str:
        return city.run_on(instance.name, "podman", "exec", REDMINE.container, *argv)

    for target in (("db", "5432"), ("127.0.0.1", "15432"), (instance.address, "443")):
        assert run_inside("ruby", "-e", CONNECT, *target) == "open", target
    for target in (("127.0.0.1", "22"), (instance.address, "22"), (instance.address, "7080")):
        city.run_on(instance.name, "bash", "-c", ": < /dev/tcp/$0/$1", *target)
        assert run_inside("ruby", "-e", CONNECT, *target) == "closed", target
    with pytest.raises(OutsideFailed, match="refused"):
        city.run_on(instance.name, "bash", "-c", f": < /dev/tcp/{instance.address}/3000")
    assert set(run_inside("find", "/etc/govcloud", "-type", "f", "-printf", "%f ").split()) == {"ca.crt", "ca.jks"}


def test_a_test_failover_runs_the_container_on_a_copy(city: ApplicationCity) -> None:
    ended = city.run("drill test-failover", "--application", REDMINE.name, "--json")

    print(f"test failover: {ended.seconds:.0f} s")
    assert [one["verdict"] for one in ended.document["applications"]] == ["pass"]


@pytest.mark.bench
def test_a_request_takes_at_most_a_tenth_longer_than_without_a_container(city: ApplicationCity) -> None:
    """Both instances are at the primary's site and take turns. The container's queries go through the gateway."""
    city.add_application(DEPARTMENT, "direct", "redmine", "--database", "records", "--dr-count", "0")
    site, client = city.find_primary_site(), ProbeClient(city.read_credentials(), 30.0)
    names = (f"{DEPARTMENT}-direct", REDMINE.name)
    instances = [next(one for one in city.read_application(name).instances if one.site == site) for name in names]
    seconds: list[list[float]] = [[], []]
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
