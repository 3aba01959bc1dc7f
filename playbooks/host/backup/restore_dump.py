"""Dumps a temporary restored copy of a database as SQL, which the primary then loads."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Sequence
from threading import Event, Lock, Thread

from playbooks.host.backup.restore_load import EMPTY_SEARCH_PATH
from playbooks.host.backup.restore_objects import (
    ALL_OBJECTS,
    COPY_SCRIPT,
    REQUIRE_OBJECT,
    select_objects,
    select_references,
)
from playbooks.host.backup.restore_process import run, start
from playbooks.host.backup.restore_rules import build_text_array
from playbooks.host.backup.restore_tables import RELATIONS, SESSION, TABLES, Server, literal
from playbooks.host.calls import Failed
from playbooks.host.paths import PROGRAMS

SAMPLE_ROWS, MIN_SAMPLE_PAGES = 100, 3
HEARTBEAT_SECONDS = 10
# Generated columns are computed by the load. A sample cannot satisfy foreign keys, so tables that have one are emptied
# before the keys are added. An extension fills its own tables.
SAMPLED_TABLES = f"""
SELECT coalesce(json_agg(json_build_array(name, columns, pg_relation_size(name) / current_setting('block_size')::int,
    EXISTS (SELECT FROM pg_constraint WHERE conrelid = name::regclass AND contype = 'f'))), '[]')
FROM json_each(({TABLES})) AS tables (name, own), LATERAL (
    SELECT string_agg(quote_ident(attname), ', ') AS columns FROM pg_attribute
    WHERE attrelid = name::regclass AND attnum > 0 AND NOT attisdropped AND attgenerated = '') AS listed
WHERE own ->> 'partitioned' = 'false' AND columns IS NOT NULL AND NOT EXISTS (
    SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = name::regclass AND deptype = 'e')
"""


def list_dump_options(server: Server, database: str, *, with_sequences: bool = True) -> tuple[str, list[str]]:
    """Return the encoding in which to dump a database's rows, and the options that pg_dump needs for them.

    A UTF8 database is dumped as SQL_ASCII, which means no validation: invalid bytes that an earlier load has left must
    not prevent a restore. A restored copy has no position for unlogged sequences, and pg_dump may fail to read them.
    """
    omitted = "relpersistence = 'u'" if with_sequences else "relpersistence <> 't'"
    query = f"SHOW server_encoding; SELECT oid::regclass FROM pg_class WHERE relkind = 'S' AND {omitted}"
    stored, *sequences = server.ask(query, database).splitlines()
    encoding = "SQL_ASCII" if stored == "UTF8" else "UTF8"
    return encoding, ["--no-blobs", f"--encoding={encoding}", *(f"--exclude-table-data={name}" for name in sequences)]


def dump(socket: str, database: str, action: str, *tables: str) -> None:
    """Dump a restored database, some tables, its large objects or sample rows as SQL to standard output.

    Of tables, only the rows are dumped. A sample takes, in place of tables, the share of the rows that it should have.
    The action `keep-rows` reads the live database.
    """
    server = Server(socket)
    pg_dump = [str(PROGRAMS / "pg_dump"), *server.address(database), "--no-subscriptions", "--encoding=UTF8"]
    if action == "rehearse-sample":
        _dump_sample(server, database, pg_dump, float(tables[0]) if tables else 0)
        return
    reader = server.build_reader(database, is_copy=action != "keep-rows")
    references = [] if tables else [ALL_OBJECTS]
    chosen = f"{RELATIONS} AND c.oid = ANY ({build_text_array(tables)}::regclass[])"
    for table, own in json.loads(server.ask(chosen, database)).items() if tables else ():
        queries = select_references(table, own["references"] or ())
        references += (reader.confine_query(table, query, "oid") for query in queries)
    if action != "objects":
        _, options = list_dump_options(server, database, with_sequences=action not in {"replace-rows", "keep-rows"})
        options += ["--data-only", *(f"--table={table}" for table in tables)] if tables else []
        _forward_output([*pg_dump, *options])
    if references:
        _dump_objects(server, database, reader.preamble, references)


def _dump_objects(server: Server, database: str, preamble: str, references: Sequence[str]) -> None:
    """Dump PostgreSQL's large objects to standard output.

    Finding them scans whole tables, so empty lines are written meanwhile to show the loader that the dump is alive.
    """
    ended, writing = Event(), Lock()

    def write(text: str) -> None:
        with writing:
            print(text, end="", flush=True)

    def send_heartbeats() -> None:
        while not ended.wait(HEARTBEAT_SECONDS):
            write("\n")

    write(f"SET client_encoding = UTF8; {REQUIRE_OBJECT}")
    Thread(target=send_heartbeats, daemon=True).start()
    script = SESSION + preamble + COPY_SCRIPT.format(select_objects(references))
    with start([*server.psql(database), "-v", "FETCH_COUNT=100"]) as psql:
        assert psql.stdin and psql.stdout and psql.stderr  # noqa: PT018 - narrows their types
        with psql.stdin:
            psql.stdin.write(script)
        for line in psql.stdout:
            write(line)
        ended.set()
        if psql.wait():
            raise Failed(psql.stderr.read().strip()[-2000:])


def _dump_sample(server: Server, database: str, pg_dump: Sequence[str], share: float) -> None:
    _forward_output([*pg_dump, "--schema-only", "--section=pre-data"])
    reader, script, emptying = server.build_reader(database, is_copy=True), "", ""
    for name, columns, pages, has_foreign_key in json.loads(server.ask(SAMPLED_TABLES, database)):
        clause = f"TABLESAMPLE SYSTEM ({100 * share})" if pages * share >= MIN_SAMPLE_PAGES else f"LIMIT {SAMPLE_ROWS}"
        copy = reader.build_copy(name, columns, clause)
        script += f"SELECT {literal(f'COPY {name} ({columns}) FROM stdin;')}; {copy}; SELECT '\\.';\n"
        emptying += f"TRUNCATE ONLY {name};\n" if has_foreign_key else ""
    _forward_output(server.psql(database), SESSION + reader.preamble + script)
    rest = run([*pg_dump, "--schema-only", "--section=post-data"])
    rest = re.sub(r"(?m)^(?=-- Name: .*; Type: FK CONSTRAINT;)", lambda _: emptying, rest, count=1)
    sys.stdout.buffer.write(rest.encode().replace(EMPTY_SEARCH_PATH, b"\n", 1))


def _forward_output(argv: Sequence[str], script: str = "") -> None:
    """Run a program whose output goes to this script's standard output, and from there to the primary.

    The program has no timeout, because it must wait while the loader builds an index. It ends when the loader does.
    """
    with start(argv, stdout=None) as process:
        _, errors = process.communicate(script)
    if process.returncode:
        raise Failed(errors.strip()[-2000:])
