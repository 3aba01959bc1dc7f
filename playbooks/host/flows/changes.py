"""Applies the messages of PostgreSQL's logical replication protocol (pgoutput, version 1) as SQL statements."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from io import BytesIO
from itertools import groupby

import psycopg

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.settings import FlowProblem, name_table_in_errors, use_application_settings
from playbooks.host.flows.tables import FlowTable, quote_names

RowValues = dict[str, str | None]
Statement = tuple[str, list[str | None]]
BUFFER_BYTES = 256 * 1024
COMMIT_MESSAGES = 3000
"""Commits are frequent, because each further update of one row in a transaction is slower than the last."""
_COMPARABLE_TYPES = frozenset({
    "smallint", "integer", "bigint", "numeric", "text", "character varying", "uuid", "date",
    "timestamp with time zone", "timestamp without time zone",
})  # fmt: skip
_MAX_COMPARED_CHARACTERS = 200


class StreamBroken(Exception):
    """The replication slot cannot bring the target up to date, so the data flow must be resynchronised.

    Its cause, if any, is the FlowProblem to report where a resynchronisation is not possible.
    """


class ChangeWriter:
    """Applies pgoutput messages to a data flow's target database, inside the caller's transaction.

    Source transactions that committed before the LSN `position` are skipped, because the target already has them.
    """

    def __init__(
        self, target: Connection, tables: Mapping[int, FlowTable], position: int, rewritten: Mapping[str, int]
    ) -> None:
        """`tables` is keyed by the source's OID, and has the columns in the source's order.

        `rewritten` has the tables that may have been truncated during the last copy, each with the LSN of that copy's
        end. Such a table looked empty to the copy, so the changes before its truncation can miss their rows.
        """
        self.target, self.tables, self.position, self._rewritten = target, tables, position, rewritten
        self.message_count = self._commit_position = self._pending_bytes = 0
        self._pending: dict[str, list[tuple[Statement, bool]]] = {}
        """The statements of each table, and whether each must affect exactly one row."""

    def apply_messages(self, messages: Iterator[bytes]) -> bool:
        """Apply whole source transactions until a commit is due. Return whether `messages` may have more."""
        limit, is_due = self.message_count + COMMIT_MESSAGES, False
        for message in messages:
            self._write_message(message)
            self.message_count += 1
            if is_due := self.message_count >= limit and message.startswith(b"C"):
                break
        self._flush_changes()
        return is_due

    def _write_message(self, message: bytes) -> None:
        body = BytesIO(message)
        kind = body.read(1)
        if kind == b"B":
            self._commit_position = _read_number(body, 8)
        elif kind == b"C":
            body.read(9)  # the flags and the start of the commit record precede its end
            self.position = max(self.position, _read_number(body, 8))
        elif kind == b"R":
            if list(self._read_table(body).columns) != _read_column_names(body):
                raise StreamBroken("the columns of a table changed")
        elif kind not in b"IUDTOY":
            raise StreamBroken(f"the stream has a message of type {kind.decode()}")
        elif kind in b"IUDT" and self._commit_position >= self.position:
            self._add_change(kind, body)
            self._pending_bytes += len(message)
            if self._pending_bytes > BUFFER_BYTES:
                self._flush_changes()

    def _add_change(self, kind: bytes, body: BytesIO) -> None:
        if kind == b"T":
            count, _options = _read_number(body, 4), body.read(1)
            # TRUNCATE would block the target's readers, and is refused for a table that a foreign key refers to.
            for name in [self._read_table(body).quoted_name for _ in range(count)]:
                self._pending[name] = [((f"DELETE FROM ONLY {name}", []), False)]
        else:
            table = self._read_table(body)
            is_exact = self._commit_position >= self._rewritten.get(table.quoted_name, 0)
            self._pending.setdefault(table.quoted_name, []).append((_build_statement(kind, table, body), is_exact))

    def _flush_changes(self) -> None:
        """Execute the buffered changes at the target, table by table.

        Raises FlowProblem if a change violates a unique constraint, or does not affect exactly one row.
        """
        if not self._pending:
            return
        # A plan that was made while a table was small would otherwise keep scanning it as it grows.
        self.target.execute("SET LOCAL enable_seqscan = off")
        with use_application_settings(self.target):
            for name, statements in self._pending.items():
                try:
                    with name_table_in_errors(name):
                        unmatched = self._execute(statements)
                except psycopg.errors.UniqueViolation as error:
                    raise FlowProblem("rows-differ", name, 1) from error
                except FlowProblem as problem:
                    # The stream keeps this change even if the row has been corrected since.
                    raise StreamBroken(f"the target refused a change to {name}") from problem
                if unmatched:
                    raise FlowProblem("rows-differ", name, unmatched)
        self._pending, self._pending_bytes = {}, 0

    def _execute(self, statements: Collection[tuple[Statement, bool]]) -> int:
        """Execute statements in one round trip, and return by how many rows they missed their expected effect."""
        sent = []
        with self.target.pipeline():
            for (text, is_exact), group in groupby(statements, key=lambda one: (one[0][0], one[1])):
                cursor, rows = psycopg.RawCursor(self.target), [values for (_, values), _ in group]
                cursor.executemany(text, rows)
                if is_exact:
                    sent.append((cursor, len(rows)))
        return sum(abs(cursor.rowcount - count) for cursor, count in sent)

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
        return f"${len(values)}::{table.casts[column]}"

    if kind == b"I":
        listed = ", ".join(bind(new, column) for column in table.columns)
        return f"INSERT INTO {name} ({quote_names(table.columns)}) OVERRIDING SYSTEM VALUE VALUES ({listed})", values
    if table.key and all(column in table.columns for column in table.key):
        match = " AND ".join(f"{quote_names([key])} {equals} {bind(old, key)}" for key, equals in table.key.items())
    else:
        listed = ", ".join(bind(old, column) for column in table.columns)
        # Comparing simple columns first saves converting each row of the table to text.
        tests = [
            f"{quote_names([column])} OPERATOR(pg_catalog.=) {bind(old, column)}"
            for column, value in old.items()
            if table.casts[column] in _COMPARABLE_TYPES and value and len(value) <= _MAX_COMPARED_CHARACTERS
        ]
        is_equal = " AND ".join((*tests, f"ROW({quote_names(table.columns)})::text = ROW({listed})::text"))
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
