"""Turns the logs of PostgreSQL and PgBouncer into audit records, and passes their other messages on to the journal.

pgaudit logs the whole text that a client sent, with any passwords and rows in it. So the servers log to a small tmpfs,
from which each line is erased once it is read. If that is full, they lose messages and keep serving.
"""

from __future__ import annotations

import ctypes
import json
import os
import re
import shutil
import time
from collections import deque
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from playbooks.host.audit.agent import run_agent
from playbooks.host.audit.statements import POSTGRESQL, redact_statements
from playbooks.host.audit.trail import Event, Trail

FOLDER = Path("/run/postgresql/audit")
MAX_LINE_BYTES, MAX_SCRIPTS, MAX_NAME_LENGTH = 16 << 20, 64, 128
PUNCH_HOLE_AND_KEEP_SIZE = 3
ENTRY_START = b'{"timestamp":"'
"""It cannot occur inside an entry, where quotes are escaped."""
REFUSED_LOGIN = ("28", "3D000", "42501", "53300")
"""The SQLSTATEs of a wrong password or pg_hba.conf rule, an unknown or closed database, and a connection limit."""
AUDITED = re.compile(r"AUDIT: SESSION,\d+,\d+,(DDL|ROLE),([^,]*),[^,]*,[^,]*,(.*),<not logged>", re.DOTALL)
ROLE_STATEMENT = re.compile(r"(CREATE|ALTER|DROP) (ROLE|GROUP|USER(?! MAPPING))\b", re.IGNORECASE)
POOLER_CLIENT = re.compile(r"\S+ \S+ \S+ \[\d+\] \w+ C-\w+: ([^/]*)/(.*?)@([0-9.]+):\d+ (.*)")
POOLER_REFUSAL = re.compile(r"pooler error: (.*authentication failed|no such (user|database)|login rejected)")
_LIBC = ctypes.CDLL(None, use_errno=True)


class ErasingReader:
    """Reads a file to which another program appends, and erases what it has read. So it needs no stored position."""

    def __init__(self, path: Path) -> None:
        self.path, self._rest = path, b""

    def read_lines(self) -> Iterator[bytes]:
        """Yield the new lines. They are erased after the caller has taken them; an overlong one loses its start."""
        try:
            descriptor = os.open(self.path, os.O_RDWR | os.O_NOFOLLOW)
        except FileNotFoundError:
            return
        with os.fdopen(descriptor, "rb", buffering=0) as file:
            try:
                start = file.seek(0, os.SEEK_DATA)
            except OSError:  # ENXIO: all is erased
                return
            chunk = file.read(MAX_LINE_BYTES)
            if not (new := chunk.lstrip(b"\0")):
                return
            *lines, rest = (self._rest + new).split(b"\n")
            yield from lines
            self._rest = rest if len(rest) <= MAX_LINE_BYTES else b"?"
            end = ctypes.c_int64(start + len(chunk))
            if _LIBC.fallocate(descriptor, PUNCH_HOLE_AND_KEEP_SIZE, ctypes.c_int64(0), end):
                raise OSError(ctypes.get_errno(), f"cannot erase {self.path}")


class PostgresqlAuditSource:
    """The logs of this host's PostgreSQL and PgBouncer."""

    PAUSE_S = 0.2

    def __init__(self, trail: Trail, folder: Path = FOLDER) -> None:
        self._trail, self._folder = trail, folder
        self._entries, self._output, self._pooler = (
            ErasingReader(folder / name) for name in ("postgresql.json", "postgresql.log", "pgbouncer.log")
        )
        self._scripts: dict[tuple[str, int], deque[str]] = {}

    def poll(self) -> bool:
        """Record what is new, and return whether the server has a log to read."""
        if not shutil.disk_usage(self._folder).free:
            self._trail.record_gap(f"{self._folder} was full")
        for line in self._entries.read_lines():
            start = line.rfind(ENTRY_START)
            try:
                entry = json.loads(line[max(start, 0) :].decode(errors="replace"))
            except ValueError:
                entry = None
            if start or not entry:
                self._trail.record_gap("a message of PostgreSQL was cut off or too long")
            if start >= 0 and entry:
                self._handle_entry(entry)
        for line in self._output.read_lines():  # of programs such as the archive command
            self._trail.forward_message("patroni", line.decode(errors="replace"))
        for line in self._pooler.read_lines():
            self._handle_pooler_line(line.decode(errors="replace"))
        return self._entries.path.exists()

    def _handle_entry(self, entry: dict[str, Any]) -> None:
        message, severity, session = entry.get("message", ""), entry.get("error_severity"), entry.get("session_id", "")
        who = (entry.get("dbname", ""), entry.get("user", ""), entry.get("remote_host", ""))
        # A client can log any text with RAISE, but that has a context.
        is_servers_own = severity == "LOG" and "context" not in entry
        if is_servers_own and message.startswith("AUDIT: "):
            self._trail.record(self._describe_statement(who, session, message), _parse_time(entry))
        elif is_servers_own and message.startswith(("connection authorized:", "replication connection authorized:")):
            self._trail.record(Event("login", *who), _parse_time(entry))
        elif not (is_servers_own and message.startswith(("connection received:", "connection authenticated:"))):
            if severity == "FATAL" and entry.get("state_code", "").startswith(REFUSED_LOGIN):
                self._trail.record(Event("login-failed", *who, detail=message[:300]), _parse_time(entry))
            elif severity == "ERROR":  # the rest of its script does not run
                self._scripts = {key: rest for key, rest in self._scripts.items() if key[0] != session}
            # The entry's detail, context and statement can quote rows.
            self._trail.forward_message("patroni", f"[{entry.get('pid')}] {severity}:  {message}")

    def _describe_statement(self, who: tuple[str, str, str], session: str, message: str) -> Event:
        if not (found := AUDITED.fullmatch(message)):
            return Event("schema", *who)
        kind, command, text = found.groups()
        text = text[1:-1].replace('""', '"') if text.startswith('"') else text
        statement = self._take_statement(session, text, command)
        return Event("privilege" if kind == "ROLE" else "schema", *who, command, statement)

    def _take_statement(self, session: str, text: str, command: str) -> str:
        """Return the next statement of this kind. pgaudit repeats a script's whole text for each of them."""
        rest = self._scripts.pop(key := (session, hash(text)), deque())
        if not any(_is_command(one, command) for one in rest):
            rest = deque(filter(None, redact_statements(text, POSTGRESQL)))
        while rest and not _is_command(rest[0], command):
            rest.popleft()
        statement = rest.popleft() if rest else ""
        if rest:
            self._scripts[key] = rest
        if len(self._scripts) > MAX_SCRIPTS:
            del self._scripts[next(iter(self._scripts))]
        return statement

    def _handle_pooler_line(self, line: str) -> None:
        if found := POOLER_CLIENT.fullmatch(line):
            database, user, client, message = (part[:MAX_NAME_LENGTH] for part in found.groups())
            if message.startswith("login attempt:"):
                self._trail.record(Event("login-attempt", database, user, client, "pooler"), time.time())
                return
            if POOLER_REFUSAL.match(message):
                self._trail.record(Event("login-failed", database, user, client, "pooler", message), time.time())
        if " new connection to server" not in line:
            self._trail.forward_message("pgbouncer", line)


def _is_command(statement: str, command: str) -> bool:
    """Role statements are kept apart, because pgaudit cuts their script's text at its first password."""
    is_same_kind = bool(ROLE_STATEMENT.match(statement)) == bool(ROLE_STATEMENT.match(command))
    return is_same_kind and statement[:20].upper().startswith(command.partition(" ")[0])


def _parse_time(entry: dict[str, Any]) -> float:
    """The role sets log_timezone to UTC."""
    return datetime.fromisoformat(entry["timestamp"].rpartition(" ")[0]).replace(tzinfo=UTC).timestamp()


if __name__ == "__main__":
    run_agent(lambda trail, _: PostgresqlAuditSource(trail))
