"""Point-in-time restore into a temporary instance, whose data is compared with the live data and can replace it.

This module begins the journal, and asks the service's engine for a comparison. For PostgreSQL, the steps are:

1. postgresql.py has a repository host restore the backup into a temporary server
   (playbooks/host/backup/restore_scratch.py).
2. That host and the primary survey their data, and postgresql_plan.py derives the changes.
3. approval.py checks a second person's signature if live data would be overwritten.
4. postgresql_transfer.py has the primary fetch, load and verify the dump. The call pauses before it commits, so an
   earlier failure changes nothing.
"""

from collections.abc import Callable
from contextlib import ExitStack

from govcloud.text import Text
from health.status.unfinished_restores import RestoreMarker
from operations.restore.approval import announce_plan, approve_changes
from operations.restore.engines import RESTORE_ENGINES
from operations.restore.plan_file import record_plan
from operations.restore.report import RestoreReport, record_restore_run
from operations.restore.request import RestoreRequest
from operations.restore.service import RestoreService


def run_restore(
    service: RestoreService, request: RestoreRequest, show: Callable[[RestoreReport], None], confirm: Callable[[], None]
) -> RestoreReport:
    """Restore into a temporary instance and compare it with the live data. With --put-back, replace the live data.

    `show` is called with the comparison and the planned changes; `confirm` must raise to cancel them.
    """
    with record_restore_run(service, "restore") as report, ExitStack() as stack:
        try:
            names = [request.database] if request.database else []
            compared = RESTORE_ENGINES[service.kind].compare_databases(service, names, request, report, stack)
            purpose = Text(f"restore data of the service {service.name}", f"恢复服务 {service.name} 的数据")
            record_plan(service, report, compared.digest, purpose, request.at)
        finally:
            show(report)
        marker = RestoreMarker(service.deployed.home, service.name, request.database, request.table)
        if request.put_back and report.changes:
            approve_changes(service, request, report)
            confirm()
            options = ["--service", service.name, *request.list_put_back_options()]
            with marker.hold("restore", options, lambda _: report.is_partly_applied):
                compared.put_back()
        elif request.put_back:
            marker.clear()
        else:
            announce_plan(service, report)
    return report
