"""The output of `govcloud plan`, `govcloud deploy` and `govcloud routes`."""

import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.deploy.plays import configure_tables
from commands.tables import affected_servers_table, plan_tables, run_tables
from govcloud.console import Cell, Console, Table
from govcloud.durations import format_duration
from govcloud.text import Text

if TYPE_CHECKING:
    from health.smoke_tests.verify import VerifyReport
    from inventories.routes import RoutesReport, SubnetRoute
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
_COLUMNS = (
    Text("site", "数据中心"),
    Text("department", "部门"),
    Text("zone", "网络区"),
    Text("subnet", "子网"),
    Text("next hop", "下一跳"),
)
_PLANNED = Text("not known until deployed", "部署后可知")
_UNKNOWN = Text("unknown", "未知")


def deployment_plan_tables(plan: DeploymentPlan) -> Iterator[Table]:
    """Yield the tables of the planned changes to stacks, hosts, the applications' data and defaults."""
    from playbooks.controller.application_data import KIND_NAMES, OUTCOME_DESCRIPTIONS

    yield from plan_tables(plan.stacks)
    yield affected_servers_table(plan.hosts or ())
    yield Table((Text("changed default", "默认值变更"),), tuple((one.message,) for one in plan.defaults))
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
    """Return a table of the smoke tests that were skipped or gave a warning. Failures are printed as errors."""
    noted = (row for row in report.rows if row.verdict in {"skipped", "warning"})
    rows = tuple((row.subject, row.rule, row.where, str(row.verdict), row.message) for row in noted)
    return Table(_SMOKE_TEST_COLUMNS, rows)


def print_deployment(console: Console, report: DeployReport, path: Path) -> int:
    """Print the results of the phases, then the errors, one verdict and the next step. Return the exit code."""
    console.limit_width()
    code = console.print_report(report, deploy_tables)
    tests = Text("No smoke test ran.", "未执行验证。")
    if report.verify and (verdicts := [str(row.verdict) for row in report.verify.rows if row.verdict != "not needed"]):
        passed, total = verdicts.count("pass"), len(verdicts)
        tests = Text(f"{passed} of {total} smoke tests passed.", f"{total} 项验证中有 {passed} 项通过。")
    if code:
        verdict = Text("The deployment is INCOMPLETE.", "部署未完成。")
        step = Text("Resolve the errors above, then repeat this command.", "请处理上述错误，然后重新执行本命令。")
    else:
        verdict, status = Text("The deployment succeeded.", "部署成功。"), shlex.join(("govcloud", "status", str(path)))
        step = Text(f"Check the cloud's health: {status}", f"查看云的健康状况：{status}")
        if report.configure is None:
            verdict = Text("The OpenStack resources are built.", "OpenStack 资源已创建。")
            step = Text(
                "`deploy` without --until or --department also configures all hosts.",
                "不带 --until 或 --department 的 `deploy` 还会配置全部主机。",
            )
    console.say(Text(f"\n{verdict.en} {tests.en}\n{step.en}", f"\n{verdict.zh}{tests.zh}\n{step.zh}"))
    return code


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


def routes_tables(report: RoutesReport) -> Iterator[Table]:
    """Yield a table with one row per subnet."""
    yield Table(_COLUMNS, tuple(_row(route) for route in report.routes))


def _row(route: SubnetRoute) -> tuple[Cell, ...]:
    subnet = route.subnet
    hop = route.next_hop or (_UNKNOWN if route.built else _PLANNED)
    return subnet.site, subnet.department, subnet.zone, str(subnet.cidr), hop
