"""Tests of the program as `pulumi up` starts it: from its folder, with config, in any working directory."""

import json
import os
import runpy
import sys
from pathlib import Path

import pulumi
import pytest
import yaml

from govcloud.home import get_state_directory
from stacks.reader_role import record_reader_trials
from tests.stacks import small
from tests.stacks.recorder import Recording, record, run_recorded
from topology.load import load_cloud

ROOT = Path(__file__).parent.parent.parent
CLOUDS = {"clouds": {"east": {"auth": {"auth_url": "https://east.test/v3"}, "region_name": "r1"}}}


@pytest.fixture
def topology(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A topology file and a clouds.yaml in a working directory outside the repository."""
    path = tmp_path / "small.yaml"
    data = small.topology()
    # Validation requires an etcd for the database; place it in a department that no test builds.
    data["services"]["quorum"] = {"kind": "etcd", "department": "empty", "placement": {"east": 1}}
    path.write_text(yaml.safe_dump(json.loads(json.dumps(data)), allow_unicode=True), encoding="utf-8")
    clouds = tmp_path / "clouds.yaml"
    clouds.write_text(yaml.safe_dump(CLOUDS), encoding="utf-8")
    monkeypatch.setenv("OS_CLIENT_CONFIG_FILE", str(clouds))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", sys.path[:])
    return path


def up(topology: Path, site: str, shard: str) -> Recording:
    """Run the program in its folder as Pulumi's language host does."""
    config = {"govcloud:topology": str(topology), "govcloud:site": site, "govcloud:shard": shard}
    foundation = next(s for s in small.shards() if s.stack == f"smallcity.{site}.foundation").typed
    return run_recorded(_run_folder, foundation, config=config)


def _run_folder() -> None:
    runpy.run_path(str(ROOT / "stacks"), run_name="__main__")


@pytest.mark.slow
def test_main_builds_the_configured_shard(topology: Path) -> None:
    """The CLI builds the planned resources, with the site's Keystone from clouds.yaml. Supervisors need P12 first."""
    shards = {shard.stack: shard for shard in small.shards()}
    wanted = record(shards["smallcity.east.data"].typed, shards["smallcity.east.foundation"].typed)
    assert not any("supervise" in entry.name for entry in up(topology, "east", "data").entries)
    record_reader_trials(load_cloud(topology), get_state_directory("smallcity", os.environ), {"east": True})
    built = up(topology, "east", "data")
    (own,) = [e for e in built.entries if e.type == "pulumi:providers:openstack" and e.name == "data"]

    assert sorted((e.type, e.name) for e in built.entries) == sorted((e.type, e.name) for e in wanted.entries)
    assert own.inputs["authUrl"] == "https://east.test/v3"


def test_main_with_an_unknown_shard_raises_a_run_error(topology: Path) -> None:
    """Pulumi prints a RunError as one line, without a traceback."""
    with pytest.raises(pulumi.RunError, match="smallcity has no shard nobody at site east"):
        up(topology, "east", "nobody")


def test_project_file_points_at_the_program() -> None:
    """Pulumi.yaml names the project, this program and its three settings."""
    project = yaml.safe_load((ROOT / "Pulumi.yaml").read_text(encoding="utf-8"))

    assert project["name"] == "govcloud"
    assert project["runtime"] == {"name": "python", "options": {"virtualenv": ".venv"}}
    assert (ROOT / project["main"] / "__main__.py").is_file()
    assert sorted(project["config"]) == ["shard", "site", "topology"]
