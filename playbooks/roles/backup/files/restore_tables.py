#!/usr/bin/python3
"""Describes and checksums the tables of a PostgreSQL server, live or restored, for `govcloud restore`."""

from __future__ import annotations

import json
import os
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from restore_check import Failed, run

LIVE = "/var/run/postgresql"
KEPT = "govcloud_kept"
STAGING = "govcloud_restoring"
DAY = 86400
SESSION = """
SET search_path = pg_catalog; SET statement_timeout = 0; SET idle_in_transaction_session_timeout = 0;
SET client_encoding = UTF8; SET standard_conforming_strings = on; SET client_min_messages = error; SET role = none;
"""
DATABASES = """
SELECT coalesce(json_agg(datname ORDER BY datname), '[]') FROM pg_database
WHERE datallowconn AND NOT datistemplate AND datname !~ '^govcloud_(kept_|restoring$)'
"""
TABLES = """
SELECT coalesce(json_object_agg(c.oid::regclass, json_build_object(
    'partitioned', relkind = 'p',
    'bytes', pg_total_relation_size(c.oid),
    'columns', (SELECT json_agg(format('%I %s', attname, format_type(atttypid, atttypmod)) ORDER BY attnum)
                FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)
) ORDER BY nspname, relname), '{}')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p') AND relpersistence = 'p' AND nspname !~ '^(pg_|information_schema$|govcloud_kept$)'
AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
"""
CHECKSUM = """
SELECT jsonb_build_object('rows', count(*), 'checksum', md5(concat(
    sum(('x' || left(hash, 16))::bit(64)::bigint), ' ', sum(('x' || right(hash, 16))::bit(64)::bigint))))
FROM (SELECT md5(ROW(t.*)::text) AS hash FROM ONLY {} AS t OFFSET 0) AS hashes
"""


def literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


@dataclass(frozen=True)
class Server:
    """A server on this host, by the folder of its socket."""

    socket: str = LIVE

    def address(self, database: str) -> list[str]:
        name = database.replace("\\", "\\\\").replace("'", "\\'")
        return ["-h", self.socket, "-d", f"dbname='{name}' application_name=govcloud-restore"]

    def psql(self, database: str) -> list[str]:
        return ["psql", "-qAtX", "-v", "ON_ERROR_STOP=1", *self.address(database)]

    def ask(self, text: str, database: str = "postgres") -> str:
        return run([*self.psql(database)], SESSION + text, DAY).strip()

    def databases(self) -> list[str]:
        return list(json.loads(self.ask(DATABASES)))

    def tables(
        self, database: str, table: str = "", *, mark: bool = False, snapshot: str = ""
    ) -> tuple[str, dict[str, Any]]:
        """Return the time and, from one snapshot, all tables or one with its partitions.

        With `mark`, writers wait while the snapshot is taken, so that it is exactly the state at that time.
        """
        query = TABLES
        if table:
            oid = self.ask(f"SET search_path = public; SELECT to_regclass({literal(table)})::oid", database) or "0"
            query += f"AND (c.oid = {oid} OR c.oid IN (SELECT relid FROM pg_partition_tree({oid})))"
        found = json.loads(self.ask(query, database))
        script = [
            "BEGIN ISOLATION LEVEL REPEATABLE READ",
            f"SET TRANSACTION SNAPSHOT {literal(snapshot)}" if snapshot else "",
            "SAVEPOINT held; SET LOCAL lock_timeout = '500ms'",
            f"LOCK TABLE {', '.join(found)} IN SHARE MODE" if mark and found else "",
            "SELECT to_json(clock_timestamp()); ROLLBACK TO held",
            *map(CHECKSUM.format, found),
        ]
        at, *sums = map(json.loads, self.ask(";\n".join(script), database).splitlines())
        return at, {name: found[name] | own for name, own in zip(found, sums, strict=True)}


def survey(socket: str, database: str, table: str) -> dict[str, Any]:
    """Return the tables by database; an empty name selects all."""
    server = Server(socket or LIVE)
    return {name: server.tables(name, table)[1] for name in server.databases() if database in {"", name}}


def mark(database: str) -> tuple[str, dict[str, Any]]:
    """Return a time and the tables at exactly that time; a long transaction is outwaited without holding up others."""
    for _ in range(20):
        try:
            return Server().tables(database, mark=True)
        except Failed as failed:
            if "lock timeout" not in str(failed):
                raise
            time.sleep(3)
    raise Failed(f"a transaction has been writing to {database} for over a minute")


def flush() -> dict[str, Any]:
    """Have the WAL archived up to now. Recovery only stops at a time if it sees a later commit, so make one."""
    script = "SET synchronous_commit = local; SELECT txid_current(); SELECT pg_walfile_name(pg_switch_wal())"
    _, segment = Server().ask(script).splitlines()
    history = Server().ask(f"SELECT pg_read_file('pg_wal/{segment[:8]}.history', 0, 10000000, true)")
    return {"segment": segment, "forks": forks_of(history)}


def forks_of(history: str) -> dict[str, str]:
    """Return where each timeline of a history file ended."""
    return dict(line.split()[:2] for line in history.splitlines() if line[:1].isdigit())


def is_primary() -> bool:
    return Server().ask("SELECT pg_is_in_recovery()") == "f"


def answer(*verbs: Callable[..., Any]) -> int:
    """Call the function that the command line names and print its result as JSON."""
    os.chdir("/")
    try:
        print(json.dumps({verb.__name__: verb for verb in verbs}[sys.argv[1]](*sys.argv[2:])))
    except (Failed, OSError) as failed:
        print(failed, file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(answer(survey, mark, flush, is_primary, Server().databases))
