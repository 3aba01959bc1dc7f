"""Runs each of a database's `sql_files` once. A vendor's script drops its tables first, so a second run loses data."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress
from hashlib import sha256
from json import detect_encoding
from math import ceil
from pathlib import Path, PurePosixPath

from playbooks.host.applications.databases import DatabaseRecords
from playbooks.host.applications.records import DatabaseUnavailable, ScriptFailed, Snapshot
from playbooks.host.applications.reporting import InstallFailed, redact_secrets, report_progress
from playbooks.host.applications.settings import HostPaths, Need, Settings

FIRST_VISIT, DONE = "sql-files", "sql-file/"
"""The record of the files that were first listed for a database with tables, and the prefix of the record of each file
that has run."""
MAX_BYTES = 64 << 20
SQL_TIMEOUT_S = 600
"""For all files together. Another host may take over soon after it."""


def run_sql_files(store: DatabaseRecords, settings: Settings, need: Need, paths: HostPaths) -> None:
    """Run the files that the database has no record of. Only one host may do so at a time. Raises InstallFailed."""
    deadline = time.monotonic() + SQL_TIMEOUT_S
    try:
        scripts = {path: _read_script(paths.locate(path)) for path in _list_pending(store, need, paths)}
    except DatabaseUnavailable as error:
        raise InstallFailed("needs", f"The database {need.name} is down: {error}") from error
    for path, script in scripts.items():
        report_progress(f"running {path} in {need.name}")
        try:
            store.run_script(script, _name_record(path), max(1, ceil(deadline - time.monotonic())))
        except ScriptFailed as error:
            place = f"{path}, line {error.line}" if error.line else path
            cause = str(error) if time.monotonic() < deadline else f"the files took more than {SQL_TIMEOUT_S} s."
            raise InstallFailed("sql", f"{place}: {_hide_secrets(cause, settings)}") from None
        with suppress(DatabaseUnavailable):  # the file has run, and this only helps to recognise it later
            store.swap(store.read(), _name_record(path), {"path": path, "sha256": _hash(script)})


def _name_record(path: str) -> str:
    return DONE + PurePosixPath(path).name


def _hash(script: str) -> str:
    return sha256(script.encode()).hexdigest()


def _require_declared(need: Need, files: Sequence[str]) -> None:
    """Only the department knows which files its tables have seen. Running one again is as harmful as skipping it."""
    if undeclared := [path for path in files if path not in need.sql_files_applied]:
        raise InstallFailed(
            "sql",
            f"No SQL file was run, because {need.name} has tables but no record of {', '.join(undeclared)}. Say for "
            f"each file whether it is already applied (true) or must run (false), in the need {need.key}: "
            f"sql_files_applied: {{{undeclared[0]}: true}}.",
        )


def _require_same_files(snapshot: Snapshot, need: Need, paths: HostPaths) -> None:
    """A file is known by its name, so that it can move. Another file of that name must not pass for it."""
    for path in need.sql_files:
        ran = snapshot.find(_name_record(path)).value
        is_moved = ran.get("path", path) != path and not need.sql_files_applied.get(path)
        if is_moved and ran["sha256"] != _hash(_read_script(paths.locate(path))):
            raise InstallFailed(
                "sql",
                f"No SQL file was run, because {path} differs from {ran['path']}, which has run under the same name. "
                f"Rename it if it must run, or else set sql_files_applied: {{{path}: true}} in the need {need.key}.",
            )


def _list_pending(store: DatabaseRecords, need: Need, paths: HostPaths) -> list[str]:
    files = {PurePosixPath(path).name: path for path in need.sql_files}
    while FIRST_VISIT not in (snapshot := store.read()).records:
        # Tables without a record come from a loaded dump, or from before the files were listed.
        if has_tables := store.has_tables():
            _require_declared(need, need.sql_files)
        store.swap(snapshot, FIRST_VISIT, {"skipped": list(files) if has_tables else []})
    _require_same_files(snapshot, need, paths)
    known = {name.removeprefix(DONE) for name in snapshot.records if name.startswith(DONE)}
    unrecorded = [name for name in snapshot.find(FIRST_VISIT).value["skipped"] if name not in known]
    _require_declared(need, [files[name] for name in unrecorded if name in files])  # version 1 did not ask
    known.update(name for name in unrecorded if name not in files or need.sql_files_applied[files[name]])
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
        text = content.decode(detect_encoding(content))
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise InstallFailed("sql", f"{path}, line {line}: this is not UTF-8. Convert the file with iconv.") from None
    if "\0" in text:  # libpq would ignore the rest of the file
        raise InstallFailed("sql", f"{path} is not a text file. Load a dump with `govcloud app load`.")
    return text


def _hide_secrets(message: str, settings: Settings) -> str:
    """A server cuts the SQL that it quotes, so the beginning of a secret must be hidden too."""
    beginnings = (secret[:end] for secret in settings.secrets.values() for end in range(6, 200))
    return redact_secrets(message, {*settings.secrets.values(), *beginnings})
