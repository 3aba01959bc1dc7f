"""`govcloud restore`: list backups, restore and compare, rebuild a cluster, or test restores."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from commands.plan_text import format_command
from commands.terminal import create_terminal
from govcloud.console import Console, Table
from govcloud.errors import GateRefused, OutsideFailed, WrongUsage
from govcloud.text import Text, make_printable
from govcloud.times import format_time

if TYPE_CHECKING:
    from operations.restore.report import RestoreReport
    from operations.restore.request import RestoreRequest
    from operations.restore.service import RestoreService

PITR_OPTIONS = ("--database", "--table", "--put-back", "--keep", "--path", "--beside")
REQUIRED_OPTIONS = (
    *((option, ("--at",)) for option in PITR_OPTIONS),
    ("--path", ("--application",)),
    ("--beside", ("--application",)),
    ("--approval", ("--put-back", "--rebuild")),
)
CONFLICTING_OPTIONS = (
    ("--at", "--rehearse"),
    ("--beside", "--put-back"),
    *(("--rebuild", other) for other in (*PITR_OPTIONS, "--rehearse")),
    *(("--application", other) for other in ("--service", "--database", "--table", "--rebuild", "--rehearse")),
)
HISTORY_COLUMNS = (
    Text("bucket or folder", "存储桶或文件夹"),
    Text("earliest restore point", "最早可恢复时刻"),
    Text("history (MiB)", "历史版本（MiB）"),
    Text("limit (MiB)", "上限（MiB）"),
)
FILE_COLUMNS = (
    Text("bucket or folder", "存储桶或文件夹"),
    Text("server", "服务器"),
    Text("same files", "相同的文件"),
    Text("changed", "已改变"),
    Text("missing", "缺失"),
    Text("new", "新增"),
)
BACKUP_COLUMNS = (
    Text("repository", "备份库"),
    Text("backups", "备份数"),
    Text("earliest restore point", "最早可恢复时刻"),
    Text("newest backup", "最新备份"),
)
COMPARISON_COLUMNS = (
    Text("database", "数据库"),
    Text("table or object", "表或对象"),
    Text("restored rows", "恢复出的行数"),
    Text("live rows", "现网行数"),
    Text("live state", "现网状态"),
)
LOAD_TEST_MESSAGES = {
    "database": Text("a dump of the restored data was test-loaded on the primary", "恢复数据的转储已在主库试载入"),
    "sample": Text(
        "the restored schema and a sample of rows were test-loaded on the primary",
        "恢复出的结构与抽样数据已在主库试载入",
    ),
}


def check_usage(given: Mapping[str, object]) -> None:
    """Raise WrongUsage if `restore` options conflict, lack an option they depend on, or have an empty value.

    An empty value is rejected because, for example, `--table ""` would restore all tables.
    """
    for option, value in given.items():
        if value == "":
            raise WrongUsage(Text(f"{option} must not be empty", f"{option} 不能为空"), code="option-value-empty")
    for one, other in CONFLICTING_OPTIONS:
        if given[one] and given[other]:
            raise WrongUsage(
                Text(f"{one} cannot be combined with {other}", f"{one} 与 {other} 不能同时使用"),
                code="options-conflict",
            )
    for option, needed in REQUIRED_OPTIONS:
        if given[option] and not any(given[one] for one in needed):
            raise WrongUsage(
                Text(f"{option} requires {' or '.join(needed)}", f"{option} 须与 {' 或 '.join(needed)} 一起使用"),
                code="option-dependency-missing",
            )


def list_backups(console: Console, service: RestoreService) -> int:
    """List how far back a database service and the files of its applications, or one application, can be restored."""
    from operations.restore.application import list_restore_points

    found, histories = list_restore_points(service)
    rows = []
    for host, backups in found.items():
        if isinstance(backups, list):
            ends = sorted(_format_restore_point(one.ended) for one in backups) or ["-"]
            rows.append((host, str(len(backups)), ends[0], ends[-1]))
        else:
            rows.append((host, "?", "?", "?"))
            console.note(backups.reason)
    files = tuple(
        (account.label, _format_restore_point(one.earliest), f"{one.bytes >> 20:,}", f"{one.limit >> 20:,}")
        if one
        else (account.label, "?", "?", "?")
        for account, one in histories.items()
    )
    listed = {host: list(map(asdict, own)) if isinstance(own, list) else None for host, own in found.items()}
    code = OutsideFailed.exit_code if None in (*listed.values(), *histories.values()) else 0
    for table in (Table(BACKUP_COLUMNS, tuple(rows)), Table(HISTORY_COLUMNS, files)):
        if table.rows:
            console.print_table(table)
    console.note(Text("to compare with an earlier time, add --at '10m ago'", "与较早时刻比对：加上 --at '10m ago'"))
    described = [
        {"application": one.application, "need": one.need, "history": own and asdict(own)}
        for one, own in histories.items()
    ]
    console.print_document(
        {"ok": not code, "exit_code": code, "service": service.name, "repositories": listed, "files": described}
    )
    return code


def _format_restore_point(after: float | None) -> str:
    from operations.restore.target_time import format_utc

    return "-" if after is None else format_utc(datetime.fromtimestamp(after + 1, UTC))


def restore_to_time(
    console: Console,
    service: RestoreService,
    request: RestoreRequest,
    *,
    yes: bool,
    finish: Callable[[RestoreService], None] | None = None,
) -> int:
    from operations.restore.application import restore_application
    from operations.restore.run import run_restore

    confirm = partial(
        require_confirmation, console, Text("Replace the live data? (yes/no)", "替换现网数据？（yes/no）"), yes=yes
    )
    restore = restore_application if service.is_application else run_restore
    report = restore(service, request, partial(_show_comparison, console), confirm)
    if finish and not report.exit_code:
        finish(service)
    for place in report.beside:
        console.say(Text(f"the earlier files are in {place}", f"较早的文件位于 {place}"))
    show_applied_changes(console, report)
    if report.changes and not (request.put_back or report.beside or report.errors):
        again = f"--at {request.at.isoformat()} --put-back"
        console.say(
            Text(
                f"nothing was changed; to apply the restore, repeat with {again}", f"未做修改；如需执行，请使用 {again}"
            )
        )
    elif not report.changes and not report.errors:
        console.say(Text("nothing was changed", "未做任何修改"))
    if report.logins:
        _show_logins(console, service.deployed.path, report.logins)
    return finish_report(console, report)


def _show_logins(console: Console, path: Path, logins: Sequence[str]) -> None:
    console.say(
        Text(
            "the temporary instance is kept for 4 hours; to query it, run in the recovery directory:",
            "临时实例保留 4 小时；如需查询，请在恢复目录中执行：",
        )
    )
    for login in logins:
        console.say(f"    {login}")
    console.say(Text("to export that directory, which holds private keys:", "导出该目录（内含私钥）："))
    console.say(format_command("govcloud", "inventory", path, "--output", "by-hand"))


def rebuild_cluster(
    console: Console, service: RestoreService, at: datetime | None, approval: Path | None, *, yes: bool
) -> int:
    from operations.restore.engines import CLUSTER_REBUILDERS, REBUILD_FINISHERS, REBUILD_TIME_FINDERS
    from operations.restore.request import RestoreRequest

    if find_time := REBUILD_TIME_FINDERS.get(service.kind):
        request = RestoreRequest(at or find_time(service), put_back=True, approval=approval)
        return restore_to_time(console, service, request, yes=yes, finish=REBUILD_FINISHERS[service.kind])
    confirm = partial(
        require_confirmation, console, Text("Rebuild the cluster? (yes/no)", "确认重建集群？（yes/no）"), yes=yes
    )
    report = CLUSTER_REBUILDERS[service.kind](service, at, approval, partial(_show_comparison, console), confirm)
    show_applied_changes(console, report)
    for copy in report.copies:
        last = format_time(copy.at)
        console.say(Text(f"last restored transaction: {last}", f"恢复出的最后一个事务的时间为 {last}"))
    if not report.exit_code:
        finish = f"govcloud deploy {service.deployed.path}"
        console.say(
            Text(f"to configure new hosts and verify the services: {finish}", f"配置新主机并验证服务：{finish}")
        )
    return finish_report(console, report)


def run_restore_test(console: Console, service: RestoreService) -> int:
    from operations.restore.rehearsal import rehearse_restore

    report = rehearse_restore(service)
    _show_comparison(console, report)
    console.say(
        Text("restore test: not passed", "恢复测试：未通过")
        if report.exit_code
        else Text("restore test: passed", "恢复测试：通过")
    )
    return finish_report(console, report)


def require_confirmation(console: Console, question: Text, *, yes: bool) -> None:
    if not yes and not create_terminal(console).confirm(question, "yes"):
        raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何修改"), code="not-confirmed")


def show_applied_changes(console: Console, report: RestoreReport) -> None:
    from dr_drills.evidence.report.words import change

    for one in report.changes:
        if one.state == "done":
            done = change(one.document())
            console.say(Text(f"done and verified: {done.en}", f"已完成并校验：{done.zh}"))
        for name in one.kept:
            console.say(Text(f"the replaced data is kept as {name}", f"被替换的数据保留为 {name}"))


def _show_comparison(console: Console, report: RestoreReport) -> None:
    from dr_drills.evidence.report.words import TABLE_STATES, change

    for copy in report.copies:
        databases = {one.database for one in copy.tables}
        name = f"{report.service}/{databases.pop()}" if len(databases) == 1 else report.service
        title = Text(
            f"{name} as of {format_time(copy.at)}, from {copy.repository} in {copy.seconds:g} s",
            f"{name} 在 {format_time(copy.at)} 的状态，取自 {copy.repository}，用时 {copy.seconds:g} 秒",
        )
        rows = (
            (
                one.database,
                one.table,
                _format_count(one.restored_rows),
                _format_count(one.live_rows),
                TABLE_STATES[one.state],
            )
            for one in copy.tables
            if one.state != "same"
        )
        same = sum(one.state == "same" for one in copy.tables)
        total = sum(one.state == "same" or (one.restored_rows, one.live_rows) != (None, None) for one in copy.tables)
        console.say(title)
        if same < len(copy.tables):
            console.print_table(Table(COMPARISON_COLUMNS, tuple(rows)))
        console.say(Text(f"{same:,} of {total:,} tables are the same", f"{total:,} 个表中有 {same:,} 个相同"))
        if others := len(copy.tables) - total:
            console.say(Text(f"{others:,} other object(s) differ", f"另有 {others:,} 个其他对象不一致"))
        if copy.loaded:
            console.say(LOAD_TEST_MESSAGES[copy.loaded])
    if report.files:
        counts = ("same", "changed", "missing", "new")
        files = (
            (f"{one['application']} ({one['need']})", one["host"], *(f"{one[key]:,}" for key in counts))
            for one in report.files
        )
        console.print_table(Table(FILE_COLUMNS, tuple(files)))
    for path, state in report.examples.items():
        label, name = TABLE_STATES["differs" if state == "changed" else state], make_printable(path)
        console.say(Text(f"for example, {name}: {label.en}", f"例如 {name}：{label.zh}"))
    for todo in (change(one.document()) for one in report.changes):
        console.say(Text(f"planned change to the live data: {todo.en}", f"将对现网数据执行：{todo.zh}"))
    if report.plan_sha256 and report.needs_second_person:
        plan = report.plan_sha256
        console.say(Text(f"a second person must sign plan {plan}", f"需第二人对计划 {plan} 签名"))


def _format_count(rows: int | None) -> str:
    return "-" if rows is None else f"{rows:,}"


def finish_report(console: Console, report: RestoreReport, **more: object) -> int:
    console.say(Text(f"report: {report.page}", f"报告：{report.page}"))
    for error in report.errors:
        console.note(Text(**error))
    console.print_document(report.document() | more)
    return report.exit_code
