"""`govcloud status`: the health of a cloud's sites, services and WAN links."""

from __future__ import annotations

import os
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.tables import status_tables
from govcloud.console import Cell, Table
from govcloud.errors import GovcloudError, OutsideFailed
from govcloud.text import NOTHING, Text

if TYPE_CHECKING:
    from health.status.report import EvaluatedApplication, EvaluatedView, HealthReport
    from health.verdicts import CheckResult
    from stacks.rollout.status import StatusReport
    from stacks.rollout.workspace import Workspace

_HEALTH_LABELS = {
    "warning": Text("warning", "警告"),
    "pass": Text("healthy", "健康"),
    "fail": Text("UNHEALTHY", "异常"),
    "unknown": Text("unknown", "未知"),
}
_COMPONENT_COLUMNS = (
    Text("name", "名称"),
    Text("kind", "类型"),
    Text("status", "状态"),
    Text("failures tolerated", "可容忍故障数"),
    Text("summary", "概况"),
    Text("version", "版本"),
)
_APPLICATION_LABELS = {
    "healthy": Text("healthy", "健康"),
    "running": Text("running", "运行中"),
    "unhealthy": Text("UNHEALTHY", "异常"),
    "down": Text("DOWN", "中断"),
    "unknown": Text("unknown", "未知"),
    "not-probed": Text("not probed", "未探测"),
}
_APPLICATION_COLUMNS = (
    Text("application", "应用"),
    Text("status", "状态"),
    Text("protection", "保护情况"),
    Text("summary", "概况"),
)
_FINDING_COLUMNS = (
    Text("rule", "规则"),
    Text("status", "状态"),
    Text("subject", "对象"),
    Text("location", "位置"),
    Text("reason", "原因"),
)
_SOME_UNHEALTHY = Text("some services are unhealthy", "部分服务异常")
_SOME_UNKNOWN = Text(
    "some services could not be probed, so their health is unknown", "部分服务无法探测，其健康状态未知"
)


@dataclass(frozen=True)
class CloudStatus:
    """The result of `govcloud status`.

    `services` is None until the hosts are configured. `trouble` is the error, if any, from loading probe credentials.
    `applications` are listed even before then, because their protection follows from the topology.
    """

    sites: StatusReport
    services: HealthReport | None
    trouble: GovcloudError | None = None
    applications: tuple[EvaluatedApplication, ...] = ()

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
        }


def collect_status(path: Path) -> CloudStatus:
    """Probe sites and services concurrently. Unreachable sites fail fast; slow sites get more time."""
    from health.status.applications import ApplicationStatusView
    from health.status.report import EvaluatedApplication
    from stacks.rollout.status import workspace_status
    from stacks.rollout.workspace import open_workspace
    from topology.derived.protection import list_protection

    workspace = open_workspace(path, os.environ)
    with ThreadPoolExecutor(1) as pool:
        services: Future[tuple[HealthReport | None, GovcloudError | None]] = pool.submit(_probe_services, workspace)
        sites = workspace_status(workspace)
        health, trouble = services.result()
    if health:
        return CloudStatus(sites, health, trouble, health.applications)
    unprobed = (EvaluatedApplication(ApplicationStatusView(one)) for one in list_protection(workspace.cloud))
    return CloudStatus(sites, None, trouble, tuple(unprobed))


def _probe_services(workspace: Workspace) -> tuple[HealthReport | None, GovcloudError | None]:
    from health.probes.credentials import ProbeCredentials
    from health.status.report import check_health
    from inventories.derive import derive_inventory
    from inventories.hosts import build_host_registry
    from inventories.loading import use_topology_routes
    from inventories.operator_credentials import issue_operator_credentials
    from playbooks.controller.find_bundle import find_bundle
    from stacks.budget import cloud_budget

    keys, trouble, bundle = None, None, None
    hosts = build_host_registry(workspace.cloud, workspace.addresses)
    try:
        found = issue_operator_credentials(workspace.home, os.environ, lambda _: None)
        if found is None:
            return None, None
        keys = ProbeCredentials.from_operator_keys(found)
        use_topology_routes(hosts, workspace.source, os.environ, lambda _: None)
        with suppress(OSError):  # a machine set up with `govcloud join` may not have the images
            bundle = find_bundle(workspace.cloud, workspace.folder)
    except GovcloudError as error:
        trouble = error
    return check_health(
        workspace.cloud, derive_inventory(hosts, bundle).variables, keys, cloud_budget(workspace.cloud)
    ), trouble


def cloud_tables(report: CloudStatus) -> Iterator[Table]:
    """Yield the tables of sites, of services and links, of applications, and of the checks that do not pass."""
    yield from status_tables(report.sites)
    if report.services:
        yield Table(_COMPONENT_COLUMNS, tuple(_component_row(one) for one in report.services.views))
    if report.applications:
        yield Table(_APPLICATION_COLUMNS, tuple(_application_rows(report.applications)))
    if report.services:
        yield Table(_FINDING_COLUMNS, tuple(_finding_rows(report.services.findings + report.services.warnings)))


def _component_row(one: EvaluatedView) -> tuple[Cell, ...]:
    view = one.view
    tolerated = "-" if view.may_lose is None else str(view.may_lose)
    return view.name, view.kind, _HEALTH_LABELS[one.verdict], tolerated, view.summary(), ", ".join(view.versions)


def _application_rows(applications: tuple[EvaluatedApplication, ...]) -> Iterator[tuple[Cell, ...]]:
    """Yield a row for each application that is probed or has a finding. The others are grouped by identical status."""
    alike: dict[tuple[Text, Text, Text], list[Text]] = {}
    for one in applications:
        view, status, title = one.view, _APPLICATION_LABELS[one.health], one.view.protection.application.title
        protection = view.protection
        if view.instances or one.findings:
            name = Text(
                view.name if title.en == view.name else f"{title.en} ({view.name})",
                view.name if title.zh == view.name else f"{title.zh}（{view.name}）",
            )
            summary = _join_texts(view.summary(), NOTHING if protection.is_pass else protection.reason)
            yield name, status, protection.state.label, summary
        else:
            alike.setdefault((status, protection.state.label, view.summary()), []).append(title)
    for (status, label, summary), titles in alike.items():
        names = Text(", ".join(title.en for title in titles), "、".join(title.zh for title in titles))
        count = Text(f"{len(titles)} application{'s' * (len(titles) > 1)}", f"{len(titles)} 个应用")
        yield count, status, label, _join_texts(summary, names)


def _join_texts(*texts: Text) -> Text:
    return Text("; ".join(text.en for text in texts if text.en), "；".join(text.zh for text in texts if text.zh))


def _finding_rows(rows: tuple[CheckResult, ...]) -> Iterator[tuple[Cell, ...]]:
    """Yield one table row per health problem. Hosts that have the same problem share a row."""
    alike: dict[tuple[str, str, str, Text], list[str]] = {}
    for row in rows:
        alike.setdefault((row.rule, str(row.verdict), row.subject, row.message), []).append(row.where)
    for (rule, verdict, subject, message), places in alike.items():
        yield rule, _HEALTH_LABELS[verdict], subject, ", ".join(place for place in places if place), message
