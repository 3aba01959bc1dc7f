"""The tables that `govcloud plan` and `govcloud deploy` print."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from commands.deploy.plays import configure_tables
from commands.durations import format_duration
from commands.tables import affected_servers_table, plan_tables, run_tables
from govcloud.console import Table
from govcloud.text import Text

if TYPE_CHECKING:
    from health.smoke_tests.verify import VerifyReport
    from operations.deploy import DeployReport
    from operations.deployment_plan import DeploymentPlan
    from operations.maintenance.rollout import HostRollout

_SMOKE_TEST_COLUMNS = (
    Text("service", "服务"),
    Text("smoke test", "验证项"),
    Text("location", "位置"),
    Text("result", "结果"),
    Text("", ""),
)
_DATA_COLUMNS = (
    Text("existing data", "已有数据"),
    Text("kind", "类型"),
    Text("service", "服务"),
    Text("application", "应用"),
    Text("change", "变更"),
)
_DURATION, _REBOOTED = Text("duration", "用时"), Text("host rebooted", "整台主机")


def deployment_plan_tables(plan: DeploymentPlan) -> Iterator[Table]:
    """Yield the tables of the planned changes to stacks, hosts and the applications' data."""
    from playbooks.controller.application_data import KIND_NAMES, OUTCOME_DESCRIPTIONS

    yield from plan_tables(plan.stacks)
    yield affected_servers_table(plan.hosts or ())
    changes = ((change.data, OUTCOME_DESCRIPTIONS[change.outcome]) for change in plan.data)
    rows = ((data.name, KIND_NAMES[data.kind], data.service, data.application, outcome) for data, outcome in changes)
    yield Table(_DATA_COLUMNS, tuple(rows))


def deploy_tables(report: DeployReport) -> Iterator[Table]:
    """Yield the result tables of each deployment phase that ran: build, configure, reimage, patch and verify."""
    yield from run_tables(report.build)
    if report.configure:
        yield from configure_tables(report.configure)
    yield from rollout_tables(report.reimage, report.patch)
    if report.verify:
        yield verify_table(report.verify)


def verify_table(report: VerifyReport) -> Table:
    """Return a table with one row per smoke test."""
    rows = tuple((row.subject, row.rule, row.where, str(row.verdict), row.message) for row in report.rows)
    return Table(_SMOKE_TEST_COLUMNS, rows)


def rollout_tables(rebuilt: HostRollout | None, patched: HostRollout | None) -> Iterator[Table]:
    """Yield the tables of rebuilt hosts, patched hosts and hosts that are still pending."""
    if rebuilt:
        heads = (Text("rebuilt", "已重建"), _DURATION)
        yield Table(heads, tuple((host, format_duration(result["seconds"])) for host, result in rebuilt.done.items()))
    if patched:
        rows = (
            (host, str(len(result.get("packages", ()))), _format_restarts(result), format_duration(result["seconds"]))
            for host, result in patched.done.items()
        )
        yield Table(
            (Text("patched", "已更新"), Text("packages", "软件包"), Text("restarted", "已重启"), _DURATION), tuple(rows)
        )
    waiting = tuple((host,) for rollout in (rebuilt, patched) if rollout for host in rollout.waiting)
    yield Table((Text("still pending", "尚未变更"),), waiting)


def _format_restarts(result: dict[str, Any]) -> str | Text:
    units = ", ".join(unit.removesuffix(".service") for unit in result.get("restarted", ()))
    return _REBOOTED if result.get("reboot") else units or "-"
