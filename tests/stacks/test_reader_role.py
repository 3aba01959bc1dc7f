"""The supervisors get their OpenStack role only where it is known to be read-only."""

import os
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
import yaml

from commands.deploy.preflight import record_reader_results
from health.preflight.check import evaluate_check
from health.preflight.checks.operator_access import READER_CHECK, TRIAL_SKIPPED
from health.preflight.facts import ReaderTrial
from health.preflight.preflight import requirements_by_site
from health.preflight.report import PreflightReport
from playbooks.controller.deployed_cloud import open_cloud
from tests.stacks.city import write_city
from tests.stacks.commands import open_workspace

READ_ONLY, WRITABLE = ReaderTrial(()), ReaderTrial(("block-storage",))


@pytest.fixture
def path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    path = write_city(tmp_path, {"health": 1})
    more = {
        "duties": {"supervise": {"office": {}}},
        "images": {"debian-12": {"file": "debian.raw"}},
        "templates": {"web": {"flavor": {"vcpus": 1, "ram_gb": 1, "disk_gb": 10}, "zone": "extranet"}},
    }
    path.write_text(yaml.safe_dump(yaml.safe_load(path.read_text()) | more))
    return path


def edit_east(path: Path, **keys: Any) -> None:
    data = yaml.safe_load(path.read_text())
    data["sites"]["east"] = data["sites"]["east"] | keys
    path.write_text(yaml.safe_dump(data))


def run_trials(path: Path, **trials: object) -> None:
    needs = requirements_by_site(open_workspace(path, os.environ))
    sites = {site: (evaluate_check(READER_CHECK, needs[site], Mock(reader_trial=one)),) for site, one in trials.items()}
    record_reader_results(open_cloud(path, print), PreflightReport("smalltown", (READER_CHECK,), sites))


def list_granting_sites(path: Path) -> set[str]:
    shards = open_workspace(path, os.environ).shards
    return {
        shard.site for shard in shards if any("supervise" in one["group"] for one in shard.inputs.get("access", ()))
    }


def test_the_role_follows_the_last_conclusive_trial(path: Path) -> None:
    """A trial that could not run neither grants nor revokes it."""
    assert list_granting_sites(path) == set()
    run_trials(path, east=READ_ONLY, west=WRITABLE)
    assert list_granting_sites(path) == {"east"}
    run_trials(path, east=TRIAL_SKIPPED, west=TRIAL_SKIPPED)
    assert list_granting_sites(path) == {"east"}
    run_trials(path, east=WRITABLE, west=READ_ONLY)
    assert list_granting_sites(path) == {"west"}


def test_another_role_needs_another_trial_or_a_waiver(path: Path) -> None:
    """The result holds only for the role that was tested."""
    run_trials(path, east=READ_ONLY)
    assert list_granting_sites(path) == {"east"}
    edit_east(path, roles={"reader": "auditor"})
    assert list_granting_sites(path) == set()
    edit_east(path, waived_checks={"P12": "The site's policy file denies every write"})
    assert list_granting_sites(path) == {"east"}
