"""The output of `govcloud app add` and `govcloud app list`."""

from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.app.compose import describe_import, print_import
from govcloud.console import Cell, Console, Table
from govcloud.errors import AnswerNo
from govcloud.text import Text
from topology.derived.protection import Protection, list_protection

if TYPE_CHECKING:
    from topology.derived.applications import DeclaredApplication
    from topology.editing.add_application import AdditionResult
    from topology.model import Cloud

_USAGE_COLUMNS = (
    Text("limit", "限额"),
    Text("at", "位置"),
    Text("resource", "资源"),
    Text("added", "新增"),
    Text("total", "合计"),
    Text("allowed", "上限"),
    Text("fits", "是否足够"),
)
_SCOPE_LABELS = {
    "quota": Text("department quota", "部门配额"),
    "capacity": Text("site capacity", "中心容量"),
    "connections": Text("database", "数据库"),
}
_LIST_COLUMNS = (
    Text("application", "应用"),
    Text("name", "名称"),
    Text("tier", "等级"),
    Text("mode", "方式"),
    Text("protection", "保护状态"),
    Text("reason", "原因"),
)


def print_added_application(console: Console, path: Path, result: AdditionResult) -> int:
    """Print the result of `app add` (resource usage against the limits, and files written); return the exit code."""
    name, code = result.application.current_name, 0 if result.fits else AnswerNo.exit_code
    console.print_document(
        {
            "ok": result.fits,
            "exit_code": code,
            "fits": result.fits,
            "application": result.protection.document(),
            "usage": [{**vars(use), "fits": use.fits} for use in result.usage],
            "findings": [finding.document() for finding in result.findings],
            "written": [str(written) for written in result.written],
            **({"compose": describe_import(result.imported, console.lang)} if result.imported else {}),
        }
    )
    if result.imported:
        print_import(console, result.imported)
    rows: tuple[tuple[Cell, ...], ...] = tuple(
        (
            _SCOPE_LABELS[use.scope],
            use.place,
            use.resource,
            *(f"{number:,}" for number in (use.after - use.before, use.after, use.limit)),
            Text("yes", "是") if use.fits else Text("NO", "否"),
        )
        for use in result.usage
    )
    console.print_table(Table(_USAGE_COLUMNS, rows))
    for finding in result.findings:
        console.say(finding.say(console.lang))
    if not result.fits:
        console.say(
            Text(
                f"{name} does not fit within the limits above; nothing was changed.",
                f"资源不足以容纳 {name}；未做任何更改。",
            )
        )
        return code
    written, label, reason = (
        ", ".join(map(str, result.written)),
        result.protection.state.label,
        result.protection.reason,
    )
    console.say(
        Text(
            f"{name} fits within the limits, and was written to {written}.", f"资源足以容纳 {name}，已写入 {written}。"
        )
    )
    console.say(Text(f"Protection: {label.en} ({reason.en}).", f"保护状态：{label.zh}（{reason.zh}）。"))
    steps = [f"govcloud bundle {path}"] if result.application.is_managed else []
    needs = result.application.spec.needs if result.imported else {}
    given = (key for key, need in needs.items() if need.secret == "given")  # noqa: S105 - a kind of secret
    steps += (f"govcloud app secret {path} {name} {key} --from-file FILE" for key in given)
    steps.append(f"govcloud deploy {path}")
    console.say(Text(f"Next: {', then '.join(steps)}", f"下一步：{'，然后 '.join(steps)}"))
    return code


def print_applications(console: Console, cloud: Cloud) -> None:
    """Print each application with its tier, mode (managed or self-managed) and DR protection state."""
    listed = list_protection(cloud)
    console.print_document({"ok": True, "exit_code": 0, "applications": [_describe(cloud, one) for one in listed]})
    rows = tuple(
        (
            one.application.title,
            one.application.current_name,
            one.application.spec.tier,
            _label_mode(one.application),
            one.state.label,
            one.reason,
        )
        for one in listed
    )
    console.print_table(Table(_LIST_COLUMNS, rows))
    if not rows:
        console.say(Text("The topology has no applications.", "拓扑中没有应用。"))


def _describe(cloud: Cloud, protection: Protection) -> dict[str, Any]:
    application = protection.application
    return {
        **protection.document(),
        "run": application.spec.run if application.is_managed else None,
        "dns_name": application.build_dns_name(cloud) if application.is_routed else None,
        "needs": {need.key: need.kind for need in application.list_needs()},
    }


def _label_mode(application: DeclaredApplication) -> Text:
    if application.spec.servers:
        return Text("existing servers", "已有服务器")
    if application.spec.clients:
        return Text("runs elsewhere", "在别处运行")
    if not application.is_managed:
        return Text("self-managed", "自管")
    if application.spec.run == "one":
        return Text("managed, single instance", "托管，单实例")
    return Text("managed, active-active", "托管，多活")
