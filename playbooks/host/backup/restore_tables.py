"""Describes and checksums the tables of a PostgreSQL server, live or restored, for `govcloud restore`."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import accumulate
from typing import Any

from playbooks.host.backup.restore_locks import lock_out_writers, retry_locking
from playbooks.host.backup.restore_objects import ALL_OBJECTS, CATALOG, REFERENCES, select_objects, select_references
from playbooks.host.backup.restore_process import (
    RESTORE_PROCESSES,
    measure_backends,
    run,
    run_while_progressing,
)
from playbooks.host.backup.restore_reader import TableReader, build_reader
from playbooks.host.backup.restore_reader import literal as literal  # noqa: PLC0414 - exported
from playbooks.host.backup.restore_types import (
    PostgresCall,
    TableStats,
    WalHead,
)
from playbooks.host.calls import Channel, Progress
from playbooks.host.paths import PROGRAMS
from playbooks.host.wal_names import parse_forks

LIVE = "/var/run/postgresql"
PSQL = (str(PROGRAMS / "psql"), "-qAtX", "-v", "ON_ERROR_STOP=1")
KEPT = "govcloud_kept"
STAGING = "govcloud_restoring"
SESSION = """
SET search_path = pg_catalog; SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0;
SET client_encoding = UTF8; SET standard_conforming_strings = on; SET client_min_messages = error; SET role = none;
SET default_transaction_read_only = off;
"""
DATABASES = """
SELECT coalesce(json_agg(datname ORDER BY datname), '[]') FROM pg_database
WHERE datallowconn AND NOT datistemplate AND datname !~ '^govcloud_(kept_|restoring$)'
"""
# The tables in which the agents of a managed application keep leases and job runs. They are never restored. The record
# of migrations describes the data, so it goes back in time with it.
IS_COORDINATION_TABLE = "(nspname = 'govcloud' AND relname <> 'migrations')"
BINARY_TYPES = "bool,int2,int4,int8,numeric,text,varchar,bpchar,bytea,date,time,timestamp,timestamptz,uuid,json,jsonb"
"""Types whose binary form, which is cheaper than text, is the same after any dump and load. A float's NaN is not."""
DEFAULT_COLLATION = 100
RELATIONS = f"""
SELECT coalesce(json_object_agg(c.oid::regclass, json_build_object(
    'partitioned', relkind = 'p',
    'bytes', pg_total_relation_size(c.oid),
    'row_bytes', pg_table_size(c.oid),
    'is_binary', getdatabaseencoding() = 'UTF8' AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid
        AND attnum > 0 AND NOT attisdropped AND atttypid <> ALL ('{{{BINARY_TYPES}}}'::regtype[])),
    'references', {REFERENCES},
    'columns', (SELECT json_agg(concat_ws(' ', quote_ident(attname), format_type(atttypid, atttypmod),
            nullif(nullif(attcollation, 0), {DEFAULT_COLLATION})::regcollation) ORDER BY attnum)
        FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)
) ORDER BY nspname, relname), '{{}}')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p', 'm') AND nspname !~ '^(pg_|information_schema$|govcloud_kept$)'
AND NOT {IS_COORDINATION_TABLE}
AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
"""
TABLES = f"{RELATIONS} AND (relkind = 'p' OR relkind = 'r' AND relpersistence = 'p')"
"""The tables whose rows are in a backup."""
OBJECT_BYTES = f"SELECT pg_total_relation_size('{CATALOG}') WHERE EXISTS ({ALL_OBJECTS})"
CHECKSUM = """
SELECT jsonb_build_object('rows', count(*) FILTER (WHERE is_row), 'object_bytes', sum(size), 'checksum', md5(concat(
    sum(('x' || left(hash, 16))::bit(64)::bigint), ' ', sum(('x' || right(hash, 16))::bit(64)::bigint))))
FROM ({}) AS hashes (hash, is_row, size)
"""
# Half of the processors stay free for the applications. Compiling the query costs more than it saves.
PARALLEL_SCAN = f"""SET max_parallel_workers_per_gather = {RESTORE_PROCESSES // 2};
SET min_parallel_table_scan_size = '128kB'; SET parallel_setup_cost = 200; SET jit = off"""
RUNNING_SCAN = """
SELECT substring(query FROM 'SELECT /[*] ([0-9]+ [0-9]+ [0-9]+) ') FROM pg_catalog.pg_stat_activity
WHERE application_name = 'govcloud-restore' ORDER BY 1 LIMIT 1
"""


def checksum_query(name: str, table: Mapping[str, Any]) -> str:
    """Return the query for a table's row count and checksum, which covers the large objects of its `references`."""
    if name == CATALOG:
        return CHECKSUM.format(f"SELECT hash, true, 0 FROM ({select_objects([ALL_OBJECTS])}) AS objects")
    row = "record_send(ROW(t.*))" if table.get("is_binary") else "ROW(t.*)::text"
    # The offset makes each row be hashed once. Without the quotes it is a cast, which rules out a parallel scan.
    hashes = f"(SELECT md5({row}), true, 0 FROM ONLY {name} AS t OFFSET '0')"
    if references := select_references(name, table.get("references") or ()):
        hashes += f" UNION ALL SELECT hash, false, size FROM ({select_objects(references)}) AS objects"
    return CHECKSUM.format(hashes)


def list_checksum_queries(tables: Mapping[str, Any]) -> list[str]:
    """Return each table's checksum query, with the bytes before it, its own and the total for `ScanMeter`."""
    sizes = [int(table.get("row_bytes") or table.get("bytes") or 0) for table in tables.values()]
    total = sum(sizes)
    return [
        f"SELECT /* {end - size} {size} {total} */ result FROM ({checksum_query(name, tables[name])}) AS own (result)"
        for name, size, end in zip(tables, sizes, accumulate(sizes), strict=True)
    ]


def select_family(oid: str) -> str:
    """Return the query for a table's OID, given in SQL, and those of all its partitions and inheritance children."""
    return (
        f"WITH RECURSIVE tree (id) AS (SELECT {oid}::oid"
        " UNION SELECT inhrelid FROM tree JOIN pg_inherits ON inhparent = id) SELECT id FROM tree WHERE id IS NOT NULL"
    )


def identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


@dataclass(frozen=True)
class Server:
    """A PostgreSQL server on this host, identified by the directory of its socket."""

    socket: str = LIVE

    def address(self, database: str) -> list[str]:
        """Return the command-line options that connect a PostgreSQL client program to `database`."""
        name = database.replace("\\", "\\\\").replace("'", "\\'")
        return ["-h", self.socket, "-d", f"dbname='{name}' application_name=govcloud-restore"]

    def psql(self, database: str) -> list[str]:
        return [*PSQL, *self.address(database)]

    def ask(self, text: str, database: str = "postgres") -> str:
        """Run the SQL in `text` with psql, and return its output."""
        return run_while_progressing(self.psql(database), self.measure_work, SESSION + text).strip()

    def measure_work(self) -> dict[str, int]:
        return measure_backends(self.psql("postgres"))

    def build_reader(self, database: str, *, is_copy: bool = False) -> TableReader:
        return build_reader(lambda sql: self.ask(sql, database), is_copy=is_copy)

    def databases(self) -> list[str]:
        return list(json.loads(self.ask(DATABASES)))

    def tables(
        self, database: str, table: str = "", *, mark: bool = False, snapshot: str = ""
    ) -> tuple[str, dict[str, Any]]:
        """Checksum a database's tables in one snapshot. Return the server's time and the results by table name.

        Each result has the table's columns, size, row count and checksum. `table` selects one table with its
        descendants; the default is all tables. `snapshot` names an exported snapshot to read instead of a new one.

        With `mark`, writes are blocked while the snapshot is taken. A point-in-time restore to the returned time must
        then have exactly these checksums.
        """
        found, reader = self.describe_tables(database, table), self.build_reader(database)
        queries = (
            reader.confine_query(name, query, "jsonb", reads_objects=bool(own["references"]))
            if name != CATALOG
            else query
            for (name, own), query in zip(found.items(), list_checksum_queries(found), strict=True)
        )
        script = [
            reader.preamble,
            PARALLEL_SCAN,
            "BEGIN ISOLATION LEVEL REPEATABLE READ",
            f"SET TRANSACTION SNAPSHOT {literal(snapshot)}" if snapshot else "",
            lock_out_writers(found) if mark and found else "SAVEPOINT held",
            "SELECT to_json(clock_timestamp()); ROLLBACK TO held",
            *queries,
        ]
        at, *sums = map(json.loads, self.ask(";\n".join(script), database).splitlines())
        return at, {name: found[name] | details for name, details in zip(found, sums, strict=True)}

    def describe_tables(self, database: str, table: str = "") -> dict[str, Any]:
        """Describe `table` and its descendants or, without one, all tables plus one entry for all large objects."""
        if table:
            oid = self.ask(f"SET search_path = public; SELECT pg_catalog.to_regclass({literal(table)})::oid", database)
            return dict(json.loads(self.ask(f"{TABLES} AND c.oid IN ({select_family(oid or '0')})", database)))
        found = {
            name: details | {"references": None} for name, details in json.loads(self.ask(TABLES, database)).items()
        }
        if size := self.ask(OBJECT_BYTES, database):
            found[CATALOG] = {"partitioned": False, "bytes": int(size), "references": None, "columns": []}
        return found


class ScanMeter:
    """Measures how far the checksum queries that run on a server have got."""

    def __init__(self, server: Server) -> None:
        self._server, self._position, self._read_before = server, "", 0

    def measure(self) -> Progress | None:
        if not (position := run(self._server.psql("postgres"), RUNNING_SCAN, 15).strip()):
            return None
        read = self._server.measure_work()["read"]
        if position != self._position:
            self._position, self._read_before = position, read
        before, size, total = map(int, position.split())
        return Progress("checksums", before + min(size, max(0, read - self._read_before)), total)


@dataclass(frozen=True)
class ChecksumTables(PostgresCall[TableStats]):
    """Describes and checksums the tables of a database. One that does not exist has none."""

    database: str
    socket: str = ""

    def run(self, channel: Channel, /) -> TableStats:
        server = Server(self.socket or LIVE)
        channel.watch(ScanMeter(server).measure)
        return server.tables(self.database)[1] if self.database in server.databases() else {}


@dataclass(frozen=True)
class MarkedTables:
    """The checksums that a point-in-time restore to the time `at` must have."""

    at: str
    tables: TableStats


@dataclass(frozen=True)
class MarkTables(PostgresCall[MarkedTables]):
    """Checksums a live database at one moment. It retries while long transactions hold conflicting locks."""

    database: str

    def run(self, channel: Channel, /) -> MarkedTables:
        server, database = Server(), self.database
        channel.watch(ScanMeter(server).measure)
        return MarkedTables(
            *retry_locking(lambda: server.tables(database, mark=True), lambda sql: server.ask(sql, database), database)
        )


@dataclass(frozen=True)
class FlushWal(PostgresCall[WalHead]):
    """Commits an empty transaction and switches WAL segments.

    Point-in-time recovery stops at its target time only if the archived WAL contains a later commit.
    """

    def run(self, _: Channel, /) -> WalHead:
        script = "SET synchronous_commit = local; SELECT txid_current(); SELECT pg_walfile_name(pg_switch_wal())"
        segment = Server().ask(script).splitlines()[1]
        history = Server().ask(f"SELECT pg_read_file('pg_wal/{segment[:8]}.history', 0, 10000000, true)")
        return WalHead(segment, parse_forks(history))


@dataclass(frozen=True)
class IsPrimary(PostgresCall[bool]):
    """Asks whether the live server accepts writes."""

    is_recovery = True

    def run(self, _: Channel, /) -> bool:
        return Server().ask("SELECT pg_is_in_recovery()") == "f"


@dataclass(frozen=True)
class ListDatabases(PostgresCall[list[str]]):
    """Lists the live databases, except those that a restore has kept."""

    def run(self, _: Channel, /) -> list[str]:
        return Server().databases()
