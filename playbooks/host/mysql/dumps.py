"""Loads a mysqldump file of MySQL 5.7, MySQL 8 or MariaDB into the temporary server, and reports what it changes."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from playbooks.host.mysql.accounts import PRIVILEGES
from playbooks.host.mysql.install import initialize_directory
from playbooks.host.mysql.scratch import SCRATCH_DATA, SCRATCH_SOCKET, create_folder, start_scratch
from playbooks.host.mysql.server import Server, feed_client, quote
from playbooks.host.mysql.settings import Database, Settings, ToolFailed

Findings = dict[str, list[str]]
"""The names of the objects that need attention, by the kind of finding."""
_SKIPPED = re.compile(
    rb"/\*M?!999999|CREATE DATABASE |/\*!40000 DROP DATABASE |ALTER DATABASE |(CHANGE (MASTER|REPLICATION SOURCE) TO )"
    rb"|SET @(MYSQLDUMP_TEMP_LOG_BIN|@SESSION\.SQL_LOG_BIN)|(UN)?LOCK TABLES"
)
_USE = re.compile(rb"USE `?([^`;]+)")
_DEFINER = re.compile(rb"DEFINER=(`[^`]*`@`[^`]*`)")
_REPLACED = (
    (re.compile(rb"NO_AUTO_CREATE_USER,|,?NO_AUTO_CREATE_USER"), b""),
    (re.compile(rb"utf8mb4_uca1400_ai_ci"), b"utf8mb4_0900_ai_ci"),
    (re.compile(rb"utf8mb3_uca1400_ai_ci"), b"utf8mb3_unicode_520_ci"),
    (re.compile(rb"^\) ENGINE=Aria"), b") ENGINE=MyISAM"),
    (re.compile(rb" (PAGE_CHECKSUM|TRANSACTIONAL)=[01]| ROW_FORMAT=(PAGE|FIXED)"), b""),
)
READ_TABLES = """SELECT table_name, engine, table_collation, table_name IN
    (SELECT table_name FROM information_schema.columns WHERE table_schema = %s AND column_key = 'PRI')
    FROM information_schema.tables WHERE table_schema = %s AND table_type = 'BASE TABLE' ORDER BY 1"""


def adapt_dump(lines: Iterable[bytes], findings: Findings) -> Iterator[bytes]:
    """Yield a dump without what only its own server understands, and note its definers. Rows are never changed.

    Raises ToolFailed if it holds several databases, or lacks the last line that mysqldump writes.
    """
    databases, is_open, is_in_gtids = set[bytes](), False, False
    for number, text in enumerate(lines, 1):
        line = text.removeprefix(b"\xef\xbb\xbf") if number == 1 else text
        if number == 1 and line.startswith((b"\xff\xfe", b"\xfe\xff")):
            raise ToolFailed("dump", "it is UTF-16, as PowerShell's > writes it; dump again with --result-file")
        if line.startswith((b"INSERT INTO ", b"REPLACE INTO ", b"(")):
            yield line
            continue
        if line.startswith((b"-- MySQL dump", b"-- MariaDB dump", b"-- Dump completed")):
            is_open = b"completed" not in line
        if found := re.match(rb"/\*!\d+ SET NAMES (?!utf8)(\w+)", line):
            findings["encoding"] = [found[1].decode()]
        if found := _USE.match(line):
            databases.add(found[1])
            if len(databases) > 1:
                raise ToolFailed("dump", "it holds several databases; dump one at a time")
        is_in_gtids = is_in_gtids or line.startswith(b"SET @@GLOBAL.GTID_PURGED")
        if found or is_in_gtids or _SKIPPED.match(line):
            is_in_gtids = is_in_gtids and not line.rstrip().endswith(b";")
            yield b"\n"  # keeps the line numbers of error messages
            continue
        yield _adapt_definition(line, findings)
    if is_open:
        raise ToolFailed("dump", "it is truncated: its last line, -- Dump completed, is missing")


def _adapt_definition(line: bytes, findings: Findings) -> bytes:
    for definer in _DEFINER.findall(line):
        if (name := definer.decode(errors="replace").replace("`", "")) not in findings.setdefault("definer", []):
            findings["definer"].append(name)
    line = _DEFINER.sub(b"", line)
    if b"_uca1400_" in line:
        findings["collation"] = ["uca1400_ai_ci"]
    for pattern, replacement in _REPLACED:
        line = pattern.sub(replacement, line)
    return line


def load_dump(settings: Settings, database: Database, lines: Iterable[bytes]) -> Findings:
    """Load a dump as the application's account, convert its tables to InnoDB, and return the findings."""
    create_folder()
    initialize_directory(SCRATCH_DATA, settings)
    start_scratch(settings)
    findings: Findings = {}
    with Server(SCRATCH_SOCKET) as server:
        server.run(f"CREATE DATABASE {quote(database.name)}")
        server.run("CREATE USER %s", database.user)
        server.run(f"GRANT {PRIVILEGES}, EVENT ON {quote(database.name)}.* TO %s", database.user)
        feed_client(
            SCRATCH_SOCKET, database.user, database.name, _require_strict_text(adapt_dump(lines, findings)), "dump"
        )
        if not (tables := server.run(READ_TABLES, database.name, database.name)):
            raise ToolFailed("dump", "it holds no table")
        findings["engine"] = [name for name, engine, _, _ in tables if engine != "InnoDB"]
        findings["key"] = [name for name, _, _, has_key in tables if not has_key]
        findings["charset"] = [f"{name} ({one.split('_')[0]})" for name, _, one, _ in tables if "utf8mb4" not in one]
        findings["event"] = [row[1] for row in server.run(f"SHOW EVENTS FROM {quote(database.name)}")]
        server.run("SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'")
        for table in findings["engine"]:
            server.run(f"ALTER TABLE {quote(database.name, table)} ENGINE = InnoDB")
    return {kind: names for kind, names in findings.items() if names}


def _require_strict_text(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Make the load fail on text that is not in the dump's declared encoding, which MySQL would silently cut short."""
    for line in lines:
        is_header = line.startswith(b"/*!40101 SET @OLD_SQL_MODE=")
        yield line.replace(b"SQL_MODE='", b"SQL_MODE='STRICT_ALL_TABLES,ALLOW_INVALID_DATES,") if is_header else line
