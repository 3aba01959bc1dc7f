"""Writes audit records to the journal, counts repeated ones, and limits how much each database can write."""

from __future__ import annotations

import json
import socket
import struct
import time
from collections import Counter
from collections.abc import Collection
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from playbooks.host.metrics import format_sample

JOURNAL = Path("/run/systemd/journal/socket")
IDENTIFIER = "govcloud-audit"
"""The log shipper and the log receiver recognise audit records by it."""
CLAIMED = "login-attempts"
"""A client that has not logged in can name any database, so its records use this one's budget and folder."""
WINDOW_S, WINDOW_BYTES = 600, 2 << 20
"""In each window, a database's records are shortened after this many bytes, so that they become repeats."""
MESSAGE_WINDOW_S, MAX_MESSAGES, MAX_MESSAGE_LENGTH = 30, 10_000, 16_000
"""journald's own rate limit is off for the agent, because ordinary messages would use up that of the records."""


class Event(NamedTuple):
    """What happened, and who did it. `detail` is a statement without its values, or the cause of a failure."""

    event: str
    database: str = ""
    user: str = ""
    client: str = ""
    command: str = ""
    detail: str = ""


class Trail:
    """The records of one host. An event is written at once, and its repeats as one record at the window's end."""

    def __init__(self, databases: Collection[str], journal: Path = JOURNAL) -> None:
        self._databases, self._journal = databases, journal
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._repeats: dict[Event, tuple[int, float]] = {}
        self._written = Counter[str]()
        self._incomplete_at: dict[tuple[str, str], float] = {}
        self._opened_at = self._counted_since = time.monotonic()
        self._messages = 0

    def record(self, event: Event, at: float, count: int = 1) -> None:
        is_claimed = event.event.startswith("login-")
        database = CLAIMED if is_claimed else event.database if event.database in self._databases else ""
        is_shortened = self._written[database] > WINDOW_BYTES and event.event != "gap"
        if is_shortened:
            who = ("", "") if is_claimed else (database, event.user)
            event = Event(event.event, *who, event.client, event.command, "(shortened)")
            self._incomplete_at["shortened", database] = time.time()
        # The order of grants and revocations matters, so each has a record.
        if event in self._repeats and (is_shortened or event.event != "privilege"):
            self._repeats[event] = self._repeats[event][0] + count, at
        else:
            self._repeats.setdefault(event, (0, at))
            self._written[database] += self._write(event, at, count)

    def record_gap(self, cause: str) -> None:
        self._incomplete_at["gap", ""] = time.time()
        self.record(Event("gap", detail=cause), time.time())

    def forward_message(self, unit: str, message: str) -> None:
        """Log a server's ordinary message so that `journalctl -u` shows it with that unit."""
        if time.monotonic() - self._counted_since > MESSAGE_WINDOW_S:
            self._counted_since, self._messages = time.monotonic(), 0
        self._messages += 1
        if self._messages <= MAX_MESSAGES:
            text = message if self._messages < MAX_MESSAGES else "too many messages: some will be suppressed"
            self._send(MESSAGE=text[:MAX_MESSAGE_LENGTH], SYSLOG_IDENTIFIER=unit, OBJECT_SYSTEMD_UNIT=f"{unit}.service")

    def end_window(self, *, only_if_due: bool = False) -> None:
        if only_if_due and time.monotonic() - self._opened_at < WINDOW_S:
            return
        for event, (count, at) in self._repeats.items():
            if count:
                self._write(event, at, count)
        self._repeats, self._written, self._opened_at = {}, Counter(), time.monotonic()

    def close(self) -> None:
        with self._socket:
            self.end_window()

    def format_metrics(self) -> str:
        return "".join(
            format_sample("govcloud_audit_incomplete_timestamp_seconds", int(at), cause=cause, database=database)
            for (cause, database), at in self._incomplete_at.items()
        )

    def _write(self, event: Event, at: float, count: int) -> int:
        fields = {name: value for name, value in event._asdict().items() if value}
        moment = datetime.fromtimestamp(at, UTC).isoformat(timespec="milliseconds")
        line = json.dumps({"time": moment, **fields, "count": count}, ensure_ascii=False)
        return self._send(MESSAGE=line, SYSLOG_IDENTIFIER=IDENTIFIER)

    def _send(self, **fields: str) -> int:
        """Send an entry in journald's native protocol, whose binary form allows any value. Return its size."""
        values = {name: value.encode(errors="replace") for name, value in (fields | {"PRIORITY": "6"}).items()}
        entry = b"".join(b"%b\n%b%b\n" % (name.encode(), struct.pack("<Q", len(v)), v) for name, v in values.items())
        return self._socket.sendto(entry, str(self._journal))
