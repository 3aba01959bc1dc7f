"""Collects the status of a whole cloud: its sites' APIs, services, links and applications."""

import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any

from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.readings import Readings
from health.status.applications import ApplicationStatusView
from health.status.report import EvaluatedApplication, HealthReport, evaluate_health, probe_cloud
from health.status.unfinished import UnfinishedOperation, list_unfinished_operations
from health.status.unfinished_restores import UnfinishedRestore, list_unfinished_restores
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from inventories.hosts import build_host_registry
from inventories.loading import use_topology_routes
from inventories.operator_credentials import issue_operator_credentials
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.controller.find_bundle import find_bundle
from stacks.budget import cloud_budget
from stacks.rollout.status import StatusReport, workspace_status
from stacks.rollout.workspace import Workspace
from topology.derived.links import link_names
from topology.derived.protection import Protection, list_protection
from topology.derived.whole_servers import list_protected_applications

if TYPE_CHECKING:
    from health.protected_servers import ServersReport

_SOME_UNHEALTHY = Text("some services are unhealthy", "部分服务异常")
_SOME_UNKNOWN = Text(
    "some services could not be probed, so their health is unknown", "部分服务无法探测，其健康状态未知"
)


@dataclass(frozen=True)
class CloudStatus:
    """The result of `govcloud status`.

    `services` is None until the hosts are configured. `trouble` is the error, if any, from loading probe credentials.
    `applications` are listed even before then, because their protection follows from the topology. `servers` is None
    unless the cloud copies whole servers. Like all protection, it does not change the exit code.
    """

    sites: StatusReport
    services: HealthReport | None
    trouble: GovcloudError | None = None
    applications: tuple[EvaluatedApplication, ...] = ()
    has_services: bool = True
    unfinished: tuple[UnfinishedOperation, ...] = ()
    restores: tuple[UnfinishedRestore, ...] = ()
    servers: ServersReport | None = None

    @property
    def exit_code(self) -> int:
        """0 if everything is healthy, 1 if a service is unhealthy, 5 if a site or service is unknown."""
        return max(self.sites.exit_code, self.services.exit_code if self.services else 0)

    @property
    def messages(self) -> tuple[GovcloudError, ...]:
        found = [*self.sites.messages, *([self.trouble] if self.trouble else [])]
        if self.services and self.services.exit_code == 1:
            found.append(OutsideFailed(_SOME_UNHEALTHY, code="services-unhealthy"))
        elif self.services and self.services.exit_code:
            found.append(OutsideFailed(_SOME_UNKNOWN, code="service-health-unknown"))
        return tuple(found)

    def document(self) -> dict[str, Any]:
        """Return the JSON document of sites and services. `things` is null until the hosts are configured."""
        services = self.services.document() if self.services else None
        return {
            **self.sites.document(),
            "ok": self.exit_code == 0,
            "exit_code": self.exit_code,
            "things": services["things"] if services else None,
            "remarks": services["remarks"] if services else [],
            "warnings": services["warnings"] if services else [],
            "applications": {one.view.name: one.document() for one in self.applications},
            "unfinished": [one.document() for one in self.unfinished],
            "unfinished_restores": [one.document() for one in self.restores],
            **({"servers": self.servers.document()} if self.servers else {}),
        }


@dataclass(frozen=True)
class StatusTarget:
    """A cloud with all that is needed to probe it. `fleet` is None until the hosts are configured."""

    workspace: Workspace
    fleet: Fleet | None = None
    keys: ProbeCredentials | None = None
    trouble: GovcloudError | None = None

    @cached_property
    def protection(self) -> tuple[Protection, ...]:
        return tuple(list_protection(self.workspace.cloud))

    def probe(self) -> Readings:
        if self.fleet is None:
            return Readings()
        return probe_cloud(self.fleet, self.keys, cloud_budget(self.workspace.cloud), self.protection)

    def evaluate(self, sites: StatusReport, readings: Readings, servers: ServersReport | None = None) -> CloudStatus:
        cloud, protection = self.workspace.cloud, servers.protection if servers else self.protection
        if self.fleet is None:
            unprobed = tuple(EvaluatedApplication(ApplicationStatusView(one)) for one in protection)
            return CloudStatus(sites, None, applications=unprobed, has_services=bool(cloud.services), servers=servers)
        health = evaluate_health(self.fleet, readings, link_names(cloud), protection)
        home, source = self.workspace.home, self.workspace.source
        unfinished = list_unfinished_operations(home, source, [host.name for host in self.fleet.hosts])
        restores = list_unfinished_restores(home, source)
        return CloudStatus(
            sites, health, self.trouble, health.applications, unfinished=unfinished, restores=restores, servers=servers
        )


def load_status_target(workspace: Workspace) -> StatusTarget:
    """Load a cloud's hosts and credentials, and make this process use the topology's routes to the hosts."""
    keys, trouble, bundle = None, None, None
    hosts = build_host_registry(workspace.cloud, workspace.addresses)
    try:
        found = issue_operator_credentials(workspace.home, os.environ, lambda _: None)
        if found is None:
            return StatusTarget(workspace)
        keys = ProbeCredentials.from_operator_keys(found)
        use_topology_routes(hosts, workspace.source, os.environ, lambda _: None)
        with suppress(OSError):  # a machine set up with `govcloud join` may not have the images
            bundle = find_bundle(workspace.cloud, workspace.folder)
    except GovcloudError as error:
        trouble = error
    return StatusTarget(workspace, Fleet.from_variables(derive_inventory(hosts, bundle).variables), keys, trouble)


def read_copied_servers(cloud: DeployedCloud, sites: StatusReport | None = None) -> ServersReport | None:
    """Judge the servers that are copied whole, if there are any. A site that failed in `sites` is not asked again."""
    if not list_protected_applications(cloud.cloud):
        return None
    from health.protected_servers import check_servers  # noqa: PLC0415 - other clouds do not pay for the import

    return check_servers(cloud, {one.site: one.error for one in sites.sites if one.error} if sites else {})


def collect_status(cloud: DeployedCloud) -> CloudStatus:
    """Probe sites and services concurrently. Unreachable sites fail fast; slow sites get more time."""
    workspace = cloud.build_workspace()
    with ThreadPoolExecutor(1) as pool:
        sites = pool.submit(workspace_status, workspace)
        target = load_status_target(workspace)
        servers = pool.submit(lambda: read_copied_servers(cloud, sites.result()))
        readings = target.probe()
        return target.evaluate(sites.result(), readings, servers.result())
