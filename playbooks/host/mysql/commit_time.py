"""Finds when this member's newest transaction was committed. MySQL itself forgets that at a restart."""

from __future__ import annotations

import os
import struct
from contextlib import suppress
from pathlib import Path
from uuid import UUID

from playbooks.host.mysql.group import MemberStatus
from playbooks.host.mysql.gtids import find_epoch, parse_gtids, subtract_gtids
from playbooks.host.mysql.settings import DATA, STATE, read_record, write_record

BINARY_LOGS, RELAY_LOGS = "binlog.[0-9]*", "relay-*_applier.[0-9]*"
RECEIVED_LOGS = "received.[0-9]*"
"""The agent's copies of the primary's log. They continue the data beside them, and are useless without it."""
LAST_COMMIT = STATE / "last-commit.json"
"""Has the time when the logs do not: after a copy of the primary, or once they have expired."""
GTID_EVENT = struct.Struct("<4xB15x16sQ17x7s7s")
"""The start of the event that opens a transaction: its type, the GTID, and the local and the original commit time."""
GTID_EVENT_TYPE, SOURCE_OFFSET, HAS_ORIGINAL_TIME = 33, 20, 1 << 55
CHUNK_BYTES = 1 << 16


def list_logs(pattern: str) -> list[Path]:
    return sorted(DATA.glob(pattern), key=lambda path: int(path.suffix[1:]))


def find_commit_time(own: MemberStatus) -> float:
    """Return the Unix time of the newest of a member's transactions, by the clock of its writer, or 0."""
    unapplied = subtract_gtids(own.transactions, own.executed)
    if at := max(_search_logs(pattern, unapplied) for pattern in (RELAY_LOGS, RECEIVED_LOGS)):
        return at
    if at := _search_logs(BINARY_LOGS, subtract_gtids(own.executed, own.purged)):
        return at
    record = read_record(LAST_COMMIT, {"gtids": "", "at": 0.0})
    return 0.0 if subtract_gtids(record["gtids"], own.transactions) else float(record["at"])


def record_commit_time(status: MemberStatus) -> None:
    record = {"gtids": status.transactions, "at": status.applied_at}
    if status.applied_at and record != read_record(LAST_COMMIT, {}):
        write_record(LAST_COMMIT, record)


def _search_logs(pattern: str, gtids: str) -> float:
    for log in reversed(list_logs(pattern) if find_epoch(gtids) else []):
        with suppress(FileNotFoundError):  # it has just been purged
            if at := _search_backwards(log, gtids):
                return at
    return 0.0


def _search_backwards(log: Path, gtids: str) -> float:
    """Search for the UUID of the newest group, because events can be followed only forwards, and a log has 1 GiB."""
    group = max(parse_gtids(gtids), key=lambda source: find_epoch(f"{source}:1"))
    source, ranges = UUID(group).bytes, parse_gtids(gtids)[group]
    with log.open("rb") as file:
        for start in reversed(range(0, file.seek(0, os.SEEK_END), CHUNK_BYTES)):
            chunk = os.pread(file.fileno(), CHUNK_BYTES + GTID_EVENT.size, start)
            end = len(chunk) - GTID_EVENT.size + SOURCE_OFFSET + len(source)
            while (end := chunk.rfind(source, SOURCE_OFFSET, max(end, 0))) >= 0:
                kind, _, number, *times = GTID_EVENT.unpack_from(chunk, end - SOURCE_OFFSET)
                if kind == GTID_EVENT_TYPE and any(first <= number <= last for first, last in ranges):
                    local, original = (int.from_bytes(one, "little") for one in times)
                    return (original if local & HAS_ORIGINAL_TIME else local) / 1e6
    return 0.0
