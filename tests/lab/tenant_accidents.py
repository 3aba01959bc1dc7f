"""Mistakes by which one department could take a shared database cluster from the others.

Each accident takes a function that connects as the offender, and lasts until its block ends. It is bounded in size and
time even if nothing contains it, tolerates the loss of its sessions, and leaves no table behind.
"""

import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, suppress
from functools import partial
from typing import Any

import psycopg

Connect = Callable[[], psycopg.Connection[Any]]
MAX_SECONDS = 180
MEMORY_MB = min(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 20 >> 20, 4096)
"""Most of a lab host's memory, which counts as a sixteenth of the machine's."""
LEAK_ADVISORY_LOCKS = "SELECT count(pg_try_advisory_lock(g)) FROM generate_series(1, 200000) g"
# The handler keeps the locks that the transaction has when the lock table is full.
LEAK_TABLE_LOCKS = """
BEGIN; DO $$BEGIN FOR batch IN 1..2000 LOOP BEGIN
    FOR n IN 1..50 LOOP EXECUTE format('CREATE VIEW public.accident_%s_%s AS SELECT', batch, n); END LOOP;
EXCEPTION WHEN out_of_memory THEN RETURN; END; END LOOP; END$$
"""


def build_sort(megabytes: int, work_mem: str) -> str:
    """Return statements that sort this much data, and keep it in memory or in temporary files."""
    rows = f"SELECT g, repeat('x', 900) || g FROM generate_series(1, {megabytes * 1000}) g ORDER BY -g"
    return f"BEGIN; SET LOCAL work_mem = '{work_mem}'; DECLARE sorted CURSOR FOR {rows}; FETCH sorted"


def build_import(megabytes: int) -> str:
    """Return statements that write this much WAL without a commit, which would wait for the standby."""
    rows = f"SELECT repeat('x', 1000) FROM generate_series(1, {megabytes * 1000})"
    return f"BEGIN; CREATE TABLE public.accident_import AS {rows}"


@contextmanager
def keep_session(statements: str, connect: Connect) -> Iterator[None]:
    """Send statements without waiting for them, and leave the session open whatever they return."""
    with closing(connect()) as session:
        session.autocommit = True
        for setting in ("statement", "idle_session", "idle_in_transaction_session"):
            session.execute(f"SET {setting}_timeout = '{MAX_SECONDS}s'".encode())
        session.execute("SET client_connection_check_interval = '1s'")
        session.pgconn.send_query(statements.encode())
        yield


@contextmanager
def repeat_in_threads(action: Callable[[], object], threads: int, times: int) -> Iterator[None]:
    """Repeat an action without a pause, as a client with a retry loop does."""
    ended, deadline = threading.Event(), time.monotonic() + MAX_SECONDS

    def repeat() -> None:
        for _ in range(times):
            if ended.is_set() or time.monotonic() > deadline:
                return
            with suppress(psycopg.Error):
                action()

    workers = [threading.Thread(target=repeat, daemon=True) for _ in range(threads)]
    for worker in workers:
        worker.start()
    try:
        yield
    finally:
        ended.set()
        for worker in workers:
            worker.join(MAX_SECONDS)


def leak_locks_repeatedly(connect: Connect) -> AbstractContextManager[None]:
    """Log in and fill the lock table again as soon as the session is ended."""

    def leak() -> None:
        with closing(connect()) as session:
            session.autocommit = True
            with suppress(psycopg.errors.OutOfMemory):
                session.execute(LEAK_ADVISORY_LOCKS)
            session.execute("SELECT pg_sleep(15)")

    return repeat_in_threads(leak, 1, 2000)


@contextmanager
def fill_memory(connect: Connect, megabytes: int = MEMORY_MB) -> Iterator[None]:
    """Sort in three sessions, because a single one could fail at the limit per process before the watch sees it."""
    sort = partial(keep_session, build_sort(megabytes // 3, "100GB"), connect)
    with sort(), sort(), sort():
        yield


def spill_repeatedly(connect: Connect) -> AbstractContextManager[None]:
    def spill() -> None:
        with closing(connect()) as session:
            session.autocommit = True
            session.execute(build_sort(200, "4MB").encode())

    return repeat_in_threads(spill, 2, 5)


@contextmanager
def storm_connections(connect: Connect, threads: int = 64, times: int = 50) -> Iterator[None]:
    """Open connections from many threads and never close one."""
    with ExitStack() as leaked, repeat_in_threads(lambda: leaked.callback(connect().close), threads, times):
        yield


ACCIDENTS: dict[str, Callable[[Connect], AbstractContextManager[None]]] = {
    "advisory-locks": partial(keep_session, LEAK_ADVISORY_LOCKS),
    "advisory-locks-repeated": leak_locks_repeatedly,
    "table-locks": partial(keep_session, LEAK_TABLE_LOCKS),
    "idle-transaction": partial(keep_session, "BEGIN; SELECT pg_current_xact_id()"),
    "long-transaction": partial(keep_session, f"SELECT pg_current_xact_id(), pg_sleep({MAX_SECONDS})"),
    "memory": fill_memory,
    "temporary-files": spill_repeatedly,
    "wal": partial(keep_session, build_import(400)),
    "connections": storm_connections,
}
