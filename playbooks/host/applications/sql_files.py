"""Runs each of a database's `sql_files` once. A vendor's script drops its tables first, so a second run loses data."""

from __future__ import annotations

import codecs
import time
from math import ceil
from pathlib import Path, PurePosixPath

from playbooks.host.applications.databases import DatabaseRecords
from playbooks.host.applications.records import DatabaseUnavailable, ScriptFailed
from playbooks.host.applications.reporting import InstallFailed, redact_secrets, report_progress
from playbooks.host.applications.settings import HostPaths, Need, Settings

FIRST_VISIT, DONE = "sql-files", "sql-file/"
"""The record of the files that were skipped, and the prefix of the record of each file that has run."""
MAX_BYTES = 64 << 20
SQL_TIMEOUT_S = 600
"""For all files together. Another host may take over soon after it."""


def run_sql_files(store: DatabaseRecords, settings: Settings, need: Need, paths: HostPaths) -> None:
    """Run the files that the database has no record of. Only one host may do so at a time. Raises InstallFailed."""
    deadline = time.monotonic() + SQL_TIMEOUT_S
    try:
        scripts = {path: _read_script(paths.locate(path)) for path in _list_pending(store, need)}
    except DatabaseUnavailable as error:
        raise InstallFailed("needs", f"The database {need.name} is down: {error}") from error
    for path, script in scripts.items():
        report_progress(f"running {path} in {need.name}")
        try:
            store.run_script(script, DONE + PurePosixPath(path).name, max(1, ceil(deadline - time.monotonic())))
        except ScriptFailed as error:
            place = f"{path}, line {error.line}" if error.line else path
            cause = str(error) if time.monotonic() < deadline else f"the files took more than {SQL_TIMEOUT_S} s."
            raise InstallFailed("sql", f"{place}: {_hide_secrets(cause, settings)}") from None


def _list_pending(store: DatabaseRecords, need: Need) -> list[str]:
    files = {PurePosixPath(path).name: path for path in need.sql_files}
    while FIRST_VISIT not in (snapshot := store.read()).records:
        # Tables without a record come from a loaded dump, or from before the files were listed.
        if skipped := list(files) if store.has_tables() else []:
            report_progress(f"skipping {', '.join(skipped)}, because {need.name} already has tables")
        store.swap(snapshot, FIRST_VISIT, {"skipped": skipped})
    known = {name.removeprefix(DONE) for name in snapshot.records if name.startswith(DONE)}
    known.update(snapshot.find(FIRST_VISIT).value["skipped"])
    pending, removed = [path for name, path in files.items() if name not in known], sorted(known - set(files))
    if pending and removed:
        raise InstallFailed(
            "sql",
            f"{pending[0]} was not run, because it may be a new name of {removed[0]}, which is no longer in sql_files. "
            f"Keep {removed[0]} in that list, and add only files that must run on the existing data.",
        )
    return pending


def _read_script(path: Path) -> str:
    if not path.is_file():
        raise InstallFailed("sql", f"{path} does not exist. A program file, an artifact or a package must provide it.")
    if path.stat().st_size > MAX_BYTES:
        raise InstallFailed("sql", f"{path} has more than {MAX_BYTES >> 20} MiB. Load it with `govcloud app load`.")
    content = path.read_bytes()
    try:
        text = content.decode("utf-16" if content[:2] in {codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE} else "utf-8-sig")
    except UnicodeDecodeError as error:
        line = content.count(b"\n", 0, error.start) + 1
        raise InstallFailed("sql", f"{path}, line {line}: this is not UTF-8. Convert the file with iconv.") from None
    if "\0" in text:  # libpq would ignore the rest of the file
        raise InstallFailed("sql", f"{path} is not a text file. Load a dump with `govcloud app load`.")
    return text


def _hide_secrets(message: str, settings: Settings) -> str:
    """A server cuts the SQL that it quotes, so the beginning of a secret must be hidden too."""
    beginnings = (secret[:end] for secret in settings.secrets.values() for end in range(6, 200))
    return redact_secrets(message, {*settings.secrets.values(), *beginnings})
