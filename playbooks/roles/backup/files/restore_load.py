#!/usr/bin/python3
"""Loads a restored table or database into the primary: all or nothing, verified, keeping what it replaces."""

from __future__ import annotations

import fcntl
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from itertools import chain, islice
from pathlib import Path
from typing import Any, BinaryIO

from restore_check import ALIKE, Failed
from restore_tables import CHECKSUM, DAY, KEPT, LIVE, SESSION, STAGING, Server, answer, identifier, literal

SILENT_SECONDS = 60
# Rows are loaded with triggers off, so that no ON DELETE CASCADE reaches another table. Adding a twin of each foreign
# key checks it; the twin is rolled back.
FOREIGN_KEYS = """
SAVEPOINT checked;
SELECT format('ALTER TABLE %s ADD %s', conrelid::regclass, pg_get_constraintdef(oid)) FROM pg_constraint
WHERE contype = 'f' AND conparentid = 0 AND ARRAY[conrelid, confrelid]::regclass[]
    && (ARRAY(SELECT relid FROM pg_partition_ancestors({table})) || {table}::regclass) \\gexec
ROLLBACK TO checked;
"""
# Sequences only move forward: no number is issued twice.
SEQUENCES = """
SELECT format('SELECT setval(%1$L, max(%2$I)) FROM %3$s HAVING max(%2$I) >= (SELECT last_value FROM %1$s)',
    seqrelid::regclass, attname, attrelid::regclass)
FROM pg_depend JOIN pg_sequence ON classid = 'pg_class'::regclass AND objid = seqrelid AND seqincrement > 0
JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid AND atttypid::regtype::text ~ 'int$|^integer$'
WHERE attrelid = {table}::regclass \\gexec
"""


def frames(stream: BinaryIO) -> Iterator[bytes]:
    """Yield chunks, each sent after its length in four bytes; only a length of zero ends the stream properly."""
    while True:
        signal.alarm(SILENT_SECONDS)
        head = stream.read(4)
        body = stream.read(int.from_bytes(head))
        signal.alarm(0)
        if len(head) < 4 or len(body) < int.from_bytes(head):
            raise Failed("the transfer was cut short")
        if not body:
            return
        yield body


def require(condition: str, otherwise: str) -> str:
    return (
        f"DO {literal(f'BEGIN IF NOT ({condition}) THEN RAISE USING MESSAGE = {literal(otherwise)}; END IF; END')};\n"
    )


def verified(tables: dict[str, Any]) -> str:
    return "".join(
        require(
            f"({CHECKSUM.format(name)}) ->> 'checksum' = {literal(table['checksum'])}",
            f"{name} differs from the restored copy after loading",
        )
        for name, table in tables.items()
    )


def transact(server: Server, database: str, before: str, dump: Iterable[bytes], after: str) -> None:
    """Run a dump between two scripts in one transaction."""
    options = " ".join(f"-c {setting}" for setting in ALIKE.split())
    first, last = f"{SESSION} BEGIN;\n{before}\n", f"\nSET lock_timeout = '10s';\n{after}\nCOMMIT;\n"
    with tempfile.TemporaryFile() as errors:
        psql = subprocess.Popen(
            # terse: details would quote rows, and end up in reports
            [*server.psql(database), "-v", "VERBOSITY=terse"],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=errors,
            env=os.environ | {"PGOPTIONS": options},
        )
        assert psql.stdin
        try:
            with suppress(BrokenPipeError), psql.stdin:
                for chunk in chain([first.encode()], dump, [last.encode()]):
                    psql.stdin.write(chunk)
            psql.wait(DAY)
        finally:
            psql.kill()
            psql.wait()
        errors.seek(0)
        if psql.returncode:
            raise Failed(errors.read().decode(errors="replace").strip()[-700:])


def kept_name(prefix: str, name: str) -> str:
    """Return a name that needs no quotes and fits PostgreSQL's 63 bytes."""
    plain = "".join(char if char.isascii() and char.isalnum() else "_" for char in name.lower())
    return f"{prefix}_{plain}"[:63]


def replace_rows(server: Server, order: dict[str, Any], dump: Iterable[bytes]) -> list[str]:
    """Replace rows in place, so that views, grants and foreign keys stay attached; readers go on meanwhile."""
    tables, kept = order["tables"], []
    before = f"LOCK TABLE {', '.join(tables)} IN EXCLUSIVE MODE; SET LOCAL session_replication_role = replica;\n"
    for number, name in enumerate((name for name in tables if not tables[name]["partitioned"]), 1):
        if order["overwrites"]:
            kept.append(f"{KEPT}." + kept_name(f"t{order['stamp']}_{number}", name))
            before += f"CREATE SCHEMA IF NOT EXISTS {KEPT}; CREATE TABLE {kept[-1]} AS TABLE ONLY {name};\n"
            before += f"DELETE FROM ONLY {name};\n"
        else:
            before += require(f"NOT EXISTS (TABLE ONLY {name})", f"{name} is no longer empty")
    checks = "".join(script.format(table=literal(name)) for script in (FOREIGN_KEYS, SEQUENCES) for name in tables)
    transact(server, order["database"], before, dump, verified(tables) + checks)
    return kept


def create_table(server: Server, order: dict[str, Any], dump: Iterable[bytes]) -> list[str]:
    transact(server, order["database"], "", dump, verified(order["tables"]))
    return []


def swap_database(server: Server, order: dict[str, Any], dump: Iterable[bytes]) -> list[str]:
    """Load beside the live database, then rename both in one transaction."""
    name, drop = order["database"], f"DROP DATABASE IF EXISTS {STAGING} WITH (FORCE);\n"
    kept = [kept_name(f"{KEPT}_{order['stamp']}", name)] if order["overwrites"] else []
    renames = [*((identifier(name), new) for new in kept), (STAGING, identifier(name))]
    script = "".join(f"ALTER DATABASE {old} RENAME TO {new};" for old, new in renames)
    try:
        server.ask(drop + order["definition"])
        transact(server, STAGING, "", dump, verified(order["tables"]) + "ANALYZE;")
        old = server.ask(f"SELECT oid FROM pg_database WHERE datname = {literal(name)}")
        with ThreadPoolExecutor() as pool:
            # The rename holds back new sessions while it waits for the existing ones to end.
            renaming = pool.submit(server.ask, f"BEGIN; {script} COMMIT;")
            while kept and old and wait([renaming], 0.2).not_done:
                server.ask(f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datid = {old}")
            renaming.result()
    finally:
        server.ask(drop)
    return kept


ACTIONS = {
    "create-table": create_table,
    "replace-rows": replace_rows,
    "create-database": swap_database,
    "replace-database": swap_database,
}


def give_up(*_: object) -> None:
    raise Failed("the transfer was interrupted")


def load(socket: str = LIVE) -> list[str]:
    """Read an order and a dump from standard input; return the names under which replaced data is kept."""
    for number in (signal.SIGALRM, signal.SIGHUP, signal.SIGTERM):
        signal.signal(number, give_up)
    server, stream = Server(socket), frames(sys.stdin.buffer)
    order = json.loads(next(stream))
    free = shutil.disk_usage(server.ask("SHOW data_directory")).free
    if free < order["room"]:
        raise Failed(f"the database disk has {free >> 20} MB free, data and WAL need {order['room'] >> 20} MB")
    with Path(socket, "govcloud-restore.lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Failed("another restore is loading into this cluster") from None
        # PostgreSQL before 17 does not know this line at the head of a newer version's dump.
        head = (chunk.replace(b"\nSET transaction_timeout = 0;\n", b"\n", 1) for chunk in islice(stream, 1))
        return ACTIONS[order["action"]](server, order, chain(head, stream))


if __name__ == "__main__":
    sys.exit(answer(load))
