"""Copies the applications' buckets and folders from the DR site's object store replica into the test network."""

import json
from collections.abc import Iterator
from pathlib import Path

from dr_drills.evidence.isolated_failovers import CopiedData
from operations.isolated_failover.hosts import IsolatedHosts
from operations.isolated_failover.plan import IsolatedFailoverPlan, PlannedTestServer
from operations.isolated_failover.streams import HostCommand, pipe_commands
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.host.paths import OBJECT_STORE_PYTHON
from topology.derived.applications import ResolvedNeed

COPY_SCRIPT = Path(__file__).parent / "on_hosts" / "copy_objects.py"
LISTING_TIMEOUT_S = 3600.0


def _build_argv(action: str, need: ResolvedNeed) -> tuple[str, ...]:
    script = COPY_SCRIPT.read_text(encoding="utf-8")
    python = ("env", "EVENTLET_NO_GREENDNS=yes", "nice", OBJECT_STORE_PYTHON)
    return (*python, "-IB", "-c", script, action, need.storage_name)


def measure_objects(deployed: DeployedCloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer) -> int:
    """Return the total bytes to copy from one object store into the test network. Raises OutsideFailed."""
    return sum(
        json.loads(deployed.hosts.run(copy.source_host, _build_argv("measure", need), LISTING_TIMEOUT_S))["bytes"]
        for need in plan.list_needs(copy.service)
    )


def copy_objects(
    deployed: DeployedCloud, plan: IsolatedFailoverPlan, copy: PlannedTestServer, hosts: IsolatedHosts
) -> Iterator[CopiedData]:
    """Copy each S3 account of an object store into the test network, and yield its object count and size.

    Raises OutsideFailed.
    """
    host = copy.source_host
    for need in plan.list_needs(copy.service):
        export = HostCommand(deployed.hosts, host, _build_argv("export", need))
        load = HostCommand(hosts.runner, copy.name, _build_argv("import", need))
        pipe_commands(export, load, need.storage_name, deployed.note)
        stored = json.loads(hosts.runner.run(copy.name, _build_argv("measure", need), LISTING_TIMEOUT_S))
        yield CopiedData(application=need.application, need=need.key, kind="objects", source_host=host, **stored)
