"""The restore test: it proves that a service's databases, and the files of their applications, can be restored.

For PostgreSQL, it has three parts:

1. It takes a snapshot of each database, restores to that moment from each repository, and compares all checksums.
2. It loads each database into a temporary one on the primary. Above 128 MiB, it loads only the schema and 100 rows per
   table, and then a random sample of about 128 MiB, from which it estimates the time of the whole load.
3. At each site, it restores a test file and verifies a sample of the live files and of their old versions. This covers
   the applications that use this database service or have no database.
"""

from datetime import UTC, datetime

from dr_drills.drills.publish import publish_metrics
from govcloud.errors import AnswerNo, GovcloudError, OutcomeUnknown
from govcloud.text import Text
from operations.restore.engines import RESTORE_ENGINES
from operations.restore.files import FileTool, list_service_accounts
from operations.restore.lock import stop_for_real_restore
from operations.restore.report import RestoreReport, record_restore_run
from operations.restore.service import RestoreService
from playbooks.host.object_store.restore_calls import (
    RehearseFiles,
)
from topology.derived.history import list_history_limits


def rehearse_restore(service: RestoreService) -> RestoreReport:
    """Checksum each database now, restore it to that moment from every repository, and verify the checksums."""
    with record_restore_run(service, "rehearsal") as report, stop_for_real_restore(service.deployed.home, service.name):
        RESTORE_ENGINES[service.kind].rehearse_databases(service, report)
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
    monitors = (host.name for host in service.deployed.registry.of_kind("monitoring"))
    publish_metrics(service.deployed.home, service.hosts, monitors, service.note)
    return report


def _verify_files(service: RestoreService, report: RestoreReport) -> None:
    """Test, at every site, the history of the applications that use this service or that have no database at all."""
    tool, registry = FileTool(service), service.deployed.registry
    for account in list_service_accounts(service.cloud, service.name):
        if not list_history_limits(service.cloud, account.store)[account.name].gb:
            continue
        hosts = (
            host for host in registry.of_service(account.store) if service.repository in {"", host.name, host.site}
        )
        for host in {host.site: host.name for host in hosts}.values():
            try:
                now, result = datetime.now(UTC), tool.run_on(host, account, RehearseFiles(account.name))
                report.record_files(account, host, now, result)
            except GovcloudError as error:
                report.record_error(error)
