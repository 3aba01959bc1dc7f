"""Preserves an application's current lease and job records when its database is replaced by a restored one.

If these records were rolled back with the data, a single-instance application could run on two hosts, and a scheduled
job could run twice.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from playbooks.host.backup.restore_process import Failed, run, start
from playbooks.host.backup.restore_tables import IS_COORDINATION_TABLE, SESSION, Server
from playbooks.host.paths import PROGRAMS

COORDINATION_TABLES = f"""
SELECT c.oid::regclass FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind = 'r' AND {IS_COORDINATION_TABLE}
"""


@dataclass(frozen=True)
class FrozenLeases:
    """An SQL dump of an application's lease and job tables; `holder` is the PID of the session that locks them."""

    preamble: str
    dump: bytes
    holder: int


@contextmanager
def freeze_leases(server: Server, database: str) -> Iterator[FrozenLeases | None]:
    """Lock an application's lease and job tables against writes, and yield a dump of them; None if there are none."""
    tables = server.ask(COORDINATION_TABLES, database).splitlines()
    if not tables:
        yield None
        return
    listed = ", ".join(tables)
    with start(server.psql(database)) as psql:
        assert psql.stdin and psql.stdout and psql.stderr  # noqa: PT018 - narrows their types
        try:
            script = f"{SESSION} BEGIN; LOCK TABLE ONLY {listed} IN EXCLUSIVE MODE; SELECT pg_backend_pid();"
            print(script, file=psql.stdin, flush=True)
            if not (holder := psql.stdout.readline().strip()):
                raise Failed(f"the leases of {database} could not be locked: {psql.stderr.read().strip()[-700:]}")
            selected = (f"--table={table}" for table in tables)
            dump = run([PROGRAMS / "pg_dump", *server.address(database), "--encoding=UTF8", *selected], seconds=60)
            preamble = f"CREATE SCHEMA IF NOT EXISTS govcloud; DROP TABLE IF EXISTS {listed};"
            yield FrozenLeases(preamble, dump.encode(), int(holder))
        finally:
            psql.kill()
