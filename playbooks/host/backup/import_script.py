"""Adapts a pg_dump script from another server to an application's database.

No value is changed, and every line keeps its number. This is not what confines a dump: the login's privileges and
psql's restricted mode do that.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from itertools import chain

from playbooks.host.backup.import_roles import NAME, DumpRoles, split_names
from playbooks.host.backup.import_settings import VALUE, DumpSettings, ImportTarget, parse_locale, split_values
from playbooks.host.backup.import_splitter import DumpObstacle, ScriptPiece, ScriptSplitter
from playbooks.host.source_settings import is_result_setting, is_same_zone

HEADER, FOOTER = b"-- PostgreSQL database dump\n", b"-- PostgreSQL database dump complete\n"
HEAD_BYTES, MAX_LISTED = 8192, 20
RECENT_STATEMENTS = 20_000
"""More statements than fit in the pipe to psql, so that the one that failed is among them."""
_QUALIFIED = rf"{NAME}(?:\.{NAME})?"
_RELATION = r"(?:TABLE|(?:MATERIALIZED )?VIEW)"
_RULES = {
    "empty-path": r"SELECT pg_catalog\.set_config\('search_path', '', false\);\Z",
    "ascii": r"SET\s+(?:SESSION\s+)?(?:client_encoding\s*(?:=|TO)|NAMES)\s*'?SQL[_-]?ASCII",
    "owner": rf"""ALTER (?:{_RELATION} (?P<relation>{_QUALIFIED})|SCHEMA (?P<schema>{NAME})|(?:"[^"]*"|[^"'])*)"""
    rf" OWNER TO (?P<role>{NAME});\Z",
    "session": rf"SET (?:SESSION AUTHORIZATION|ROLE) ({NAME}|'.*');\Z",
    "grant": rf"(?:GRANT|REVOKE|ALTER DEFAULT PRIVILEGES) .* (?:TO|FROM) ({NAME})(?: WITH GRANT OPTION)?;",
    "database": r"CREATE DATABASE .*",
    "setting": rf"ALTER (?:ROLE (?P<role>{NAME}) IN )?DATABASE {NAME} SET (?P<name>{NAME}(?:\.{NAME})*)"
    rf" TO (?P<values>{VALUE}(?:, {VALUE})*);\Z",
    "omitted": rf"((?:ALTER ROLE {NAME} IN|ALTER) DATABASE {NAME} \w+ [^ ;]+"
    rf"|CREATE (?:PUBLICATION|SUBSCRIPTION) {NAME})",
    "unneeded": r"GRANT |REVOKE |ALTER DEFAULT PRIVILEGES |DROP DATABASE |ALTER (?:PUBLICATION|SUBSCRIPTION) "
    r'|COMMENT ON (?:DATABASE|EXTENSION|PUBLICATION|SUBSCRIPTION|SCHEMA "?public"?) |CREATE SCHEMA "?public"?;'
    r"|SET (?:transaction_timeout|default_tablespace) |SELECT \* FROM pg_catalog\.pg_restore_\w+_stats\(",
    "extension": rf"CREATE EXTENSION (?:IF NOT EXISTS )?({NAME})(?: WITH SCHEMA ({NAME}))?",
    "sequence": r"SELECT pg_catalog\.setval\('",
    "policy": rf"CREATE POLICY (?P<name>{NAME}) ON {_QUALIFIED}(?: AS \w+)?(?: FOR \w+)?"
    rf" TO (?P<roles>{NAME}(?:, {NAME})*)",
    "privileged": r"CREATE (?:EVENT TRIGGER|FOREIGN DATA WRAPPER|SERVER|OPERATOR CLASS|ACCESS METHOD|TABLESPACE|ROLE) "
    r"|ALTER SYSTEM |COPY ",
    "cleaning": r"DROP |ALTER |CREATE OR REPLACE VIEW |SELECT pg_catalog\.lo_unlink\(",
    "creating": rf"CREATE (?P<unlogged>UNLOGGED )?"
    rf"(?:{_RELATION} (?P<relation>{_QUALIFIED})|SCHEMA (?P<schema>{NAME}))?",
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
    least number of rows that the dump holds, and `schemas` are those that it creates.
    """

    def __init__(
        self, blocks: Iterator[bytes], extensions: Mapping[str, str | None], target: ImportTarget | None = None
    ) -> None:
        self._splitter, self._extensions = ScriptSplitter(_normalize_script(blocks)), extensions
        self._recent = deque[tuple[int, bytes]](maxlen=RECENT_STATEMENTS)
        self._connect = self._held_copy = b""
        self._has_objects = self._is_complete = self._is_qualified = self._has_database = False
        self._setting_roles: dict[str, str] = {}
        self.target = target or ImportTarget()
        self.roles, self.settings = DumpRoles(self.target.role, self.target.source_roles), DumpSettings(self.target)
        self.findings: dict[str, list[str]] = {}
        self.obstacles: list[DumpObstacle] = []
        self.schemas: set[str] = set()
        self.omitted_extensions: list[str] = []
        self.rows = 0
        self._handlers: dict[str, Callable[[re.Match[str], ScriptPiece], bytes]] = {
            "empty-path": self._replace_empty_path,
            # The server checks no text that a client declares as SQL_ASCII.
            "ascii": lambda *_: b"SET client_encoding = 'UTF8';",
            "owner": self._record_owner,
            "session": self._record_session,
            "grant": self._record_grant,
            "database": self._check_locale,
            "setting": self._record_setting,
            "omitted": self._record_omission,
            "unneeded": lambda *_: b"",
            "extension": self._adapt_extension,
            "sequence": self._adapt_sequence,
            "policy": self._adapt_policy,
            "privileged": self._refuse_privileged,
            # --clean begins by removing objects that a new database does not have.
            "cleaning": lambda _, piece: piece.text if self._has_objects else b"",
            "creating": self._adapt_creation,
        }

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

    def conclude_settings(self) -> None:
        """Decide what needed all the roles of the dump, and note what it leaves unknown."""
        settings, roles = self.settings, self.roles
        roles.decided_by_role += (name for name, role in self._setting_roles.items() if not roles.is_only_role(role))
        if settings.user_schema and not roles.given and not roles.is_only_role(settings.user_schema):
            self.note("schema", settings.user_schema)
            settings.user_schema = ""
        for name, values in settings.list_changes().items():
            self.note("setting", f"{name} = {', '.join(values)}")
        if not self._has_database:
            self.note("assumed-collation", self.target.locale.name_collation()[0])
        if "timezone" not in settings.values:
            self.note("assumed-zone", self.target.time_zone)
        if "search_path" not in settings.values:
            for schema in sorted(self.schemas - {*settings.search_path, self.target.role, "govcloud"}):
                self.note("off-path", schema)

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
            if kind == "copy" and self.omitted_extensions:
                self._held_copy, text = text, b""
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
        if self._held_copy and text:  # a COPY without rows may be for a table of an extension that was left out
            text, self._held_copy = self._held_copy + text, b""
            return text if kind == "rows" else b"\n" * text.count(b"\n")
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
        head = self.decode(piece.text[:HEAD_BYTES])
        for rule, pattern in _PATTERNS.items():
            if match := pattern.match(head):
                text = self._handlers[rule](match, piece)
                return text if text is piece.text else text + b"\n" * (piece.text.count(b"\n") - text.count(b"\n"))
        return piece.text

    def _renew_session(self) -> bytes:
        """A script with its own search path keeps it."""
        return self.settings.build_session(is_qualified=True) if self._is_qualified else b""

    def _replace_empty_path(self, *_: object) -> bytes:
        self._is_qualified = True
        return self._renew_session()

    def _record_owner(self, match: re.Match[str], _: ScriptPiece) -> bytes:
        self.roles.named.add(role := split_names(match["role"])[0])
        self.note("owner", role)
        return self._record_object(match, role)

    def _record_object(self, match: re.Match[str], owner: str) -> bytes:
        if match["relation"]:
            self.roles.record_owner(match["relation"], owner)
        elif match["schema"] and (schema := split_names(match["schema"])[0]) != "public":
            self.schemas.add(schema)
            if schema == (self.roles.given or [owner])[0] != self.target.role and not self.settings.user_schema:
                self.settings.user_schema = schema
                return self._renew_session()
        return b""

    def _record_session(self, match: re.Match[str], _: ScriptPiece) -> bytes:
        self.roles.current = role = next(iter(split_values(match[1])), "")
        self.roles.named.add(role)
        self.note("owner", role)
        return b""

    def _record_grant(self, match: re.Match[str], _: ScriptPiece) -> bytes:
        self.roles.named.update(split_names(match[1]))
        self.note("grant", match[1].strip('"'))
        return b""

    def _record_omission(self, match: re.Match[str], _: ScriptPiece) -> bytes:
        self.note("omitted", match[1])
        return b""

    def _refuse_privileged(self, _: re.Match[str], piece: ScriptPiece) -> bytes:
        self.obstacles.append(DumpObstacle("privileged", *self.describe_statement(piece.line)))
        return b""

    def _check_locale(self, match: re.Match[str], piece: ScriptPiece) -> bytes:
        if (locale := parse_locale(match[0])).collate:
            self._has_database, (wanted, is_exact) = True, locale.name_collation()
            if not locale.is_met_by(self.target.locale):
                self.obstacles.append(DumpObstacle("collation", piece.line, f"`collation: {wanted}`"))
            elif not is_exact:
                self.note("locale", f"{locale.icu_locale or locale.collate} ({locale.encoding})")
        return b""

    def _record_setting(self, match: re.Match[str], piece: ScriptPiece) -> bytes:
        name, values = ".".join(split_names(match["name"])).lower(), split_values(match["values"])
        self.roles.named.update(roles := split_names(match["role"] or ""))
        if not is_result_setting(name) or (roles and self.roles.own and roles[0] != self.roles.own[0]):
            self.note("omitted", match.string[: match.end("name")])
            return b""
        if roles:
            self._setting_roles[f"{name} ({roles[0]})"] = roles[0]
        if name == "timezone" and (declared := self.target.declared_zone):
            if not is_same_zone(values[0], declared):
                self.obstacles.append(DumpObstacle("time-zone", piece.line, f"`time_zone: {values[0]}`"))
            values = [declared]
        self.settings.values[name] = values
        return self.settings.build_session(is_qualified=self._is_qualified)

    def _adapt_extension(self, match: re.Match[str], piece: ScriptPiece) -> bytes:
        (name,), (schema,) = split_names(match[1]), split_names(match[2] or "public")
        if name not in self._extensions:
            self.omitted_extensions.append(name)
            self.note("extension-undeclared" if name in self.target.offered else "extension", name)
            return b""
        if (installed := self._extensions[name]) == schema or installed == "pg_catalog":
            return b""
        if installed and name not in self.target.trusted:
            self.note("extension-schema", f"{schema}.{name}")
            return b""
        # Off the search path, an extension's operators are not found, and citext silently compares as text does.
        if not self._has_database and schema not in {"public", "pg_catalog"}:
            self.settings.extension_schemas.append(schema)
        return (f'DROP EXTENSION "{name}"; '.encode() if installed else b"") + piece.text + self._renew_session()

    def _adapt_sequence(self, _: re.Match[str], piece: ScriptPiece) -> bytes:
        """The sequence may belong to an extension that was left out."""
        return re.sub(rb"\(('.*'),", rb"(to_regclass(\1),", piece.text) if self.omitted_extensions else piece.text

    def _adapt_policy(self, match: re.Match[str], piece: ScriptPiece) -> bytes:
        role, is_kept = self.roles.translate_policy_roles(match["name"], split_names(match["roles"]))
        if not is_kept:
            self.note("policy", f"{match['name']} ({match['roles']})")
        # In Latin-1, the positions are those of the bytes.
        start, end = (_PATTERNS["policy"].match(piece.text.decode("latin-1")) or match).span("roles")
        return piece.text[:start] + role.encode() + piece.text[end:]

    def _adapt_creation(self, match: re.Match[str], piece: ScriptPiece) -> bytes:
        """An unlogged table would be in no replica and no backup, so the first failover would empty it."""
        self._has_objects, text = True, piece.text
        if match["unlogged"]:
            text = text[: match.start("unlogged")] + text[match.end("unlogged") :]
            if match["relation"]:
                self.note("unlogged", match["relation"])
        return text + self._record_object(match, self.roles.current)
