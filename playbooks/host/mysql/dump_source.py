"""Infers where a dump came from, and whether it is complete, from its comments and settings."""

from __future__ import annotations

import re

from playbooks.host.mysql.dump_report import DumpReport, Obstacle
from playbooks.host.mysql.dump_statements import DOUBLE_BYTES, Statement

SYSTEM_DATABASES = frozenset({"mysql", "sys", "information_schema", "performance_schema"})
ENDINGS = (
    ("", r"-- (MySQL|MariaDB) dump \d", r"-- Dump completed", "-- Dump completed"),
    # Navicat before version 12 writes no spaces here, and no last line.
    ("Navicat", r"SET FOREIGN_KEY_CHECKS = 0", r"SET FOREIGN_KEY_CHECKS ?= ?1", "SET FOREIGN_KEY_CHECKS = 1;"),
    ("phpMyAdmin", r"START TRANSACTION", r"COMMIT", "COMMIT;"),
    (
        "",
        r"(/\*!\d+ )?SET @OLD_(FOREIGN_KEY_CHECKS|CHARACTER_SET_CLIENT) ?=",
        r"(/\*!\d+ )?SET (FOREIGN_KEY_CHECKS|CHARACTER_SET_CLIENT) ?=.*@OLD_|-- Dump completed",
        "-- Dump completed",
    ),
)
"""The exporter, how its file begins, how it then must end, and a line that satisfies that."""
_EXPORTER = re.compile(r"^\W*(MySQL dump|MariaDB dump|Navicat|phpMyAdmin|SQLyog|HeidiSQL|Adminer|Sequel)", re.MULTILINE)
_VERSION = re.compile(
    r"^\W*(?:(?:Source )?Server[ -]version|服务器版本|MySQL -|Adminer \S+ MySQL)\W+(\d.*)", re.IGNORECASE | re.MULTILINE
)
_DATABASE = re.compile(r"(?:Database ?[:-]|Source (?:Schema|Database) *:|数据库[:：]) *`?([\w$-]+)")
_OTHER_PRODUCT = re.compile(
    r"(?:^-- (?=\w+ database dump)|Target Server Type *: )(PostgreSQL|Oracle|SQL Server|SQLite)"
)
_FAILURE = re.compile(r"[\w.-]+: (?:Got err|Error|Couldn't|\S+ has insuffic)(?!.*tablespaces)")
_CHINESE_IN_UTF8 = re.compile(rb"(?:[\xe4-\xe9][\x80-\xbf]{2}){2}")


def is_utf8(text: bytes) -> bool:
    try:
        text.decode()
    except UnicodeError:
        return False
    return True


class DumpSource:
    """What the file has said about itself so far. `names` has the former names of its database, in lower case."""

    def __init__(self, report: DumpReport) -> None:
        self.names: set[str] = set()
        self.has_collation = self.has_ended = False
        self._report, self._exporter, self._database = report, "", ""
        self._is_old: bool | None = None
        self._awaited: dict[str, str] = {}
        self._utf8_line, self._is_double_byte = 0, False

    @property
    def default_collation(self) -> str:
        """What utf8mb4 alone meant at the source. An export of MySQL 8 would have named its own collation."""
        is_old = bool(self._exporter) if self._is_old is None else self._is_old
        return "utf8mb4_general_ci" if is_old else "utf8mb4_0900_ai_ci"

    def observe(self, statement: Statement) -> None:
        """Take note of a comment, or of a statement without rows."""
        text = statement.text[:2000].decode(errors="replace")
        if statement.is_comment:
            self._read_comment(text, statement.line)
        elif self._is_old is None and b"utf8mb4_0900_" in statement.text:
            self._is_old = False
        elif "SET @saved_cs_client" in text[:40]:
            self._exporter = self._exporter or "MySQL dump"
        for exporter, first, last, example in ENDINGS:
            if exporter in {"", self._exporter} and re.match(first, text):
                self._awaited[last] = example
            elif last in self._awaited and re.match(last, text, re.IGNORECASE):
                del self._awaited[last]
                self.has_ended = True

    def _read_comment(self, text: str, line: int) -> None:
        if found := _OTHER_PRODUCT.search(text):
            self._report.refuse(Obstacle("format", line, detail=found[1]))
        if _FAILURE.match(text):
            self._report.add_obstacle("export", line, detail=text)
        if found := _EXPORTER.search(text):
            self._exporter = found[1]
        if found := _VERSION.search(text):
            self._is_old = not found[1].startswith(("8", "9"))
        if (found := _DATABASE.search(text)) and not self.names:
            self.names |= {found[1].lower()} - SYSTEM_DATABASES

    def require_one_database(self, name: str, line: int) -> None:
        """Take note of a database that the file creates or fills. Raises ToolFailed at the second one."""
        if name.lower() in SYSTEM_DATABASES or self._database.lower() not in {"", name.lower()}:
            self._report.refuse(
                Obstacle("databases", line, detail=", ".join(filter(None, (self._database, name)))[:200])
            )
        self._database = name
        self.names.add(name.lower())

    def check_encoding(self, statement: Statement, charset: str, *, is_utf16: bool) -> None:
        """Look for wrong text that the server would accept, in a statement that is not ASCII."""
        if is_utf16 and (self._exporter.endswith("dump") or not charset.startswith("utf8")):
            self._report.refuse(Obstacle("utf16", statement.line))
        if charset in DOUBLE_BYTES and not self._is_double_byte:
            self._is_double_byte = not is_utf8(statement.text)
            if not self._utf8_line and _CHINESE_IN_UTF8.search(statement.text):
                self._utf8_line = statement.line

    def check_end(self, line: int, unfinished: str) -> None:
        """Report what only the whole file shows. `unfinished` is a statement that the session still waits for."""
        if self._utf8_line and not self._is_double_byte:
            self._report.add_obstacle("encoding", self._utf8_line, detail="UTF-8")
        if missing := next(iter(self._awaited.values()), unfinished):
            self._report.refuse(Obstacle("truncated", line, detail=missing))
        if not self.has_ended:
            self._report.add_finding("unchecked_end", str(line))
