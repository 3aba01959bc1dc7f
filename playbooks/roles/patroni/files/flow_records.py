"""The records that a flow keeps in its two databases, so that they fail over and are restored with the rows."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Any

import psycopg
from psycopg.types.json import Jsonb

from flow_settings import FlowProblem, fetch_value
from patroni_limits import Connection

# The grants let the database's owner keep running pg_dump. The records hold no secret and no row.
SCHEMA = """
CREATE SCHEMA IF NOT EXISTS govcloud_flows;
CREATE TABLE IF NOT EXISTS govcloud_flows.records (name text PRIMARY KEY, value jsonb NOT NULL);
GRANT USAGE ON SCHEMA govcloud_flows TO PUBLIC;
GRANT SELECT ON govcloud_flows.records TO PUBLIC
"""
# The message's LSN is the end of a WAL record. A slot that is advanced into a commit record would skip that commit.
HEARTBEAT = """
INSERT INTO govcloud_flows.records AS old VALUES (%s, to_jsonb((extract(epoch FROM clock_timestamp()) * 1e6)::bigint))
ON CONFLICT (name) DO UPDATE SET value = to_jsonb(greatest(old.value::bigint + 1, excluded.value::bigint))
RETURNING value, (pg_logical_emit_message(true, 'govcloud', '') - '0/0')::bigint
"""


@dataclass(frozen=True)
class FlowProgress:
    """The target's record of a flow. It has every commit before `position`, and none after `heartbeat`.

    `origins` says where each table's rows came from. `stopped` has the arguments of a FlowProblem that needs an
    operator.
    """

    position: int = 0
    heartbeat: int = 0
    fingerprint: str = ""
    origins: dict[str, str] = field(default_factory=dict)
    stopped: tuple[str, str, int] | None = None


def create_records(connection: Connection) -> None:
    if not fetch_value(connection, "SELECT to_regclass('govcloud_flows.records')"):
        with hold_lock(connection, "records"):
            connection.execute(SCHEMA)


def read_record(connection: Connection, name: str) -> Any:
    return fetch_value(connection, "SELECT value FROM govcloud_flows.records WHERE name = %s", name)


def write_record(connection: Connection, name: str, value: object) -> None:
    query = "INSERT INTO govcloud_flows.records VALUES (%s, %s) ON CONFLICT (name) DO UPDATE SET value = excluded.value"
    connection.execute(query, [name, Jsonb(value)])


def has_heartbeat(source: Connection, slot: str, heartbeat: int) -> bool:
    """Return whether the source still has a heartbeat, and therefore every commit before it."""
    return 0 < heartbeat <= (read_record(source, f"{slot} heartbeat") or 0)


def forget_heartbeat(source: Connection, slot: str) -> None:
    """Make the flow compare its rows before it continues, and stop if the target has any that the source lacks."""
    write_record(source, f"{slot} heartbeat", 0)


def commit_heartbeat(source: Connection, slot: str) -> tuple[int, int]:
    """Return a new heartbeat and its position, once the source's synchronous standby has both."""
    [(heartbeat, position)] = source.execute(HEARTBEAT, [f"{slot} heartbeat"])
    return heartbeat, position


@contextmanager
def hold_lock(connection: Connection, name: str) -> Iterator[None]:
    """Hold an advisory lock in the session that also writes, so that a process that lost it can write nothing."""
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
