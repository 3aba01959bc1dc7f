"""Derives audit records from MySQL Community, which has no audit plugin.

Statements come from the binary log, logins from the counters of performance_schema, and refused logins from the error
log. The general log is not used, because it holds every row and slows every statement.
"""

from __future__ import annotations

import json
import re
import struct
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

import pymysql

from playbooks.host.audit.agent import run_agent
from playbooks.host.audit.statements import MYSQL, redact_statements
from playbooks.host.audit.trail import Event, Trail
from playbooks.host.files import read_json, replace_text
from playbooks.host.mysql.binary_logs import GTID_BODY, GTID_EVENT, QUERY_EVENT, TRANSACTION_CONTROL
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import DATA, SOCKET, STATE

PROGRESS, PID_FILE = STATE / "audit.json", SOCKET.with_name("mysql.pid")
EVENT_HEADER, QUERY_HEADER = struct.Struct("<IBII6x"), struct.Struct("<I4xB2xH")
"""An event's time, type, server and size; a statement's session, and the lengths of its database and settings."""
FIRST_EVENT, CHECKSUM_BYTES, MAX_TEXT_BYTES, MAX_SESSIONS = 4, 4, 1 << 18, 20_000
PRIVILEGE = re.compile(r"(GRANT|REVOKE|SET|(CREATE|ALTER|DROP|RENAME) (USER|ROLE))\b", re.IGNORECASE)
REFUSAL = re.compile(r"Access denied for user '(.*)'@'([^']*)'")
SESSIONS = """
    SELECT processlist_id, processlist_user, processlist_host FROM performance_schema.threads
    WHERE connection_type != ''
"""
LOGINS = "SELECT user, host, total_connections FROM performance_schema.accounts WHERE user != '' AND host != ''"
REFUSALS = """
    SELECT UNIX_TIMESTAMP(logged), data FROM performance_schema.error_log
    WHERE UNIX_TIMESTAMP(logged) > CAST(%s AS DECIMAL(20, 6)) AND data LIKE 'Access denied for user %%' ORDER BY logged
"""


@dataclass
class Progress:
    """How far the agent has read. A binary log is known by its name and its time, because a re-seed reuses names."""

    started_at: float = 0
    logins: dict[str, int] = field(default_factory=dict)
    refused_at: str = "0"
    log: str = ""
    log_created_at: int = 0
    position: int = FIRST_EVENT
    committed_at: float = 0


class MysqlAuditSource:
    """This host's MySQL server. `owners` has the database of each application's account."""

    PAUSE_S = 1.0

    def __init__(self, trail: Trail, owners: dict[str, str]) -> None:
        self._trail, self._owners, self._server = trail, owners, Server(timeout=10)
        self._progress = Progress(**read_json(PROGRESS, {}))
        self._sessions: dict[int, tuple[str, str]] = {}
        STATE.mkdir(parents=True, exist_ok=True)

    def poll(self) -> bool:
        """Record what is new, and return whether the server could be read."""
        before = asdict(self._progress)
        try:
            ((server_id, verbosity),) = self._server.run("SELECT @@server_id, @@log_error_verbosity")
            if verbosity < 3:  # refused logins are only notes
                self._server.run("SET GLOBAL log_error_verbosity = 3")
            self._read_logins()
            self._read_statements(server_id)
        except (pymysql.Error, FileNotFoundError):  # The server is down, or is replacing its files.
            return False
        finally:
            if (after := asdict(self._progress)) != before:
                replace_text(PROGRESS, json.dumps(after))
        return True

    def _read_logins(self) -> None:
        progress = self._progress
        if (started_at := PID_FILE.stat().st_mtime) != progress.started_at:
            progress.started_at, progress.logins, self._sessions = started_at, {}, {}
        self._sessions |= {number: (user or "", host or "") for number, user, host in self._server.run(SESSIONS)}
        for number in list(self._sessions)[:-MAX_SESSIONS]:
            del self._sessions[number]
        for user, host, total in self._server.run(LOGINS):
            if (new := total - progress.logins.get(account := f"{user}@{host}", 0)) > 0:
                self._trail.record(Event("login", self._owners.get(user, ""), user, host), time.time(), new)
            progress.logins[account] = total
        for at, message in self._server.run(REFUSALS, progress.refused_at):
            if found := REFUSAL.match(message):
                user, host = found.groups()
                event = Event("login-failed", self._owners.get(user, ""), user, host, detail=message[:300])
                self._trail.record(event, float(at))
            progress.refused_at = str(at)

    def _read_statements(self, server_id: int) -> None:
        progress = self._progress
        logs = sorted(DATA.glob("binlog.[0-9]*"), key=lambda path: int(path.suffix[1:]))
        names = [log.name for log in logs]
        if progress.log in names and _read_creation_time(DATA / progress.log) == progress.log_created_at:
            logs = logs[names.index(progress.log) :]
        elif logs:
            if progress.log and int(logs[0].suffix[1:]) > int(progress.log.rpartition(".")[2]):
                self._trail.record_gap(f"{progress.log} was purged before it was read to its end")
            progress.log = ""
        for log in logs:
            if log.name != progress.log:
                progress.log_created_at = _read_creation_time(log)
                progress.log, progress.position = log.name, FIRST_EVENT
            for body in self._read_queries(log, server_id):
                self._record_statement(body)

    def _read_queries(self, log: Path, server_id: int) -> Iterator[bytes]:
        """Yield the statements that ran on this server. Those that it replicated are in their own server's trail."""
        progress, end = self._progress, log.stat().st_size
        with log.open("rb") as file:
            while file.seek(progress.position) + EVENT_HEADER.size <= end:
                _, kind, origin, size = EVENT_HEADER.unpack(file.read(EVENT_HEADER.size))
                if size < EVENT_HEADER.size or progress.position + size > end:
                    return
                if origin == server_id and kind == GTID_EVENT:  # A session can set the time in an event's header.
                    stamp = GTID_BODY.unpack(file.read(GTID_BODY.size))[2]
                    progress.committed_at = int.from_bytes(stamp, "little") % (1 << 55) / 1e6
                elif origin == server_id and kind == QUERY_EVENT:
                    yield file.read(min(size - EVENT_HEADER.size - CHECKSUM_BYTES, MAX_TEXT_BYTES))
                progress.position += size

    def _record_statement(self, body: bytes) -> None:
        session, name_length, settings_length = QUERY_HEADER.unpack_from(body)
        start, at = QUERY_HEADER.size + settings_length, self._progress.committed_at
        database, text = body[start : start + name_length].decode(errors="replace"), body[start + name_length + 1 :]
        if text.startswith((*TRANSACTION_CONTROL, b"XA ")):
            return
        # In GBK, the second byte of a character can look like a quote or a backslash.
        readable, cut, _ = text.decode(errors="replace").partition("\ufffd")
        statement = next(redact_statements(readable + ("'" if cut else ""), MYSQL))
        user, host = self._sessions.get(session, ("", "")) if at >= self._progress.started_at else ("", "")
        kind, command = "privilege" if PRIVILEGE.match(statement) else "schema", re.split(r"\W", statement)[0].upper()
        self._trail.record(Event(kind, self._owners.get(user, database), user, host, command, statement), at)


def _read_creation_time(log: Path) -> int:
    with log.open("rb") as file:
        return int.from_bytes(file.read(FIRST_EVENT + 4)[FIRST_EVENT:], "little")


if __name__ == "__main__":
    run_agent(MysqlAuditSource)
