"""Adapts a pg_dump script from another server to an application's database.

Statements are kept or left out whole, so no value changes, and every line keeps its number. This is not what confines a
dump: the login's privileges and psql's restricted mode do that.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import chain

from playbooks.host.backup.import_splitter import DumpObstacle, ScriptPiece, ScriptSplitter
from playbooks.host.backup.restore_load import EMPTY_SEARCH_PATH, OWNER_SEARCH_PATH

HEADER, FOOTER = b"-- PostgreSQL database dump\n", b"-- PostgreSQL database dump complete\n"
HEAD_BYTES, MAX_LISTED = 8192, 20
RECENT_STATEMENTS = 20_000
"""More statements than fit in the pipe to psql, so that the one that failed is among them."""
NAME = r'(?:(?:"[^"]*")+|[\w$]+)'
_VALUE = r"""(?:'[^'\\]*'|\w+|"[\w$]+")"""
_DATABASE_SETTINGS = r"search_path|TimeZone|DateStyle|IntervalStyle|bytea_output|default_text_search_config"
_RULES = {
    "owner": rf"""(?:ALTER (?:"[^"]*"|[^"'])* OWNER TO|SET SESSION AUTHORIZATION|SET ROLE) ({NAME}|'.*');\Z""",
    "grant": r"(?:GRANT|REVOKE|ALTER DEFAULT PRIVILEGES) .* (?:TO|FROM) (\S+?)(?: WITH GRANT OPTION)?;",
    "locale": rf"CREATE DATABASE {NAME}(?:.*? (?:LOCALE|LC_COLLATE) = '([^']*)')?",
    # The superuser runs this clause, so its pattern must admit nothing else.
    "setting": rf'ALTER DATABASE {NAME} SET (("?)(?:{_DATABASE_SETTINGS})\2 TO {_VALUE}(?:, {_VALUE})*);\Z',
    "omitted": rf"((?:ALTER ROLE {NAME} IN|ALTER) DATABASE {NAME} \w+ [^ ;]+"
    rf"|CREATE (?:PUBLICATION|SUBSCRIPTION) {NAME})",
    "unneeded": r"GRANT |REVOKE |ALTER DEFAULT PRIVILEGES |DROP DATABASE |ALTER (?:PUBLICATION|SUBSCRIPTION) "
    r'|COMMENT ON (?:DATABASE|EXTENSION|PUBLICATION|SUBSCRIPTION|SCHEMA "?public"?) |CREATE SCHEMA "?public"?;'
    r"|SET (?:transaction_timeout|default_tablespace) |SELECT \* FROM pg_catalog\.pg_restore_\w+_stats\(",
    "extension": rf"CREATE EXTENSION (?:IF NOT EXISTS )?({NAME})(?: WITH SCHEMA ({NAME}))?",
    "privileged": r"CREATE (?:EVENT TRIGGER|FOREIGN DATA WRAPPER|SERVER|OPERATOR CLASS|ACCESS METHOD|TABLESPACE|ROLE) "
    r"|ALTER SYSTEM |COPY ",
    "cleaning": r"DROP |ALTER |CREATE OR REPLACE VIEW |SELECT pg_catalog\.lo_unlink\(",
    "creating": r"CREATE ",
}
_PATTERNS = {rule: re.compile(pattern, re.IGNORECASE | re.DOTALL) for rule, pattern in _RULES.items()}


def read_head(blocks: Iterator[bytes]) -> bytes:
    head = b""
    while len(head) < HEAD_BYTES and (block := next(blocks, b"")):
        head += block
    return head


def _normalize_script(blocks: Iterator[bytes]) -> Iterator[bytes]:
    """Require pg_dump's header, and undo what Windows adds: a byte order mark, and CR before every LF."""
    head, held = read_head(blocks).removeprefix(b"\xef\xbb\xbf"), b""
    if not (header := re.search(rb"(?m)^-- PostgreSQL database (cluster )?dump(\r?)\n", head[:HEAD_BYTES])):
        raise DumpObstacle("utf-16" if head.startswith((b"\xff\xfe", b"\xfe\xff")) else "not-pg-dump")
    if header[1]:
        raise DumpObstacle("several")
    for block in chain([head], blocks, [b"\n"]):
        if header[2]:
            text, held = held + block.removesuffix(b"\r"), b"\r" if block.endswith(b"\r") else b""
            yield text.replace(b"\r\n", b"\n")
        else:
            yield block


class ImportScript:
    """A dump on its way to psql, and what was noticed in it.

    `extensions` has the schema of each installed extension, and None for those that any role may create. `rows` is the
    least number of rows that the dump holds, and `settings` has its clauses for ALTER DATABASE ... SET.
    """

    def __init__(self, blocks: Iterator[bytes], extensions: Mapping[str, str | None]) -> None:
        self._splitter, self._extensions = ScriptSplitter(_normalize_script(blocks)), extensions
        self._recent = deque[tuple[int, bytes]](maxlen=RECENT_STATEMENTS)
        self._connect, self._has_objects, self._is_complete = b"", False, False
        self.findings: dict[str, list[str]] = {}
        self.obstacles: list[DumpObstacle] = []
        self.settings: dict[str, str] = {}
        self.rows = 0

    def adapt(self) -> Iterator[bytes]:
        """Yield the script for psql. The caller must stop running it as soon as there are `obstacles`."""
        try:
            for piece in self._splitter.split():
                yield self._adapt_piece(piece)
                if len(self.obstacles) >= MAX_LISTED:
                    return
            if not self._is_complete:
                self.obstacles.append(DumpObstacle("truncated", self._splitter.line - 1))
        except DumpObstacle as obstacle:
            self.obstacles.append(obstacle)
        if self._splitter.encoding != b"UTF8":
            self.note("encoding", self._splitter.encoding.decode())

    def note(self, finding: str, name: str) -> None:
        if name not in (names := self.findings.setdefault(finding, [])) and len(names) <= MAX_LISTED:
            names.append(name if len(names) < MAX_LISTED else "...")

    def describe_statement(self, line: int) -> tuple[int, str]:
        """Return the first line and the first words, without any value, of the recent statement that has this line."""
        first, text = next((one for one in reversed(self._recent) if one[0] <= line), (line, b""))
        return first, re.split(r"[(';$\n]| VALUES", self.decode(text))[0].strip()

    def decode(self, text: bytes) -> str:
        with suppress(LookupError, ValueError):
            return text.decode(self._splitter.encoding.decode().replace("WIN", "cp"), "replace")
        return text.decode(errors="replace")

    def _adapt_piece(self, piece: ScriptPiece) -> bytes:
        kind, line, text = piece
        if kind in {"statement", "copy"}:
            self._recent.append((line, text[:160]))
            return text if kind == "copy" else self._adapt_statement(piece)
        if kind == "command":
            self._check_command(piece)
            return b"\n"
        if kind == "rows":
            self.rows += self._splitter.line - line
        elif text == HEADER and (self._is_complete or self.rows):
            self.obstacles.append(DumpObstacle("several", line))
        elif text == FOOTER:
            self._is_complete = True
        return text

    def _check_command(self, piece: ScriptPiece) -> None:
        """Accept the backslash commands that pg_dump writes. None of them is run."""
        command = piece.text.split()[0]
        if command in {b"\\connect", b"\\c"}:
            if self._connect not in {b"", piece.text}:
                self.obstacles.append(DumpObstacle("several", piece.line))
            self._connect = piece.text
        elif command not in {b"\\restrict", b"\\unrestrict"} and piece.text != b"\\encoding SQL_ASCII\n":
            self.obstacles.append(DumpObstacle("command", piece.line, self.decode(command[:20])))

    def _adapt_statement(self, piece: ScriptPiece) -> bytes:
        if piece.text.startswith(b"INSERT "):
            self.rows += 1
            return piece.text
        if piece.text == EMPTY_SEARCH_PATH.strip():
            return OWNER_SEARCH_PATH.replace(b"\n", b" ")
        head = self.decode(piece.text[:HEAD_BYTES])
        for rule, pattern in _PATTERNS.items():
            if match := pattern.match(head):
                return piece.text if self._apply_rule(rule, match, piece.line) else b"\n" * piece.text.count(b"\n")
        return piece.text

    def _apply_rule(self, rule: str, match: re.Match[str], line: int) -> bool:
        """Record what a statement means for the load, and return whether to run it."""
        if rule in {"cleaning", "creating"}:  # --clean begins by removing objects that a new database does not have
            self._has_objects |= rule == "creating"
            return self._has_objects
        if rule == "extension":
            name, schema = match[1].strip('"'), (match[2] or "public").strip('"')
            if name not in self._extensions:
                self.note("extension", name)
            elif self._extensions[name] not in {None, schema}:
                self.note("extension-schema", f"{schema}.{name}")
            return self._extensions.get(name, "") is None
        if rule == "privileged":
            self.obstacles.append(DumpObstacle(rule, *self.describe_statement(line)))
        elif rule == "setting":
            self.settings[match[1].split()[0].lower()] = match[1]
            self.note(rule, match[1])
        elif rule == "locale" and match[1] and not re.fullmatch(r"C|C\..*|POSIX", match[1]):
            self.note(rule, match[1])
        elif rule in {"owner", "grant", "omitted"}:
            self.note(rule, match[1] if rule == "omitted" else match[1].strip("'\""))
        return False
