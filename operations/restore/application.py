"""Restores an application's databases, buckets and folders to the same moment, or only one path."""

import json
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC
from functools import partial
from hashlib import sha256

from govcloud.errors import AnswerNo, GovcloudError, InputInvalid
from govcloud.parallel import Unknown
from govcloud.text import Text
from health.status.unfinished_restores import RestoreMarker
from operations.restore.approval import announce_plan, approve_changes
from operations.restore.engines import CACHE_FLUSHERS, RESTORE_ENGINES
from operations.restore.files import (
    ApplicationData,
    FileAccount,
    FileTool,
    list_application_data,
    list_service_accounts,
)
from operations.restore.lock import hold_restore_lock
from operations.restore.plan_file import record_plan
from operations.restore.report import PlannedChange, RestoreReport, record_restore_run
from operations.restore.request import ComparedDatabase, RestoreRequest
from operations.restore.service import RestoreService, build_choice_error
from operations.restore.write_hold import NOT_MANAGED, WriteHold, list_program_hosts
from playbooks.host.backup.restore_types import BaseBackup
from playbooks.host.object_store.restore_calls import (
    CompareFiles,
    CopyFilesBeside,
    DescribeHistory,
    PutBackFiles,
    ReconcileFiles,
    RemoveNewFiles,
)
from playbooks.host.object_store.restore_replies import FileHistory
from topology.derived.applications import find_application

BESIDE_PREFIX = "govcloud-restored-"


@dataclass(frozen=True)
class _FileChange:
    """The restore of an account's files. The report lists its `entry` if they `differ` from those of the restore point.

    `compared_at` is by the store's clock.
    """

    account: FileAccount
    at: float
    under: str
    entry: PlannedChange
    differ: bool
    compared_at: float


def select_data(service: RestoreService, path: str) -> tuple[ApplicationData, str]:
    """Return the application's data that a `--path` selects, and the path within its bucket or folder."""
    everything = list_application_data(service.cloud)
    if (data := everything.get(service.name)) is None:
        raise build_choice_error("--application", list(everything))
    if not path:
        return data, ""
    parts = f"{path.rstrip('/')}/"
    for account in data.accounts:
        for root in filter(None, (account.need, account.folder)):
            if parts.startswith(f"{root}/"):
                return ApplicationData((), (account,)), parts.removeprefix(f"{root}/").rstrip("/")
    roots = ", ".join(filter(None, (root for one in data.accounts for root in (one.need, one.folder)))) or "-"
    raise InputInvalid(
        Text("the path is in none of the application's buckets and folders", "该路径不在应用的任何存储桶或文件夹中"),
        code="restore-path-unknown",
        where=path,
        fix=Text(f"begin it with one of: {roots}", f"请以下列之一开头：{roots}"),
    )


def list_restore_points(
    service: RestoreService,
) -> tuple[dict[str, list[BaseBackup] | Unknown], dict[FileAccount, FileHistory | None]]:
    """Return the backups at each repository, and the state of each bucket's and folder's history; None if unknown."""
    if service.is_application:
        data = select_data(service, "")[0]
        accounts, backups = list(data.accounts), dict[str, list[BaseBackup] | Unknown]()
        for name in (names := dict(data.databases)):
            database = service.select_database(name)
            found = RESTORE_ENGINES[database.kind].list_backups(database)
            backups |= {f"{name}: {host}" if len(names) > 1 else host: own for host, own in found.items()}
    else:
        accounts = list_service_accounts(service.cloud, service.name)
        backups = RESTORE_ENGINES[service.kind].list_backups(service)
    tool, histories = FileTool(service), dict[FileAccount, FileHistory | None]()
    for account in accounts:
        try:
            histories[account] = tool.run(account, DescribeHistory(account.name))
        except GovcloudError as error:
            histories[account] = None
            service.note(Text(error.say("en"), error.say("zh")))
    return backups, histories


def restore_application(
    service: RestoreService, request: RestoreRequest, show: Callable[[RestoreReport], None], confirm: Callable[[], None]
) -> RestoreReport:
    """Compare an application's data at an earlier time with the live data, and with --put-back replace it."""
    tool = FileTool(service)
    select_data(service, "")  # an unknown application must not get a journal under its name
    with record_restore_run(service, "restore") as report, ExitStack() as stack:
        data, under = select_data(service, request.path)
        try:
            compared = [_compare(tool, account, request, under, report) for account in data.accounts]
            files = [one for one in compared if one.differ]
            for name in sorted({name for name, _ in data.databases}):
                stack.enter_context(hold_restore_lock(service.deployed.home, name, service.note))
            databases = [
                RESTORE_ENGINES[one.kind].compare_databases(one, names, request, report, stack)
                for one, names in _group_databases(service, data)
            ]
            if report.changes:
                parts = [[one.account.name, {"at": one.at, "under": one.under}] for one in files] + [
                    one.digest for one in databases
                ]
                purpose = Text(f"restore the application {service.name}", f"恢复应用 {service.name}")
                record_plan(service, report, sha256(json.dumps(parts).encode()).hexdigest(), purpose, request.at)
        finally:
            show(report)
        if request.beside:
            _copy_beside(tool, files, request, report)
        elif not request.put_back:
            announce_plan(service, report)
        marker = RestoreMarker(service.deployed.home, service.name, request.path)
        if request.put_back and report.changes:
            approve_changes(service, request, report)
            if data.accounts and any(one.digest for one in databases) and not list_program_hosts(service):
                service.note(NOT_MANAGED)
            confirm()
        is_repeat = marker.exists()
        if request.put_back and (report.changes or is_repeat):
            options = ["--application", service.name, *request.list_put_back_options()]
            with marker.hold("restore", options, partial(_is_half_restored, report)):
                if is_repeat and databases:  # the killed run may have replaced them, so that they no longer differ
                    _flush_caches(service)
                _put_back(service, tool, compared, databases, report)
    return report


def _is_half_restored(report: RestoreReport, error: GovcloudError) -> bool:
    """Files that users overwrote need only a restore of their own path, which that error asks for."""
    return error.code != "restore-files-changed" and any(one.state != "not-done" for one in report.changes)


def _put_back(
    service: RestoreService,
    tool: FileTool,
    compared: list[_FileChange],
    databases: list[ComparedDatabase],
    report: RestoreReport,
) -> None:
    """Files come back before the databases and again after them, and new files leave last.

    A managed program that has both is stopped from the first swap of a database until the files match it.
    """
    differing = [one for one in compared if one.differ]
    for change in differing:
        _put_back_files(tool, change, report)
    with WriteHold(service) as hold:
        for database in databases:
            database.put_back(hold.begin if compared else lambda: None)
        if any(one.digest for one in databases):
            try:
                for change in compared:
                    _reconcile_files(service, tool, change, report)
            finally:
                _flush_caches(service)
        for change in differing:
            _remove_new_files(service, tool, change, report)
        hold.end()


def _group_databases(service: RestoreService, data: ApplicationData) -> list[tuple[RestoreService, list[str]]]:
    """Return the restores of databases. An engine with one temporary server restores all of its own at once."""
    groups: dict[tuple[str, str], list[str]] = {}
    for name, database in data.databases:
        is_shared = RESTORE_ENGINES[service.cloud.services[name].kind].SHARES_SCRATCH
        groups.setdefault((name, "" if is_shared else database), []).append(database)
    return [(service.select_database(name), databases) for (name, _), databases in groups.items()]


def _flush_caches(service: RestoreService) -> None:
    """Empty the application's caches, which describe the data that has just been replaced."""
    application = find_application(service.cloud, service.name)
    for need in application.list_needs("cache") if application else ():
        CACHE_FLUSHERS[service.cloud.services[str(need.provider)].kind].flush_cache(service, need)


def _compare(
    tool: FileTool, account: FileAccount, request: RestoreRequest, under: str, report: RestoreReport
) -> _FileChange:
    result = tool.run(account, CompareFiles(account.name, request.at.timestamp(), under))
    if under and not (result.same or result.changed or result.missing):
        raise InputInvalid(
            Text("this path had no file at that time", "该路径在所选时刻没有文件"),
            code="restore-object-not-found",
            where=request.path,
            fix=Text("try another --at, or a shorter --path", "请尝试其他 --at，或更短的 --path"),
        )
    report.record_files(account, tool.last_host, request.at, result)
    details = {"need": account.need, "path": f"{account.need}/{under}"}
    entry = PlannedChange(action="restore-files", second_person=result.overwrites, details=details)
    if result.changes:
        report.changes.append(entry)
    return _FileChange(account, request.at.timestamp(), under, entry, bool(result.changes), result.began)


def _copy_beside(tool: FileTool, files: list[_FileChange], request: RestoreRequest, report: RestoreReport) -> None:
    directory = f"{BESIDE_PREFIX}{request.at.astimezone(UTC):%Y%m%dT%H%M%SZ}"
    for change in files:
        report.beside.append(f"{change.account.folder or change.account.need}/{directory}")
        report.save()
        if not tool.run(change.account, CopyFilesBeside(change.account.name, change.at, change.under, directory)).files:
            report.beside.pop()


def _put_back_files(tool: FileTool, change: _FileChange, report: RestoreReport) -> None:
    change.entry.state = "unknown"
    report.save()
    tool.run(change.account, PutBackFiles(change.account.name, change.at, change.under, bool(report.approval)))


def _reconcile_files(service: RestoreService, tool: FileTool, change: _FileChange, report: RestoreReport) -> None:
    """Undo what users did to the earlier files while the databases were loaded. Raises GovcloudError."""
    entry, label = change.entry, change.account.label
    if not change.differ:
        entry.state = "unknown"
        report.changes.append(entry)
    report.save()
    result = tool.run(
        change.account, ReconcileFiles(change.account.name, change.at, change.under, bool(report.approval))
    )
    if count := result.unrestored:
        what = Text(
            f"{count:,} file(s) were overwritten during the restore, and may not match the restored rows",
            f"{count:,} 个文件在恢复期间被覆盖，可能与恢复出的记录不一致",
        )
        option = f"--path {change.account.need}"
        fix = Text(f"repeat the command with {option} and an approval", f"请加上 {option} 并经批准后重新执行")
        raise AnswerNo(what, code="restore-files-changed", where=label, fix=fix)
    if count := result.files:
        service.note(
            Text(
                f"{label}: brought back {count:,} file(s) that were deleted or overwritten during the restore",
                f"{label}：已找回恢复期间被删除或覆盖的 {count:,} 个文件",
            )
        )
    if not change.differ:
        entry.state = "done"
        if not count:
            report.changes.remove(entry)


def _remove_new_files(service: RestoreService, tool: FileTool, change: _FileChange, report: RestoreReport) -> None:
    if change.entry.second_person:
        # A file that is newer than the comparison may belong to a row of a database that was not replaced.
        history = tool.run(
            change.account, RemoveNewFiles(change.account.name, change.at, change.under, change.compared_at)
        )
        if history.bytes > history.limit:
            label = change.account.label
            service.note(
                Text(
                    f"{label}: the history is full, so the application cannot change or delete files; raise history_gb",
                    f"{label}：历史版本已满，应用无法修改或删除文件；请调大 history_gb",
                )
            )
    change.entry.state = "done"
    report.save()
