"""Point-in-time restore into a temporary instance, whose data is compared with the live data and can replace it.

Also runs restore rehearsals, which test that the backups can be restored.
"""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

from dr_drills.drills.publish import publish_metrics
from dr_drills.evidence.approvals.approval import (
    ApprovalRequirement,
    VerifiedApproval,
    find_approval,
    require_valid_approval,
    verify_approval,
)
from dr_drills.evidence.approvals.approvers_file import load_approvers
from dr_drills.evidence.approvals.operator_identity import (
    get_operator_names,
    read_operator_fingerprints,
    require_named_operator,
)
from govcloud.errors import AnswerNo, GateRefused, GovcloudError, InputInvalid, OutcomeUnknown, OutsideFailed
from govcloud.parallel import NoAnswer, Unknown
from govcloud.text import Text
from operations.restore.plan import (
    MAINTENANCE_DATABASE,
    BaseBackup,
    DatabaseStats,
    RestoreChange,
    TableStats,
    WalHead,
    compare_tables,
    compute_plan_digest,
    plan_changes,
    plan_rehearsal_load,
    select_requested,
)
from operations.restore.progress import show_progress
from operations.restore.report import RestoredCopy, RestoreReport, record_restore_run
from operations.restore.scratch import ScratchCopy, advance_scratch_copy, open_scratch_copy
from operations.restore.service import LONG_TASK_TIMEOUT_S, RestoreService
from operations.restore.transfer import transfer_dump

CHECKSUMMING = Text("computing checksums, read so far:", "正在计算校验和，已读取：")


@dataclass(frozen=True)
class RestoreRequest:
    """What to restore, and as of when. If `database` and `table` are empty, the whole cluster is restored."""

    at: datetime
    database: str = ""
    table: str = ""
    put_back: bool = False
    keep: bool = False
    approval: Path | None = None


@dataclass(frozen=True)
class DatabaseChecksums:
    """The table checksums of a live database at the time `at`, against which a restore rehearsal is compared."""

    database: str
    at: datetime
    tables: TableStats


def run_restore(
    service: RestoreService, request: RestoreRequest, show: Callable[[RestoreReport], None], confirm: Callable[[], None]
) -> RestoreReport:
    """Restore into a temporary instance and compare it with the live data. With --put-back, replace the live data.

    `show` is called with the comparison and the planned changes; `confirm` must raise to cancel them.
    """
    with record_restore_run(service, "restore") as report, ExitStack() as stack:
        began, primary = time.monotonic(), service.find_primary()
        if primary is None and request.put_back:
            raise _build_no_primary_error(service)
        scratch = _open_first_scratch_copy(service, request, _flush_wal(service, primary) if primary else None, stack)
        service.note(Text("comparing with the live data", "正在与现网数据比对"))
        wanted = request.database, request.table
        restored = select_requested(_collect_table_stats(service, scratch.host, scratch.socket, *wanted), *wanted)
        live = _collect_table_stats(service, primary, "", *wanted) if primary else None
        report.copies.append(_build_copy_result(scratch, request.at, began, restored, live))
        if request.keep:
            psql = ("env", "-C", "/", "runuser", "-u", "postgres", "--", "psql", "-h", scratch.socket)
            ssh, *rest = service.build_ssh_command(
                scratch.host, *psql, min(restored, key=lambda name: name == MAINTENANCE_DATABASE)
            )
            report.scratch = shlex.join([ssh, "-t", *rest])
        try:
            todo = _plan_put_back(service, request, restored, live, report)
        finally:
            show(report)
        if request.put_back and todo:
            if any(change.overwrites for change in todo):
                plan, retry_options = str(report.plan_sha256), f"--at {request.at.isoformat()} "
                report.record_approval(
                    require_second_person(service, plan, request.approval, retry_options, report.read_used_approvals())
                )
            confirm()
            _put_back(service, scratch, todo, report)
    return report


def rehearse_restore(service: RestoreService) -> RestoreReport:
    """Checksum each database now, restore it to that moment from every repository, and verify the checksums."""
    with record_restore_run(service, "rehearsal") as report:
        if (primary := service.find_primary()) is None:
            raise _build_no_primary_error(service)
        stanza = service.fleet.get_host(primary).backup.stanza
        backups = {
            host: repository_backups
            for host, repository_backups in service.list_backups().items()
            if stanza in service.stanzas[host]
        }
        if marks := _checksum_databases(service, primary, report):
            head = _flush_wal(service, primary)
            for host, repository_backups in backups.items():
                try:
                    _verify_repository(service, host, repository_backups, marks, head, report)
                except (OutsideFailed, InputInvalid) as error:
                    report.record_error(error)
        if mismatched := [
            restored.repository for restored in report.copies if any(table.state != "same" for table in restored.tables)
        ]:
            what = Text("the restored tables differ from the originals", "恢复出的表与原表不一致")
            raise AnswerNo(what, code="rehearsal-tables-differ", where=", ".join(dict.fromkeys(mismatched)))
        if not report.copies and not report.errors:
            raise OutcomeUnknown(
                Text("nothing to verify: there are no tables or no backups", "没有可比对的表或备份"),
                code="rehearsal-nothing-compared",
                where=service.name,
            )
    monitors = (host.name for host in service.inventory.registry.of_kind("monitoring"))
    publish_metrics(service.home, service.hosts, monitors, service.note)
    return report


def _checksum_databases(service: RestoreService, primary: str, report: RestoreReport) -> list[DatabaseChecksums]:
    """Compute the table checksums of each non-empty database. A failure is recorded, and the others continue."""
    marks = []
    for database in service.run_tool(primary, "tables", "databases"):
        try:
            marked, tables = _compute_checksums(service, primary, "", "mark", database)
        except NoAnswer:
            raise
        except OutsideFailed as error:
            report.record_error(error)
        else:
            marks += [DatabaseChecksums(database, datetime.fromisoformat(marked), tables)] if tables else []
    return marks


def _verify_repository(
    service: RestoreService,
    host: str,
    backups: list[BaseBackup] | Unknown,
    marks: list[DatabaseChecksums],
    head: WalHead,
    report: RestoreReport,
) -> None:
    """Restore the cluster from one repository, and compare each database with its checksums as of their time."""
    began, compared = time.monotonic(), {table.database for copy in report.copies for table in copy.tables}
    with open_scratch_copy(service, host, backups, marks[0].at, head, pauses=len(marks) > 1) as scratch:
        for mark in marks:
            if mark is not marks[0]:
                began = time.monotonic()
                advance_scratch_copy(service, scratch, mark.at)
            restored = {mark.database: {}, **_collect_table_stats(service, host, scratch.socket, mark.database, "")}
            report.copies.append(
                copy := _build_copy_result(scratch, mark.at, began, restored, {mark.database: mark.tables})
            )
            if mark.database not in compared:  # the dump is the same at every repository
                try:
                    copy.loaded = _rehearse_load(service, scratch, mark.database, restored)
                except OutsideFailed as error:
                    report.record_error(error)


def _open_first_scratch_copy(
    service: RestoreService, request: RestoreRequest, head: WalHead | None, stack: ExitStack
) -> ScratchCopy:
    """Restore into a temporary PostgreSQL instance, trying each backup repository until one succeeds."""
    failed: GovcloudError | None = None
    found = service.list_backups()
    for host, backups in (
        {host: repository_backups for host, repository_backups in found.items() if repository_backups != []} or found
    ).items():
        if failed:
            service.note(Text(failed.say("en"), failed.say("zh")))
        try:
            return stack.enter_context(open_scratch_copy(service, host, backups, request.at, head, keep=request.keep))
        except (OutsideFailed, InputInvalid) as error:
            failed = error
    assert failed
    raise failed


def _plan_put_back(
    service: RestoreService,
    request: RestoreRequest,
    restored: DatabaseStats,
    live: DatabaseStats | None,
    report: RestoreReport,
) -> list[RestoreChange]:
    if live is None:
        what = Text(
            "the backup was restored but not compared, because no primary is reachable", "已恢复但未比对：主库不可达"
        )
        raise OutcomeUnknown(what, code="restore-not-compared")
    try:
        todo = plan_changes(restored, live, request.table)
    except GateRefused as error:
        if request.put_back:
            raise
        service.note(Text(error.say("en"), error.say("zh")))
        return []
    report.plan_sha256 = compute_plan_digest(service.name, request.at, todo) if todo else None
    report.changes = [
        {"action": change.action, "database": change.database, "table": request.table or None}
        | {"second_person": change.overwrites, "state": "not-done", "kept": []}
        for change in todo
    ]
    return todo


def require_second_person(
    service: RestoreService, plan: str, file: Path | None, retry_options: str, used: set[str]
) -> VerifiedApproval:
    """Verify and return a second person's approval of a plan. Raises GateRefused.

    `retry_options` are the options that the error message tells the user to pass when running the command again.
    """
    require_named_operator()
    approval = find_approval(file, plan) if file else None
    if approval is None:
        sign = f"govcloud drill approve {service.path} --plan {plan}"
        raise GateRefused(
            Text(
                "this changes live data, so a second person must approve the plan",
                "将变更现网数据：需第二人对计划签名",
            ),
            code="restore-approval-required",
            fix=Text(
                f"{sign} --as NAME --key FILE, then repeat with {retry_options}--approval FILE",
                f"{sign} --as 姓名 --key 密钥，再以 {retry_options}--approval 文件 重新执行",
            ),
        )
    verified = verify_approval(
        approval, load_approvers(service.path, service.cloud, service.home.folder, approval.parsed_statement.who)
    )
    require_valid_approval(
        verified,
        ApprovalRequirement(
            service.cloud.name, plan, service.digest, get_operator_names(), read_operator_fingerprints(), used
        ),
        datetime.now(UTC),
    )
    return verified


def _put_back(service: RestoreService, scratch: ScratchCopy, todo: list[RestoreChange], report: RestoreReport) -> None:
    if (primary := service.find_primary()) is None:  # it may have moved while waiting for confirmation
        raise _build_no_primary_error(service)
    for change, entry in zip(todo, report.changes, strict=True):
        service.note(Text(f"{primary}: loading into {change.database}", f"{primary}：正在载入 {change.database}"))
        source = scratch.socket, change.database
        request = asdict(change) | {"stamp": f"{datetime.now(UTC):%Y%m%d_%H%M%Sz}"}
        if not entry["table"]:
            request |= _describe_database(service, scratch, change.database) | {"keeps_leases": True}
        tables = change.tables if entry["table"] else ()
        dump = service.build_tool_command(scratch.host, "scratch", "dump", *source, change.action, *tables)
        entry["state"] = "unknown"
        report.save()
        try:
            entry["kept"] = transfer_dump(
                dump, service.build_tool_command(primary, "load", "load"), request, service.note
            )
        except (OutsideFailed, KeyboardInterrupt):
            entry["state"] = "not-done"
            raise
        entry["state"] = "done"


def _rehearse_load(service: RestoreService, scratch: ScratchCopy, database: str, restored: DatabaseStats) -> str:
    """Load a dump into a temporary database on the primary, as --put-back would. Return "database" or "sample".

    The load runs the database's own functions as a superuser, so it must not happen on the shared repository host.
    """
    if (primary := service.find_primary()) is None:
        raise _build_no_primary_error(service)
    service.note(Text(f"{primary}: trial load of {database}", f"{primary}：正在试载入 {database}"))
    change, source = plan_rehearsal_load(database, restored[database]), (scratch.socket, database)
    request = asdict(change) | _describe_database(service, scratch, database)
    dump = service.build_tool_command(scratch.host, "scratch", "dump", *source, change.action)
    transfer_dump(dump, service.build_tool_command(primary, "load", "load"), request, service.note)
    return change.action.removeprefix("rehearse-")


def _describe_database(service: RestoreService, scratch: ScratchCopy, database: str) -> dict[str, Any]:
    """Return a restored database's definition and extensions, which must be created before its dump is loaded."""
    source = scratch.socket, database
    return {verb: service.run_tool(scratch.host, "scratch", verb, *source) for verb in ("definition", "extensions")}


def _flush_wal(service: RestoreService, primary: str) -> WalHead:
    return WalHead(**service.run_tool(primary, "tables", "flush"))


def _collect_table_stats(service: RestoreService, host: str, socket: str, database: str, table: str) -> DatabaseStats:
    return dict(_compute_checksums(service, host, socket, "survey", socket, database, table))


def _compute_checksums(service: RestoreService, host: str, socket: str, *argv: str) -> Any:
    with show_progress(service.note, host, CHECKSUMMING, partial(service.run_tool, host, "tables", "progress", socket)):
        return service.run_tool(host, "tables", *argv, seconds=LONG_TASK_TIMEOUT_S)


def _build_copy_result(
    scratch: ScratchCopy, at: datetime, began: float, restored: DatabaseStats, live: DatabaseStats | None
) -> RestoredCopy:
    seconds = round(time.monotonic() - began, 1)
    return RestoredCopy(scratch.host, scratch.backup, at.isoformat(), seconds, compare_tables(restored, live))


def _build_no_primary_error(service: RestoreService) -> OutsideFailed:
    fix = Text(
        f"run `govcloud recover {service.path}`; if all members are lost: govcloud restore {service.path} --rebuild",
        f"govcloud recover {service.path}；若所有节点均已丢失：govcloud restore {service.path} --rebuild",
    )
    return OutsideFailed(
        Text("no primary is reachable", "没有可达的主库"), code="primary-unreachable", where=service.name, fix=fix
    )
