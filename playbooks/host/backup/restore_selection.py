"""Chooses the databases that a restore of one database leaves out, and detects when it needed one of them.

pgBackRest fills the files of an omitted database with zeros. The WAL may then rename or copy it to the requested name,
so each one gets a marker file, which PostgreSQL copies along with the rest of the database's directory.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from playbooks.host.backup.restore_process import start
from playbooks.host.backup.restore_tables import Server, literal
from playbooks.host.paths import PROGRAMS

MARKER = "govcloud_omitted"
SYSTEM_DATABASES = ("postgres", "template0", "template1")
FIRST_USER_OID = 16384
DATABASE_ENTRY = re.compile(r'^(.*)=\{"db-id":(\d+),', re.MULTILINE)
FILE_ENTRY = re.compile(r'^(?:pg_data/base|pg_tblspc/\d+/\w+)/(\d+)/[^=\n]+=.*"size":(\d+)', re.MULTILINE)
HALF_DROPPED = """
SELECT lsn, pg_walfile_name(lsn), pg_relation_filenode('pg_database') FROM pg_last_wal_replay_lsn() AS lsn
WHERE EXISTS (SELECT FROM pg_database WHERE datconnlimit = -2 AND {} IN ('', datname))
"""


def measure_other_databases(manifest: str, database: str) -> dict[str, int]:
    """Return the bytes, by OID, of the users' databases that had another name in a pgBackRest backup manifest."""
    sizes = Counter[str]()
    for oid, size in FILE_ENTRY.findall(manifest):
        sizes[oid] += int(size)
    return {
        oid: sizes[oid]
        for name, oid in DATABASE_ENTRY.findall(manifest)
        if name not in {database, *SYSTEM_DATABASES} and int(oid) >= FIRST_USER_OID and sizes[oid]
    }


def mark_omitted(data: Path, oids: Iterable[str]) -> None:
    for oid in oids:
        for directory in _list_directories(data, oid):
            (directory / MARKER).write_text(oid)


def find_omitted_sources(server: Server, data: Path, database: str) -> set[str]:
    """Return the OIDs of the omitted databases from which a database got its files during the replay."""
    oid = server.ask(f"SELECT oid FROM pg_database WHERE datname = {literal(database)}") or "0"
    return {marker.read_text() for directory in _list_directories(data, oid) for marker in directory.glob(MARKER)}


def find_replayed_drop(server: Server, data: Path, database: str) -> str:
    """Return the LSN at which a DROP DATABASE began after the last replayed commit, or an empty string.

    A replay continues until the first commit after its target time, and DROP DATABASE deletes before it commits.
    """
    if not (found := server.ask(HALF_DROPPED.format(literal(database)))):
        return ""
    end, segment, catalog = found.split("|")
    argv = [str(PROGRAMS / "pg_waldump"), "--rmgr=Heap", "--rmgr=Transaction", f"--end={end}"]
    with start([*argv, data / "pg_wal" / segment]) as waldump:
        uncommitted = waldump.communicate()[0].rpartition("desc: COMMIT")[2]
    record = re.search(rf"lsn: (\S+), .*desc: INPLACE .* rel 1664/0/{catalog} ", uncommitted)
    return record[1] if record and not waldump.returncode else ""


def _list_directories(data: Path, oid: str) -> list[Path]:
    return [*data.glob(f"base/{oid}"), *data.glob(f"pg_tblspc/*/*/{oid}")]
