"""Loads a restored table or database into the primary. The load is atomic and verified; replaced data is kept."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from itertools import chain
from pathlib import Path

from playbooks.host.backup.restore_access import DatabaseAccess, find_loading_owner, open_access
from playbooks.host.backup.restore_leases import freeze_leases
from playbooks.host.backup.restore_process import LOAD_SETTINGS, SET_TEXT_FORM, format_options, kill_on_stall
from playbooks.host.backup.restore_rules import RESUME_RULES, build_suspension, build_text_array
from playbooks.host.backup.restore_sequences import build_advance, build_advance_past_rows, read_last_values
from playbooks.host.backup.restore_session import open_session
from playbooks.host.backup.restore_tables import (
    KEPT,
    PARALLEL_SCAN,
    SESSION,
    STAGING,
    Server,
    identifier,
    list_checksum_queries,
    literal,
)
from playbooks.host.backup.restore_types import (
    PostgresCall,
    PutBack,
    TableStats,
)
from playbooks.host.calls import Channel, Failed, read_input
from playbooks.host.files import try_lock

HEADER_BYTES = 2048
DROP_STAGING = f"DROP DATABASE IF EXISTS {STAGING} WITH (FORCE);\n"
EMPTY_SEARCH_PATH = b"\nSELECT pg_catalog.set_config('search_path', '', false);\n"
# pg_dump empties the search path, which breaks constraints, indexes and generated columns whose functions use names
# without a schema. They get the path that the database's owner has, after pg_catalog.
OWNER_SEARCH_PATH = b"""
SELECT set_config('search_path', concat_ws(', ', 'pg_catalog', (
    SELECT string_agg(replace(option_value, '"$user"', datdba::regrole::text), ', '
        ORDER BY setrole DESC, setdatabase DESC)
    FROM pg_db_role_setting, pg_options_to_table(setconfig) WHERE option_name = 'search_path' AND option_value <> '""'
    AND setdatabase IN (0, d.oid) AND setrole IN (0, datdba)
), datdba::regrole, 'public'), false) FROM pg_database d WHERE datname = current_database();
"""
# Rows are loaded with triggers off, so that no ON DELETE CASCADE reaches another table. Each foreign key is checked by
# adding a duplicate of it, which is then rolled back.
FOREIGN_KEYS = """
SAVEPOINT checked;
SELECT format('ALTER TABLE %s ADD %s', conrelid::regclass, pg_get_constraintdef(oid)) FROM pg_constraint
WHERE contype = 'f' AND conparentid = 0 AND ARRAY[conrelid, confrelid]::regclass[]
    && (ARRAY(SELECT relid FROM pg_partition_ancestors({table})) || {table}::regclass) \\gexec
ROLLBACK TO checked;
"""
# A copy of rows that a policy hides from the owner must hide them, too.
HIDE_KEPT_ROWS = """
SELECT format('ALTER TABLE %s ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY', name) FROM unnest({kept}) AS name
WHERE EXISTS (SELECT FROM pg_class WHERE oid = ANY ({tables}::regclass[]) AND relforcerowsecurity) \\gexec
"""
# Views that belong to an operator are not the application's to refresh.
REFRESH_VIEWS = """
SELECT format('REFRESH MATERIALIZED VIEW %s', c.oid::regclass) FROM unnest({}) WITH ORDINALITY AS views (name, number)
JOIN pg_class c ON c.oid = to_regclass(name) WHERE pg_has_role(relowner, 'USAGE') ORDER BY number \\gexec
"""
# The dump comments on each extension, which only the extension's owner may do.
LEND_EXTENSION = "UPDATE pg_extension SET extowner = {owner} WHERE extname = {name};"
# The dump has the rows that the application added to an extension's table, such as PostGIS's spatial_ref_sys.
GRANT_EXTENSION_TABLES = """
SELECT format('GRANT INSERT, UPDATE, DELETE ON %s TO %s', unnest(extconfig)::regclass, extowner::regrole)
FROM pg_extension WHERE extname = {name} \\gexec
"""


def adapt_header(dump: Iterator[bytes]) -> Iterator[bytes]:
    """Yield the chunks of a pg_dump script, with its initial SET statements adapted to this PostgreSQL server."""
    header = b""
    while len(header) < HEADER_BYTES and (chunk := next(dump, b"")):
        header += chunk
    # PostgreSQL before 17 does not know this setting.
    header = header.replace(b"\nSET transaction_timeout = 0;\n", b"\n", 1)
    yield header.replace(EMPTY_SEARCH_PATH, OWNER_SEARCH_PATH, 1)
    yield from dump


def build_assertion(condition: str, otherwise: str) -> str:
    return (
        f"DO {literal(f'BEGIN IF NOT ({condition}) THEN RAISE USING MESSAGE = {literal(otherwise)}; END IF; END')};\n"
    )


def build_checksum_checks(tables: TableStats) -> str:
    # The query is not part of the assertion, because PL/pgSQL would not run it in parallel.
    return f"SET search_path = pg_catalog; {SET_TEXT_FORM}{PARALLEL_SCAN};\n" + "".join(
        f"{query} \\gset\nSET govcloud.result = :'result';\n"
        + build_assertion(
            f"current_setting('govcloud.result')::jsonb ->> 'checksum' = {literal(tables[name]['checksum'])}",
            f"{name} differs from the restored copy after loading",
        )
        for name, query in zip(tables, list_checksum_queries(tables), strict=True)
    )


def run_in_transaction(server: Server, request: PutBack, before: str, dump: Iterable[bytes], after: str) -> None:
    """Run the SQL script `before`, the dump and a closing SQL script in one transaction of the request's database."""
    first, last = (
        f"{SESSION} SET array_nulls = on; BEGIN;\n{before}\n",
        f"\nSET lock_timeout = '10s';\n{after}\nCOMMIT;\n",
    )
    with open_access(server, request.database, request) as access:
        feed_program(server, access, access.psql, chain([first.encode()], dump, [last.encode()]))


def feed_program(server: Server, access: DatabaseAccess, argv: list[str], chunks: Iterable[bytes]) -> None:
    """Run psql or pg_restore on `chunks` for as long as the server works. It is killed if the chunks break off."""
    options = format_options(*LOAD_SETTINGS, *access.settings)
    environment = {**os.environ, **access.environment, "PGOPTIONS": options, "LC_ALL": "C"}
    with tempfile.TemporaryFile() as errors:
        client = subprocess.Popen(
            argv, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=errors, env=environment
        )
        assert client.stdin
        try:
            with kill_on_stall(client, "loading", server.measure_work):
                with suppress(BrokenPipeError):
                    client.stdin.writelines(chunks)
                    client.stdin.close()
                client.wait()
        finally:
            client.kill()
            client.wait()
            with suppress(BrokenPipeError):
                client.stdin.close()
        errors.seek(0)
        if client.returncode:
            text = errors.read().decode(errors="replace").strip()
            cause = re.search("pg_restore: error: .*", text)  # its other lines may quote rows
            raise Failed((cause[0] if cause else text)[-700:])


def build_kept_name(prefix: str, name: str) -> str:
    """Return the name under which a replaced table or database is kept; it needs no quotes and fits in 63 bytes."""
    plain = "".join(char if char.isascii() and char.isalnum() else "_" for char in name.lower())
    return f"{prefix}_{plain}"[:63]


def load_tables(server: Server, request: PutBack, before: str, dump: Iterable[bytes], checks: str) -> None:
    """Load tables into the live database and verify them. Then update the sequences and views that depend on them."""
    tables = request.tables
    filled = [name for name in tables if not tables[name]["partitioned"]]
    before = f"{build_suspension(filled, [*tables, *request.ancestors])}{before}"
    after = (
        f"SET client_encoding = UTF8; {OWNER_SEARCH_PATH.decode()}{RESUME_RULES}{checks}"
        + REFRESH_VIEWS.format(build_text_array(request.refreshed))
        + build_checksum_checks(tables)
        + build_advance(request.issued)
    )
    run_in_transaction(server, request, before, dump, after)


def replace_rows(server: Server, request: PutBack, dump: Iterable[bytes]) -> list[str]:
    """Replace the rows of live tables with the dump's rows.

    The tables are not re-created, so views, grants and foreign keys stay attached. Readers are not blocked, unless a
    table has a NOT VALID check.
    """
    tables, kept = request.tables, []
    before = f"LOCK TABLE {', '.join(tables)} IN EXCLUSIVE MODE; SET LOCAL session_replication_role = replica;\n"
    related = build_text_array([*tables, *request.ancestors])
    for number, name in enumerate((name for name in tables if not tables[name]["partitioned"]), 1):
        if request.overwrites:
            kept.append(f"{KEPT}." + build_kept_name(f"t{request.stamp}_{number}", name))
            before += f"CREATE SCHEMA IF NOT EXISTS {KEPT}; CREATE TABLE {kept[-1]} AS TABLE ONLY {name};\n"
            before += f"DELETE FROM ONLY {name};\n"
        else:
            before += build_assertion(f"NOT EXISTS (TABLE ONLY {name})", f"{name} is no longer empty")
    checks = HIDE_KEPT_ROWS.format(kept=build_text_array(kept), tables=related)
    checks += "".join(FOREIGN_KEYS.format(table=literal(name)) + build_advance_past_rows(name) for name in tables)
    load_tables(server, request, before, dump, checks)
    return kept


def create_table(server: Server, request: PutBack, dump: Iterable[bytes]) -> list[str]:
    load_tables(server, request, "", dump, "")
    return []


@contextmanager
def prepare_staging(server: Server, request: PutBack) -> Iterator[None]:
    """Create the staging database for a restore, and let the unprivileged loader role use it during the block.

    For that role, the connection limit is lifted and the database's owner owns the extensions until the block ends.
    """
    assert request.definition
    server.ask(DROP_STAGING + request.definition.script)
    if (owner := find_loading_owner(server, STAGING, request)) is None:
        yield
        return
    limit = server.ask(f"SELECT datconnlimit FROM pg_database WHERE datname = '{STAGING}'")
    before, after = (f"ALTER DATABASE {STAGING} CONNECTION LIMIT {number};" for number in (-1, limit))
    for name, schema in request.definition.extensions.items():
        before += f"CREATE EXTENSION IF NOT EXISTS {identifier(name)} SCHEMA {identifier(schema)};"
        before += LEND_EXTENSION.format(owner=owner[0], name=literal(name))
        before += GRANT_EXTENSION_TABLES.format(name=literal(name))
        after += LEND_EXTENSION.format(owner="current_user::text::regrole", name=literal(name))
    server.ask(before, STAGING)
    yield
    server.ask(after, STAGING)


def build_final_checks(tables: TableStats) -> str:
    # ANALYZE evaluates index expressions, so it needs the owner's search path, too.
    return f"{OWNER_SEARCH_PATH.decode()} ANALYZE;\n{build_checksum_checks(tables)}"


def load_staging(server: Server, request: PutBack, dump: Iterable[bytes]) -> None:
    with prepare_staging(server, request):
        run_in_transaction(server, replace(request, database=STAGING), "", dump, build_final_checks(request.tables))


def end_other_sessions(server: Server, database_oid: str, spared: int) -> bool:
    """Terminate the sessions of a database that is being renamed, except the one with the PID `spared`.

    Returns whether no other session exists or can begin any more.
    """
    is_renaming = f"classid = 'pg_database'::regclass AND objid = {database_oid} AND mode = 'AccessExclusiveLock'"
    answer = server.ask(
        f"SELECT EXISTS (SELECT FROM pg_locks WHERE {is_renaming} AND granted);"
        f"SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity"
        f" WHERE datid = {database_oid} AND pid <> {spared}"
    )
    return answer.split() == ["t", "0"]


def swap_database(server: Server, request: PutBack, dump: Iterable[bytes]) -> list[str]:
    """Load the dump into a new database, then swap it with the live database."""
    try:
        load_staging(server, request, dump)
        return swap_staging(server, request)
    finally:
        server.ask(DROP_STAGING)


def swap_staging(server: Server, request: PutBack) -> list[str]:
    """Swap the staging database with the live database by renaming both in one transaction."""
    name = request.database
    rename_staging = f"ALTER DATABASE {STAGING} RENAME TO {identifier(name)}"
    if not request.overwrites:
        server.ask(rename_staging)
        return []
    kept = build_kept_name(f"{KEPT}_{request.stamp}", name)
    with ThreadPoolExecutor() as pool, open_session(server, name) as last, open_session(server, "postgres") as renaming:
        old = last.ask("SELECT oid FROM pg_database WHERE datname = current_database()")
        if request.keeps_leases and (leases := freeze_leases(server, name, last)):
            dump = adapt_header(iter([leases.dump]))
            run_in_transaction(server, replace(request, database=STAGING), leases.preamble, dump, "")
        # The rename holds back new sessions while it waits for the existing ones to end.
        closing = pool.submit(renaming.ask, f"BEGIN; ALTER DATABASE {identifier(name)} RENAME TO {kept}")
        while wait([closing], 0.05).not_done and not end_other_sessions(server, old, last.pid):
            pass
        issued = read_last_values(last, request) if request.sequence_oids is not None else []
        last.close()
        closing.result()
        if issued:
            server.ask(f"SET synchronous_commit = off; {build_advance(issued)}", STAGING)  # the swap's commit follows
        renaming.ask(f"{rename_staging}; COMMIT")
    return [kept]


def rehearse_load(server: Server, request: PutBack, dump: Iterable[bytes]) -> list[str]:
    """Verify that the dump can be loaded on this server: load it into a temporary database, then drop that database."""
    try:
        load_staging(server, request, dump)
    finally:
        server.ask(DROP_STAGING)
    return []


ACTIONS = {
    "create-table": create_table,
    "replace-rows": replace_rows,
    "create-database": swap_database,
    "replace-database": swap_database,
    "rehearse-database": rehearse_load,
    "rehearse-sample": rehearse_load,
}


@contextmanager
def hold_load_lock(socket: str) -> Iterator[None]:
    with try_lock(Path(socket, "govcloud-restore.lock")) as is_held:
        if not is_held:
            raise Failed("another restore is loading into this cluster")
        yield


def require_space(server: Server, needed: int) -> None:
    free = shutil.disk_usage(server.ask("SHOW data_directory")).free
    if free < needed:
        raise Failed(f"the database disk has {free >> 20} MB free, data and WAL need {needed >> 20} MB")


@dataclass(frozen=True)
class LoadScript(PostgresCall[list[str]]):
    """Loads the pg_dump script that is the call's input. The reply has the names under which replaced data is kept."""

    request: PutBack

    def run(self, _: Channel, /) -> list[str]:
        server = Server()
        require_space(server, self.request.room)
        with hold_load_lock(server.socket):
            return ACTIONS[self.request.action](server, self.request, adapt_header(read_input()))
