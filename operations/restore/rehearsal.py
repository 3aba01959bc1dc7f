"""The restore test: it proves that a service's databases, and the files of their applications, can be restored."""

from __future__ import annotations

import time
from dataclasses import asdict, dataclass
from datetime import UTC, datetime

from dr_drills.drills.publish import publish_metrics
from govcloud.errors import AnswerNo, GovcloudError, InputInvalid, OutcomeUnknown, OutsideFailed
from govcloud.parallel import NoAnswer, Unknown
from govcloud.text import Text
from operations.restore.files import FileTool, list_service_accounts
from operations.restore.plan import (
    BaseBackup,
    DatabaseStats,
    TableStats,
    WalHead,
    plan_rehearsal_load,
)
from operations.restore.report import RestoreReport, record_restore_run
from operations.restore.request import build_no_primary_error
from operations.restore.run import (
    build_copy_result,
    collect_table_stats,
    compute_checksums,
    describe_database,
    flush_wal,
)
from operations.restore.scratch import ScratchCopy, advance_scratch_copy, open_scratch_copy
from operations.restore.service import RestoreService
from operations.restore.transfer import transfer_dump
from topology.derived.history import list_history_limits


@dataclass(frozen=True)
class DatabaseChecksums:
    """The table checksums of a live database at the time `at`, against which a restore rehearsal is compared."""

    database: str
    at: datetime
    tables: TableStats


def rehearse_restore(service: RestoreService) -> RestoreReport:
    """Checksum each database now, restore it to that moment from every repository, and verify the checksums."""
    with record_restore_run(service, "rehearsal") as report:
        (service.engine.rehearse_databases if service.engine else _rehearse_databases)(service, report)
        _verify_files(service, report)
        if mismatched := [
            restored.repository for restored in report.copies if any(table.state != "same" for table in restored.tables)
        ]:
            what = Text("the restored tables differ from the originals", "恢复出的表与原表不一致")
            raise AnswerNo(what, code="rehearsal-tables-differ", where=", ".join(dict.fromkeys(mismatched)))
        if damaged := [f"{one['application']} ({one['need']}) {one['host']}" for one in report.files if one["changed"]]:
            what = Text("files or their old versions are missing or damaged", "文件或其历史版本缺失或已损坏")
            raise AnswerNo(what, code="rehearsal-files-differ", where=", ".join(damaged))
        if not report.copies and not report.errors:
            raise OutcomeUnknown(
                Text("nothing to verify: there are no tables or no backups", "没有可比对的表或备份"),
                code="rehearsal-nothing-compared",
                where=service.name,
            )
    monitors = (host.name for host in service.inventory.registry.of_kind("monitoring"))
    publish_metrics(service.home, service.hosts, monitors, service.note)
    return report


def _rehearse_databases(service: RestoreService, report: RestoreReport) -> None:
    if (primary := service.find_primary()) is None:
        raise build_no_primary_error(service)
    stanza = service.fleet.get_host(primary).backup.stanza
    backups = {host: own for host, own in service.list_backups().items() if stanza in service.stanzas[host]}
    if marks := _checksum_databases(service, primary, report):
        head = flush_wal(service, primary)
        for host, repository_backups in backups.items():
            try:
                _verify_repository(service, host, repository_backups, marks, head, report)
            except (OutsideFailed, InputInvalid) as error:
                report.record_error(error)


def _verify_files(service: RestoreService, report: RestoreReport) -> None:
    """Test, at every site, the history of the applications that use this service or that have no database at all."""
    tool, registry = FileTool(service), service.inventory.registry
    for account in list_service_accounts(service.cloud, service.name):
        if not list_history_limits(service.cloud, account.store)[account.name].gb:
            continue
        hosts = (
            host for host in registry.of_service(account.store) if service.repository in {"", host.name, host.site}
        )
        for host in {host.site: host.name for host in hosts}.values():
            try:
                report.record_files(account, datetime.now(UTC), tool.run_on(host, account, "rehearse"))
            except GovcloudError as error:
                report.record_error(error)


def _checksum_databases(service: RestoreService, primary: str, report: RestoreReport) -> list[DatabaseChecksums]:
    """Compute the table checksums of each non-empty database. A failure is recorded, and the others continue."""
    marks = []
    for database in service.run_tool(primary, "tables", "databases"):
        try:
            marked, tables = compute_checksums(service, primary, "", "mark", database)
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
            restored = {mark.database: {}, **collect_table_stats(service, host, scratch.socket, mark.database, "")}
            report.copies.append(
                copy := build_copy_result(scratch, mark.at, began, restored, {mark.database: mark.tables})
            )
            if mark.database not in compared:  # the dump is the same at every repository
                try:
                    copy.loaded = _rehearse_load(service, scratch, mark.database, restored)
                except OutsideFailed as error:
                    report.record_error(error)


def _rehearse_load(service: RestoreService, scratch: ScratchCopy, database: str, restored: DatabaseStats) -> str:
    """Load a dump into a temporary database on the primary, as --put-back would. Return "database" or "sample".

    The load runs the database's own functions as a superuser, so it must not happen on the shared repository host.
    """
    if (primary := service.find_primary()) is None:
        raise build_no_primary_error(service)
    service.note(Text(f"{primary}: trial load of {database}", f"{primary}：正在试载入 {database}"))
    change, source = plan_rehearsal_load(database, restored[database]), (scratch.socket, database)
    request = asdict(change) | describe_database(service, scratch, database)
    dump = service.build_tool_command(scratch.host, "scratch", "dump", *source, change.action)
    transfer_dump(dump, service.build_tool_command(primary, "load", "load"), request, service.note)
    return change.action.removeprefix("rehearse-")
