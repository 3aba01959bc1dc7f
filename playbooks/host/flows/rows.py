"""Compares a table's rows in the source and the target of a data flow, and copies those that differ.

Rows are grouped into 65,536 buckets by their hash, so memory does not grow with the table, and no key is needed.
"""

from __future__ import annotations

import heapq
from collections.abc import Generator, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from itertools import groupby
from typing import Any

from psycopg import sql

from playbooks.host.database.patroni_limits import Connection
from playbooks.host.flows.settings import fetch_value, name_table_in_errors, use_application_settings
from playbooks.host.flows.tables import FlowTable, quote_names

COPY_BLOCK_BYTES = 64 * 1024
CHECKSUMS = """
SELECT left(hash, 4), count(*), sum(('x' || right(hash, 16))::bit(64)::bigint)::text
FROM (SELECT {} AS hash FROM ONLY {} WHERE {} OFFSET 0) hashes GROUP BY 1
"""
SAVE_DELETED = """
WITH deleted AS (DELETE FROM ONLY {} AS t WHERE {} RETURNING ROW(t.*)::text AS old_row)
INSERT INTO govcloud_flows.replaced_rows (old_row) TABLE deleted
"""
KEEP_REPLACED = """
WITH deleted AS (DELETE FROM govcloud_flows.replaced_rows WHERE saved_at IS NULL RETURNING old_row)
INSERT INTO govcloud_flows.replaced_rows SELECT now(), {2}, old_row
FROM (TABLE deleted EXCEPT ALL SELECT ROW(t.*)::text FROM ONLY {0} AS t WHERE {1}) replaced
"""


@dataclass(frozen=True)
class TableDifference:
    """The result of comparing one table in a data flow's source and target.

    `rows` counts the source's rows, `missing` those that only the source has, and `extra` those that only the target
    has. A changed row is both missing and extra. `buckets` are the hash prefixes of the groups of rows that differ.
    """

    rows: int
    missing: int
    extra: int
    buckets: frozenset[str]


@dataclass(frozen=True)
class TablePair:
    """Compares and repairs one table that exists in both the source and the target of a data flow.

    `row_filter` is an SQL condition that applies only to the source, so a target row that fails it counts as extra.
    The `generated` columns are compared too. `source` must be in a transaction. Its lock on the table is released
    after each call, because a TRUNCATE that waits for the lock also blocks the application's other sessions.
    """

    source: Connection
    target: Connection
    table: FlowTable
    row_filter: str
    generated: Sequence[str]

    def is_target_empty(self) -> bool:
        return not fetch_value(self.target, f"SELECT true FROM ONLY {self.table.quoted_name} LIMIT 1")

    def compare_rows(self) -> TableDifference:
        with name_table_in_errors(self.table.quoted_name), self.source.transaction(force_rollback=True):
            with ThreadPoolExecutor(1) as pool:
                pending = pool.submit(self._read_checksums, self.target, "true")
                wanted, found = self._read_checksums(self.source, self.row_filter), pending.result()
            buckets = frozenset(bucket for bucket, _ in wanted.items() ^ found.items())
            extra = self._count_extra_rows(shared) if (shared := buckets.intersection(found)) else 0
        rows, target_rows = (sum(count for count, _ in side.values()) for side in (wanted, found))
        return TableDifference(rows, rows - (target_rows - extra), extra, buckets)

    def fill_target(self) -> TableDifference:
        """Copy all rows into the empty target, which needs no hashes."""
        rows = self._copy_rows("true")
        return TableDifference(rows, rows, 0, frozenset())

    def replace_buckets(self, buckets: Iterable[str]) -> None:
        """Replace the target's rows in the given hash buckets with the source's, and save those that do not come back.

        The statement that deletes the rows also saves them, so that none written since the comparison is missed.
        """
        chosen, name = self._match_buckets(buckets), self.table.quoted_name
        with self.target.transaction():
            self.target.execute(SAVE_DELETED.format(name, chosen))
            self._copy_rows(chosen)
            self.target.execute(KEEP_REPLACED.format(name, chosen, sql.quote(name)))

    def _copy_rows(self, chosen: str) -> int:
        name, columns = self.table.quoted_name, quote_names(self.table.columns)
        query = f"COPY (SELECT {columns} FROM ONLY {name} WHERE {self.row_filter} AND {chosen}) TO STDOUT"
        cursor, block = self.target.cursor(), bytearray()
        with name_table_in_errors(name), self.source.transaction(force_rollback=True):
            self.source.execute("SET LOCAL tcp_user_timeout = 0")  # it would end a reader that waits for the target
            with (
                use_application_settings(self.target),
                self.source.cursor().copy(query) as reader,
                cursor.copy(f"COPY {name} ({columns}) FROM STDIN") as writer,
            ):
                self.target.pgconn.nonblocking = 0  # otherwise libpq buffers without limit for a slower target
                try:
                    for row in reader:
                        block += row
                        if len(block) > COPY_BLOCK_BYTES:
                            writer.write(block)
                            block = bytearray()
                    writer.write(block)
                finally:
                    self.target.pgconn.nonblocking = 1
        return cursor.rowcount

    @property
    def _row_hash(self) -> str:
        columns = quote_names([*self.table.columns, *self.generated])
        return f"md5(convert_to(ROW({columns})::text, 'UTF8')) COLLATE \"C\""

    def _match_buckets(self, buckets: Iterable[str]) -> str:
        """Return the SQL condition that selects the rows in the given hash buckets."""
        return f"left({self._row_hash}, 4) IN (SELECT unnest({sql.quote(list(buckets))}::text[]))"

    def _read_checksums(self, connection: Connection, where: str) -> dict[str, tuple[int, str]]:
        """Return the row count and the checksum of each hash bucket."""
        rows = connection.execute(CHECKSUMS.format(self._row_hash, self.table.quoted_name, where)).fetchall()
        return {bucket: (count, checksum) for bucket, count, checksum in rows}

    def _count_extra_rows(self, buckets: Iterable[str]) -> int:
        """Return how many rows in the given hash buckets exist only at the target."""
        chosen = self._match_buckets(buckets)
        with (
            closing(self._stream_hashes(self.source, f"{self.row_filter} AND {chosen}", -1)) as wanted,
            closing(self._stream_hashes(self.target, chosen, 1)) as found,
        ):
            groups = groupby(heapq.merge(wanted, found), key=lambda row: row[0])
            return sum(max(0, sum(weight for _, weight in group)) for _, group in groups)

    def _stream_hashes(self, connection: Connection, where: str, weight: int) -> Generator[tuple[str, int]]:
        """Yield the row hashes in order, each with `weight`: -1 at the source and 1 at the target, so pairs cancel."""
        with connection.transaction(), connection.cursor("hashes") as cursor:
            cursor.itersize = 10_000
            cursor.execute(f"SELECT {self._row_hash} FROM ONLY {self.table.quoted_name} WHERE {where} ORDER BY 1")
            yield from ((digest, weight) for (digest,) in cursor)


def count_rows(found: Mapping[str, TableDifference]) -> dict[str, Any]:
    """Return the number of compared rows, in total and by table."""
    tables = {name: table.rows for name, table in found.items()}
    return {"rows": sum(tables.values()), "tables": tables}
