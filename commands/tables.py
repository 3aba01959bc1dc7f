"""Renders the reports of plan, deploy, drift and the state commands as tables."""

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import TYPE_CHECKING, Any

from govcloud.console import Cell, Table
from govcloud.durations import format_duration
from govcloud.text import NOTHING, Text

if TYPE_CHECKING:
    from stacks.rollout.drift import DriftReport
    from stacks.rollout.joining import JoinReport
    from stacks.rollout.plan import PlannedLoss, PlanReport
    from stacks.rollout.recover import RecoverReport
    from stacks.rollout.report import RunReport
    from stacks.rollout.states import StatesReport

_SITE = Text("site", "数据中心")
_STACK = Text("stack", "堆栈")
_OPS = ("create", "update", "replace", "delete")
_OP_COLUMNS = (Text("create", "新建"), Text("change", "修改"), Text("replace", "替换"), Text("destroy", "销毁"))
_STACK_STATUS_LABELS = {
    "unchanged": Text("unchanged", "未变更"),
    "new": Text("new", "新增"),
    "changed": Text("changed", "已变更"),
    "unfinished": Text("unfinished", "未完成"),
    "gone": Text("removed from the topology", "已从拓扑移除"),
}


def plan_tables(report: PlanReport) -> Iterator[Table]:
    """Yield the totals per site, the stacks that change, the affected servers and everything to be destroyed.

    Yield nothing if no stack could be planned; the report's messages give the reason.
    """
    if report.stacks and len(report.failed_stacks) == len(report.stacks):
        return
    yield Table(
        (_SITE, *_OP_COLUMNS, Text("stacks to change", "待变更堆栈"), Text("unchanged", "未变更")),
        tuple(_plan_site_rows(report)),
        title=_name_scope(report) if report.departments else NOTHING,
    )
    changing = [stack for stack in report.stacks if stack.needs_run or stack.has_changes]
    yield Table(
        (_STACK, Text("status", "状态"), *_OP_COLUMNS),
        tuple(
            (stack.stack, _STACK_STATUS_LABELS[stack.status], *_format_op_counts(stack.counts)) for stack in changing
        ),
    )
    yield affected_servers_table(report.document()["servers"])
    yield destroyed_resources_table(report)


def affected_servers_table(touched: Iterable[dict[str, Any]]) -> Table:
    """Return the table of existing servers that the plan affects."""
    columns = (Text("owner", "所属"), Text("servers", "服务器"), Text("impact", "影响"))
    rows = (
        (
            one["owner"],
            ", ".join(one["servers"]) or Text("all", "全部"),
            add_write_outage(Text(**one["reason"]), one["writes_stop_s"], stop=one["writes_stop"]),
        )
        for one in touched
    )
    return Table(columns, tuple(rows))


def destroyed_resources_table(report: PlanReport) -> Table:
    """Return the table of resources to be destroyed or replaced, with the option that allows each.

    A stack that is deleted entirely gets one row, which names its resources that hold data.
    """
    columns = (_STACK, Text("destroys", "将销毁"), Text("operation", "操作"), Text("required option", "所需选项"))
    return Table(columns, tuple(_loss_rows(report)))


def _loss_rows(report: PlanReport) -> Iterator[tuple[Cell, ...]]:
    whole = {stack.stack for stack in report.stacks if stack.status == "gone"}
    for stack in report.stacks:
        lost = [loss for loss in report.losses if loss.stack == stack.stack]
        if stack.stack not in whole:
            yield from ((loss.stack, _resource_label(loss), str(loss.change.op), loss.required_option) for loss in lost)
        elif lost:
            yield (
                stack.stack,
                _summarize_losses(lost),
                Text("whole stack", "整个堆栈"),
                next((loss.required_option for loss in lost if loss.required_option), ""),
            )


def _resource_label(loss: PlannedLoss) -> str:
    parts = loss.change.urn.split("::")
    return f"{parts[-2].rpartition(':')[2]} {parts[-1]}"


def _summarize_losses(lost: list[PlannedLoss]) -> Text:
    holding = [_resource_label(loss) for loss in lost if loss.holds_data]
    others = len(lost) - len(holding)
    names = ", ".join(holding)
    return Text(f"{names}; {others} others", f"{names}；另有 {others} 项") if others else Text(names, names)


def confirm_tables(report: PlanReport) -> Iterator[Table]:
    """Yield the tables shown before confirming a plan: totals per site, affected servers and destroyed resources."""
    yield from islice(plan_tables(report), 1)
    yield affected_servers_table(report.document()["servers"])
    yield destroyed_resources_table(report)


def _plan_site_rows(report: PlanReport) -> Iterator[tuple[Cell, ...]]:
    for site in dict.fromkeys([*report.sites, *(stack.site for stack in report.stacks)]):
        acting = sum(1 for stack in report.stacks if stack.site == site and (stack.needs_run or stack.has_changes))
        held = sum(1 for stack in report.stacks if stack.site == site) - acting
        yield (site, *_format_op_counts(report.counts(site)), str(acting), str(held))


def _format_op_counts(counts: Counter[Any]) -> tuple[str, ...]:
    made = counts["create"] + counts["adopt"] + counts["import"]
    return tuple(str(n or "-") for n in (made, *(counts[op] for op in _OPS[1:])))


def run_tables(report: RunReport) -> Iterator[Table]:
    """Yield a table with one row per site: the stacks and operations that ran. The title has the duration."""
    rows = []
    for name in report.all_sites:
        total = report.site(name)
        stacks = (str(total.done), str(total.unchanged), str(total.failed or "-"), str(total.skipped or "-"))
        rows.append((name, *stacks, *_format_op_counts(total.ops), str(total.requests)))
    columns = (
        _SITE,
        Text("stacks done", "完成堆栈"),
        Text("unchanged", "未变更"),
        Text("failed", "失败"),
        Text("skipped", "已跳过"),
        *_OP_COLUMNS,
        Text("API calls", "API 调用"),
    )
    yield Table(columns, tuple(rows), title=_headline(report))


def _name_scope(report: PlanReport | RunReport) -> Text:
    """Return the cloud's name, with the departments that the report is limited to."""
    if not report.departments:
        return Text(report.cloud, report.cloud)
    return Text(
        f"{report.cloud}, only {', '.join(report.departments)} (other departments were not checked)",
        f"{report.cloud}，仅 {'、'.join(report.departments)}（未检查其他部门）",
    )


def _headline(report: RunReport) -> Text:
    scope, took = _name_scope(report), format_duration(report.seconds)
    if not report.ended:
        return Text(f"{scope.en}: nothing to change ({took})", f"{scope.zh}：没有需要变更的内容（{took}）")
    outcome = Text("done", "完成") if report.exit_code == 0 else Text("incomplete", "未全部完成")
    return Text(f"{scope.en}: {outcome.en} ({took})", f"{scope.zh}：{outcome.zh}（{took}）")


def format_count(number: int | None) -> str:
    return "?" if number is None else str(number)


_DRIFT_LABELS = {
    "changed": Text("changed manually", "被手工修改"),
    "missing": Text("missing", "缺失"),
    "extra": Text("created manually", "手工新增"),
    "undeployed": Text("not deployed", "尚未部署"),
}
_SITE_DRIFT_LABELS = {
    "unknown": Text("unknown", "未知"),
    "drift": Text("drifted", "有差异"),
    "as declared": Text("as declared", "与拓扑一致"),
}


def drift_tables(report: DriftReport) -> Iterator[Table]:
    """Yield a table of the differences between deployed resources and the topology, and one of results per site."""
    columns = (
        _SITE,
        Text("drift", "差异"),
        Text("resource", "资源"),
        Text("detail", "详情"),
        Text("created", "创建时间"),
    )
    rows = (
        (
            row.site,
            _DRIFT_LABELS[row.kind],
            row.what,
            row.detail if row.id in row.detail else f"{row.detail} {row.id}",
            row.made,
        )
        for row in report.rows
    )
    yield Table(columns, tuple(rows))
    results = report.document()["sites"]
    yield Table(
        (_SITE, Text("result", "结果")), tuple((site, _SITE_DRIFT_LABELS[word]) for site, word in results.items())
    )


def stack_tables(report: StatesReport | RecoverReport) -> Iterator[Table]:
    """Yield a table with one row per stack."""
    columns = (
        _STACK,
        Text("engine", "引擎"),
        Text("last result", "最近结果"),
        Text("resources", "资源"),
        Text("time", "时间"),
    )
    rows = tuple((r.stack, r.engine, r.result, format_count(r.resources), r.at or "-") for r in report.rows)
    yield Table(columns, rows)


def join_tables(report: JoinReport) -> Iterator[Table]:
    """Yield a table of the clouds that are now set up on this machine."""
    columns = (Text("cloud", "云"), Text("stacks", "堆栈"), Text("topology", "拓扑文件"))
    yield Table(columns, tuple((one.cloud, str(one.stacks), str(one.topology or "-")) for one in report.clouds))


def verify_tables(report: StatesReport) -> Iterator[Table]:
    """Yield the tables of `state verify`: the problems in each stack's state, and the number of valid stacks."""
    problems = tuple((row.stack, problem) for row in report.rows for problem in row.problems)
    yield Table((_STACK, Text("problem", "问题")), problems)
    valid = sum(1 for row in report.rows if not row.problems)
    yield Table((Text("stacks", "堆栈"), Text("valid", "完好")), ((str(len(report.rows)), str(valid)),))


def add_write_outage(what: Text, seconds: float | None, *, stop: bool) -> Text:
    """Append the expected write outage to `what`, the description of a server change, if `stop` is true."""
    if not stop:
        return what
    en = "until each server is back" if seconds is None else f"for up to {seconds:.0f} s"
    zh = "在各服务器恢复之前" if seconds is None else f"最长 {seconds:.0f} 秒"
    return Text(f"{what.en}, one at a time; no writes {en}", f"{what.zh}，逐台进行；{zh}无法写入")
