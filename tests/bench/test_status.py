"""The growth of `status` with the number of copied servers, against a simulated API."""

import gc
import time
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from tests.health.copied_town import FIRST, CopiedTown
from tests.operations.discovery.simulated_site import serve_sites
from tests.stacks.engine.openstack.fake_site import answer
from tests.topology.estate_town import QUOTA, make_server_id, write_estate_town

pytestmark = [
    pytest.mark.slow,
    pytest.mark.bench,
    pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK50Warning"),
    pytest.mark.filterwarnings("ignore::openstack.warnings.RemovedInSDK60Warning"),
]

SERVERS_PER_DEPARTMENT, POINTS = 10, 16


def build_history(folder: Path) -> list[dict]:
    """Return Cinder's listing of the points of one server with two disks."""
    with pytest.MonkeyPatch.context() as patch:
        town = CopiedTown(folder, patch)
        for hours in reversed(range(POINTS)):
            town.add_point(FIRST, 3600 * hours, tested=("pass", 3600 * hours))
    return list(town.west.rows["snapshots"].values())


def measure_status(folder: Path, count: int, capsys: pytest.CaptureFixture[str]) -> float:
    """Return the CPU seconds, which include those of the simulated API but not the imports."""
    history, ids = build_history(folder), [make_server_id(number + 1) for number in range(count)]
    applications = [{"tier": "standard", "servers": [server], "protect": {"to": "west"}} for server in ids]
    departments = {
        f"office{first}": {
            "quota": QUOTA,
            "existing": {"east": f"{first:032}"},
            "applications": {f"system{n}": applications[n] for n in range(first, first + SERVERS_PER_DEPARTMENT)},
        }
        for first in range(0, count, SERVERS_PER_DEPARTMENT)
    }
    path = write_estate_town(folder, {"departments": departments, "sites.west.openstack": "remote"})
    with serve_sites(folder, page_size=1000) as (_, target):
        version = {"id": "v3.0", "status": "CURRENT", "links": [{"rel": "self", "href": f"{target.url}/block-storage"}]}
        target.on("GET", "/block-storage", answer(200, {"versions": [version]}))
        target.on("GET", "/block-storage/snapshots/detail", lambda handler: target._list("snapshots", handler))
        target.rows["snapshots"] = [row | {"name": row["name"].replace(FIRST, one)} for one in ids for row in history]
        capsys.readouterr()
        gc.collect()
        start = time.process_time()
        assert run_cli(cli.app, ["status", str(path), "--lang", "en"]) == 0
        seconds = time.process_time() - start
    lines = capsys.readouterr().out.splitlines()
    assert [f"{count:,}", "protected"] in [line.split()[:2] for line in lines], "\n".join(lines)
    assert len(lines) < 30
    return seconds


def test_3000_servers_take_at_most_12_times_as_long_as_300(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    thresholds = gc.get_threshold()
    gc.set_threshold(250_000, 20, 20)  # as `cli.main` does
    try:
        _, few, many = (measure_status(tmp_path / str(count), count, capsys) for count in (10, 300, 3000))
    finally:
        gc.set_threshold(*thresholds)

    with capsys.disabled():
        print(f"\nstatus: {few:.2f} s for 300 servers, {many:.2f} s for 3,000, with {POINTS} points of two disks each")
    assert many <= 12 * few
