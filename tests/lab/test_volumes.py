"""Moving a database and an object store from the root disks to new volumes while clients write."""

import time
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import pytest

from dr_drills.workloads.attempts import AttemptOutcome, ClientKind
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.markers import MarkerTables
from dr_drills.workloads.workload_runner import WorkloadRunner
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, SMALL_CITY, DeployedCity, deployed
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]

DATA_DIRECTORIES = {
    **dict.fromkeys(("records-north-1", "records-south-1", "records-away-1"), "/var/lib/postgresql"),
    **dict.fromkeys(("files-south-1", "files-away-1"), "/var/lib/pgbackrest"),
}
VOLUME = ", volume_gb: 20"
GAP_S = 15.0
"""Clients may wait for a switchover or for a stopped synchronous standby, but never for data to be copied."""
HZ = 10.0


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    """The small city, deployed without its volumes."""
    source = tmp_path_factory.mktemp("source") / "city.yaml"
    source.write_text(SMALL_CITY.read_text(encoding="utf-8").replace(VOLUME, ""), encoding="utf-8")
    with deployed(DeployedCity(tmp_path_factory.mktemp("volumes"), source)) as made:
        yield made


def list_data_devices(city: DeployedCity) -> set[str]:
    """Return the devices that hold the hosts' data directories."""
    findmnt = ("findmnt", "--noheadings", "--output", "SOURCE", "--target")
    return {
        city.govcloud.run("lab", "shell", city.path, host, "--", *findmnt, path).out.strip()
        for host, path in DATA_DIRECTORIES.items()
    }


def test_data_moves_to_new_volumes_under_a_writing_client(city: DeployedCity, tmp_path: Path) -> None:
    """The data moves only on request; no row is lost, and the service stays up during the copy."""
    city.path.write_text(SMALL_CITY.read_text(encoding="utf-8"), encoding="utf-8")
    city.govcloud.start("deploy", city.path, "--yes").wait(DEPLOY_SECONDS)
    assert "/dev/vdb" not in list_data_devices(city)
    hosts = city.govcloud.run("status", city.path, "--json").document["things"]["hosts"]["hosts"]["facts"]
    assert {host for host, facts in hosts.items() if facts["data_on_root_disk"]} == set(DATA_DIRECTORIES)
    markers = MarkerTables(city.fleet, city.credentials, "volumes")
    markers.prepare()
    (writer,) = [
        client
        for client in build_test_clients(city.fleet, city.credentials, "volumes")
        if client.kind is ClientKind.WRITER
    ]

    with WorkloadRunner([writer], HZ, tmp_path / "attempts.jsonl") as watch:
        time.sleep(5)
        ended = city.govcloud.start("deploy", city.path, "--yes", "--move-data").wait(DEPLOY_SECONDS)
        time.sleep(5)

    attempts = watch.attempts()
    told = {one.marker for one in attempts if one.outcome is AttemptOutcome.ACKNOWLEDGED}
    lost = told - markers.read_markers()
    gap = max(after - before for before, after in pairwise(sorted(one.ended_s for one in attempts if one.acknowledged)))
    print(f"moved in {ended.seconds:.0f} s; longest gap {gap:.1f} s; {len(lost)} of {len(told)} rows lost")
    assert ended.code == 0, ended.text
    assert list_data_devices(city) == {"/dev/vdb"}
    assert not lost
    assert gap < GAP_S
    markers.delete_markers()
