"""Runs the statements of a dump as the application's account, and reports each one that fails or changes a value."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from playbooks.host.mysql import dump_definitions as definitions
from playbooks.host.mysql.dump_connection import (
    GENERATED_VALUE,
    INVALID_TEXT,
    MAX_WARNINGS,
    NO_DEFAULT,
    Condition,
    DumpConnection,
)
from playbooks.host.mysql.dump_definitions import PROGRAM_KINDS, ParsedStatement
from playbooks.host.mysql.dump_report import DumpReport, Obstacle
from playbooks.host.mysql.dump_rows import InsertedRows
from playbooks.host.mysql.dump_source import DumpSource, is_utf8
from playbooks.host.mysql.dump_statements import MAX_STATEMENT_BYTES, Dialect, Statement, StatementReader

EXACT_MODE = "NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION"
"""Accepts whatever a table can hold. It is not strict, because that rejects empty ENUM values."""
STRICT_MODES = frozenset({"STRICT_TRANS_TABLES", "STRICT_ALL_TABLES", "TRADITIONAL", "NO_ZERO_DATE", "NO_ZERO_IN_DATE"})
ROW_VERBS = frozenset({"INSERT", "REPLACE"})
HEAD_TOKENS, MAX_POSTPONED_BYTES = 8, 32 << 20
_REPLICATION = re.compile(r"SET .*(SQL_LOG_BIN|GTID_PURGED|GTID_SLAVE_POS)|(CHANGE|START|STOP) (MASTER|SLAVE|REPLICA)")
_ADMINISTRATION = re.compile(r"GRANT|REVOKE|FLUSH|SET (@ @ )?(GLOBAL|PERSIST|PASSWORD)")
_BINARY = re.compile(rb".{0,7}[\0-\x08]", re.DOTALL)
READ_SETTINGS = "SELECT @@sql_mode, @@character_set_client, @@collation_connection, @@time_zone LIMIT 1"
APPLY_SETTINGS = """SET sql_mode = %s, character_set_client = %s, collation_connection = %s, time_zone = %s,
    character_set_results = utf8mb4, sql_notes = ON, unique_checks = ON, default_storage_engine = InnoDB"""


class SessionSettings(NamedTuple):
    """The settings that a file has asked for. The time zone is SYSTEM while it has named none."""

    mode: str
    charset: str = "utf8mb4"
    collation: str = "utf8mb4_0900_ai_ci"
    time_zone: str = "SYSTEM"


class DumpSession:
    """Loads one file. Routines and triggers store the file's own SQL mode; tables and rows get EXACT_MODE."""

    def __init__(
        self, connection: DumpConnection, database: str, chunks: Iterable[bytes], time_zone: str, sql_mode: str
    ) -> None:
        self.report = DumpReport()
        self.source, self._reader = DumpSource(self.report), StatementReader(chunks)
        self._connection, self._database, self._time_zone = connection, database, time_zone
        self._settings, self._applied = SessionSettings(sql_mode), SessionSettings("", "")
        self._has_charset, self._used, self._unfinished = False, "", ""
        self._pending: Statement | None = None
        self._head, self._new_head, self._table = b"", b"", ""
        self._failed: set[str] = set()
        self._postponed: list[tuple[Statement, str, SessionSettings]] = []

    def run_statements(self) -> None:
        for statement in self._reader:
            self._finish_rows()
            if statement.is_comment:
                self.source.observe(statement)
            else:
                self._run_statement(statement)
        self._finish_rows()
        if rest := self._reader.rest:
            self._refuse_rest(rest)
        self.source.check_end(self._reader.line, "COMMIT;" if self._connection.is_in_transaction else self._unfinished)
        self._create_postponed_views()

    def _refuse_rest(self, rest: bytes) -> None:
        """Say why the last statement has no end. Read as UTF-8, a GBK character can escape a closing quote."""
        kind, dialect = "long" if len(rest) > MAX_STATEMENT_BYTES else "unterminated", self._reader.dialect
        if _BINARY.match(rest):
            kind = "format"
        elif dialect.charset.startswith("utf8") and rest[-80:].rstrip().endswith(b";") and not is_utf8(rest):
            kind = "encoding"
        self.report.refuse(Obstacle(kind, self._reader.line, ParsedStatement(rest[:200], dialect).name))

    def _run_statement(self, statement: Statement) -> None:
        text, dialect = statement.text, self._reader.dialect
        if not text.isascii():
            self.source.check_encoding(statement, dialect.charset, is_utf16=self._reader.is_utf16)
            if not (self._has_charset and dialect.charset.startswith("utf8")):
                self.report.add_finding("encoding" if self._has_charset else "assumed_encoding", dialect.charset)
        if not (self._head and text.startswith(self._head)):
            sql, self._head = ParsedStatement(text[:4096], dialect, HEAD_TOKENS), b""
            if sql.verb not in ROW_VERBS or not sql[sql.name_at + 1]:
                self._run_other(statement, ParsedStatement(text, dialect))
                return
            self._begin_rows(statement, sql)
        if self._table.lower() not in self._failed:
            if self._new_head != self._head:
                statement = statement._replace(text=self._new_head + text[len(self._head) :])
            self._connection.send(statement.text)
            self._pending = statement

    def _begin_rows(self, statement: Statement, sql: ParsedStatement) -> None:
        """Adapt the start of an INSERT, up to its table. The following ones that start alike need no parsing."""
        self._head, self._table = sql.text[: sql.tokens[sql.name_at + 1].end], sql.name
        self._enter_database(head := ParsedStatement(self._head, sql.dialect), statement.line)
        self._new_head, self.source.has_ended = head.render(), False
        self._apply_exact_settings()
        if self._settings.time_zone == "SYSTEM":
            self.report.add_finding("time_zone", self._time_zone)

    def _finish_rows(self) -> None:
        statement, self._pending = self._pending, None
        if statement is None or not (conditions := self._connection.receive()):
            return
        text, dialect = statement.text, self._reader.dialect
        if conditions[0].is_error and conditions[0].kind == "privilege":  # a subquery may name the former database
            definitions.rename_database(sql := ParsedStatement(text, dialect), self.source.names, self._database)
            conditions = self._execute(text := sql.render())
        if conditions and conditions[0].code == GENERATED_VALUE:
            self.report.add_finding("generated", self._table)
            conditions = self._execute(text := InsertedRows(text, dialect, self._connection).omit_generated_values())
        if not conditions:
            return
        harmful = [one for one in conditions if not self._is_harmless_for_rows(one)]
        rows = InsertedRows(text, dialect, self._connection)
        if damage := (harmful and rows.find_damage(harmful)) or rows.find_invalid_json():
            self._report_condition(Statement(text, statement.line + damage[1]), self._table, damage[0])
            self._failed.add(self._table.lower())
        elif len(conditions) >= MAX_WARNINGS:
            self.report.add_obstacle("long", statement.line, self._table)

    def _is_harmless_for_rows(self, condition: Condition) -> bool:
        if condition.is_error:
            return False
        if condition.code == INVALID_TEXT:  # a BLOB keeps such bytes, and a text column gives a second warning
            return self._settings.collation.startswith(self._settings.charset)
        if condition.code == NO_DEFAULT:
            return "STRICT" not in self._settings.mode
        return condition.kind == "statement" and bool(
            re.search("deprecated|no longer supported|future release", condition.message)
        )

    def _run_other(self, statement: Statement, sql: ParsedStatement) -> None:
        self.source.observe(statement)
        if _BINARY.match(statement.text):
            self.report.refuse(Obstacle("format", statement.line))
        if self._skip_statement(sql):
            return
        definitions.replace_collations(sql, self.report)
        if sql.verb == "SET":
            self._change_settings(statement, sql)
        elif sql.kind == "DATABASE":
            if sql.verb == "CREATE":
                self.source.require_one_database(sql.name, statement.line)
            if definitions.adapt_database(sql):
                self.source.has_collation = True
                self._run_definition(statement, sql)
        else:
            self._enter_database(sql, statement.line)
            self._run_definition(statement, sql)

    def _skip_statement(self, sql: ParsedStatement) -> bool:
        """Take note of a statement that concerns the source's server, and return whether this is one."""
        words = " ".join(sql[at] for at in range(12))
        if sql.verb == "USE" and not sql.text[: sql.tokens[-1].start].count(b"\n"):
            self._used = sql.read_used_database()
        elif sql.verb in {"LOCK", "UNLOCK"}:
            self._execute(b"COMMIT")  # as they would
            self._unfinished = "UNLOCK TABLES;" if sql.verb == "LOCK" else ""
        elif sql.kind == "EVENT":
            if sql.verb == "CREATE":
                self.report.add_finding("event", sql.name)
        elif not _REPLICATION.match(words):
            if sql.kind in {"USER", "ROLE"}:
                self.report.add_finding("skipped", f"{sql.verb} {sql.kind}")
            elif found := _ADMINISTRATION.match(words):
                self.report.add_finding("skipped", found[0].replace("@ ", ""))
            else:
                return not sql.verb or (sql.verb, sql.kind) == ("DROP", "DATABASE")
        return True

    def _enter_database(self, sql: ParsedStatement, line: int) -> None:
        if sql.name and (name := sql.qualifier or self._used):
            self.source.require_one_database(name, line)
        if definitions.rename_database(sql, self.source.names, self._database) and sql.kind in PROGRAM_KINDS:
            self.report.add_finding("renamed", sql.name)

    def _change_settings(self, statement: Statement, sql: ParsedStatement) -> None:
        definitions.adapt_settings(sql, self.source.default_collation)
        self._enter_database(sql, statement.line)
        # `SET @now = NOW()` needs the service's zone, but a saved zone must still show that the file named none.
        zone, names_zone = self._settings.time_zone, any(sql.find("TIME_ZONE"))
        self._apply(self._settings if names_zone else self._settings._replace(time_zone=self._get_time_zone()))
        if error := next((one for one in self._execute(sql.render()) if one.is_error), None):
            self._report_condition(statement, "", error)
        self._connection.query("SET character_set_results = utf8mb4")
        found = SessionSettings(*self._connection.query(READ_SETTINGS)[0])
        self._settings, self._applied = found if names_zone else found._replace(time_zone=zone), SessionSettings("", "")
        self._has_charset |= sql[1] == "NAMES" or found.charset != "utf8mb4"
        self._reader.dialect = Dialect.from_session(found.charset, found.mode)

    def _run_definition(self, statement: Statement, sql: ParsedStatement) -> None:
        if sql.verb in {"CREATE", "ALTER"}:
            definitions.adapt_definition(sql, statement.line, self.source.default_collation, self.report)
        if is_new := sql.verb == "CREATE" and sql.kind != "INDEX":
            self.report.lines[sql.name.lower()] = statement.line
        if sql.kind in PROGRAM_KINDS:
            self._apply(self._settings)
        else:
            self._apply_exact_settings()
        failure = self._find_failure(statement := statement._replace(text=sql.render()))
        if failure and (sql.kind, failure.kind) == ("VIEW", "collation"):  # only then, as it overrides a column's
            definitions.collate_conversions(sql, self.source.default_collation)
            failure = self._find_failure(statement := statement._replace(text=sql.render()))
        if failure is None:
            return
        has_room = sum(len(one[0].text) for one in self._postponed) < MAX_POSTPONED_BYTES
        if sql.kind == "VIEW" and failure.kind == "missing" and has_room:
            self._postponed.append((statement, sql.name, self._settings))
        else:
            self._report_condition(statement, sql.name, failure)
            if is_new:
                self._failed.add(sql.name.lower())

    def _create_postponed_views(self) -> None:
        """Navicat and DBeaver sort views by name, so one can come before a view or function that it needs."""
        while self._postponed:
            failures = {}
            for view in self._postponed:
                self._apply(view[2])
                if failure := self._find_failure(view[0]):
                    failures[view] = failure
            if len(failures) == len(self._postponed):
                for (statement, name, _), failure in failures.items():
                    self._report_condition(statement, name, failure)
                return
            self._postponed = list(failures)

    def _find_failure(self, statement: Statement) -> Condition | None:
        kinds = {"value", "encoding", "duplicate"}
        # Of a program, only the copy in information_schema loses characters.
        if ParsedStatement(statement.text, self._reader.dialect, 30).kind not in PROGRAM_KINDS:
            kinds.add("character")
        return next((one for one in self._execute(statement.text) if one.is_error or one.kind in kinds), None)

    def _report_condition(self, statement: Statement, name: str, condition: Condition) -> None:
        kind, line = condition.kind, statement.line
        if kind in {"missing", "foreign_key"} and self._failed & set(
            re.findall(r"[.'`]([\w$-]+)['`]", condition.message.lower())
        ):
            return  # it follows from an obstacle that is already reported
        if kind == "syntax" and (found := re.search(r" at line (\d+)$", condition.message)):
            line, condition = line + int(found[1]) - 1, condition._replace(message=condition.message[: found.start()])
        if (
            kind in {"syntax", "statement", "character"}
            and self._settings.charset.startswith("utf8")
            and not is_utf8(statement.text)
        ):
            kind = "encoding"
        self.report.add_obstacle(kind, line, name, condition.describe())

    def _execute(self, text: bytes) -> list[Condition]:
        self._connection.send(text)
        return self._connection.receive()

    def _get_time_zone(self) -> str:
        return self._time_zone if self._settings.time_zone == "SYSTEM" else self._settings.time_zone

    def _apply_exact_settings(self) -> None:
        modes = (one for one in self._settings.mode.split(",") if one and one not in STRICT_MODES)
        self._apply(self._settings._replace(mode=",".join([*modes, EXACT_MODE]), time_zone=self._get_time_zone()))

    def _apply(self, settings: SessionSettings) -> None:
        if settings != self._applied:
            self._connection.query(APPLY_SETTINGS, *settings)
            self._applied = settings
