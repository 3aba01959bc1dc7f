"""Keeps the primary's binary log on this member's disk until the member has applied it, and replays what is left.

MySQL's own relay log cannot serve for this, because the group does not wait until a member has written it.

Nor can `group_replication_consistency=AFTER`. It waits until every online member has prepared a transaction, but not
flushed it. It also stops waiting when they leave, and any session can turn it off.
"""

from __future__ import annotations

import os
import shutil
import struct
import threading
import zlib
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import IO
from uuid import UUID

import pymysql

from playbooks.host.files import flush_path
from playbooks.host.mysql.commit_time import GTID_EVENT_TYPE, RECEIVED_LOGS, list_logs
from playbooks.host.mysql.gtids import subtract_gtids
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import DATA, ToolFailed

MAGIC, HEADER = b"\xfebin", struct.Struct("<4xB4xII2x")
"""A log begins with MAGIC. Each event begins with its type, its size, and where it ends in the primary's log."""
GTID_BODY = struct.Struct("<x16sq23xB")
"""The GTID, and the last byte of the commit time, whose highest bit says that a second time of 7 bytes follows."""
FORMAT_EVENT_TYPE, PREVIOUS_GTIDS_EVENT_TYPE = 15, 35
NO_EARLIER_GTIDS = HEADER.pack(PREVIOUS_GTIDS_EVENT_TYPE, HEADER.size + 12, 0) + bytes(8)
"""MySQL refuses a relay log whose second event is not of this type. A checksum follows it."""
FILE_BYTES = 4 << 20
CHANNEL, NO_SUCH_CHANNEL = "received", 3074
READ_REPLAY = """SELECT service_state, (SELECT MAX(last_error_number)
        FROM performance_schema.replication_applier_status_by_worker WHERE channel_name = %s)
    FROM performance_schema.replication_applier_status WHERE channel_name = %s"""


def parse_transaction_start(event: bytes) -> tuple[str, int]:
    """Return the GTID in the event that opens a transaction, and the bytes of all its events."""
    source, number, flags = GTID_BODY.unpack_from(event, HEADER.size)
    start = HEADER.size + GTID_BODY.size + (7 if flags & 0x80 else 0)
    width = {252: 2, 253: 3, 254: 8}.get(event[start])
    length = int.from_bytes(event[start + 1 : start + 1 + width], "little") if width else event[start]
    return f"{UUID(bytes=source)}:{number}", length


def _read_events(file: IO[bytes]) -> Iterator[bytes]:
    """Yield a log's events up to the first that a power cut has damaged."""
    file.seek(len(MAGIC))
    while len(header := file.read(HEADER.size)) == HEADER.size and (size := HEADER.unpack(header)[1]) > HEADER.size:
        event = header + file.read(size - HEADER.size)
        if zlib.crc32(event[:-4]) != int.from_bytes(event[-4:], "little"):
            return
        yield event


def repair_log(path: Path) -> str:
    """Cut a log off after its last complete transaction, flush it, and return its GTIDs."""
    gtids, gtid, end, size = [], "", 0, 0
    with path.open("r+b") as file:
        for event in _read_events(file):
            if HEADER.unpack_from(event)[0] == GTID_EVENT_TYPE:
                gtid, length = parse_transaction_start(event)
                end = file.tell() - len(event) + length
            if file.tell() == end:
                gtids.append(gtid)
                size = end
        file.truncate(size)
    flush_path(path)
    return subtract_gtids(",".join(gtids), "")


def _describe_files() -> list[tuple[Path, int]]:
    return [(path, path.stat().st_size) for path in list_logs(RECEIVED_LOGS)]


class ReceivedLogs:
    """The logs on this member's disk. A thread that changes or replays them holds `lock`."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self._gtids: dict[Path, str] = {}
        self._repaired: object = None
        self._file: IO[bytes] | None = None
        self._format, self._gtid, self._missing_bytes = b"", "", 0
        self._unflushed: list[str] = []
        self.repair()

    @property
    def gtids(self) -> str:
        """The complete transactions that are on disk."""
        return ",".join(self._gtids.copy().values())

    def append(self, event: bytes) -> None:
        """Write an event if it belongs to a transaction."""
        kind = HEADER.unpack_from(event)[0]
        if kind == FORMAT_EVENT_TYPE:
            self.close()
            self._format = event
        elif kind == GTID_EVENT_TYPE:
            if self._file is None or self._file.tell() > FILE_BYTES:
                self._open_next()
            self._gtid, self._missing_bytes = parse_transaction_start(event)
        if self._file and self._missing_bytes:
            self._file.write(event)
            self._missing_bytes -= len(event)
            if not self._missing_bytes:
                self._unflushed.append(self._gtid)

    def _open_next(self) -> None:
        self.close()
        number = max((int(path.suffix[1:]) for path in list_logs(RECEIVED_LOGS)), default=0) + 1
        path = (DATA / RECEIVED_LOGS).with_suffix(f".{number:06}")
        self._file = path.open("xb")
        self._gtids[path], self._repaired = "", None
        self._file.write(MAGIC + self._format + NO_EARLIER_GTIDS + struct.pack("<I", zlib.crc32(NO_EARLIER_GTIDS)))
        flush_path(DATA)

    def flush(self) -> None:
        if self._file and self._unflushed:
            # After a failure, a second fsync could succeed although the data is lost, so these are not tried again.
            path, gtids, self._unflushed = Path(self._file.name), self._unflushed, []
            self._file.flush()
            os.fdatasync(self._file.fileno())
            self._gtids[path] = subtract_gtids(",".join([self._gtids[path], *gtids]), "")

    def close(self) -> None:
        if file := self._file:
            try:
                with file:
                    self.flush()
            finally:
                self._file, self._missing_bytes = None, 0

    def remove_applied(self, executed: str) -> None:
        """Delete the closed logs whose transactions are all in `executed`."""
        for path, gtids in self._gtids.copy().items():
            if not (self._file and self._file.name == str(path)) and not subtract_gtids(gtids, executed):
                path.unlink(missing_ok=True)
                flush_path(path.parent)
                del self._gtids[path]

    def repair(self) -> None:
        """Read the logs again if they have changed, and remove the incomplete transactions of lost connections."""
        if _describe_files() != self._repaired:
            self._gtids = {path: repair_log(path) for path in list_logs(RECEIVED_LOGS)}
            self.remove_applied("")
            self._repaired = _describe_files()


def remove_channel(server: Server) -> None:
    """Remove what a replay has left in the server."""
    try:
        server.run(f"STOP REPLICA FOR CHANNEL '{CHANNEL}'")
        server.run(f"RESET REPLICA ALL FOR CHANNEL '{CHANNEL}'")
    except pymysql.Error as error:
        if error.args[0] != NO_SUCH_CHANNEL:
            raise
    for path in DATA.glob(f"relay-{CHANNEL}.*"):
        with suppress(FileNotFoundError):
            path.unlink()


def replay_missing(server: Server, logs: ReceivedLogs) -> None:
    """Apply the received transactions that a server outside the group lacks. Raises ToolFailed.

    MySQL's applier reads them as relay logs. As SQL text, a department's statements would run as root.
    """
    with logs.lock:
        logs.repair()
        if not (missing := subtract_gtids(logs.gtids, server.read_value("SELECT @@gtid_executed"))):
            return
        remove_channel(server)
        links = {DATA / f"relay-{CHANNEL}{path.suffix}": path for path in list_logs(RECEIVED_LOGS)}
        for link, path in links.items():
            link.hardlink_to(path)
        (index := DATA / f"relay-{CHANNEL}.index").write_text("".join(f"./{link.name}\n" for link in links))
        for path in (index, *links):
            shutil.chown(path, "mysql")
        source = "SOURCE_HOST = 'none', RELAY_LOG_FILE = %s, RELAY_LOG_POS = 4"
        server.run(f"CHANGE REPLICATION SOURCE TO {source} FOR CHANNEL '{CHANNEL}'", f"./{next(iter(links)).name}")
        server.run(f"START REPLICA SQL_THREAD FOR CHANNEL '{CHANNEL}'")
        while server.read_value("SELECT WAIT_FOR_EXECUTED_GTID_SET(%s, 1)", missing):
            ((state, error),) = server.run(READ_REPLAY, CHANNEL, CHANNEL)
            if state != "ON":
                raise ToolFailed("replay", f"the received transactions cannot be applied (MySQL error {error})")
