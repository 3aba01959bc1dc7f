"""Loads a mysqldump file into an application's MySQL database, after trying it in a temporary server."""

from __future__ import annotations

import gzip
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.text import Text
from operations.restore import mysql
from operations.restore.report import RestoreReport, record_restore_run
from operations.restore.run import require_second_person
from operations.restore.service import RestoreService
from topology.derived.applications import ResolvedNeed, find_application

CHUNK_BYTES = 1 << 20


def find_mysql_need(service: RestoreService, key: str) -> ResolvedNeed | None:
    application = find_application(service.cloud, service.name)
    needs = application.list_needs("database") if application else ()
    return next((one for one in needs if one.key == key and one.service in service.cloud.of_kind("mysql")), None)


def load_dump(
    application: RestoreService,
    need: ResolvedNeed,
    source: Path,
    approval: Path | None,
    review: Callable[[Mapping[str, list[str]], RestoreReport], None],
) -> RestoreReport:
    """Replace a database with a dump. `review` gets the findings before anything is changed, and raises to cancel.

    A second person must approve if the database already has tables.
    """
    service = application.select_database(str(need.service))
    with record_restore_run(service, "restore") as report, ExitStack() as stack:
        host = mysql.find_primary(service)
        service.note(Text(f"{host}: trying the dump in a temporary server", f"{host}：正在临时实例中试载入"))
        result = mysql.run_action(service, host, "inspect-dump", _read_chunks(source), database=need.storage_name)
        stack.callback(mysql.remove_scratch, service, host)
        compared = mysql.plan_replacement(service, host, result, datetime.fromtimestamp(0, UTC), report)
        report.plan_sha256 = compared.digest
        review(result["findings"], report)
        if any(change["second_person"] for change in report.changes):
            used = report.read_used_approvals()
            report.record_approval(require_second_person(service, str(compared.digest), approval, "", used))
        compared.put_back()
    return report


def _read_chunks(source: Path) -> Iterator[bytes]:
    try:
        with source.open("rb") as file:
            content = gzip.GzipFile(fileobj=file) if file.peek(2).startswith(b"\x1f\x8b") else file
            while chunk := content.read(CHUNK_BYTES):
                yield chunk
    except (OSError, EOFError, zlib.error) as error:
        reason = getattr(error, "strerror", None) or str(error)
        what = Text(f"the dump cannot be read: {reason}", f"无法读取转储文件：{reason}")
        fix = Text("name a complete .sql or .sql.gz file", "请指定完整的 .sql 或 .sql.gz 文件")
        raise InputInvalid(what, code="dump-invalid", where=str(source), fix=fix) from error
