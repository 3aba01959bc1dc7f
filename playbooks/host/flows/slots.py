"""Creates, reads and advances the logical replication slot of a data flow."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from secrets import token_hex
from threading import Lock

import psycopg
from psycopg import sql

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.settings import FlowEndpoint, FlowProblem, fetch_value

BATCH_MESSAGES = 100_000
OLDEST_TRANSACTIONS = """
SELECT string_agg(name, ', ') FROM (
    SELECT format('process %s of %s in %s', pid, usename, datname), age(backend_xid) FROM pg_stat_activity
    UNION ALL SELECT format('prepared transaction %s in %s', gid, database), age(transaction) FROM pg_prepared_xacts
    ORDER BY 2 DESC NULLS LAST LIMIT 3
) oldest (name, age) WHERE age IS NOT NULL
"""
_LOCAL_WAL_SENDER = Lock()
"""Creating a slot occupies a WAL sender. Only one flow does so at a time, which leaves enough for the standbys."""


@dataclass(frozen=True)
class FlowSlot:
    """The logical replication slot in a data flow's source database.

    `session` is a connection to that database with the right to manage slots. Positions are LSNs as integers.
    """

    name: str
    endpoint: FlowEndpoint
    session: Connection

    def list_server_problems(self) -> Iterator[FlowProblem]:
        """Yield a problem unless the source server allows logical decoding and limits the WAL that a slot retains."""
        if fetch_value(self.session, "SHOW wal_level") != "logical":
            yield FlowProblem("setting-required", "wal_level = logical")
        if fetch_value(self.session, "SHOW max_slot_wal_keep_size") == "-1":
            yield FlowProblem("setting-required", "max_slot_wal_keep_size > 0")

    def can_continue_from(self, source: Connection, position: int) -> bool:
        """Return whether the slot has every change after `position`. A slot that was created later does not.

        `source` is another connection to the database, because the slot's own may be reading messages.
        """
        query = """SELECT confirmed_flush_lsn - '0/0' <= %s AND wal_status <> 'lost' FROM pg_replication_slots
            WHERE slot_name = %s AND database = current_database()"""
        return bool(fetch_value(source, query, position, self.name))

    def peek_messages(self, end: int) -> Generator[bytes]:
        """Yield the slot's pgoutput messages up to the LSN `end`, without advancing the slot.

        After BATCH_MESSAGES messages, the output stops at the end of the current transaction.
        """
        query = """COPY (SELECT data FROM pg_logical_slot_peek_binary_changes(
            %s, %s, %s, 'proto_version', '1', 'publication_names', %s)) TO STDOUT (FORMAT binary)"""
        with self.session.cursor().copy(query, [self.name, _format_lsn(end), BATCH_MESSAGES, self.name]) as reader:
            reader.set_types(["bytea"])
            yield from (message for (message,) in reader.rows())

    def advance_to(self, position: int) -> None:
        self.session.execute("SELECT pg_replication_slot_advance(%s, %s)", [self.name, _format_lsn(position)])

    def drop(self) -> None:
        query = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = %s"
        self.session.execute(query, [self.name])

    @contextmanager
    def open_snapshot(self, reader: Connection, *, temporary: bool) -> Iterator[int]:
        """Create this replication slot, or a separate temporary one, and yield the LSN at which it starts.

        During the block, `reader` uses the slot's exported snapshot, so it sees exactly the commits before that LSN.
        """
        slot = f"govcloud_{token_hex(8)} TEMPORARY" if temporary else self.name
        with reader.transaction():
            with (
                _LOCAL_WAL_SENDER if self.endpoint.superuser else nullcontext(),
                self.endpoint.connect(privileged=True, replication="database") as sender,
            ):
                create = f"CREATE_REPLICATION_SLOT {slot} LOGICAL pgoutput EXPORT_SNAPSHOT"
                try:
                    [(_, lsn, name, _)] = sender.execute(create)
                except psycopg.errors.LockNotAvailable as error:
                    # A new slot waits for the open write transactions of all databases on the server.
                    oldest = fetch_value(self.session, OLDEST_TRANSACTIONS)
                    raise FlowProblem("transaction-open", oldest or "") from error
                reader.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ READ ONLY")
                reader.execute(f"SET TRANSACTION SNAPSHOT {sql.quote(name)}")
            high, low = lsn.split("/")
            yield int(high, 16) << 32 | int(low, 16)


def _format_lsn(position: int) -> str:
    return f"{position >> 32:X}/{position & 0xFFFFFFFF:X}"
