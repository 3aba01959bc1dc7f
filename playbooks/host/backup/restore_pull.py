"""Fetches a dump from a repository host, and loads it into the primary.

A table is loaded in one transaction. A database is loaded by several sessions into the staging database, which takes
the live one's name only when all its checksums match.
"""

from __future__ import annotations

import os
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain
from typing import IO

from playbooks.host.backup.restore_access import DatabaseAccess, open_access
from playbooks.host.backup.restore_definitions import PG_RESTORE, list_entries, locate_file
from playbooks.host.backup.restore_load import (
    ACTIONS,
    DROP_STAGING,
    EMPTY_SEARCH_PATH,
    HEADER_BYTES,
    OWNER_SEARCH_PATH,
    adapt_header,
    build_final_checks,
    feed_program,
    hold_load_lock,
    prepare_staging,
    require_space,
    swap_staging,
)
from playbooks.host.backup.restore_process import RESTORE_PROCESSES, run, start
from playbooks.host.backup.restore_rules import build_text_array
from playbooks.host.backup.restore_sequences import build_advance
from playbooks.host.backup.restore_stream import OfferedDump, fetch_part
from playbooks.host.backup.restore_tables import SESSION, STAGING, ScanMeter, Server, literal
from playbooks.host.backup.restore_types import (
    PostgresCall,
    PutBack,
)
from playbooks.host.calls import Channel, Failed, PausingCall, Progress
from playbooks.host.paths import locate_program

LOAD_SESSIONS = max(2, RESTORE_PROCESSES // 2)
# Privileges wait for the second pass, because the owner may have revoked its own.
FIRST_PASS = ("--section=pre-data", "--section=data", "--no-acl")
PARSING = ("xmloption=content", "array_nulls=on")
# No statement writes given rows into a materialized view. Its storage is that of a table, so it is marked as one in the
# staging database for as long as COPY runs. Its checksum is verified afterwards.
OPEN_VIEWS = """
UPDATE pg_class SET relkind = 'r', relhasrules = false, relispopulated = true
WHERE oid = ANY ({}::regclass[]) AND relkind = 'm' RETURNING oid
"""
CLOSE_VIEWS = "UPDATE pg_class SET relkind = 'm', relhasrules = true WHERE oid IN ({})"


def save_archive(chunks: Iterable[bytes], file: IO[bytes]) -> str:
    """Store an archive of pg_dump, changed to keep the search path that its session started with. Return its path."""
    file.writelines(chunks)
    file.seek(0)
    header, statement = file.read(HEADER_BYTES), EMPTY_SEARCH_PATH.strip()
    file.seek(0)
    file.write(header.replace(statement, b"RESET search_path;".ljust(len(statement)), 1))
    return locate_file(file)


def restore_archive(server: Server, access: DatabaseAccess, *options: str) -> None:
    feed_program(server, access, [PG_RESTORE, *access.address, "--exit-on-error", *options], ())


def run_concurrently(jobs: Iterable[Callable[[], None]]) -> None:
    """Raise the first failure at once. The jobs that still run end when the staging database is dropped."""
    pool = ThreadPoolExecutor(LOAD_SESSIONS)
    try:
        for future in as_completed([pool.submit(job) for job in jobs]):
            future.result()
    finally:
        pool.shutdown(wait=False, cancel_futures=True)


@contextmanager
def open_views_for_copy(server: Server, names: list[str]) -> Iterator[None]:
    oids = server.ask(OPEN_VIEWS.format(build_text_array(names)), STAGING).split() if names else ()
    yield
    if oids:
        server.ask(CLOSE_VIEWS.format(", ".join(oids)), STAGING)


def load_slice(copy: Callable[[str, str], None], source: OfferedDump, token: str) -> None:
    try:
        copy(token, source.slices[token])
    except Failed as failed:
        # Unlike the text format, the binary one rejects the invalid bytes that a table may already have.
        if "invalid byte sequence" not in str(failed) or token not in source.text_slices:
            raise
        copy(*source.text_slices[token])


def dump_live_rows(server: Server, database: str, tables: list[str]) -> Iterator[bytes]:
    argv = [sys.executable, str(locate_program("restore_scratch.py")), "dump", server.socket, database, "keep-rows"]
    with start([*argv, *tables]) as dump:
        assert dump.stdout and dump.stderr  # noqa: PT018 - narrows their types
        yield from adapt_header(iter(partial(os.read, dump.stdout.fileno(), 1 << 16), b""))
        errors = dump.stderr.read().strip()
        if dump.wait():
            raise Failed(f"the unlogged tables of {database} cannot be read: {errors}")


def fill_staging(server: Server, login: DatabaseAccess, request: PutBack, source: OfferedDump) -> None:
    """Load the schema and small tables, then large tables and objects, then indexes and constraints, and verify all."""
    path = server.ask(OWNER_SEARCH_PATH.decode(), STAGING)
    # These override the settings that the owner gave the database.
    settings = f"search_path={path}", "role=none", "default_transaction_read_only=off", "idle_session_timeout=0"
    access = replace(login, settings=(*login.settings, *settings, "client_min_messages=error", *PARSING))
    feed, psql = partial(feed_program, server, access), [*access.psql, "-c", SESSION, "-c", "RESET search_path"]
    script = [*psql, "--single-transaction", "-f", "-"]

    def copy(token: str, statement: str) -> None:
        feed([*psql, "-c", statement], fetch_part(source, token))

    jobs = [partial(load_slice, copy, source, token) for token in source.slices]
    if source.objects:
        jobs.insert(0, partial(feed, script, fetch_part(source, source.objects)))
    with tempfile.TemporaryFile(dir=server.ask("SHOW data_directory")) as file, tempfile.TemporaryFile() as rest:
        archive = save_archive(fetch_part(source, source.archive), file)
        restore_archive(server, access, "--single-transaction", *FIRST_PASS, archive)
        with open_views_for_copy(server, source.views):
            run_concurrently(jobs)
        if request.carried:
            feed(script, dump_live_rows(server, request.database, request.carried))
        loaded = set(list_entries(archive, *FIRST_PASS))
        rest.writelines(f"{entry}\n".encode() for entry in list_entries(archive) if entry not in loaded)
        restore_archive(server, access, f"--jobs={LOAD_SESSIONS}", f"--use-list={locate_file(rest)}", archive)
    feed(access.psql, [f"{SESSION} SET lock_timeout = 0; {build_final_checks(request.tables)}".encode()])
    if request.issued:
        server.ask(build_advance(request.issued), STAGING)


def pull_database(server: Server, request: PutBack, source: OfferedDump, confirm: Callable[[], None]) -> list[str]:
    try:
        with prepare_staging(server, request), open_access(server, STAGING, request) as access:
            fill_staging(server, access, request, source)
        confirm()
        return [] if request.action == "rehearse-database" else swap_staging(server, request)
    finally:
        server.ask(DROP_STAGING)


def pull_script(server: Server, request: PutBack, source: OfferedDump, confirm: Callable[[], None]) -> list[str]:
    def fetch_script() -> Iterator[bytes]:
        rows = adapt_header(fetch_part(source, source.script))
        before, after = (adapt_header(iter([part.encode()])) for part in (source.before, source.after))
        first = next(rows)
        yield from chain(before, [first], rows, after)
        confirm()

    script = fetch_script()
    # An unreachable repository must fail the load before it locks a live table.
    return ACTIONS[request.action](server, request, chain([next(script)], script))


def build_load_meter(server: Server, request: PutBack) -> Callable[[], Progress]:
    """Return a function that measures a load by the growth of its database, and then by its checksum queries."""
    is_live = request.action in {"create-table", "replace-rows"}
    query = f"SELECT pg_catalog.pg_database_size({literal(request.database if is_live else STAGING)})"
    read_size, scans = partial(run, server.psql("postgres"), query), ScanMeter(server)
    before, total = int(read_size()) if is_live else 0, request.room // 2  # the other half is for WAL
    return lambda: scans.measure() or Progress("loading", max(0, int(read_size()) - before), total)


@dataclass(frozen=True)
class PullDump(PausingCall[None, list[str]], PostgresCall[list[str]]):
    """Loads an offered dump. The reply has the names under which replaced data is kept.

    It pauses before the live data changes. Until it is resumed, the controller knows that a failure changed nothing.
    """

    request: PutBack
    source: OfferedDump

    def run(self, channel: Channel, /) -> list[str]:
        server, request = Server(), replace(self.request, needs_superuser=self.source.needs_superuser)
        with hold_load_lock(server.socket):
            server.ask(DROP_STAGING)  # what a killed load left must not count against the free space
            require_space(server, request.room)
            channel.watch(build_load_meter(server, request))
            pull = pull_script if self.source.script else pull_database
            return pull(server, request, self.source, partial(self.pause, channel, None))
