"""Finds single values in an INSERT. This is slow, so it is done only after the server has objected to one."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import takewhile

import pymysql

from playbooks.host.mysql.dump_connection import DATA_TRUNCATED, INVALID_TEXT, Condition, DumpConnection
from playbooks.host.mysql.dump_definitions import ParsedStatement
from playbooks.host.mysql.dump_source import is_utf8
from playbooks.host.mysql.dump_statements import Dialect, read_tokens

_PLACE = re.compile(r"column '(.*)' at row (\d+)$")


def _find_place(condition: Condition) -> tuple[int, str]:
    found = _PLACE.search(condition.message)
    return (int(found[2]), found[1].lower()) if found else (0, "")


class InsertedRows:
    """The values of one INSERT or REPLACE, with the columns of its table."""

    def __init__(self, text: bytes, dialect: Dialect, connection: DumpConnection) -> None:
        self._text, self._dialect = text, dialect
        head = takewhile(
            lambda one: one.depth or one.word not in {"VALUE", "VALUES"}, read_tokens(text[: 1 << 18], dialect)
        )
        self._start = max((one.end for one in head), default=0)
        sql, columns = ParsedStatement(text[: self._start], dialect), []
        with suppress(pymysql.DatabaseError):  # the INSERT then has the same error
            columns = connection.query(b"SHOW COLUMNS FROM " + sql.read_bytes(sql.name_at))
        listed = [sql.read_name(at) for at, one in enumerate(sql.tokens) if one.depth and one.word != ","]
        self._names = [name.lower() for name in listed or (one[0] for one in columns if "INVISIBLE" not in one[5])]
        self._enums = {one[0].lower() for one in columns if one[1].startswith("enum(")}
        self._json = {one[0].lower() for one in columns if one[1] == "json"}
        self._generated = {one[0].lower() for one in columns if " GENERATED" in one[5]}

    def _read_values(self) -> Iterator[tuple[tuple[int, str], int, int]]:
        """Yield the row number and column of each value, and its start and end."""
        row, start, names = 0, 0, iter(self._names)
        for word, first, last, depth in read_tokens(self._text, self._dialect):
            if first < self._start:
                continue
            if (word, depth) in {(",", 1), (")", 0)}:
                yield (row, next(names, "")), start, first
                start = last
            elif not depth and word == "(":
                row, start, names = row + 1, last, iter(self._names)
            elif not depth and word not in {",", "VALUE", "VALUES"}:
                return

    def omit_generated_values(self) -> bytes:
        """Return the statement with DEFAULT for its generated columns, whose values some exporters write."""
        text, position = bytearray(), 0
        for (_, column), start, end in self._read_values():
            if column in self._generated:
                text += self._text[position:start] + b"DEFAULT" + b"\n" * self._text.count(b"\n", start, end)
                position = end
        return bytes(text) + self._text[position:]

    def find_invalid_json(self) -> tuple[Condition, int] | None:
        """Like find_damage, for JSON that is not UTF-8. The server stores it with the same warning as a BLOB."""
        if self._json and self._dialect.charset.startswith("utf8"):
            for (_, column), start, end in self._read_values():
                if column in self._json and not is_utf8(self._text[start:end]):
                    return Condition(INVALID_TEXT, column), self._text.count(b"\n", 0, start)
        return None

    def find_damage(self, conditions: Sequence[Condition]) -> tuple[Condition, int] | None:
        """Return the first condition that means a changed value, and the number of lines before that value.

        The server warns of an empty ENUM value, which it keeps, just as of an unknown one, which it makes empty.
        """
        places = [_find_place(one) for one in conditions]
        wanted = set(places)
        spans = {place: (start, end) for place, start, end in self._read_values() if place in wanted}
        for condition, place in zip(conditions, places, strict=True):
            start, end = spans.get(place, (0, 0))
            is_empty_enum = place[1] in self._enums and self._text[start:end].strip() in {b"''", b'""'}
            if condition.is_error or condition.code != DATA_TRUNCATED or not is_empty_enum:
                return condition, self._text.count(b"\n", 0, start)
        return None
