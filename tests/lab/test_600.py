"""Deploying 600 resources at a real site, compared with a bare HTTP client that makes the same calls."""

import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Any

import pytest

from tests.lab import town
from tests.lab.census import Connection
from tests.lab.command import Govcloud
from tests.lab.conftest import TestCity
from tests.lab.single_site import LAB, SingleSiteDeployment, active_sites

pytestmark = [*LAB, pytest.mark.bench, pytest.mark.timeout(1800)]

ROUNDS = int(os.environ.get("GOVCLOUD_BENCH_ROUNDS") or 3)
"""Fixed before measuring, so that a miss gets no second chance. The median of three tolerates one disturbed round."""
DEPARTMENTS = 40
LEAST = 600
LIMIT = 1.3
PARALLEL = 4
"""The default of `deploy --parallel`."""
RECORDER = Path(__file__).parents[1] / "bench" / "record"
STAGES = (
    ("remove_router_interface",),
    ("/routers/",),
    ("/networks/", "/security-groups/", "/flavors/", "/images/", "/users/", "/groups/"),
    ("/projects/",),
)
"""What is deleted together, in this order; rules and subnets go with their groups and networks."""


@dataclass(frozen=True)
class Cost:
    """Wall time and CPU of the client, in seconds."""

    wall: float
    cpu: float


def test_600_resources_take_hardly_longer_than_a_bare_client(testcity: TestCity, tmp_path: Path) -> None:
    """The median wall time is at most 1.3 times that of the standard library's HTTP client."""
    site = active_sites(testcity.cloud)[0]
    single_site = SingleSiteDeployment(tmp_path, testcity.clouds_yaml, testcity.cloud, site)
    departments = {f"b-{number:02}": town.department("idle") for number in range(DEPARTMENTS)}
    content = town.topology("benchtown", testcity.cloud, (site,), departments)
    count = single_site.plan(content)["sites"][site]["create"]
    assert count >= LEAST
    ours: list[Cost] = []
    bare: list[Cost] = []
    for number in range(ROUNDS):
        recording = tmp_path / f"calls-{number}.json"
        ours.append(_deployed(single_site, recording))
        calls = len(json.loads(recording.read_text(encoding="utf-8")))
        _again(single_site)
        single_site.destroy()
        bare.append(_replayed(single_site, recording))
        print(f"\n{count} resources, {calls} calls: govcloud {ours[-1]}, bare client {bare[-1]}")
        assert not any(single_site.census().values())

    wall, cpu = _ratio(ours, bare), median(c.cpu for c in ours) / median(c.cpu for c in bare)
    print(f"median of {len(ours)}: wall ratio {wall:.2f}, CPU ratio {cpu:.1f}; gate: wall ratio <= {LIMIT}")
    assert wall <= LIMIT


def _ratio(ours: list[Cost], bare: list[Cost]) -> float:
    return median(cost.wall for cost in ours) / median(cost.wall for cost in bare)


def _deployed(single_site: SingleSiteDeployment, recording: Path) -> Cost:
    govcloud = Govcloud(
        single_site.govcloud.home,
        Path(single_site.govcloud.environ["OS_CLIENT_CONFIG_FILE"]),
        PYTHONPATH=str(RECORDER),
        GOVCLOUD_TEST_RECORD=str(recording),
    )
    ended = govcloud.run("deploy", single_site.path, "--site", single_site.site, "--yes")
    return Cost(round(ended.seconds, 2), round(ended.cpu, 2))


def _again(single_site: SingleSiteDeployment) -> None:
    """Deploy once more: nothing has changed."""
    ended = single_site.govcloud.run("deploy", single_site.path, "--site", single_site.site, "--yes", "--json")
    assert ended.document["stacks"] == []
    print(f"\nnothing changed, {DEPARTMENTS + 1} shards: {ended.seconds:.2f} s wall, {ended.cpu:.2f} s CPU")


def _replayed(single_site: SingleSiteDeployment, recording: Path) -> Cost:
    """Make the recorded calls with the bare client, then remove what they made."""
    made = recording.with_suffix(".made.json")
    words = [sys.executable, "-m", "tests.bench.bare_client", str(recording), str(PARALLEL), str(made)]
    before, began = os.times(), time.monotonic()
    done = subprocess.run(words, capture_output=True, text=True, timeout=400, check=False, cwd=Path.cwd())
    wall, after = time.monotonic() - began, os.times()
    try:
        assert done.returncode == 0, done.stdout + done.stderr
    finally:
        _remove(single_site.connection, json.loads(made.read_text(encoding="utf-8")))
    cpu = after.children_user + after.children_system - before.children_user - before.children_system
    return Cost(round(wall, 2), round(cpu, 2))


def _remove(connection: Connection, made: list[dict[str, Any]]) -> None:
    """Delete what the bare client made, and the default security groups that its projects leave behind."""

    def delete(row: dict[str, Any]) -> None:
        url = f"http://{row['host']}:{row['port']}{row['url']}"
        connection.session.request(url, row["method"], data=row["body"] or None, raise_exc=False)

    with ThreadPoolExecutor(PARALLEL) as pool:
        for stage in STAGES:
            list(pool.map(delete, (row for row in made if any(part in row["url"] for part in stage))))
        projects = {project.id for project in connection.identity.projects()}
        orphans = [g for g in connection.network.security_groups() if g.project_id not in projects]
        list(pool.map(connection.network.delete_security_group, orphans))
