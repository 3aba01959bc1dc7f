"""Computes the checksum of a table's rows, and copies them between servers without changing a value.

mysqldump does not: it rounds a FLOAT to six digits, converts text, and lets MySQL parse the numbers in JSON again.
"""

from __future__ import annotations

import tempfile
from collections.abc import Generator, Sequence
from itertools import pairwise
from typing import NamedTuple

from playbooks.host.mysql.json_values import build_json_literal, expand_json_marks, hash_json_types
from playbooks.host.mysql.server import Server, build_command, quote, stream_output

BATCH_ROWS = 10_000
"""A transaction has about 1 MiB of SQL and at most these rows, because generated columns add to its size."""
PART_BYTES = 32 << 20
INTEGERS = {"tinyint", "smallint", "mediumint", "int", "bigint"}
NUMBERS = INTEGERS | {"decimal", "year"}
FLOATS, TIMES = {"float", "double"}, {"date", "time", "datetime", "timestamp"}
SHORT_STRINGS = {"char", "varchar", "binary", "varbinary", "tinytext", "text", "tinyblob", "blob", "bit"}
READ_COLUMNS = """SELECT column_name, data_type, column_type, collation_name,
    REGEXP_SUBSTR(extra, '(STORED|VIRTUAL)(?= GENERATED)')
    FROM information_schema.columns WHERE table_schema = %s AND table_name = %s ORDER BY ordinal_position"""
READ_LENGTHS = "SELECT table_name, data_length FROM information_schema.tables WHERE table_schema = %s"
READ_KEY = """SELECT column_name FROM information_schema.statistics
    WHERE table_schema = %s AND table_name = %s AND index_name = 'PRIMARY' AND seq_in_index = 1"""
Checksum = tuple[int, int]
"""The number of rows, and the sum of their digests."""


class TableColumn(NamedTuple):
    """A column of a table. `generated` is STORED, VIRTUAL or None."""

    name: str
    kind: str
    full_type: str
    collation: str | None
    generated: str | None


class TablePlan(NamedTuple):
    """A table of about `size` bytes. Each row is selected by exactly one of the clauses `parts`."""

    database: str
    name: str
    columns: list[TableColumn]
    size: int
    parts: list[str]

    @property
    def source(self) -> str:
        return quote(self.database, self.name)


def plan_tables(server: Server, database: str, tables: Sequence[str]) -> list[TablePlan]:
    server.run("SET information_schema_stats_expiry = 0")
    sizes = dict(server.run(READ_LENGTHS, database))
    plans = (TablePlan(database, one, read_columns(server, database, one), sizes.get(one) or 1, [""]) for one in tables)
    return [one._replace(parts=_split_table(server, one)) if one.size > PART_BYTES else one for one in plans]


def _split_table(server: Server, plan: TablePlan) -> list[str]:
    """Divide a table by an integer at the start of its primary key. Rows that are loaded in order fill their pages."""
    kinds, name = (
        {one.name: one.kind for one in plan.columns if not one.generated},
        server.read_value(READ_KEY, plan.database, plan.name),
    )
    if kinds.get(name) not in INTEGERS or "FTS_DOC_ID" in kinds:  # InnoDB accepts that column only in rising order
        return [""]
    key, count = quote(name), plan.size // PART_BYTES + 1
    ((low, high),) = server.run(_build_select(f"MIN({key}), MAX({key})", plan.source))
    if low == high:
        return [""]
    cuts = sorted({low + (high - low) * step // count for step in range(1, count)})
    inner = (f"WHERE {key} > {first} AND {key} <= {last}" for first, last in pairwise(cuts))
    return [f"WHERE {key} <= {cuts[0]}", *inner, f"WHERE {key} > {cuts[-1]}"]


def list_parts(plans: Sequence[TablePlan]) -> list[tuple[TablePlan, str]]:
    """Return the largest parts first, so that the connections finish together."""
    return [(plan, part) for plan in sorted(plans, key=lambda one: -one.size / len(one.parts)) for part in plan.parts]


def add_checksums(parts: Sequence[tuple[TablePlan, str]], checksums: Sequence[Checksum]) -> dict[str, Checksum]:
    """Return the checksum of each table, by its `source`, from those of its parts."""
    totals: dict[str, Checksum] = {}
    for (plan, _), (count, digest) in zip(parts, checksums, strict=True):
        before = totals.get(plan.source, (0, 0))
        totals[plan.source] = before[0] + count, before[1] + digest
    return totals


def read_columns(server: Server, database: str, table: str) -> list[TableColumn]:
    return [TableColumn(*row) for row in server.run(READ_COLUMNS, database, table)]


def may_depend_on_zone(columns: Sequence[TableColumn]) -> bool:
    """Return whether the time zone of the session that writes a row could affect its stored values."""
    is_timed = any(one.kind == "timestamp" or (one.generated and one.kind in TIMES) for one in columns)
    return is_timed and any(one.generated == "STORED" for one in columns)


def _build_select(value: str, table: str, part: str = "") -> str:
    return f"SELECT {value} FROM {table} {part}"  # noqa: S608 - quoted


def compute_checksum(server: Server, table: str, columns: Sequence[TableColumn], part: str) -> Checksum:
    """Return the checksum of a part of a table, whose name is quoted.

    CHECKSUM TABLE differs between two servers with the same JSON values.
    """
    values = ", ".join(_build_checked_value(one) for one in columns if one.generated != "VIRTUAL") or "''"
    digest = f"CAST(CONV(LEFT(SHA1(CONCAT_WS(_binary',', {values})), 15), 16, 10) AS UNSIGNED) AS digest"
    server.run("SET time_zone = '+00:00', sql_mode = ''")
    digests = f"({_build_select(digest, table, part)}) AS digests"
    ((count, total),) = server.run(_build_select("COUNT(*), SUM(digest)", digests))
    return count, int(total or 0)


def _build_checked_value(column: TableColumn) -> str:
    name = quote(column.name)
    if column.kind in NUMBERS | FLOATS | TIMES:
        return f"IFNULL({_build_literal(column)}, '')"
    if column.kind in {"enum", "set"}:  # a definition can lose a member's text, and two members can look alike
        return f"IFNULL(CAST({name} AS UNSIGNED), -1), CAST({name} AS BINARY)"
    if column.kind in SHORT_STRINGS:
        return f"IFNULL(LENGTH({name}), -1), CAST({name} AS BINARY)"
    if column.kind == "json":
        return f"IFNULL(SHA1({name}), ''), {hash_json_types(name)}"
    return f"IFNULL(SHA1({name}), '')"


def _build_literal(column: TableColumn) -> str:
    """Return the expression that prints a column's value as SQL, in ASCII and on one line."""
    name = quote(column.name)
    if column.kind in NUMBERS:
        return f"CONCAT({name})"
    if column.kind in {"enum", "set", "bit"}:
        return f"CONCAT(CAST({name} AS UNSIGNED))"
    if column.kind in FLOATS | TIMES:
        # MySQL's other conversions to text cut a DOUBLE off after 22 characters.
        value = f"CAST(CAST({name} AS DOUBLE) AS JSON)" if column.kind in FLOATS else name
        return f"""CONCAT("'", {value}, "'")"""
    if column.kind == "json":
        return build_json_literal(name)
    return f"""CONCAT("x'", HEX({name}), "'")"""


def read_batches(
    server: Server, table: str, columns: Sequence[TableColumn], zone: str, part: str
) -> Generator[tuple[int, bytes], None, None]:
    """Yield counted lists of rows for INSERT ... VALUES. MySQL's client reads many times faster than PyMySQL."""
    values = ", ".join(f"IFNULL({_build_literal(one)}, 'NULL')" for one in columns) or "''"
    query = _build_select(f"CONCAT('(', CONCAT_WS(',', {values}), ')')", table, part)
    options = ("--user=root", "--default-character-set=utf8mb4", "--max-allowed-packet=1G", "--quick", "--raw", "-BN")
    with tempfile.TemporaryFile() as script:
        # In hexadecimal, the client cannot take a part of a department's names for one of its own commands.
        variables = f"time_zone = '{zone}', sql_mode = '', net_write_timeout = 86400"
        script.write(f"SET {variables}, @q = _utf8mb4 0x{query.encode().hex()}; PREPARE q FROM @q; EXECUTE q".encode())
        script.seek(0)
        pending = []
        for block in stream_output(build_command("mysql", f"--socket={server.socket}", *options), "load", script):
            pending.append(block)
            if b"\n" in block:
                *rows, rest = b"".join(pending).split(b"\n")
                pending = [rest]
                for start in range(0, len(rows), BATCH_ROWS):
                    batch = rows[start : start + BATCH_ROWS]
                    yield len(batch), expand_json_marks(b",".join(batch))
