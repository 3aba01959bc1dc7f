"""Loads a dump into an application's database, after trying it apart from the live data."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack
from itertools import chain
from pathlib import Path

from govcloud.errors import InputInvalid
from govcloud.text import Text
from health.status.unfinished_restores import RestoreMarker
from operations.restore.approval import require_second_person
from operations.restore.dump_files import DumpFile, DumpOptions, decode_head, find_size_limit
from operations.restore.engines import DUMP_LOADERS, DUMP_SIGNATURES
from operations.restore.plan_file import record_plan
from operations.restore.report import RestoreReport, record_restore_run
from operations.restore.service import RestoreService, build_choice_error
from topology.derived.applications import ResolvedNeed, find_application, list_applications


def find_dump_target(service: RestoreService, key: str, source: Path) -> ResolvedNeed | None:
    """Return the application's database of this name, or None if files are to be loaded. Raises WrongUsage."""
    application = find_application(service.cloud, service.name)
    databases = {one.key: one for one in application.list_needs("database")} if application else {}
    if key in databases or source.is_dir():
        return databases.get(key)
    if application is None:
        raise build_choice_error(
            "APP", [one.current_name for one in list_applications(service.cloud) if one.list_needs("database")]
        )
    if databases and not any(one.key == key for one in application.list_needs("folder", "bucket")):
        raise build_choice_error("NEED", list(databases))
    return None


def load_dump(
    application: RestoreService,
    need: ResolvedNeed,
    source: Path,
    approval: Path | None,
    review: Callable[[Mapping[str, list[str]], RestoreReport], None],
    source_roles: Sequence[str] = (),
) -> RestoreReport:
    """Replace a database with a dump. `review` gets the findings before anything is changed, and raises to cancel.

    A second person must approve if the database already has tables.
    """
    service = application.select_database(str(need.service))
    options = DumpOptions(source_roles, need.spec.time_zone or "")
    with record_restore_run(service, "restore") as report, ExitStack() as stack:
        compared, findings = DUMP_LOADERS[service.kind].compare_dump(
            service, need.storage_name, _open_dump(service, need, source), report, stack, options
        )
        record_plan(service, report, compared.digest, Text("load a dump file", "载入转储文件"))
        review(findings, report)
        if report.needs_second_person:
            require_second_person(service, report, approval, "", report.read_used_approvals())
        with mark_load(application, need.key, source, *(f"--source-role={role}" for role in source_roles)):
            compared.put_back()
    return report


def mark_load(application: RestoreService, need: str, source: Path, *options: str) -> AbstractContextManager[None]:
    """Record a load as unfinished during a block. A dump is loaded whole or not at all, but files can fail partway."""
    marker = RestoreMarker(application.deployed.home, application.name, "load", need)
    arguments = [application.name, need, "--from", str(source.absolute()), *options]
    return marker.hold("app load", arguments, lambda error: error.code == "files-load-failed")


def _open_dump(service: RestoreService, need: ResolvedNeed, source: Path) -> Iterator[bytes]:
    """Return the bytes of a dump, unless it is another engine's. Raises InputInvalid, and so may the iterator."""
    chunks = DumpFile(source, find_size_limit(service, need.storage_name), service.note).read_chunks()
    first = next(chunks)
    before_values = re.split(r"(?i)\bVALUES\b", decode_head(first))[0]
    signatures = "|".join(f"(?P<{kind}>{pattern})" for kind, pattern in DUMP_SIGNATURES.items())
    if (found := re.search(signatures, before_values, re.MULTILINE)) and (kind := found.lastgroup) != service.kind:
        raise InputInvalid(
            Text(
                f"this is a {kind} dump, but {need.key} is a {service.kind} database",
                f"这是 {kind} 的转储文件，而 {need.key} 是 {service.kind} 数据库",
            ),
            code="dump-invalid",
            where=str(source),
            fix=Text(
                f"load it into a need whose `database` is a {kind} service",
                f"请将其载入 `database` 为 {kind} 服务的需求",
            ),
        )
    return chain([first], chunks)
