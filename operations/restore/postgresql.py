"""Restores of a PostgreSQL service. A backup repository's host does the work in a temporary instance."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from functools import partial
from shlex import quote
from typing import Any

from govcloud.errors import GateRefused, GovcloudError, InputInvalid, OutcomeUnknown, OutsideFailed
from govcloud.parallel import NoAnswer, Unknown
from govcloud.text import Text
from operations.restore.host_step import start_step
from operations.restore.plan import (
    MAINTENANCE_DATABASE,
    BaseBackup,
    TableComparison,
    TableStats,
    WalHead,
    compare_tables,
    compute_plan_digest,
    compute_sample_share,
    plan_rehearsal_load,
    select_requested,
)
from operations.restore.postgresql_plan import (
    DatabaseSurvey,
    PutBack,
    add_definitions,
    compare_surveys,
    plan_database,
    plan_table,
)
from operations.restore.report import PlannedChange, RestoredCopy, RestoreReport
from operations.restore.request import ComparedDatabase, RestoreRequest
from operations.restore.scratch import ScratchCopy, advance_scratch_copy, open_scratch_copy
from operations.restore.service import LONG_TASK_TIMEOUT_S, RestoreService
from operations.restore.transfer import build_unchanged_error, build_unknown_outcome_error, may_have_committed

Surveys = dict[str, DatabaseSurvey]
SHARES_SCRATCH = False
DEFINITIONS_STAY = Text(
    "--table restores rows only; use --database to restore the table's indexes, constraints, triggers and grants too",
    "--table 只恢复数据；如需同时恢复该表的索引、约束、触发器和授权，请使用 --database",
)
UNLOGGED_ROWS_STAY = Text(
    "backups have no rows of unlogged tables, so a put-back leaves them their present rows",
    "备份不含 unlogged 表的数据，放回时此类表保留现有数据",
)
list_backups = RestoreService.list_backups


@dataclass(frozen=True)
class DatabaseChecksums:
    """The table checksums of a live database at the time `at`, against which a restore rehearsal is compared."""

    database: str
    at: datetime
    tables: TableStats


def compare_databases(
    service: RestoreService, names: Sequence[str], request: RestoreRequest, report: RestoreReport, stack: ExitStack
) -> ComparedDatabase:
    """Restore into a temporary instance that lasts as long as `stack`, and record the comparison and the plan."""
    (database,) = names or ("",)
    began, primary = time.monotonic(), service.find_primary()
    if primary is None and request.put_back:
        raise build_no_primary_error(service)
    request = replace(request, database=database)
    head = _flush_wal(service, primary) if primary else None
    scratch = _open_first_scratch_copy(service, request, head, stack)
    service.note(Text("comparing with the live data", "正在与现网数据比对"))
    database, table = _find_table(service, scratch, request) if request.table else (request.database, "")
    found, present = _ask_both_sides(service, scratch, primary, "survey", database, table)
    select_requested(found, database, "")
    restored, live = ({name: DatabaseSurvey(**own) for name, own in side.items()} for side in (found, present or {}))
    comparisons = [
        row
        for name, then in restored.items()
        for row in compare_surveys(name, then, live.get(name, DatabaseSurvey()) if primary else None)
    ]
    report.copies.append(_build_copy_result(scratch, request.at, began, comparisons))
    if request.keep:
        psql = ("env", "-C", "/", "runuser", "-u", "postgres", "--", "psql", "-h", scratch.socket)
        first = min(restored, key=lambda name: name == MAINTENANCE_DATABASE)
        report.logins.append(service.format_login_command(scratch.host, *psql, first))
    if primary is None or head is None:
        what = Text(
            "the backup was restored but not compared, because no primary is reachable", "已恢复但未比对：主库不可达"
        )
        raise OutcomeUnknown(what, code="restore-not-compared")
    try:
        todo = list(_plan_put_back(service, scratch, primary, table, restored, live, comparisons))
    except GateRefused as error:
        if request.put_back:
            raise
        service.note(Text(error.say("en"), error.say("zh")))
        todo = []
    entries = [
        PlannedChange(action=one.action, second_person=one.overwrites, database=one.database, table=request.table)
        for one in todo
    ]
    report.changes += entries
    digest = compute_plan_digest(service.name, request.at, todo) if todo else None
    changes = list(zip(todo, entries, strict=True))
    return ComparedDatabase(digest, partial(_put_back, service, scratch, head, changes, report))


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
            return stack.enter_context(
                open_scratch_copy(
                    service, host, backups, request.at, head, keep=request.keep, database=request.database
                )
            )
        except (OutsideFailed, InputInvalid) as error:
            failed = error
    assert failed
    raise failed


def _find_table(service: RestoreService, scratch: ScratchCopy, request: RestoreRequest) -> tuple[str, str]:
    """Return the database and the SQL name of the restored table that the user means. Raises InputInvalid."""
    argv = "survey", "find_table", scratch.socket, request.database, request.table
    found = service.run_tool(scratch.host, *argv, seconds=LONG_TASK_TIMEOUT_S)
    select_requested({database: {table: {}} for database, table in found}, request.database, request.table)
    if len(found) > 1:
        names = [table for _, table in found]
        raise InputInvalid(
            Text(f"this name matches several tables: {', '.join(names)}", f"该名称对应多个表：{'、'.join(names)}"),
            code="restore-table-ambiguous",
            where=request.table,
            fix=Text(f"name one in full, as in --table {quote(names[0])}", f"请写出全名，如 --table {quote(names[0])}"),
        )
    return found[0][0], found[0][1]


def _plan_put_back(
    service: RestoreService,
    scratch: ScratchCopy,
    primary: str,
    table: str,
    restored: Surveys,
    live: Surveys,
    comparisons: list[TableComparison],
) -> Iterator[PutBack]:
    """Yield the changes, and add the objects that come back with a dropped table to `comparisons`."""
    for name, then in restored.items():
        change = plan_table(name, table, then, live.get(name)) if table else plan_database(name, then, live.get(name))
        if change and change.action == "create-table":
            objects, present = _ask_both_sides(service, scratch, primary, "dependencies", name)
            change = add_definitions(change, then.definitions, objects, present)
            others = (label for label in change.created if label not in then.definitions)
            comparisons += (TableComparison(name, label, "missing", None, None) for label in others)
        elif table and then.definitions != live[name].definitions:
            service.note(DEFINITIONS_STAY)
        if then.unlogged:
            service.note(UNLOGGED_ROWS_STAY)
        if change:
            yield change


def _put_back(
    service: RestoreService,
    scratch: ScratchCopy,
    head: WalHead,
    changes: list[tuple[PutBack, PlannedChange]],
    report: RestoreReport,
    before_swap: Callable[[], None] = lambda: None,
) -> None:
    if (primary := service.find_primary()) is None:  # it may have moved while waiting for confirmation
        raise build_no_primary_error(service)
    for change, entry in changes:
        service.note(Text(f"{primary}: loading into {change.database}", f"{primary}：正在载入 {change.database}"))
        request = asdict(change) | {"stamp": f"{datetime.now(UTC):%Y%m%d_%H%M%Sz}"}
        if change.lost_sequences:
            request["issued"] += _read_issued_values(service, scratch, head, change.lost_sequences)
        if not entry.table:
            request |= _describe_database(service, scratch, change.database) | {"keeps_leases": True}
        entry.state = "unknown"
        report.save()
        try:
            entry.kept = copy_to_primary(service, scratch, primary, request, before_swap)
        except (OutsideFailed, GateRefused, KeyboardInterrupt):
            entry.state = "not-done"
            raise
        entry.state = "done"


def _read_issued_values(service: RestoreService, scratch: ScratchCopy, head: WalHead, files: dict[str, str]) -> Any:
    service.note(Text("reading the last values of lost sequences from the WAL", "正在从 WAL 读取已丢失序列的最后取值"))
    with start_step(service, scratch.host, "survey", "issued", scratch.socket) as step:
        step.send({"head": asdict(head), "files": files})
        found = step.receive()
    if not found["is_complete"]:
        service.note(
            Text(
                f"the WAL archive has a gap after --at, so these sequences may repeat values: {', '.join(files)}",
                f"WAL 归档在 --at 之后存在缺口，以下序列可能重复发号：{'、'.join(files)}",
            )
        )
    return found["issued"]


def copy_to_primary(
    service: RestoreService,
    scratch: ScratchCopy,
    primary: str,
    request: dict[str, Any],
    before_swap: Callable[[], None] = lambda: None,
) -> list[str]:
    """Have the primary fetch and load a dump of the restored copy. Return where the replaced data is kept.

    Raises:
        OutsideFailed: nothing was changed.
        OutcomeUnknown: the connection was lost after the commit was requested.
    """
    where, is_confirmed = request["database"], False
    source = {"host": scratch.host, "address": service.fleet.get_host(scratch.host).address}
    wanted = {"socket": scratch.socket, "database": where, "action": request["action"], "tables": [*request["tables"]]}
    try:
        with (
            start_step(service, scratch.host, "migrate", "offer") as sender,
            start_step(service, primary, "migrate", "pull") as loader,
        ):
            sender.send(
                source | wanted | {"peer": primary, "share": request.get("share"), "created": request.get("created")}
            )
            loader.send(request | {"source": source | sender.receive()})
            loader.receive()
            before_swap()
            is_confirmed = True
            loader.send("commit")
            return list(loader.receive())
    except KeyboardInterrupt:
        if not is_confirmed:
            raise
        raise build_unknown_outcome_error(where, "interrupted") from None
    except OutsideFailed as error:
        if error.code == "restore-tools-missing":
            raise
        if is_confirmed and may_have_committed(loader.process.returncode, error.what.en):
            raise build_unknown_outcome_error(where, error.what.en) from error
        raise build_unchanged_error(where, error.what.en) from error


def _describe_database(service: RestoreService, scratch: ScratchCopy, database: str) -> dict[str, Any]:
    """Return a restored database's definition and extensions, which must be created before its dump is loaded."""
    source = scratch.socket, database
    return {verb: service.run_tool(scratch.host, "scratch", verb, *source) for verb in ("definition", "extensions")}


def _flush_wal(service: RestoreService, primary: str) -> WalHead:
    return WalHead(**service.run_tool(primary, "tables", "flush"))


def _ask_both_sides(
    service: RestoreService, scratch: ScratchCopy, primary: str | None, verb: str, *argv: str
) -> tuple[Any, Any]:
    """Return the answers about the restored and the live data, which the two hosts read at the same time."""
    with ExitStack() as stack:
        live = stack.enter_context(start_step(service, primary, "survey", verb, "", *argv)) if primary else None
        with start_step(service, scratch.host, "survey", verb, scratch.socket, *argv) as restored:
            found = restored.receive()
        return found, live.receive() if live and found else None


def _compute_checksums(service: RestoreService, host: str, *argv: str) -> Any:
    with start_step(service, host, "tables", "supervise", *argv) as step:
        return step.receive()


def _build_copy_result(scratch: ScratchCopy, at: datetime, began: float, tables: list[TableComparison]) -> RestoredCopy:
    return RestoredCopy(scratch.host, scratch.backup, at.isoformat(), round(time.monotonic() - began, 1), tables)


def rehearse_databases(service: RestoreService, report: RestoreReport) -> None:
    """Checksum the live databases, restore that state from every repository, and record the comparisons."""
    if (primary := service.find_primary()) is None:
        raise build_no_primary_error(service)
    stanza = service.fleet.get_host(primary).backup.stanza
    backups = {host: own for host, own in service.list_backups().items() if stanza in service.stanzas[host]}
    if marks := _checksum_databases(service, primary, report):
        head = _flush_wal(service, primary)
        for host, repository_backups in backups.items():
            try:
                _verify_repository(service, host, repository_backups, marks, head, report)
            except (OutsideFailed, InputInvalid) as error:
                report.record_error(error)


def _checksum_databases(service: RestoreService, primary: str, report: RestoreReport) -> list[DatabaseChecksums]:
    """Compute the table checksums of each non-empty database. A failure is recorded, and the others continue."""
    marks = []
    for database in service.run_tool(primary, "tables", "databases"):
        try:
            marked, tables = _compute_checksums(service, primary, "mark", database)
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
            restored = {
                mark.database: {},
                **_compute_checksums(service, host, "survey", scratch.socket, mark.database, ""),
            }
            report.copies.append(
                copy := _build_copy_result(
                    scratch, mark.at, began, compare_tables(restored, {mark.database: mark.tables})
                )
            )
            if mark.database not in compared:  # the dump is the same at every repository
                try:
                    _rehearse_load(service, scratch, mark.database, restored[mark.database], copy)
                except OutsideFailed as error:
                    report.record_error(error)


def _rehearse_load(
    service: RestoreService, scratch: ScratchCopy, database: str, tables: TableStats, copy: RestoredCopy
) -> None:
    """Load a dump into a temporary database on the primary, as --put-back would, and record that in `copy`.

    The load runs the database's own functions, so it must not happen on the shared repository host.
    """
    if (primary := service.find_primary()) is None:
        raise build_no_primary_error(service)
    service.note(Text(f"{primary}: trial load of {database}", f"{primary}：正在试载入 {database}"))
    change = plan_rehearsal_load(database, tables)
    request = asdict(change) | _describe_database(service, scratch, database)

    def time_load(share: float) -> float:
        began = time.monotonic()
        copy_to_primary(service, scratch, primary, request | {"share": share})
        return time.monotonic() - began

    seconds = time_load(0)
    copy.loaded, copy.load_seconds = change.action.removeprefix("rehearse-"), round(seconds, 1)
    # Connections and the schema take the same time at any size, so only the time that more rows add is scaled.
    if copy.loaded == "sample" and (share := compute_sample_share(tables)) and (more := time_load(share) - seconds) > 0:
        copy.estimated_load_seconds = round(seconds + more / share, 1)


def build_no_primary_error(service: RestoreService) -> OutsideFailed:
    fix = Text(
        f"run `govcloud recover {service.path}`; if all members are lost: govcloud restore {service.path} --rebuild",
        f"govcloud recover {service.path}；若所有节点均已丢失：govcloud restore {service.path} --rebuild",
    )
    return OutsideFailed(
        Text("no primary is reachable", "没有可达的主库"), code="primary-unreachable", where=service.name, fix=fix
    )
