"""Restores of a MySQL service, and the loading of a dump. The primary's host does the work in a temporary server."""

import math
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from govcloud.errors import GateRefused, GovcloudError, InputInvalid, OutsideFailed
from govcloud.parallel import BackgroundCalls, Unknown
from govcloud.text import Text
from operations.restore.lock import build_stopped_error
from operations.restore.mysql_dumps import FINDINGS, build_refusal
from operations.restore.plan import compare_tables, compute_plan_digest, plan_changes, select_requested
from operations.restore.progress import ProgressPrinter
from operations.restore.report import PlannedChange, RestoredCopy, RestoreReport
from operations.restore.request import ComparedDatabase, RestoreRequest
from operations.restore.service import RestoreService
from playbooks.controller.calls import CallFailed, OtherRevision
from playbooks.controller.connections import CALL_TIMEOUT_S
from playbooks.host.backup.restore_types import BaseBackup
from playbooks.host.calls import INTERRUPTED, Call, Reply
from playbooks.host.mysql.restore_calls import (
    AdmitApplications,
    ComparedServers,
    CompareDump,
    CompareRestored,
    FindLostHistory,
    IsServing,
    ListCopies,
    PutBackDatabase,
    RehearseRestore,
    RemoveScratch,
)
from playbooks.host.mysql.settings import PROGRAM, WORK
from topology.derived.applications import list_needs_of_service

SHARES_SCRATCH = True
DUMP_FINDINGS = FINDINGS
SCRATCH_CLIENT = (f"{PROGRAM}/bin/mysql", "--no-defaults", f"--socket={WORK}/scratch/mysql.sock")
PHASES = {
    "download": Text("downloading the backup", "正在下载备份"),
    "replay": Text("replaying binary logs", "正在重放二进制日志"),
    "compare": Text("computing checksums", "正在计算校验和"),
    "load": Text("loading rows", "正在载入数据"),
    "other": Text("size of the data on the volume:", "数据卷的已用空间："),
}


def perform_call(service: RestoreService, host: str, call: Call[Reply], content: Iterable[bytes] = ()) -> Reply:
    """Return the reply to a call with `content` as its input. Raises GovcloudError."""
    try:
        return service.hosts.perform(host, call, ProgressPrinter(service.note, host, PHASES), content)
    except CallFailed as error:
        if error.cause == "dump":
            raise build_refusal(service.name, error.detail) from error
        raise _build_error(service, host, error.cause, error.what.en) from error


def _build_error(service: RestoreService, host: str, code: str, detail: str) -> GovcloudError:
    if code == "time":
        what = Text("no backup covers that time", "没有备份覆盖该时刻")
        fix = Text(
            "omit --at to list the restorable times; if a failback was near that time, choose an earlier one",
            "去掉 --at 可列出可恢复的时间；若该时刻前后发生过回切，请选择更早的时刻",
        )
        return InputInvalid(what, code="restore-time-not-covered", where=service.name, fix=fix)
    if code == INTERRUPTED:
        return build_stopped_error(service.name)
    if code == "busy":
        what = Text("another restore or load is running on this host", "该主机上正在进行另一项恢复或载入")
        fix = Text(
            "repeat when it has ended; one that has lost its connection stops within about six minutes",
            "请在其结束后重试；连接已中断的操作会在约六分钟内停止",
        )
        return GateRefused(what, code="cloud-locked", where=host, fix=fix)
    if code == "foreign-key":
        what = Text("a table with foreign keys cannot be restored alone", "带外键的表不能单独恢复")
        fix = Text("omit --table, or copy its rows after --keep", "请去掉 --table，或用 --keep 后自行复制其数据")
        return GateRefused(what, code="restore-unsupported", where=detail, fix=fix)
    if code == "space":
        what = Text(f"the volume has too little room: {detail}", f"数据卷空间不足：{detail}")
        fix = Text("raise the service's volume_gb and deploy", "请调大该服务的 volume_gb 后重新部署")
        return GateRefused(what, code="mysql-volume-too-small", where=host, fix=fix)
    what = Text(f"the work on the MySQL host failed: {detail}", f"MySQL 主机上的操作失败：{detail}")
    return OutsideFailed(
        what, code="mysql-tool-failed", where=host, fix=Text("fix the cause and repeat", "请排除原因后重试")
    )


def find_primary(service: RestoreService) -> str:
    """Return the member that serves clients. Raises OutsideFailed if there is none."""
    hosts = [host.name for host in service.deployed.registry.of_service(service.name)]
    calls = {host: partial(service.hosts.call, host, IsServing()) for host in hosts}
    answers = BackgroundCalls(calls).collect(CALL_TIMEOUT_S)
    if serving := [host for host, answer in answers.items() if answer is True]:
        return serving[0]
    if outdated := [answer for answer in answers.values() if isinstance(answer, OtherRevision)]:
        raise outdated[0]
    path = service.deployed.path
    fix = Text(
        f"run `govcloud recover {path}`; if all volumes are lost, deploy with --refresh, then use --rebuild",
        f"请执行 `govcloud recover {path}`；若所有数据卷均已丢失，请先以 --refresh 部署，再使用 --rebuild",
    )
    what = Text("no primary is reachable", "没有可达的主库")
    raise OutsideFailed(what, code="primary-unreachable", where=service.name, fix=fix)


def find_rebuild_time(service: RestoreService) -> datetime:
    """Return the last time that the backups have from before all volumes were lost. Raises GateRefused without one."""
    if (at := perform_call(service, find_primary(service), FindLostHistory())) is None:
        what = Text("the members still have the data that was backed up", "各节点仍保有已备份的数据")
        fix = Text(
            "to return to an earlier time, use --at and --put-back", "如需回到较早时刻，请使用 --at 与 --put-back"
        )
        raise GateRefused(what, code="restore-unsupported", where=service.name, fix=fix)
    return datetime.fromtimestamp(math.floor(at * 1000) / 1000, UTC)


def finish_rebuild(service: RestoreService) -> None:
    """Let the applications in, now that all their databases are back."""
    perform_call(service, find_primary(service), AdmitApplications())


def list_backups(service: RestoreService) -> dict[str, list[BaseBackup] | Unknown]:
    """Return the copies in the object store, as the primary lists them."""
    host = find_primary(service)
    found = perform_call(service, host, ListCopies())
    return {host: [BaseBackup(service.name, one.id[:8], int(one.at), one.size, 0, "") for one in found]}


def _list_databases(service: RestoreService) -> list[str]:
    return [need.storage_name for need in list_needs_of_service(service.cloud, service.name)]


def compare_databases(
    service: RestoreService, names: Sequence[str], request: RestoreRequest, report: RestoreReport, stack: ExitStack
) -> ComparedDatabase:
    """Restore into a temporary server that lasts as long as `stack`, and record the comparison and the plan."""
    began, host = time.monotonic(), find_primary(service)
    service.note(Text(f"{host}: restoring into a temporary server", f"{host}：正在恢复到临时实例"))
    databases = list(names) or _list_databases(service)
    replaced = request.table if request.put_back else ""
    result = perform_call(service, host, CompareRestored(request.at.timestamp(), databases, replaced))
    if request.keep:
        report.logins.append(service.format_login_command(host, *SCRATCH_CLIENT))
    else:
        stack.callback(remove_scratch, service, host)
    restored, live = (
        {name: {one: stats for one, stats in own.items() if request.table in {"", one}} for name, own in side.items()}
        for side in (result.restored, result.live)
    )
    result = replace(result, restored=dict(select_requested(restored, ",".join(names), request.table)), live=dict(live))
    report.copies.append(_describe_copy(host, result, request.at, began))
    return _plan_replacement(service, host, result, request.at, report, request.table)


def compare_dump(
    service: RestoreService,
    database: str,
    dump: Iterable[bytes],
    report: RestoreReport,
    stack: ExitStack,
    _: object = None,
) -> tuple[ComparedDatabase, dict[str, list[str]]]:
    """Try a dump in a temporary server. Return the plan, and the objects under each of DUMP_FINDINGS."""
    host = find_primary(service)
    service.note(Text(f"{host}: trying the dump in a temporary server", f"{host}：正在临时实例中试载入"))
    result = perform_call(service, host, CompareDump(database), dump)
    stack.callback(remove_scratch, service, host)
    return _plan_replacement(service, host, result, datetime.fromtimestamp(0, UTC), report), result.findings


def _plan_replacement(
    service: RestoreService, host: str, result: ComparedServers, at: datetime, report: RestoreReport, table: str = ""
) -> ComparedDatabase:
    """Record the changes that make the live databases match those of the temporary server."""
    live = {name: tables for name, tables in result.live.items() if tables or table}
    changes = plan_changes({name: own for name, own in result.restored.items() if own or name in live}, live, table)
    entries = [
        PlannedChange(action=one.action, second_person=one.overwrites, database=one.database, table=table)
        for one in changes
    ]
    report.changes += entries
    digest = compute_plan_digest(service.name, at, changes) if changes else None
    return ComparedDatabase(digest, partial(_put_back, service, host, entries, report))


def _put_back(
    service: RestoreService,
    host: str,
    entries: list[PlannedChange],
    report: RestoreReport,
    before_swap: Callable[[], None] = lambda: None,
) -> None:
    for entry in entries:
        before_swap()  # the host loads and swaps in one action
        service.note(Text(f"{host}: loading into {entry.database}", f"{host}：正在载入 {entry.database}"))
        entry.state = "unknown"
        report.save()
        entry.kept = perform_call(service, host, PutBackDatabase(entry.database, entry.table))
        entry.state = "done"


def remove_scratch(service: RestoreService, host: str) -> None:
    with suppress(GovcloudError):  # the host removes it by itself after four hours
        perform_call(service, host, RemoveScratch())


def rehearse_databases(service: RestoreService, report: RestoreReport) -> None:
    """Checksum the live databases, restore that very state from the object store, and record the comparison."""
    began, host = time.monotonic(), find_primary(service)
    result = perform_call(service, host, RehearseRestore(_list_databases(service)))
    if any(result.live.values()):
        report.copies.append(_describe_copy(host, result, datetime.fromtimestamp(result.at, UTC), began))


def _describe_copy(host: str, result: ComparedServers, at: datetime, began: float) -> RestoredCopy:
    tables = compare_tables({name: {} for name in result.live} | result.restored, result.live)
    loaded = next(iter(result.loaded.values()), None)  # the same for all databases
    seconds = round(time.monotonic() - began, 1)
    return RestoredCopy(host, result.backup, at.isoformat(), seconds, tables, loaded, result.predictions)
