"""`govcloud restore`: lists backups, shows a restore and its comparison, rehearses, writes the rehearsal's timer."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from commands.terminal import terminal
from console import Table, Voice
from failures import GateRefused, OutsideFailed, Text, WrongUsage

if TYPE_CHECKING:
    from dr_drills.restore.report import Report
    from dr_drills.restore.run import Request
    from dr_drills.restore.service import Service

NEEDS = {
    **dict.fromkeys(("--database", "--table", "--put-back", "--keep"), "--at"),
    "--approval": "--put-back",
    "--schedule": "--rehearse",
    "--to": "--schedule",
}
BACKUPS = (
    Text("repository", "备份库"),
    Text("backups", "备份数"),
    Text("earliest time to restore", "最早可恢复时刻"),
    Text("newest backup", "最新备份"),
)
COMPARED = (
    Text("database", "数据库"),
    Text("table", "表"),
    Text("rows then", "当时行数"),
    Text("rows live", "现网行数"),
    Text("live table", "现网表"),
)
STATES = {
    "same": Text("same", "一致"),
    "differs": Text("differs", "不一致"),
    "missing": Text("missing", "缺失"),
    "new": Text("new", "新增"),
    "unknown": Text("unknown", "未知"),
}
ACTIONS = {
    "create-table": Text("create table {table} in {database}", "在 {database} 中创建表 {table}"),
    "replace-rows": Text("replace the rows of {table} in {database}", "替换 {database} 中 {table} 的数据"),
    "create-database": Text("create database {database}", "创建数据库 {database}"),
    "replace-database": Text("replace database {database}, ending its sessions", "替换数据库 {database} 并断开其会话"),
}


def check_usage(given: Mapping[str, object]) -> None:
    """Raise WrongUsage for an option that would be ignored, or is empty and would widen the restore."""
    for option, value in given.items():
        if value == "":
            raise WrongUsage(Text(f"{option} is empty", f"{option} 不能为空"))
        if value and option in NEEDS and not given[NEEDS[option]]:
            raise WrongUsage(Text(f"{option} needs {NEEDS[option]}", f"{option} 须与 {NEEDS[option]} 一起使用"))
    if given["--at"] and given["--rehearse"]:
        raise WrongUsage(Text("--at and --rehearse do not go together", "--at 与 --rehearse 不能同时使用"))


def listing(voice: Voice, service: Service) -> int:
    from dr_drills.restore.moment import shown

    rows, found = [], service.backups()
    for host, backups in found.items():
        if isinstance(backups, list):
            ends = sorted(shown(datetime.fromtimestamp(one.ended + 1, UTC)) for one in backups) or ["-"]
            rows.append((host, str(len(backups)), ends[0], ends[-1]))
        else:
            rows.append((host, "?", "?", "?"))
            voice.note(backups.reason)
    listed = {host: list(map(asdict, own)) if isinstance(own, list) else None for host, own in found.items()}
    code = OutsideFailed.exit_code if None in listed.values() else 0
    voice.table(Table(BACKUPS, tuple(rows)))
    voice.note(Text("to compare with an earlier time, add --at '10m ago'", "与较早时刻比对：加上 --at '10m ago'"))
    voice.document({"ok": not code, "exit_code": code, "service": service.name, "repositories": listed})
    return code


def restore(voice: Voice, service: Service, request: Request, *, yes: bool) -> int:
    from dr_drills.restore import run

    def confirm() -> None:
        if not yes and not terminal(voice).confirm(Text("Put it back? (yes/no)", "放回现网？（yes/no）"), "yes"):
            raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何修改"))

    report = run.restore(service, request, partial(_show, voice), confirm)
    for change in (one for one in report.changes if one["state"] == "done"):
        voice.say(Text(f"done and verified: {_action(change).en}", f"已完成并校验：{_action(change).zh}"))
        for name in change["kept"]:
            voice.say(Text(f"what it replaced is kept as {name}", f"被替换的数据保留为 {name}"))
    if report.changes and not request.put_back:
        again = f"--at {request.at.isoformat()} --put-back"
        voice.say(Text(f"nothing was changed; to do it, repeat with {again}", f"未做修改；如需执行，请使用 {again}"))
    elif not report.changes and not report.errors:
        voice.say(Text("nothing was changed", "未做任何修改"))
    if report.scratch:
        voice.say(Text(f"the copy stays for 4 hours: {report.scratch}", f"临时副本保留 4 小时：{report.scratch}"))
    return _ended(voice, report)


def rehearse(voice: Voice, service: Service) -> int:
    from dr_drills.restore import run

    report = run.rehearse(service)
    _show(voice, report)
    voice.say(Text("not passed", "未通过") if report.exit_code else Text("passed", "通过"))
    return _ended(voice, report)


def schedule(voice: Voice, service: Service, calendar: str, repository: str, folder: Path) -> int:
    from commands.timers import caller, write_units
    from dr_drills.restore.timer import units

    line = ["restore", str(service.path.absolute()), "--service", service.name, "--rehearse"]
    line += ["--from", repository] if repository else []
    texts = units(f"{service.cloud.name}-{service.name}", calendar, line, caller())
    write_units(voice, texts, folder.absolute())
    return 0


def _show(voice: Voice, report: Report) -> None:
    for copy in report.copies:
        title = Text(
            f"{report.service} as of {copy.at}, from {copy.repository} in {copy.seconds:g} s",
            f"{report.service} 在 {copy.at} 的状态，取自 {copy.repository}，用时 {copy.seconds:g} 秒",
        )
        rows = (
            (one.database, one.table, _count(one.restored_rows), _count(one.live_rows), STATES[one.state])
            for one in copy.tables
        )
        voice.table(Table(COMPARED, tuple(rows), title))
    for change in report.changes:
        voice.say(Text(f"to put it back: {_action(change).en}", f"放回操作：{_action(change).zh}"))
    if any(change["second_person"] for change in report.changes):
        plan = report.plan_sha256
        voice.say(Text(f"a second person must sign plan {plan}", f"需第二人对计划 {plan} 签名"))


def _count(rows: int | None) -> str:
    return "-" if rows is None else f"{rows:,}"


def _action(change: Mapping[str, Any]) -> Text:
    return Text(*(text.format_map(change) for text in ACTIONS[change["action"]]))


def _ended(voice: Voice, report: Report) -> int:
    voice.say(Text(f"report: {report.report}", f"报告：{report.report}"))
    for error in report.errors:
        voice.note(Text(**error))
    voice.document(report.document())
    return report.exit_code
