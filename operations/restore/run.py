"""Point-in-time restore into a scratch copy, with comparison and optional --put-back; also restore rehearsals."""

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

from dr_drills.evidence.approvals.approval import Agreement, Due, agreement, find_approval, refuse
from dr_drills.evidence.approvals.people import operators, own_keys, refuse_nameless
from dr_drills.evidence.approvals.pinning import approvers_of
from dr_drills.evidence.report.publish import publish
from govcloud.errors import AnswerNo, GateRefused, GovcloudError, InputInvalid, OutcomeUnknown, OutsideFailed
from govcloud.text import Text
from operations.restore.plan import (
    MAINTENANCE,
    Change,
    Head,
    Survey,
    changes,
    compared,
    digest,
    plan_rehearsal_load,
    selected,
)
from operations.restore.progress import show_progress
from operations.restore.report import Copy, Report, reported
from operations.restore.scratch import Scratch, scratch_copy
from operations.restore.service import WORK_SECONDS, Service
from operations.restore.transfer import transfer

CHECKSUMMING = Text("computing checksums, read so far:", "正在计算校验和，已读取：")


@dataclass(frozen=True)
class Request:
    """What to restore, and as of when. If `database` and `table` are empty, the whole cluster is restored."""

    at: datetime
    database: str = ""
    table: str = ""
    put_back: bool = False
    keep: bool = False
    approval: Path | None = None


def restore(service: Service, request: Request, show: Callable[[Report], None], confirm: Callable[[], None]) -> Report:
    """Restore into a scratch copy, compare it with the live data, and put it back if requested.

    `show` is called with the comparison and the planned changes; `confirm` must raise to cancel them.
    """
    with reported(service, "restore") as report, ExitStack() as stack:
        began, primary = time.monotonic(), service.primary()
        if primary is None and request.put_back:
            raise _no_primary(service)
        scratch = _first_copy(service, request, _flush(service, primary) if primary else None, stack)
        service.note(Text("comparing with the live data", "正在与现网数据比对"))
        wanted = request.database, request.table
        restored = selected(_survey(service, scratch.host, scratch.socket, *wanted), *wanted)
        live = _survey(service, primary, "", *wanted) if primary else None
        report.copies.append(_copy(scratch, request.at, began, restored, live))
        if request.keep:
            psql = ("env", "-C", "/", "runuser", "-u", "postgres", "--", "psql", "-h", scratch.socket)
            ssh, *rest = service.ssh(scratch.host, *psql, min(restored, key=lambda name: name == MAINTENANCE))
            report.scratch = shlex.join([ssh, "-t", *rest])
        try:
            todo = _planned(service, request, restored, live, report)
        finally:
            show(report)
        if request.put_back and todo:
            if any(change.overwrites for change in todo):
                plan, again = str(report.plan_sha256), f"--at {request.at.isoformat()} "
                report.approved(second_person(service, plan, request.approval, again, report.used_approvals()))
            confirm()
            _put_back(service, scratch, todo, report)
    return report


def rehearse(service: Service) -> Report:
    """Checksum each database now, restore it to that moment from every repository, and verify the checksums."""
    with reported(service, "rehearsal") as report:
        if (primary := service.primary()) is None:
            raise _no_primary(service)
        stanza = service.inventory.inventory.variables[primary]["backup_stanza"]
        backups = {host: own for host, own in service.backups().items() if stanza in service.stanzas[host]}
        for database in service.call(primary, "tables", "databases"):
            marked, tables = _compute_checksums(service, primary, "", "mark", database)
            if not tables:
                continue
            at, head = datetime.fromisoformat(marked), _flush(service, primary)
            loaded = False
            for host, own in backups.items():
                began = time.monotonic()
                try:
                    with scratch_copy(service, host, own, at, head) as scratch:
                        restored = {database: {}, **_survey(service, host, scratch.socket, database, "")}
                        report.copies.append(copy := _copy(scratch, at, began, restored, {database: tables}))
                        if not loaded:  # the dump is the same at every repository
                            loaded = True
                            copy.loaded = _rehearse_load(service, scratch, database, restored)
                except (OutsideFailed, InputInvalid) as error:
                    report.fail(error)
        if wrong := [one.repository for one in report.copies if any(row.state != "same" for row in one.tables)]:
            what = Text("the restored tables differ from the originals", "恢复出的表与原表不一致")
            raise AnswerNo(what, code="rehearsal-tables-differ", where=", ".join(wrong))
        if not report.copies and not report.errors:
            raise OutcomeUnknown(
                Text("nothing to verify: there are no tables or no backups", "没有可比对的表或备份"),
                code="rehearsal-nothing-compared",
                where=service.name,
            )
    monitors = (host.name for host in service.inventory.register.of_kind("monitoring"))
    publish(service.home, service.hosts, monitors, service.note)
    return report


def _first_copy(service: Service, request: Request, head: Head | None, stack: ExitStack) -> Scratch:
    """Return a scratch copy from the first repository that can provide one."""
    failed: GovcloudError | None = None
    found = service.backups()
    for host, backups in ({host: own for host, own in found.items() if own != []} or found).items():
        if failed:
            service.note(Text(failed.say("en"), failed.say("zh")))
        try:
            return stack.enter_context(scratch_copy(service, host, backups, request.at, head, keep=request.keep))
        except (OutsideFailed, InputInvalid) as error:
            failed = error
    assert failed
    raise failed


def _planned(service: Service, request: Request, restored: Survey, live: Survey | None, report: Report) -> list[Change]:
    if live is None:
        what = Text(
            "the backup was restored but not compared, because no primary is reachable", "已恢复但未比对：主库不可达"
        )
        raise OutcomeUnknown(what, code="restore-not-compared")
    try:
        todo = changes(restored, live, request.table)
    except GateRefused as error:
        if request.put_back:
            raise
        service.note(Text(error.say("en"), error.say("zh")))
        return []
    report.plan_sha256 = digest(service.name, request.at, todo) if todo else None
    report.changes = [
        {"action": one.action, "database": one.database, "table": request.table or None}
        | {"second_person": one.overwrites, "state": "not-done", "kept": []}
        for one in todo
    ]
    return todo


def second_person(service: Service, plan: str, file: Path | None, again: str, used: set[str]) -> Agreement:
    """Verify and return a second person's approval of a plan. Raises GateRefused.

    `retry_options` are the options that the error message tells the user to pass when running the command again.
    """
    refuse_nameless()
    approval = find_approval(file, plan) if file else None
    if approval is None:
        sign = f"govcloud drill approve {service.path} --plan {plan}"
        raise GateRefused(
            Text(
                "this replaces live data, so a second person must approve the plan",
                "将替换现网数据：需第二人对计划签名",
            ),
            code="restore-approval-required",
            fix=Text(
                f"{sign} --as NAME --key FILE, then repeat with {again}--approval FILE",
                f"{sign} --as 姓名 --key 密钥，再以 {again}--approval 文件 重新执行",
            ),
        )
    found = agreement(approval, approvers_of(service.path, service.cloud, service.home.folder, approval.said.who))
    refuse(found, Due(service.cloud.name, plan, service.digest, operators(), own_keys(), used), datetime.now(UTC))
    return found


def _put_back(service: Service, scratch: Scratch, todo: list[Change], report: Report) -> None:
    if (primary := service.primary()) is None:  # it may have moved while waiting for confirmation
        raise _no_primary(service)
    for change, entry in zip(todo, report.changes, strict=True):
        service.note(Text(f"{primary}: loading into {change.database}", f"{primary}：正在载入 {change.database}"))
        source = scratch.socket, change.database
        order = asdict(change) | {"stamp": f"{datetime.now(UTC):%Y%m%d_%H%M%Sz}"}
        if not entry["table"]:
            order["definition"] = service.call(scratch.host, "scratch", "definition", *source)
        tables = change.tables if entry["table"] else ()
        dump = service.stream(scratch.host, "scratch", "dump", *source, change.action, *tables)
        entry["state"] = "unknown"
        report.save()
        try:
            entry["kept"] = transfer(dump, service.stream(primary, "load", "load"), order, service.note)
        except (OutsideFailed, KeyboardInterrupt):
            entry["state"] = "not-done"
            raise
        entry["state"] = "done"


def _rehearse_load(service: Service, scratch: Scratch, database: str, restored: Survey) -> str:
    """Load a dump into a temporary database on the primary, as --put-back would; return how much of it.

    The load runs the database's own functions as a superuser, so it must not happen on the shared repository host.
    """
    if (primary := service.primary()) is None:
        raise _no_primary(service)
    service.note(Text(f"{primary}: trial load of {database}", f"{primary}：正在试载入 {database}"))
    change, source = plan_rehearsal_load(database, restored[database]), (scratch.socket, database)
    order = asdict(change) | {"definition": service.call(scratch.host, "scratch", "definition", *source)}
    dump = service.stream(scratch.host, "scratch", "dump", *source, change.action)
    transfer(dump, service.stream(primary, "load", "load"), order, service.note)
    return change.action.removeprefix("rehearse-")


def _flush(service: Service, primary: str) -> Head:
    return Head(**service.call(primary, "tables", "flush"))


def _survey(service: Service, host: str, socket: str, database: str, table: str) -> Survey:
    return dict(_compute_checksums(service, host, socket, "survey", socket, database, table))


def _compute_checksums(service: Service, host: str, socket: str, *words: str) -> Any:
    with show_progress(service.note, host, CHECKSUMMING, partial(service.call, host, "tables", "progress", socket)):
        return service.call(host, "tables", *words, seconds=WORK_SECONDS)


def _copy(scratch: Scratch, at: datetime, began: float, restored: Survey, live: Survey | None) -> Copy:
    seconds = round(time.monotonic() - began, 1)
    return Copy(scratch.host, scratch.backup, at.isoformat(), seconds, compared(restored, live))


def _no_primary(service: Service) -> OutsideFailed:
    fix = Text(
        f"run `govcloud recover {service.path}`; if all members are lost: govcloud restore {service.path} --rebuild",
        f"govcloud recover {service.path}；若所有节点均已丢失：govcloud restore {service.path} --rebuild",
    )
    return OutsideFailed(
        Text("no primary is reachable", "没有可达的主库"), code="primary-unreachable", where=service.name, fix=fix
    )
