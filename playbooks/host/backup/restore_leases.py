"""Preserves an application's current lease and job records when its database is replaced by a restored one.

If these records were rolled back with the data, a single-instance application could run on two hosts, and a scheduled
job could run twice.
"""

from __future__ import annotations

from dataclasses import dataclass

from playbooks.host.backup.restore_process import run
from playbooks.host.backup.restore_session import PsqlSession
from playbooks.host.backup.restore_tables import IS_COORDINATION_TABLE, Server
from playbooks.host.calls import Failed
from playbooks.host.paths import PROGRAMS

COORDINATION_TABLES = f"""
SELECT c.oid::regclass FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind = 'r' AND {IS_COORDINATION_TABLE}
"""


@dataclass(frozen=True)
class FrozenLeases:
    """An SQL dump of an application's lease and job tables, and the SQL that makes room for it."""

    preamble: str
    dump: bytes


def freeze_leases(server: Server, database: str, session: PsqlSession) -> FrozenLeases | None:
    """Lock an application's lease and job tables until `session` ends, and dump them; None if there are none."""
    tables = session.ask(COORDINATION_TABLES).splitlines()
    if not tables:
        return None
    listed = ", ".join(tables)
    try:
        session.ask(f"BEGIN ISOLATION LEVEL READ COMMITTED; LOCK TABLE ONLY {listed} IN EXCLUSIVE MODE")
    except Failed as failed:
        raise Failed(f"the leases of {database} could not be locked: {failed}") from failed
    selected = (f"--table={table}" for table in tables)
    dump = run([PROGRAMS / "pg_dump", *server.address(database), "--encoding=UTF8", *selected], seconds=60)
    return FrozenLeases(f"CREATE SCHEMA IF NOT EXISTS govcloud; DROP TABLE IF EXISTS {listed};", dump.encode())
