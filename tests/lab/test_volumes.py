"""Moving a database's data from the root disk to a new volume while clients write."""

from __future__ import annotations

import time
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import pytest

from dr_drills.workloads.attempts import AttemptOutcome, ClientKind
from dr_drills.workloads.clients import build_test_clients
from dr_drills.workloads.markers import MarkerTables
from dr_drills.workloads.workload_runner import WorkloadRunner
from tests.lab.conftest import deployed
from tests.lab.serve.deployed_city import DEPLOY_SECONDS, STAGE, DeployedCity
from tests.lab.single_site import LAB

pytestmark = [*LAB, pytest.mark.city, pytest.mark.timeout(1800)]

SERVERS = ("records-north-1", "records-south-1", "records-away-1")
VOLUME = ", volume_gb: 20"
GAP_S = 15.0
"""A switchover, or a synchronous copy that goes: clients wait for either, never for data to be copied."""
HZ = 10.0


@pytest.fixture(scope="module")
def city(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DeployedCity]:
    """The city for rehearsals as it was before its database had volumes."""
    source = tmp_path_factory.mktemp("source") / "city.yaml"
    source.write_text(STAGE.read_text(encoding="utf-8").replace(VOLUME, ""), encoding="utf-8")
    with deployed(DeployedCity(tmp_path_factory.mktemp("volumes"), source)) as made:
        yield made


def disks(city: DeployedCity) -> dict[str, str]:
    """Return what is mounted where each database server has its data."""
    told = ("findmnt", "--noheadings", "--output", "SOURCE", "--target", "/var/lib/postgresql")
    return {host: city.govcloud.run("lab", "shell", city.path, host, "--", *told).out.strip() for host in SERVERS}


def test_data_moves_to_new_volumes_under_a_writing_client(city: DeployedCity, tmp_path: Path) -> None:
    """The data moves only on request; no row is lost, and the service stays up during the copy."""
    city.path.write_text(STAGE.read_text(encoding="utf-8"), encoding="utf-8")
    city.govcloud.start("deploy", city.path, "--yes").wait(DEPLOY_SECONDS)
    assert "/dev/vdb" not in disks(city).values()
    hosts = city.govcloud.run("status", city.path, "--json").document["things"]["hosts"]["hosts"]["facts"]
    assert {host for host, told in hosts.items() if told["data_on_root_disk"]} == set(SERVERS)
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
    assert set(disks(city).values()) == {"/dev/vdb"}
    assert not lost
    assert gap < GAP_S
    markers.delete_markers()
