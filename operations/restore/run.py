"""Point-in-time restore into a temporary instance, whose data is compared with the live data and can replace it."""

from __future__ import annotations

import shlex
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, cast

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
from govcloud.errors import GateRefused, GovcloudError, InputInvalid, OutcomeUnknown, OutsideFailed
from govcloud.text import Text
from operations.restore.plan import (
    MAINTENANCE_DATABASE,
    DatabaseStats,
    RestoreChange,
    WalHead,
    compare_tables,
    compute_plan_digest,
    plan_changes,
    select_requested,
)
from operations.restore.progress import show_progress
from operations.restore.report import RestoredCopy, RestoreReport, record_restore_run
from operations.restore.request import ComparedDatabase, RestoreRequest, build_no_primary_error
from operations.restore.scratch import ScratchCopy, open_scratch_copy
from operations.restore.service import LONG_TASK_TIMEOUT_S, RestoreService
from operations.restore.transfer import transfer_dump

CHECKSUMMING = Text("computing checksums, read so far:", "正在计算校验和，已读取：")


def run_restore(
    service: RestoreService, request: RestoreRequest, show: Callable[[RestoreReport], None], confirm: Callable[[], None]
) -> RestoreReport:
    """Restore into a temporary instance and compare it with the live data. With --put-back, replace the live data.

    `show` is called with the comparison and the planned changes; `confirm` must raise to cancel them.
    """
    with record_restore_run(service, "restore") as report, ExitStack() as stack:
        try:
            compared = compare_database(service, request, report, stack)
            report.plan_sha256 = compared.digest
        finally:
            show(report)
        if request.put_back and report.changes:
            approve_changes(service, request, report)
            confirm()
            compared.put_back()
    return report


def compare_database(
    service: RestoreService, request: RestoreRequest, report: RestoreReport, stack: ExitStack
) -> ComparedDatabase:
    """Restore into a temporary instance that lasts as long as `stack`, and record the comparison and the plan."""
    if service.engine:
        return cast("ComparedDatabase", service.engine.compare_database(service, request, report, stack))
    began, primary = time.monotonic(), service.find_primary()
    if primary is None and request.put_back:
        raise build_no_primary_error(service)
    scratch = _open_first_scratch_copy(service, request, flush_wal(service, primary) if primary else None, stack)
    service.note(Text("comparing with the live data", "正在与现网数据比对"))
    wanted = request.database, request.table
    restored = select_requested(collect_table_stats(service, scratch.host, scratch.socket, *wanted), *wanted)
    live = collect_table_stats(service, primary, "", *wanted) if primary else None
    report.copies.append(build_copy_result(scratch, request.at, began, restored, live))
    if request.keep:
        psql = ("env", "-C", "/", "runuser", "-u", "postgres", "--", "psql", "-h", scratch.socket)
        ssh, *rest = service.build_ssh_command(
            scratch.host, *psql, min(restored, key=lambda name: name == MAINTENANCE_DATABASE)
        )
        report.scratch = "; ".join(filter(None, (report.scratch, shlex.join([ssh, "-t", *rest]))))
    todo = _plan_put_back(service, request, restored, live)
    entries: list[dict[str, Any]] = [
        {"action": change.action, "database": change.database, "table": request.table or None}
        | {"second_person": change.overwrites, "state": "not-done", "kept": []}
        for change in todo
    ]
    report.changes += entries
    digest = compute_plan_digest(service.name, request.at, todo) if todo else None
    return ComparedDatabase(digest, partial(_put_back, service, scratch, list(zip(todo, entries, strict=True)), report))


def approve_changes(service: RestoreService, request: RestoreRequest, report: RestoreReport) -> None:
    """Require and record a second person's approval if a planned change replaces live data. Raises GateRefused."""
    if any(change["second_person"] for change in report.changes):
        plan, retry_options = str(report.plan_sha256), f"--at {request.at.isoformat()} "
        report.record_approval(
            require_second_person(service, plan, request.approval, retry_options, report.read_used_approvals())
        )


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
    service: RestoreService, request: RestoreRequest, restored: DatabaseStats, live: DatabaseStats | None
) -> list[RestoreChange]:
    if live is None:
        what = Text(
            "the backup was restored but not compared, because no primary is reachable", "已恢复但未比对：主库不可达"
        )
        raise OutcomeUnknown(what, code="restore-not-compared")
    try:
        return plan_changes(restored, live, request.table)
    except GateRefused as error:
        if request.put_back:
            raise
        service.note(Text(error.say("en"), error.say("zh")))
        return []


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


def _put_back(
    service: RestoreService,
    scratch: ScratchCopy,
    changes: list[tuple[RestoreChange, dict[str, Any]]],
    report: RestoreReport,
) -> None:
    if (primary := service.find_primary()) is None:  # it may have moved while waiting for confirmation
        raise build_no_primary_error(service)
    for change, entry in changes:
        service.note(Text(f"{primary}: loading into {change.database}", f"{primary}：正在载入 {change.database}"))
        source = scratch.socket, change.database
        request = asdict(change) | {"stamp": f"{datetime.now(UTC):%Y%m%d_%H%M%Sz}"}
        if not entry["table"]:
            request |= describe_database(service, scratch, change.database) | {"keeps_leases": True}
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


def describe_database(service: RestoreService, scratch: ScratchCopy, database: str) -> dict[str, Any]:
    """Return a restored database's definition and extensions, which must be created before its dump is loaded."""
    source = scratch.socket, database
    return {verb: service.run_tool(scratch.host, "scratch", verb, *source) for verb in ("definition", "extensions")}


def flush_wal(service: RestoreService, primary: str) -> WalHead:
    return WalHead(**service.run_tool(primary, "tables", "flush"))


def collect_table_stats(service: RestoreService, host: str, socket: str, database: str, table: str) -> DatabaseStats:
    return dict(compute_checksums(service, host, socket, "survey", socket, database, table))


def compute_checksums(service: RestoreService, host: str, socket: str, *argv: str) -> Any:
    with show_progress(service.note, host, CHECKSUMMING, partial(service.run_tool, host, "tables", "progress", socket)):
        return service.run_tool(host, "tables", *argv, seconds=LONG_TASK_TIMEOUT_S)


def build_copy_result(
    scratch: ScratchCopy, at: datetime, began: float, restored: DatabaseStats, live: DatabaseStats | None
) -> RestoredCopy:
    seconds = round(time.monotonic() - began, 1)
    return RestoredCopy(scratch.host, scratch.backup, at.isoformat(), seconds, compare_tables(restored, live))
