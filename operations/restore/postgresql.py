"""Restores of a PostgreSQL service. A backup repository's host does the work in a temporary instance."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from shlex import quote

from govcloud.errors import GateRefused, GovcloudError, InputInvalid, OutcomeUnknown, OutsideFailed
from govcloud.parallel import Unknown
from govcloud.text import Text
from operations.restore import postgresql_hosts
from operations.restore.plan import (
    MAINTENANCE_DATABASE,
    TableComparison,
    compare_tables,
    compute_plan_digest,
    compute_sample_share,
    plan_rehearsal_load,
    select_requested,
)
from operations.restore.postgresql_hosts import build_no_primary_error, find_primary, list_stanzas, require_primary
from operations.restore.postgresql_plan import add_definitions, compare_surveys, plan_database, plan_table
from operations.restore.postgresql_scratch import ScratchCopy, advance_scratch_copy, open_scratch_copy
from operations.restore.postgresql_transfer import PHASES, build_stamp, copy_to_primary
from operations.restore.progress import ProgressPrinter
from operations.restore.report import PlannedChange, RestoredCopy, RestoreReport
from operations.restore.request import ComparedDatabase, RestoreRequest
from operations.restore.service import RestoreService
from playbooks.controller.calls import CallFailed
from playbooks.host.backup.restore_issued import FindIssuedValues
from playbooks.host.backup.restore_scratch import DefineDatabase
from playbooks.host.backup.restore_survey import DatabaseSurvey, FindTable, ListDependencies, SurveyDatabases
from playbooks.host.backup.restore_tables import ChecksumTables, FlushWal, ListDatabases, MarkTables
from playbooks.host.backup.restore_types import BaseBackup, PutBack, TableStats, WalHead
from playbooks.host.calls import Call, Reply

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
list_backups = postgresql_hosts.list_backups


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
    list_stanzas(service)  # a wrong --from is reported before any host is asked
    (database,) = names or ("",)
    began, primary = time.monotonic(), find_primary(service)
    if primary is None and request.put_back:
        raise build_no_primary_error(service)
    request = replace(request, database=database)
    head = _flush_wal(service, primary) if primary else None
    scratch = _open_first_scratch_copy(service, request, head, stack)
    service.note(Text("comparing with the live data", "正在与现网数据比对"))
    database, table = _find_table(service, scratch, request) if request.table else (request.database, "")
    restored, present = _ask_both_sides(service, scratch, primary, partial(SurveyDatabases, database, table))
    select_requested({name: {} for name in restored}, database, "")
    live = present or {}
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
    found = list_backups(service)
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
    found = service.hosts.perform(scratch.host, FindTable(scratch.socket, request.database, request.table))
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
            objects, present = _ask_both_sides(service, scratch, primary, partial(ListDependencies, name))
            change = add_definitions(change, then.definitions, objects, present or ())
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
    primary = require_primary(service)  # it may have moved while waiting for confirmation
    for change, entry in changes:
        service.note(Text(f"{primary}: loading into {change.database}", f"{primary}：正在载入 {change.database}"))
        issued = change.issued + _read_issued_values(service, scratch, head, change.lost_sequences)
        request = replace(change, issued=issued, stamp=build_stamp())
        if not entry.table:
            definition = service.hosts.call(scratch.host, DefineDatabase(scratch.socket, change.database))
            request = replace(request, definition=definition, keeps_leases=True)
        entry.state = "unknown"
        report.save()
        try:
            entry.kept = copy_to_primary(service, scratch, primary, request, before_swap)
        except OutsideFailed, GateRefused, KeyboardInterrupt:
            entry.state = "not-done"
            raise
        entry.state = "done"


def _read_issued_values(
    service: RestoreService, scratch: ScratchCopy, head: WalHead, files: dict[str, str]
) -> list[tuple[str, int]]:
    if not files:
        return []
    service.note(Text("reading the last values of lost sequences from the WAL", "正在从 WAL 读取已丢失序列的最后取值"))
    found = service.hosts.perform(scratch.host, FindIssuedValues(scratch.socket, head, files))
    if not found.is_complete:
        service.note(
            Text(
                f"the WAL archive has a gap after --at, so these sequences may repeat values: {', '.join(files)}",
                f"WAL 归档在 --at 之后存在缺口，以下序列可能重复发号：{'、'.join(files)}",
            )
        )
    return found.values


def _flush_wal(service: RestoreService, primary: str) -> WalHead:
    return service.hosts.call(primary, FlushWal())


def _ask_both_sides(
    service: RestoreService, scratch: ScratchCopy, primary: str | None, build_call: Callable[[str], Call[Reply]]
) -> tuple[Reply, Reply | None]:
    """Return the replies about the restored and the live data, which the two hosts read at the same time.

    `build_call` takes the socket of the server to read, which is empty for the live one.
    """
    with ExitStack() as stack:
        live = None
        if primary:
            show = ProgressPrinter(service.note, primary, PHASES)
            live = stack.enter_context(service.hosts.start(primary, build_call(""), show))
        restored = _read_tables(service, scratch.host, build_call(scratch.socket))
        return restored, live.wait() if live and restored else None


def _read_tables(service: RestoreService, host: str, call: Call[Reply]) -> Reply:
    return service.hosts.perform(host, call, ProgressPrinter(service.note, host, PHASES))


def _build_copy_result(scratch: ScratchCopy, at: datetime, began: float, tables: list[TableComparison]) -> RestoredCopy:
    return RestoredCopy(scratch.host, scratch.backup, at.isoformat(), round(time.monotonic() - began, 1), tables)


def rehearse_databases(service: RestoreService, report: RestoreReport) -> None:
    """Checksum the live databases, restore that state from every repository, and record the comparisons."""
    stanzas, primary = list_stanzas(service), require_primary(service)
    stanza = service.deployed.fleet.get_host(primary).backup.stanza
    backups = {host: own for host, own in list_backups(service).items() if stanza in stanzas[host]}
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
    for database in service.hosts.call(primary, ListDatabases()):
        try:
            marked = _read_tables(service, primary, MarkTables(database))
        except CallFailed as error:
            report.record_error(error)
        else:
            if marked.tables:
                marks.append(DatabaseChecksums(database, datetime.fromisoformat(marked.at), marked.tables))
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
            restored = {mark.database: _read_tables(service, host, ChecksumTables(mark.database, scratch.socket))}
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
    primary = require_primary(service)
    service.note(Text(f"{primary}: trial load of {database}", f"{primary}：正在试载入 {database}"))
    definition = service.hosts.call(scratch.host, DefineDatabase(scratch.socket, database))
    change = PutBack(**vars(plan_rehearsal_load(database, tables)), definition=definition)

    def time_load(share: float) -> float:
        began = time.monotonic()
        copy_to_primary(service, scratch, primary, replace(change, share=share))
        return time.monotonic() - began

    seconds = time_load(0)
    copy.loaded, copy.load_seconds = change.action.removeprefix("rehearse-"), round(seconds, 1)
    # Connections and the schema take the same time at any size, so only the time that more rows add is scaled.
    if copy.loaded == "sample" and (share := compute_sample_share(tables)) and (more := time_load(share) - seconds) > 0:
        copy.estimated_load_seconds = round(seconds + more / share, 1)
