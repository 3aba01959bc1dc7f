"""Adapts the definitions and settings of a dump to MySQL 8.4. It edits tokens, so it never sees inside a value."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator
from itertools import islice, takewhile

from playbooks.host.mysql.dump_report import DumpReport
from playbooks.host.mysql.dump_source import is_utf8
from playbooks.host.mysql.dump_statements import Dialect, read_tokens
from playbooks.host.mysql.server import quote

MAX_TOKENS = 300_000
"""Bounds the memory. The rest of a longer statement goes to the server as it is."""
PROGRAM_KINDS = frozenset({"VIEW", "TRIGGER", "FUNCTION", "PROCEDURE"})
KINDS = PROGRAM_KINDS | {"TABLE", "DATABASE", "SCHEMA", "EVENT", "USER", "ROLE", "INDEX", "SEQUENCE"}
BEFORE_TABLES = frozenset({"FROM", "JOIN", "INTO", "UPDATE", "TABLE", "REFERENCES", "CALL"})
BEFORE_NAMES = frozenset({"IF", "NOT", "EXISTS", "LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "IGNORE", "INTO", "FROM"})
CONVERTED_ENGINES = frozenset({"myisam", "aria", "memory", "heap", "archive", "csv", "tokudb", "rocksdb", "xengine"})
STORAGE_OPTIONS = ("PAGE_CHECKSUM", "TRANSACTIONAL", "PAGE_COMPRESSED", "TABLESPACE", "DIRECTORY")
REMOVED_MODES = frozenset({"NO_AUTO_CREATE_USER", "NO_FIELD_OPTIONS", "NO_KEY_OPTIONS", "NO_TABLE_OPTIONS"})
NEAREST_COLLATIONS = {
    "utf8mb4_uca1400_ai_ci": "utf8mb4_unicode_520_ci",  # unlike 0900_ai_ci, it ignores trailing spaces too
    "utf8mb3_uca1400_ai_ci": "utf8mb3_unicode_520_ci",
    "utf8mb4_uca1400_nopad_ai_ci": "utf8mb4_0900_ai_ci",
    "utf8mb4_uca1400_as_ci": "utf8mb4_0900_as_ci",
    "utf8mb4_uca1400_as_cs": "utf8mb4_0900_as_cs",
    "utf8mb4_nopad_bin": "utf8mb4_0900_bin",
}
CLOCKS = frozenset({"CURRENT_TIMESTAMP", "NOW", "LOCALTIME", "LOCALTIMESTAMP"})
QUOTES = ("'", '"', "`")
_LARGE_TYPE = re.compile(r"(TINY|MEDIUM|LONG)?(TEXT|BLOB)|JSON")


class ParsedStatement:
    """A statement's tokens, and the edits to them. Indexing gives a token's word, or nothing outside the statement.

    `CREATE TABLE a.b` has the verb CREATE, the kind TABLE, the qualifier a and the name b, which is token `name_at`.
    """

    def __init__(self, text: bytes, dialect: Dialect, limit: int = MAX_TOKENS) -> None:
        self.text, self.dialect = text, dialect
        self.tokens = list(islice(read_tokens(text, dialect), limit))
        self._edits: dict[int, bytes] = {}
        self.verb, self.kind, self.qualifier, at = self[0], "", "", 0
        if self.verb == "TRUNCATE":
            self.kind, at = "TABLE", int(self[1] == "TABLE")
        elif self.verb in {"CREATE", "ALTER", "DROP", "RENAME"}:
            at = next((at for at in range(30) if self[at] in KINDS and "@" not in {self[at - 1], self[at + 1]}), 0)
            self.kind = self[at].replace("SCHEMA", "DATABASE") if at else ""
        at = next(self.find("ON"), at) + 1 if self.kind == "INDEX" else at + 1
        while self[at] in BEFORE_NAMES:
            at += 1
        has_name = self.kind or self.verb in {"INSERT", "REPLACE", "UPDATE", "USE", "CALL"} or self[1] == "FROM"
        if has_name and self[at + 1] == ".":
            self.qualifier, at = self.read_name(at), at + 2
        self.name_at, self.name = at, self.read_name(at) if has_name else ""

    def __getitem__(self, at: int) -> str:
        return self.tokens[at].word if 0 <= at < len(self.tokens) else ""

    def find(self, *words: str) -> Iterator[int]:
        return (at for at, token in enumerate(self.tokens) if token.word in words)

    def find_value(self, option: int) -> int:
        return option + {"=": 2, ":": 3}.get(self[option + 1], 1)

    def read_bytes(self, at: int) -> bytes:
        return self.text[self.tokens[at].start : self.tokens[at].end] if self[at] else b""

    def read_name(self, at: int) -> str:
        text, mark = self.dialect.decode(self.read_bytes(at)[:1000]), self[at]
        return text[1:-1].replace(mark * 2, mark) if mark in QUOTES else text

    def read_used_database(self) -> str:
        """Return the name after USE. MySQL's client accepts `USE a-b` without quotes."""
        return "".join(map(self.read_name, range(1, len(self.tokens))))

    def list_local_names(self) -> set[str]:
        """Return the names that may be a table or an alias when they precede a dot."""
        places = (at for at in range(len(self.tokens)) if self[at + 1] != "." and self[at] != "'")
        return {"new", "old", *(self.read_name(at).lower() for at in places)}

    def walk(self, at: int, step: int, stops: Collection[str] = (",",)) -> list[int]:
        """Return the tokens after or before this one, at its depth, up to one of `stops` or its parenthesis."""
        depth, places = self.tokens[at].depth, range(at + step, len(self.tokens) if step > 0 else -1, step)
        outer = (one for one in places if self.tokens[one].depth <= depth)
        return list(takewhile(lambda one: self.tokens[one].depth == depth and self[one] not in stops, outer))

    def replace(self, at: int, text: str) -> None:
        self._edits[at] = text.encode()

    def remove(self, places: Iterable[int]) -> None:
        self._edits.update(dict.fromkeys(places, b" "))

    def surround(self, at: int, before: str, after: str) -> None:
        self._edits[at] = before.encode() + self._edits.get(at, self.read_bytes(at)) + after.encode()

    def render(self) -> bytes:
        parts, position = [], 0
        for at in sorted(one for one in self._edits if self[one]):
            parts += [self.text[position : self.tokens[at].start], self._edits[at]]
            position = self.tokens[at].end
        return b"".join([*parts, self.text[position:]])


def rename_database(sql: ParsedStatement, former: Collection[str], database: str) -> bool:
    """Point the names that are qualified with the former database to the new one. Return whether there were any."""
    places = [at - 1 for at in sql.find(".") if sql[at - 2] not in {".", "@"} and sql[at - 1] != "'"]
    places = [at for at in places if not sql[at].isdigit() and sql.read_name(at).lower() in former]
    local, is_changed = sql.list_local_names() if places else (), False
    for at in places:
        is_certain = sql[at - 1] in BEFORE_TABLES or sql[at + 3] in {".", "(", "FOR"} or at + 2 == sql.name_at
        if is_certain or sql.read_name(at).lower() not in local:
            sql.replace(at, quote(database))
            is_changed |= sql.read_name(at) != database
    return is_changed


def adapt_definition(sql: ParsedStatement, line: int, collation: str, report: DumpReport) -> None:
    if sql.dialect.charset.startswith("utf8"):
        _check_strings(sql, line, report)
    _remove_definer(sql, report)
    _add_collations(sql, collation, report)
    if sql.kind == "TABLE":
        _adapt_storage(sql, report)
        _adapt_defaults(sql)


def _check_strings(sql: ParsedStatement, line: int, report: DumpReport) -> None:
    """The server accepts any bytes as an ENUM's label, and prints a table's four-byte characters as ?."""
    for text in (sql.read_bytes(at) for at in sql.find("'", '"') if sql[at - 1] != "_BINARY"):
        if not is_utf8(text):
            report.add_obstacle("encoding", line, sql.name)
        elif sql.kind == "TABLE" and max(text) >= 0xF0:
            report.add_obstacle("character", line, sql.name, text.decode())


def _remove_definer(sql: ParsedStatement, report: DumpReport) -> None:
    for at in (at for at in sql.find("DEFINER") if at < sql.name_at and sql[at + 1] == "="):
        end = next((one for one in sql.find("SQL", sql.kind) if one > at + 2), at)
        report.add_finding("definer", "".join(map(sql.read_name, range(at + 2, end))))
        sql.remove(range(at, end))


def adapt_settings(sql: ParsedStatement, collation: str) -> None:
    for at in map(sql.find_value, sql.find("SQL_MODE")):
        if sql[at] in QUOTES and re.fullmatch(r"[\w,]+", modes := sql.read_name(at).upper()):
            sql.replace(at, f"'{','.join(one for one in modes.split(',') if one not in REMOVED_MODES)}'")
    # Exporters declare utf8, which has three bytes at most, and then write characters of four.
    if sql[1] == "NAMES" and sql.read_name(2).lower().startswith("utf8") and sql[3] != "COLLATE":
        sql.replace(2, f" utf8mb4 COLLATE {collation}")


def replace_collations(sql: ParsedStatement, report: DumpReport) -> None:
    for at in map(sql.find_value, sql.find("COLLATE", "COLLATION_CONNECTION")):
        if nearest := NEAREST_COLLATIONS.get(name := sql.read_name(at).lower()):
            sql.replace(at, nearest)
            report.add_finding("collation", f"{name} -> {nearest}")


def _add_collations(sql: ParsedStatement, collation: str, report: DumpReport) -> None:
    """Name the source's default collation wherever a definition says only utf8mb4."""
    for at in sql.find("CHARSET", "SET"):
        value, is_program = sql.find_value(at), sql.kind in PROGRAM_KINDS
        if sql.read_name(value).lower() != "utf8mb4" or (sql[at] == "SET" and sql[at - 1] != "CHARACTER"):
            continue
        depth = sql.tokens[at].depth
        if sql[at + 1] == "=" and (is_program or depth):  # a comparison with a column named charset
            continue
        if depth and sql[min(sql.walk(at, -1, ()), default=at) - 2] in {"CAST", "CONVERT", "JSON_VALUE"}:
            continue
        stops = (",",) if depth or sql.verb == "ALTER" else ()
        nearby = [at - 2, at - 1, value + 1] if is_program else sql.walk(at, -1, stops) + sql.walk(at, 1, stops)
        if not any(sql[one] in {"COLLATE", "BINARY"} for one in nearby):
            sql.surround(value, "", f" COLLATE {collation} ")
            report.add_finding("default_collation", collation)


def collate_conversions(sql: ParsedStatement, collation: str) -> None:
    """Name the collation of each CONVERT and CAST. MySQL 5.7 adds them to a view that joins utf8 with utf8mb4."""
    for at in sql.find("UTF8MB4"):
        if sql[at - 1] in {"USING", "CHARSET"} and sql[at + 1] == ")" and sql[at + 2] != "COLLATE":
            sql.surround(at + 1, "", f" COLLATE {collation} ")


def adapt_database(sql: ParsedStatement) -> bool:
    """Reduce a statement to one that sets the current database's collation. Return whether it names one."""
    kept = set[int]()
    for at in sql.find("CHARSET", "SET", "COLLATE"):
        kept.update(range(at - (sql[at] == "SET"), sql.find_value(at) + 1))
    sql.remove(set(range(2, len(sql.tokens))) - kept)
    sql.replace(0, "ALTER")
    sql.replace(1, "DATABASE DEFAULT")  # a leading CHARSET would be read as the name
    return bool(kept)


def _adapt_storage(sql: ParsedStatement, report: DumpReport) -> None:
    """Make a table InnoDB, and leave out the options that describe the source's files."""
    query, partitions = (next(sql.find(word), len(sql.tokens)) for word in ("SELECT", "PARTITION"))
    for at in sql.find("ENGINE", "ROW_FORMAT", *STORAGE_OPTIONS):
        if not sql.name_at < at < query or (sql.tokens[at].depth and at < partitions):
            continue
        name = sql.read_name(value := sql.find_value(at)).lower()
        if sql.verb == "ALTER" and sql[at + 1] != "=":  # it may be the name of a column
            continue
        if sql[at] == "ENGINE" and name in CONVERTED_ENGINES:
            sql.replace(value, "InnoDB")
            report.add_finding("engine", sql.name)
        elif sql[at] == "ROW_FORMAT" and name in {"fixed", "page"}:
            sql.replace(value, "DYNAMIC")
        elif sql[at] in STORAGE_OPTIONS and (sql[at + 1] == "=" or sql[at] == "TABLESPACE"):
            sql.remove(range(at - (sql[at] == "DIRECTORY"), value + 1))


def _adapt_defaults(sql: ParsedStatement) -> None:
    """Add the parentheses that MySQL, unlike MariaDB, needs around a function and around the default of a TEXT."""
    for at in sql.find("DEFAULT"):
        if sql.verb == "CREATE" and sql.tokens[at].depth != 1:
            continue
        column, last = {sql[one] for one in sql.walk(at, -1)[:-1] if one > sql.name_at}, at + 1
        if sql[last].isidentifier() and sql[last + 1] == "(":
            if sql[last] in CLOCKS and column & {"TIMESTAMP", "DATETIME"}:
                continue
            if sql[last] in CLOCKS and "DATE" in column:  # MySQL would warn of the lost time at every insert
                sql.replace(last, "curdate")
            last = min(sql.walk(last + 1, 1), default=last)
        elif sql[last] in {"NULL", "("} or not any(map(_LARGE_TYPE.fullmatch, column)):
            continue
        elif sql[last] == "-" or sql[last + 1] == "'":
            last += 1
        sql.surround(at + 1, "(", "")
        sql.surround(last, "", ")")
