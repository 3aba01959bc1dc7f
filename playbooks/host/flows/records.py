"""Stores a data flow's state as JSON records in the table `govcloud_flows.records` of its source and its target.

The state therefore fails over and is restored together with the replicated rows. A heartbeat is an increasing timestamp
that the flow commits at the source and then records at the target. If the source's heartbeat is older than the
target's, the source has lost commits.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from hashlib import sha256
from typing import Any

import psycopg
from psycopg.types.json import Jsonb

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.read_only import FUNCTION
from playbooks.host.flows.settings import FlowProblem, fetch_value

# The grants let the database's owner keep running pg_dump. The records hold no secrets or application data.
SCHEMA = f"""
CREATE SCHEMA IF NOT EXISTS govcloud_flows;
CREATE TABLE IF NOT EXISTS govcloud_flows.records (name text PRIMARY KEY, value jsonb NOT NULL);
GRANT USAGE ON SCHEMA govcloud_flows TO PUBLIC;
GRANT SELECT ON govcloud_flows.records TO PUBLIC;
{FUNCTION};
CREATE TABLE IF NOT EXISTS govcloud_flows.replaced_rows (saved_at timestamptz, table_name text, old_row text);
ALTER TABLE govcloud_flows.replaced_rows REPLICA IDENTITY FULL;
DO $$BEGIN
    EXECUTE 'GRANT SELECT, DELETE ON govcloud_flows.replaced_rows TO '
        || (SELECT datdba::regrole FROM pg_database WHERE datname = current_database());
END$$
"""
# The message's LSN is the end of a WAL record. A slot that is advanced into a commit record would skip that commit.
HEARTBEAT = """
INSERT INTO govcloud_flows.records AS old VALUES (%s, to_jsonb((extract(epoch FROM clock_timestamp()) * 1e6)::bigint))
ON CONFLICT (name) DO UPDATE SET value = to_jsonb(greatest(old.value::bigint + 1, excluded.value::bigint))
RETURNING value, (pg_logical_emit_message(true, 'govcloud', '') - '0/0')::bigint
"""


@dataclass(frozen=True)
class FlowProgress:
    """The record, stored in a data flow's target database, of how far the flow has replicated.

    The target has every source commit before the LSN `position`, and none that came after the heartbeat `heartbeat`.
    `fingerprint` and `origins` are those of the FlowLayout with which replication last started. If the flow is stopped
    until an operator resynchronises it, `stopped` holds the code, detail and row count of the FlowProblem.
    """

    position: int = 0
    heartbeat: int = 0
    fingerprint: str = ""
    origins: dict[str, str] = field(default_factory=dict)
    stopped: tuple[str, str, int] | None = None


def create_records(connection: Connection) -> None:
    """Create the tables that hold the data flows' state and saved rows in this database, unless they exist."""
    if not fetch_value(connection, "SELECT to_regclass('govcloud_flows.replaced_rows')"):
        with hold_lock(connection, "records"):
            connection.execute(SCHEMA)


def read_record(connection: Connection, name: str) -> Any:
    return fetch_value(connection, "SELECT value FROM govcloud_flows.records WHERE name = %s", name)


def write_record(connection: Connection, name: str, value: object) -> None:
    query = "INSERT INTO govcloud_flows.records VALUES (%s, %s) ON CONFLICT (name) DO UPDATE SET value = excluded.value"
    # An SQL_ASCII database refuses JSON escapes for the Chinese name of a table.
    connection.execute(query, [name, Jsonb(value, partial(json.dumps, ensure_ascii=False))])


def has_heartbeat(source: Connection, slot: str, heartbeat: int) -> bool:
    """Return whether the source has this heartbeat or a later one, which shows that it lost no earlier commit."""
    return 0 < heartbeat <= (read_record(source, f"{slot} heartbeat") or 0)


def forget_heartbeat(source: Connection, slot: str) -> None:
    """Reset the source's heartbeat, so that the data flow treats the source as if it had lost commits.

    The flow then compares all rows before it continues, and stops if the target has any that the source lacks.
    """
    write_record(source, f"{slot} heartbeat", 0)


def commit_heartbeat(source: Connection, slot: str) -> tuple[int, int]:
    """Commit a new heartbeat at the source, waiting for its synchronous standby. Return the heartbeat and its LSN."""
    [(heartbeat, position)] = source.execute(HEARTBEAT, [f"{slot} heartbeat"])
    return heartbeat, position


@contextmanager
def hold_lock(connection: Connection, name: str) -> Iterator[None]:
    """Hold a PostgreSQL advisory lock during the block. Raises FlowProblem if waiting for the lock times out.

    Pass the connection that makes the writes. A process that loses the lock has then also lost the means to write.
    """
    key = int.from_bytes(sha256(f"govcloud_flows {name}".encode()).digest()[:7])
    try:
        connection.execute("SELECT pg_advisory_lock(%s)", [key])
    except psycopg.errors.LockNotAvailable as error:
        raise FlowProblem("busy") from error
    try:
        yield
    finally:
        with suppress(psycopg.OperationalError):
            connection.execute("SELECT pg_advisory_unlock(%s)", [key])
