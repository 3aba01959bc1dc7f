"""Applies the messages of PostgreSQL's logical replication protocol (pgoutput, version 1) as SQL statements."""

from __future__ import annotations

from collections.abc import Mapping
from io import BytesIO
from itertools import groupby

import psycopg

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.settings import FlowProblem
from playbooks.host.flows.tables import FlowTable, quote_names

RowValues = dict[str, str | None]
Statement = tuple[str, list[str | None]]
BUFFER_BYTES = 256 * 1024


class StreamBroken(Exception):
    """The replication slot cannot bring the target up to date, so the data flow must be resynchronised."""


class ChangeWriter:
    """Applies pgoutput messages to a data flow's target database, inside the caller's transaction.

    Source transactions that committed before the LSN `position` are skipped, because the target already has them.
    """

    def __init__(self, target: Connection, tables: Mapping[int, FlowTable], position: int) -> None:
        """`tables` is keyed by the source's OID, and has the columns in the source's order."""
        self.target, self.tables, self.position = target, tables, position
        self._is_applied = False
        self._pending: dict[str, list[Statement]] = {}
        self._pending_bytes = 0

    def write_message(self, message: bytes) -> None:
        """Process one pgoutput message. Row changes are buffered, so call `flush_changes` after the last message."""
        body = BytesIO(message)
        kind = body.read(1)
        if kind == b"B":
            self._is_applied = _read_number(body, 8) < self.position
        elif kind == b"C":
            body.read(9)  # the flags and the start of the commit record precede its end
            self.position = max(self.position, _read_number(body, 8))
        elif kind == b"R":
            if list(self._read_table(body).columns) != _read_column_names(body):
                raise StreamBroken("the columns of a table changed")
        elif kind not in b"IUDOY":
            raise StreamBroken(f"the stream has a message of type {kind.decode()}")
        elif kind in b"IUD" and not self._is_applied:
            table = self._read_table(body)
            self._pending.setdefault(table.quoted_name, []).append(_build_statement(kind, table, body))
            self._pending_bytes += len(message)
            if self._pending_bytes > BUFFER_BYTES:
                self.flush_changes()

    def flush_changes(self) -> None:
        """Execute the buffered changes at the target, table by table.

        Raises FlowProblem if a change violates a unique constraint, or does not affect exactly one row.
        """
        for name, statements in self._pending.items():
            sent = []
            try:
                with self.target.pipeline():
                    for text, group in groupby(statements, key=lambda statement: statement[0]):
                        cursor, rows = psycopg.RawCursor(self.target), [values for _, values in group]
                        cursor.executemany(text, rows)
                        sent.append((cursor, len(rows)))
            except psycopg.errors.UniqueViolation as error:
                raise FlowProblem("rows-differ", name, 1) from error
            if unmatched := sum(abs(cursor.rowcount - count) for cursor, count in sent):
                raise FlowProblem("rows-differ", name, unmatched)
        self._pending, self._pending_bytes = {}, 0

    def _read_table(self, body: BytesIO) -> FlowTable:
        if table := self.tables.get(_read_number(body, 4)):
            return table
        raise StreamBroken("the publication has another table")


def _read_number(body: BytesIO, size: int) -> int:
    return int.from_bytes(body.read(size))


def _read_string(body: BytesIO) -> str:
    return b"".join(iter(lambda: body.read(1).strip(b"\0"), b"")).decode()


def _read_column_names(body: BytesIO) -> list[str]:
    _schema, _table, _identity = _read_string(body), _read_string(body), body.read(1)
    columns = [(body.read(1), _read_string(body), body.read(8)) for _ in range(_read_number(body, 2))]
    return [name for _flags, name, _type in columns]


def _read_row(body: BytesIO, table: FlowTable) -> RowValues:
    """Return a row's values as text. Unchanged TOAST values are omitted, because PostgreSQL does not send them."""
    body.read(2)  # the number of columns
    row: RowValues = {}
    for column in table.columns:
        if (kind := body.read(1)) != b"u":
            row[column] = None if kind == b"n" else body.read(_read_number(body, 4)).decode()
    return row


def _build_statement(kind: bytes, table: FlowTable, body: BytesIO) -> Statement:
    """Return the SQL and its parameters for a pgoutput Insert (I), Update (U) or Delete (D) message."""
    rows = {marker: _read_row(body, table) for marker in iter(lambda: body.read(1), b"")}
    name, new = table.quoted_name, rows.get(b"N", {})
    old = rows.get(b"K") or rows.get(b"O") or new
    values: list[str | None] = []

    def bind(row: RowValues, column: str) -> str:
        if column not in row:
            raise StreamBroken("a row entered the filter without its large values")
        values.append(row[column])
        return f"${len(values)}::{table.columns[column]}"

    if kind == b"I":
        listed = ", ".join(bind(new, column) for column in table.columns)
        return f"INSERT INTO {name} ({quote_names(table.columns)}) OVERRIDING SYSTEM VALUE VALUES ({listed})", values
    if table.key and all(column in table.columns for column in table.key):
        match = " AND ".join(f"{quote_names([column])} = {bind(old, column)}" for column in table.key)
    else:
        listed = ", ".join(bind(old, column) for column in table.columns)
        is_equal = f"ROW({quote_names(table.columns)})::text = ROW({listed})::text"
        match = f"ctid = (SELECT ctid FROM ONLY {name} WHERE {is_equal} LIMIT 1)"
    delete = f"DELETE FROM ONLY {name} WHERE {match}"
    if kind == b"D":
        return delete, values
    if new and not table.identity_columns:
        listed = ", ".join(f"{quote_names([column])} = {bind(new, column)}" for column in new)
        return f"UPDATE ONLY {name} SET {listed} WHERE {match}", values
    # UPDATE cannot set a column that is GENERATED ALWAYS AS IDENTITY.
    listed = ", ".join(bind(new, column) if column in new else quote_names([column]) for column in table.columns)
    insert = f"INSERT INTO {name} ({quote_names(table.columns)}) OVERRIDING SYSTEM VALUE SELECT {listed} FROM deleted"
    return f"WITH deleted AS ({delete} RETURNING *) {insert}", values
