"""Loads a dump into an application's database, after trying it in a temporary server."""

from __future__ import annotations

import gzip
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.text import Text
from operations.restore.approval import require_second_person
from operations.restore.engines import DUMP_LOADERS
from operations.restore.report import RestoreReport, record_restore_run
from operations.restore.service import RestoreService
from topology.derived.applications import ResolvedNeed, find_application

CHUNK_BYTES = 1 << 20


def find_dump_target(service: RestoreService, key: str) -> ResolvedNeed | None:
    """Return the application's need of this name if it is a database whose engine loads dumps."""
    application = find_application(service.cloud, service.name)
    needs = application.list_needs("database") if application else ()
    return next(
        (one for one in needs if one.key == key and service.cloud.services[str(one.service)].kind in DUMP_LOADERS), None
    )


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
        compared, findings = DUMP_LOADERS[service.kind].compare_dump(
            service, need.storage_name, _read_chunks(source), report, stack
        )
        report.plan_sha256 = compared.digest
        review(findings, report)
        if report.needs_second_person:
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
