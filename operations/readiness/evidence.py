"""Collects what the readiness checks judge, with this machine's own access and without changing the cloud."""

import shlex
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property, partial
from typing import TYPE_CHECKING, NamedTuple

from dr_drills.failover.hosts.nova import NovaPower, NovaServerRef
from govcloud.errors import GovcloudError, InputInvalid
from govcloud.parallel import Unknown, call_parallel
from govcloud.text import NOTHING, Text
from health.readings import Readings
from health.status.cloud import load_status_target, read_copied_servers
from health.status.report import HealthReport, evaluate_health
from health.verdicts import Verdict
from inventories.components import DATABASE_COMPONENTS
from inventories.fleet import Fleet
from playbooks.controller.deployed_cloud import DeployedCloud
from stacks.rollout.workspace import Workspace
from stacks.store.sharing import try_pull_state
from topology.model import SiteRole

if TYPE_CHECKING:
    from health.protected_servers import ServersReport

ACCESS_TIMEOUT_S = 30.0


class ReadinessProblem(NamedTuple):
    """Why a check does not pass, and what to do about it."""

    verdict: Verdict
    where: str
    message: Text
    fix: Text = NOTHING


@dataclass(frozen=True)
class HostEvidence:
    """The hosts' answers. `logins` and `servers` have the results of SSH and of Nova at the DR sites, by host."""

    fleet: Fleet
    readings: Readings
    logins: Mapping[str, str | Unknown]
    servers: Mapping[str, str | Unknown]

    @cached_property
    def health(self) -> HealthReport:
        return evaluate_health(self.fleet, self.readings, {})


@dataclass(frozen=True)
class RecoveryEvidence:
    """A cloud as this machine sees it. `probed` is an error if the machine lacks the secrets to ask the hosts."""

    workspace: Workspace
    now: datetime
    probed: HostEvidence | GovcloudError
    servers: ServersReport | None = None

    @property
    def hosts(self) -> HostEvidence:
        """The hosts' answers. Raises GovcloudError without them, which makes the calling check unknown."""
        if isinstance(self.probed, GovcloudError):
            raise self.probed
        return self.probed

    @property
    def dr_sites(self) -> list[str]:
        return [name for name, site in self.workspace.cloud.sites.items() if site.role is SiteRole.DR]

    def suggest(self, command: str, *options: str, first: Text = NOTHING) -> Text:
        """Return the advice to run a govcloud command on this topology, after doing `first`."""
        line = shlex.join(["govcloud", *command.split(), str(self.workspace.source), *options])
        return Text(f"{first.en}, then run: {line}", f"{first.zh}，然后执行：{line}") if first.en else Text(line, line)


def collect_evidence(cloud: DeployedCloud) -> RecoveryEvidence:
    """Download the shared state, probe the hosts and read the points. Only DR and target sites' APIs are used."""
    workspace = cloud.build_workspace()
    with suppress(GovcloudError):  # the checks of the backend and of the secrets report the cause
        try_pull_state(workspace.home, lambda _: None)
    probed: HostEvidence | GovcloudError
    try:
        probed = _probe_hosts(cloud, workspace)
    except GovcloudError as error:
        probed = error
    return RecoveryEvidence(workspace, datetime.now(UTC), probed, read_copied_servers(cloud))


def _probe_hosts(cloud: DeployedCloud, workspace: Workspace) -> HostEvidence:
    target = load_status_target(workspace)
    if target.trouble:
        raise target.trouble
    if (fleet := target.fleet) is None:
        raise InputInvalid(
            Text("this machine has no secrets for this cloud", "本机没有该云的密钥"),
            code="cloud-not-configured",
            fix=Text(
                "deploy the cloud, or download its state with govcloud join", "请先部署，或用 govcloud join 下载状态"
            ),
        )
    servers, sites = cloud.inventory.deployed.servers, cloud.cloud.sites
    at_dr = {host.name: sites[host.site].openstack for host in fleet.hosts if not host.active}
    nova = NovaPower({host: NovaServerRef(entry, servers[host]) for host, entry in at_dr.items() if host in servers})
    databases = [host.name for host in fleet.running(*DATABASE_COMPONENTS) if host.name in at_dr]
    readings = target.probe()
    logins = {host: partial(cloud.hosts.run, host, ("true",), ACCESS_TIMEOUT_S) for host in at_dr}
    return HostEvidence(
        fleet,
        readings,
        call_parallel(logins, ACCESS_TIMEOUT_S + 1),
        call_parallel({host: partial(nova.read_status, host) for host in databases}, ACCESS_TIMEOUT_S),
    )
