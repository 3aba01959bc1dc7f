"""An etcd member or an object store server whose disk stalls or fails: clients use the others, and it returns."""

import secrets
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

import pytest

from govcloud.parallel import NoAnswer
from govcloud.polling import poll, wait_until
from health.probes import objects
from health.probes.http_client import ProbeClient
from inventories.fleet import Host
from lab.injector import LabInjector
from playbooks.host.etcd_api import encode_base64
from tests.lab.serve.background_clients import BackgroundClients
from tests.lab.serve.deployed_city import DeployedCity
from tests.lab.single_site import LAB
from tests.lab.test_disaster_recovery import find_city_primary, query

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1500)]

STALL_S = 30.0
"""Longer than Patroni's lease."""


@contextmanager
def inject(city: DeployedCity, fault: str, *hosts: Host) -> Iterator[None]:
    injector = LabInjector(city.cloud, city.layout)
    with ExitStack() as faults:
        for host in hosts:
            faults.callback(injector.heal, fault, "host", host.name)
            injector.inject(fault, "host", host.name)
        yield


def read_metrics(city: DeployedCity, host: Host) -> str:
    return ProbeClient(city.credentials, 10.0).get(f"http://{host.address}:9100/metrics").body.decode()


def call_etcd(city: DeployedCity, member: Host, method: str, **body: str) -> Any:
    return ProbeClient(city.credentials, 10.0).post(f"https://{member.address}:2379/v3/{method}", body).parse_json()


def is_etcd_leader(city: DeployedCity, member: Host) -> bool:
    status = call_etcd(city, member, "maintenance/status")
    return bool(status["leader"] == status["header"]["member_id"])


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_primary_keeps_its_lease_while_an_etcd_member_stalls(small_city: DeployedCity, role: str) -> None:
    """The leader key is the same before the stall and after the member's return."""
    members = small_city.fleet.etcd_clusters()["quorum"]
    stalled = next(member for member in members if is_etcd_leader(small_city, member) == (role == "leader"))
    key = encode_base64("/service/records/leader")
    before = call_etcd(small_city, stalled, "kv/range", key=key)["kvs"]

    with BackgroundClients(small_city, f"etcd-{role}") as clients, inject(small_city, "disk-stall", stalled):
        time.sleep(STALL_S)
        metrics = read_metrics(small_city, stalled)
    impact = clients.measure_impact()

    print(f"stalled etcd {role}: {impact}")
    assert call_etcd(small_city, stalled, "kv/range", key=key).get("kvs") == before
    assert 'govcloud_write_stalled_seconds{cause="volume-stalled",component="etcd"}' in metrics
    assert (impact.lost, impact.seconds) == (0, 0)
    small_city.wait_until_healthy()


def write_objects(web: ProbeClient, servers: tuple[Host, ...], seconds: float) -> dict[str, float]:
    """Write objects through each server in turn; return how long each took."""
    durations = {}
    for _ in poll(seconds, 0.5):
        for server in servers:
            name, began = secrets.token_hex(8), time.monotonic()
            objects.put_object(web, server, name, name.encode())
            durations[name] = round(time.monotonic() - began, 2)
    return durations


def has_objects(web: ProbeClient, server: Host, names: list[str]) -> bool:
    with suppress(NoAnswer):
        return all(objects.get_local_object(web, server, name) == name.encode() for name in names)
    return False


def is_wal_archived(city: DeployedCity, repository: Host, segment: str) -> bool:
    find = ("find", "/var/lib/pgbackrest/sealed/archive/records", "-name", f"{segment}-*.zst")
    return bool(LabInjector(city.cloud, city.layout).enter(repository.name, find, 60).strip())


@pytest.mark.parametrize(("fault", "cause"), [("disk-stall", "volume-stalled"), ("disk-fail", "volume-failing")])
def test_objects_and_wal_go_to_the_other_server(small_city: DeployedCity, fault: str, cause: str) -> None:
    """Writes are fast again once the replica is withdrawn. Afterwards it gets the objects and WAL that it missed."""
    broken, healthy = objects.list_object_stores(small_city.fleet)["files"]
    web, primary = ProbeClient(small_city.credentials, 40.0), find_city_primary(small_city)

    with inject(small_city, fault, broken):
        first = write_objects(web, (healthy,), 12.0)
        switch = ("CREATE TEMP TABLE wal AS SELECT 1", "SELECT pg_walfile_name(pg_switch_wal())")
        segment = query(small_city, primary, *switch)
        later = write_objects(web, (healthy, broken) if fault == "disk-stall" else (healthy,), 12.0)
        assert wait_until(lambda: is_wal_archived(small_city, healthy, segment), 30, 1)
        metrics = read_metrics(small_city, broken)

    print(f"{fault}: seconds for a write, at first {[*first.values()]}, then {[*later.values()]}")
    assert max(later.values()) < 5
    assert f'govcloud_write_stalled_seconds{{cause="{cause}",component="object-store"}}' in metrics
    assert wait_until(lambda: has_objects(web, broken, [*first, *later]), 180, 2)
    assert wait_until(lambda: is_wal_archived(small_city, broken, segment), 120, 2)
    for name in first | later:
        objects.delete_object(web, healthy, name)
    small_city.wait_until_healthy()
