"""`govcloud restore`: list backups, restore and compare, rebuild a cluster, test restores, or schedule that test."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from commands.terminal import terminal
from govcloud.console import Table, Voice
from govcloud.errors import GateRefused, OutsideFailed, WrongUsage
from govcloud.text import Text

if TYPE_CHECKING:
    from operations.restore.report import Report
    from operations.restore.run import Request
    from operations.restore.service import Service

OF_A_COPY = ("--database", "--table", "--put-back", "--keep")
NEEDS = {
    **dict.fromkeys(OF_A_COPY, ("--at",)),
    "--approval": ("--put-back", "--rebuild"),
    "--schedule": ("--rehearse",),
    "--to": ("--schedule",),
}
APART = (("--at", "--rehearse"), *(("--rebuild", other) for other in (*OF_A_COPY, "--rehearse")))
BACKUPS = (
    Text("repository", "备份库"),
    Text("backups", "备份数"),
    Text("earliest restore point", "最早可恢复时刻"),
    Text("newest backup", "最新备份"),
)
COMPARED = (
    Text("database", "数据库"),
    Text("table", "表"),
    Text("restored rows", "恢复出的行数"),
    Text("live rows", "现网行数"),
    Text("live table", "现网表"),
)
LOADED = {
    "database": Text("the dump of the restored data loads on the primary", "恢复数据的转储可在主库载入"),
    "sample": Text(
        "the restored schema and a sample of rows load on the primary", "恢复出的结构与抽样数据可在主库载入"
    ),
}


def check_usage(given: Mapping[str, object]) -> None:
    """Raise WrongUsage for an option that would be ignored, or is empty and would widen the restore."""
    for option, value in given.items():
        if value == "":
            raise WrongUsage(Text(f"{option} must not be empty", f"{option} 不能为空"), code="option-value-empty")
    for one, other in APART:
        if given[one] and given[other]:
            raise WrongUsage(
                Text(f"{one} cannot be combined with {other}", f"{one} 与 {other} 不能同时使用"),
                code="options-conflict",
            )
    for option, needed in NEEDS.items():
        if given[option] and not any(given[one] for one in needed):
            raise WrongUsage(
                Text(f"{option} requires {' or '.join(needed)}", f"{option} 须与 {' 或 '.join(needed)} 一起使用"),
                code="option-dependency-missing",
            )


def listing(voice: Voice, service: Service) -> int:
    from operations.restore.moment import shown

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
    from operations.restore import run

    confirm = partial(_confirm, voice, Text("Replace the live data? (yes/no)", "替换现网数据？（yes/no）"), yes=yes)
    report = run.restore(service, request, partial(_show, voice), confirm)
    _show_done(voice, report)
    if report.changes and not request.put_back:
        again = f"--at {request.at.isoformat()} --put-back"
        voice.say(
            Text(
                f"nothing was changed; to apply the restore, repeat with {again}", f"未做修改；如需执行，请使用 {again}"
            )
        )
    elif not report.changes and not report.errors:
        voice.say(Text("nothing was changed", "未做任何修改"))
    if report.scratch:
        voice.say(
            Text(
                f"the temporary instance is kept for 4 hours: {report.scratch}",
                f"临时实例保留 4 小时：{report.scratch}",
            )
        )
    return _ended(voice, report)


def rebuild(voice: Voice, service: Service, at: datetime | None, approval: Path | None, *, yes: bool) -> int:
    from operations.restore.rebuild import rebuild as run

    confirm = partial(_confirm, voice, Text("Rebuild the cluster? (yes/no)", "确认重建集群？（yes/no）"), yes=yes)
    report = run(service, at, approval, partial(_show, voice), confirm)
    _show_done(voice, report)
    for copy in report.copies:
        voice.say(Text(f"last restored transaction: {copy.at}", f"恢复出的最后一个事务的时间为 {copy.at}"))
    if not report.exit_code:
        finish = f"govcloud deploy {service.path}"
        voice.say(Text(f"to configure new hosts and verify the services: {finish}", f"配置新主机并验证服务：{finish}"))
    return _ended(voice, report)


def rehearse(voice: Voice, service: Service) -> int:
    from operations.restore import run

    report = run.rehearse(service)
    _show(voice, report)
    voice.say(Text("not passed", "未通过") if report.exit_code else Text("passed", "通过"))
    return _ended(voice, report)


def schedule(voice: Voice, service: Service, calendar: str, repository: str, folder: Path) -> int:
    from commands.timers import caller, write_units
    from operations.restore.timer import units
    from topology.language.time_zones import in_zone

    line = ["restore", str(service.path.absolute()), "--service", service.name, "--rehearse"]
    line += ["--from", repository] if repository else []
    texts = units(f"{service.cloud.name}-{service.name}", in_zone(service.cloud, calendar), line, caller())
    write_units(voice, texts, folder.absolute())
    return 0


def _confirm(voice: Voice, question: Text, *, yes: bool) -> None:
    if not yes and not terminal(voice).confirm(question, "yes"):
        raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何修改"), code="not-confirmed")


def _show_done(voice: Voice, report: Report) -> None:
    from dr_drills.evidence.report.words import change

    for one in report.changes:
        if one["state"] == "done":
            voice.say(Text(f"done and verified: {change(one).en}", f"已完成并校验：{change(one).zh}"))
        for name in one["kept"]:
            voice.say(Text(f"the replaced data is kept as {name}", f"被替换的数据保留为 {name}"))


def _show(voice: Voice, report: Report) -> None:
    from dr_drills.evidence.report.words import TABLE_STATES, change

    for copy in report.copies:
        title = Text(
            f"{report.service} as of {copy.at}, from {copy.repository} in {copy.seconds:g} s",
            f"{report.service} 在 {copy.at} 的状态，取自 {copy.repository}，用时 {copy.seconds:g} 秒",
        )
        rows = (
            (one.database, one.table, _count(one.restored_rows), _count(one.live_rows), TABLE_STATES[one.state])
            for one in copy.tables
        )
        voice.table(Table(COMPARED, tuple(rows), title))
        if copy.loaded:
            voice.say(LOADED[copy.loaded])
    for todo in map(change, report.changes):
        voice.say(Text(f"planned change to the live data: {todo.en}", f"将对现网数据执行：{todo.zh}"))
    if any(one["second_person"] for one in report.changes):
        plan = report.plan_sha256
        voice.say(Text(f"a second person must sign plan {plan}", f"需第二人对计划 {plan} 签名"))


def _count(rows: int | None) -> str:
    return "-" if rows is None else f"{rows:,}"


def _ended(voice: Voice, report: Report) -> int:
    voice.say(Text(f"report: {report.page}", f"报告：{report.page}"))
    for error in report.errors:
        voice.note(Text(**error))
    voice.document(report.document())
    return report.exit_code
