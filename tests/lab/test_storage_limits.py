"""The backup budget and the object store's limit on parts, on a lab city.

GOVCLOUD_TEST_TOPOLOGY names the topology of a running lab to use; without it a city is raised.
"""

import secrets
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from obstore.store import S3Store

from health.probes import objects
from health.probes.http_client import ProbeClient
from inventories.fleet import Host
from inventories.settings.object_store import OPERATOR_ACCOUNT, secret_name
from tests.soak.city import LabCity
from tests.soak.cluster import require, wait_for, wait_for_roles

pytestmark = [pytest.mark.lab, pytest.mark.city, pytest.mark.timeout(2400)]

REPOSITORY = "/var/lib/pgbackrest/sealed"
PARTS, PART_BYTES = 1001, 5 * 2**20
"""One part more than Swift allows by default, each of the smallest size that S3 allows."""


@contextmanager
def exhaust_budget(soak_city: LabCity, host: str) -> Iterator[None]:
    """Make a repository take 76 % of its volume, with a file that no expiry removes."""
    ballast = f"{REPOSITORY}/ballast"
    volume_bytes = int(soak_city.run_on(host, "df", "-B1", "--output=size", REPOSITORY).split()[-1])
    assert soak_city.run_on(host, "findmnt", "-no", "TARGET", "--target", REPOSITORY).strip() != "/"
    try:
        soak_city.run_on(host, "fallocate", "--length", str(volume_bytes * 76 // 100), ballast)
        yield
    finally:
        soak_city.run_on(host, "rm", "-f", ballast)


def is_budget_reported(soak_city: LabCity, host: str) -> bool:
    remarks = soak_city.run_govcloud("status", "--json").document["remarks"]
    return any(one["rule"] == "S63" and host in one["where"] for one in remarks)


def is_archived(soak_city: LabCity, host: str, segment: str) -> bool:
    return bool(
        soak_city.run_on(host, "find", f"{REPOSITORY}/archive/{soak_city.scope}", "-name", f"{segment}-*").strip()
    )


def test_full_repository_delays_wal_and_still_stores_objects(soak_city: LabCity) -> None:
    """The other repository gets the WAL at once. The full one gets it without an operator, once it has space.

    A repository with several full backups expires the older ones, and `status` then reports S63 for a day.
    """
    full, other = soak_city.backup_hosts
    primary = wait_for_roles(soak_city, 120).primary.name
    web, server, name = ProbeClient(soak_city.web.keys, 30.0), soak_city.find_host(full), secrets.token_hex(4)
    assert not is_budget_reported(soak_city, full)

    with exhaust_budget(soak_city, full):
        wait_for(lambda: require(is_budget_reported(soak_city, full), "status does not report S63"), 300, 10)
        soak_city.run_sql_on(primary, "SELECT pg_logical_emit_message(true, 'test', '')")
        segment = soak_city.run_sql_on(primary, "SELECT pg_walfile_name(pg_switch_wal())")
        wait_for(lambda: require(is_archived(soak_city, other, segment), f"{other} lacks {segment}"), 120, 2)
        objects.put_object(web, server, name, b"kept")
        wait_for(lambda: require(objects.get_local_object(web, server, name) == b"kept", "no local replica"), 60, 2)
        objects.delete_object(web, server, name)
        assert soak_city.run_govcloud("status").code == 1
        assert not is_archived(soak_city, full, segment)

    wait_for(lambda: require(is_archived(soak_city, full, segment), f"{full} lacks {segment}"), 300, 5)
    soak_city.run_on(full, "systemctl", "start", f"govcloud-backup-incremental@{soak_city.scope}", timeout_s=900)


def open_bucket(soak_city: LabCity, server: Host) -> S3Store:
    """Return a client that sends its own requests. The product's probes only sign with it."""
    keys = soak_city.web.keys
    signer = objects._bucket(objects._endpoint(server), keys.passwords[secret_name(server.service, OPERATOR_ACCOUNT)])
    return S3Store(config=signer.config, client_options={"root_certificate": keys.ca_certificate, "timeout": "600s"})


def test_upload_of_more_than_a_thousand_parts(soak_city: LabCity) -> None:
    """Each part starts with its number, and another site reads some back. The replicas take 15 GB of disk space."""
    writer, reader = (open_bucket(soak_city, soak_city.find_host(host)) for host in soak_city.backup_hosts)
    name = secrets.token_hex(4)
    parts = (number.to_bytes(4).ljust(PART_BYTES, b"\0") for number in range(PARTS))

    stored = writer.put(name, parts, chunk_size=PART_BYTES, max_concurrency=4)
    try:
        assert stored["e_tag"].strip('"').endswith(f"-{PARTS}")
        assert reader.head(name)["size"] == PARTS * PART_BYTES
        for number in (1, PARTS // 2, PARTS - 1):
            assert bytes(reader.get_range(name, start=number * PART_BYTES, length=4)) == number.to_bytes(4)
    finally:
        writer.delete(name)
