"""The growth of `discover` and `assess` with the number of existing servers, against a simulated API."""

import gc
import time
from pathlib import Path

import pytest

import cli
from commands.registration import run_cli
from tests.operations.discovery.simulated_site import serve_sites
from topology.load import load_cloud

pytestmark = [pytest.mark.slow, pytest.mark.bench]

SERVERS_PER_PROJECT = 10


def measure_commands(folder: Path, servers: int) -> dict[str, float]:
    """Return the CPU seconds of each command, which include those of the simulated API but not the imports."""
    folder.mkdir()
    path, seconds = folder / "city.yaml", {}

    def measure(name: str, command: str, *options: str) -> int:
        gc.collect()
        start = time.process_time()
        code = run_cli(cli.app, [command, str(path), *options])
        seconds[name] = time.process_time() - start
        return code

    with serve_sites(folder, page_size=1000) as (east, _):
        projects = [east.add_project(f"部门{number}") for number in range(servers // SERVERS_PER_PROJECT)]
        for number in range(servers):
            east.add_server(
                projects[number % len(projects)], f"系统{number}", image={"id": "kylin"} if number % 2 else ""
            )
        assert measure("discover", "discover", "--site", "east", "--site", "remote") == 0
        assert measure("assess", "assess") == 1
        for project in projects:
            east.add_server(project, "新系统")
        assert measure("discover again", "discover") == 0
    assert sum(len(one.applications) for one in load_cloud(path).departments.values()) == servers + len(projects)
    return seconds


def test_3000_servers_take_at_most_12_times_as_long_as_300(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    thresholds = gc.get_threshold()
    gc.set_threshold(250_000, 20, 20)  # as `cli.main` does
    try:
        _, few, many = (measure_commands(tmp_path / str(count), count) for count in (10, 300, 3000))
    finally:
        gc.set_threshold(*thresholds)

    capsys.readouterr()
    with capsys.disabled():
        print(*(f"\n{name}: {few[name]:.2f} s for 300 servers, {many[name]:.2f} s for 3,000" for name in few))
    assert all(many[name] <= 12 * few[name] for name in few)
