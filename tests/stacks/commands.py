"""Opens a topology file and runs the work of a command on it, as `cli.py` does."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any
from unittest.mock import patch

from govcloud.home import get_state_directory
from operations import deploy as deployment
from operations.deployment_plan import read_all_inputs
from playbooks.controller.deployed_cloud import open_cloud
from stacks.rollout import deploy as building
from stacks.rollout import destroy as destruction
from stacks.rollout import drift as comparison
from stacks.rollout.drift import DriftReport
from stacks.rollout.options import RunOptions
from stacks.rollout.plan import PlanReport
from stacks.rollout.report import RunReport
from stacks.rollout.status import StatusReport, workspace_status
from stacks.rollout.workspace import Workspace, build_workspace
from topology.language.read_once import freeze_inputs
from topology.load import cloud_of, read


def open_workspace(path: Path, environ: Mapping[str, str], sites: tuple[str, ...] = ()) -> Workspace:
    cloud = cloud_of(reading := read(path))
    return build_workspace(cloud, path, reading.digest, get_state_directory(cloud.name, environ), sites)


@freeze_inputs()
def run_deployment(path: Path, options: RunOptions, terminal: Any, make: Any) -> deployment.DeployReport:
    """Deploy without the preflight checks, which would contact the sites."""
    with patch.object(deployment, "require_deployable"):
        return deployment.deploy(open_cloud(path, terminal.note), options, deployment.HostOptions(), terminal, make)


def deploy(path: Path, options: RunOptions, terminal: Any, make: Any) -> RunReport:
    return run_deployment(path, options, terminal, make).build


def preview(path: Path, options: RunOptions, terminal: Any, make: Any) -> PlanReport:
    return building.preview(read_all_inputs(open_cloud(path, terminal.note), options), options, terminal, make)


def destroy(path: Path, options: RunOptions, terminal: Any, make: Any) -> RunReport:
    return destruction.destroy(open_cloud(path, terminal.note).build_workspace(options.sites), options, terminal, make)


def drift(path: Path, options: RunOptions, terminal: Any, make: Any) -> DriftReport:
    return comparison.drift(open_cloud(path, terminal.note).build_workspace(options.sites), options, terminal, make)


def status(path: Path, *run_queries: Any) -> StatusReport:
    return workspace_status(open_cloud(path, print).build_workspace(), *run_queries)
