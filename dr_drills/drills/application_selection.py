"""Decides which of the departments' applications a run measures, and builds their test clients."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.workloads.applications import ApplicationWorkload
from dr_drills.workloads.database_targets import list_database_targets
from dr_drills.workloads.receipt_log import RECEIPTS_FILE, ReceiptLog
from dr_drills.workloads.transaction_clients import InstanceFinder, TransactionClient
from govcloud.errors import OutsideFailed
from govcloud.parallel import NoAnswer, call_parallel
from govcloud.text import Text
from health.probes.application_agent import InstanceReading, InstanceState, read_agent
from health.probes.http_client import RequestTimeouts
from health.probes.transaction import TransactionProbe
from inventories.applications import DeployedApplication
from inventories.components import Component
from playbooks.controller.connections import HostConnections
from topology.derived.applications import find_application
from topology.derived.protection import Protection, list_protection
from topology.model import Cloud

AGENT_TIMEOUTS = RequestTimeouts(0.5, 2.0)
MAX_STEP_TIMEOUT_S = 30
"""The cap on the timeout of each step of an application's probe, so that no probe delays a recovery for long."""
NO_PROBE = Text("it has no probe", "没有配置探针")
EXISTING = Text("existing servers are probed only in a test boot", "已有服务器只在启动测试中探测")
EXCLUDED = Text("the operator excluded it with --exclude-application", "操作员已用 --exclude-application 将其排除")


@dataclass(frozen=True)
class DrilledApplication:
    """An application as a drill or recovery measures it, with the RTO and RPO of its tier in seconds.

    `skip_reason` is set if the run has no test client for the application. `database_services` identifies the database
    test clients that use the same PostgreSQL clusters as the application. `start_timeout_s` is how long its program may
    take to start. `is_affected` says whether the run's faults or plans can interrupt it.
    """

    protection: Protection
    rto_s: float
    rpo_s: float
    skip_reason: Text | None = None
    database_services: frozenset[str] = frozenset()
    start_timeout_s: float = 0.0
    is_affected: bool = True

    @property
    def name(self) -> str:
        return self.protection.application.name

    def document(self) -> dict[str, Any]:
        """Return the part of the application's entry in the report that is known before the run."""
        application = self.protection.application
        return {
            "name": application.name,
            "title": application.title._asdict(),
            "tier": application.spec.tier,
            "rto_s": self.rto_s,
            "rpo_s": self.rpo_s,
            "data": application.spec.data,
            "protection": str(self.protection.state),
            "protection_reason": self.protection.reason._asdict(),
            "affected": self.is_affected,
            "excluded": self.skip_reason == EXCLUDED,
        }


@dataclass(frozen=True)
class ApplicationSelection:
    """All applications of a cloud, and the test clients for those that a drill or recovery measures.

    `is_starting` returns whether an instance of an application reports that its program is starting.
    """

    applications: Sequence[DrilledApplication]
    workload: ApplicationWorkload
    is_starting: Callable[[DeployedApplication], bool]


def select_applications(
    tools: FailoverTools,
    services: Collection[str],
    folder: Path,
    note: Callable[[Text], None],
    affected: Collection[str] | None = None,
    excluded: Collection[str] = (),
) -> ApplicationSelection:
    """Return the cloud's applications, with a test client for each one that the run can measure.

    `services` are the database services that the run covers, and `folder` is the run's directory. An `affected`
    application is measured even if it needs another database service.
    """
    cloud, fleet, receipts = tools.deployed.cloud, tools.deployed.fleet, ReceiptLog(folder / RECEIPTS_FILE)
    deployed = {application.name: _limit_timeout(application) for application in fleet.list_applications()}
    targets = list_database_targets(fleet, tools.credentials, services)
    run_on_host = partial(_run_on_host, tools.ssh) if tools.ssh else None
    applications, clients = [], []
    for protection in list_protection(cloud):
        spec, application = protection.application.spec, deployed.get(protection.application.name)
        clusters = _list_clusters(protection, cloud)
        name, uncovered = protection.application.name, clusters - set(services)
        is_affected = not uncovered if affected is None else name in affected
        skipped = EXISTING if spec.servers else _explain_skip(application, () if is_affected else uncovered)
        reason = EXCLUDED if name in excluded else skipped
        if application and not reason:
            servers = [host.address for host in fleet.running(Component.DNS) if host.service == application.dns_service]
            probe = TransactionProbe(application, tools.credentials, run_on_host)
            clients.append(TransactionClient(application, probe, InstanceFinder(application, servers), receipts))
        tier = cloud.tiers[spec.tier]
        writers = frozenset(target.service for target in targets if target.cluster in clusters)
        start_s = float(spec.program.start_timeout) if spec.program else 0.0
        applications.append(
            DrilledApplication(protection, float(tier.rto), float(tier.rpo), reason, writers, start_s, is_affected)
        )
    return ApplicationSelection(applications, ApplicationWorkload(clients, receipts, folder, note), _is_starting)


def select_no_applications(folder: Path) -> ApplicationSelection:
    """Return an empty ApplicationSelection, for a cloud that has no applications."""
    workload = ApplicationWorkload((), ReceiptLog(folder / RECEIPTS_FILE), folder, lambda _: None)
    return ApplicationSelection((), workload, _is_starting)


def _limit_timeout(application: DeployedApplication) -> DeployedApplication:
    if application.probe is None or application.probe.timeout <= MAX_STEP_TIMEOUT_S:
        return application
    return replace(application, probe=application.probe.model_copy(update={"timeout": MAX_STEP_TIMEOUT_S}))


def _list_clusters(protection: Protection, cloud: Cloud) -> set[str]:
    """Return the database services that an application needs, directly or through other applications."""
    clusters: set[str] = set()
    seen, pending = {protection.application.name}, [protection.application]
    while pending:
        application = pending.pop()
        clusters |= {need.service for need in application.list_needs("database") if need.service}
        for name in {need.spec.application or "" for need in application.list_needs("application")} - seen:
            seen.add(name)
            pending += filter(None, [find_application(cloud, name)])
    return clusters


def _explain_skip(application: DeployedApplication | None, other_clusters: Collection[str]) -> Text | None:
    probe = application.probe if application else None
    if probe is None or not (probe.ready or (probe.write and probe.read)):
        return NO_PROBE
    if names := ", ".join(sorted(other_clusters)):
        return Text(f"this run does not cover its database service {names}", f"本次运行不包括其数据库服务 {names}")
    return None


def _run_on_host(hosts: HostConnections, host: str, argv: Sequence[str], stdin: str, seconds: float) -> str:
    try:
        return hosts.run(host, argv, seconds, stdin)
    except NoAnswer:
        raise
    except OutsideFailed as error:
        raise NoAnswer(error.what, code=error.code) from error


def _is_starting(application: DeployedApplication) -> bool:
    calls = {one.name: partial(read_agent, one.address, AGENT_TIMEOUTS) for one in application.instances}
    readings = call_parallel(calls, AGENT_TIMEOUTS.total_s).values() if application.is_managed else ()
    return any(isinstance(one, InstanceReading) and one.state is InstanceState.STARTING for one in readings)
