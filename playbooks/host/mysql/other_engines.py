"""Adds the tables of engines other than InnoDB to a copy of the data, in which MySQL leaves them empty.

The server no longer creates such tables, but may have older ones. Group Replication refuses writes to them, so their
files change only with their definition.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from playbooks.host.mysql.server import Server, quote
from playbooks.host.mysql.settings import DATA, ToolFailed, read_record, write_record

SAVED, UNSAVED, DISABLED = "#other-engines", "#unsaved-tables.json", "#disabled-engines.json"
SUFFIXES = {".MYD", ".MYI", ".CSV", ".CSM", ".ARZ"}
READ_OTHER_ENGINES = """SELECT table_schema, table_name, engine FROM information_schema.tables
    WHERE engine <> 'InnoDB' AND table_schema NOT IN ('mysql', 'performance_schema')"""


def _read_file_times() -> dict[Path, int]:
    files = (path for path in DATA.glob("*/*") if path.suffix in SUFFIXES and path.parent.name != "mysql")
    return {path.relative_to(DATA): path.stat().st_mtime_ns for path in files}


@contextmanager
def copy_other_engines(server: Server, copy: Path) -> Iterator[None]:
    """Add the tables' files to the copy that the block makes, and the names of the tables whose rows have no file."""
    unsaved = [
        (database, table)
        for database, table, engine in server.run(READ_OTHER_ENGINES)
        if engine in {"MEMORY", "MRG_MYISAM"} and server.run(f"TABLE {quote(database, table)} LIMIT 1")
    ]
    files = _read_file_times()
    yield
    for path in files:
        (copy / SAVED / path.parent).mkdir(parents=True, exist_ok=True)
        shutil.copyfile(DATA / path, copy / SAVED / path)
    if files != _read_file_times():
        raise ToolFailed("engine", "a table that is not InnoDB was altered during the copy")
    write_record(copy / UNSAVED, unsaved)
    write_record(copy / DISABLED, server.read_value("SELECT @@disabled_storage_engines"))


def build_engine_option(data: Path) -> str:
    """Return the copied server's setting. Its logs name the engine that was asked for, not the InnoDB that it used."""
    return f"--disabled-storage-engines={read_record(data / DISABLED, '')}"


def restore_other_engines(server: Server, data: Path) -> None:
    """Return the files to a server that has just started on a copy, and has emptied their tables in doing so."""
    server.run("FLUSH LOCAL TABLES")
    for path in (data / SAVED).glob("*/*"):
        path.replace(data / path.relative_to(data / SAVED))
    if not (data / UNSAVED).exists():  # the copy of an earlier release has no such files
        write_record(data / UNSAVED, [row[:2] for row in server.run(READ_OTHER_ENGINES)])


def list_unsaved_tables(data: Path, database: str) -> set[str]:
    """Return the tables whose rows a restored copy lacks, even if its logs have since made them InnoDB."""
    return {table for name, table in read_record(data / UNSAVED, []) if name == database}
