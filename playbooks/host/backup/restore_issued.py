"""Finds out from the archived WAL how far sequences got between a restore point and their drop or restart.

Neither the restored copy nor the live database knows that, so a put-back would otherwise issue those values again.
"""

from __future__ import annotations

import json
import re
import struct
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from playbooks.host.backup.restore_process import run, start
from playbooks.host.backup.restore_scratch import pgbackrest
from playbooks.host.backup.restore_tables import Server
from playbooks.host.backup.restore_types import (
    PostgresCall,
    WalHead,
)
from playbooks.host.calls import Channel, Failed
from playbooks.host.paths import PROGRAMS
from playbooks.host.wal_names import SEGMENT_BYTES, parse_lsn, parse_segment

PAGE_BYTES, PAGE_HEADER_BYTES, SEGMENT_HEADER_BYTES = 8192, 24, 40
SEQUENCE_ROW = struct.Struct("=qq?")
"""last_value, log_cnt and is_called, with which a sequence's WAL record ends."""
_LOGGED = re.compile(r"^rmgr: Sequence .*?/ *(\d+), tx: .*? lsn: (\S+), .*? desc: LOG rel \d+/(\d+/\d+)", re.MULTILINE)
_DROPPED_FILES = re.compile(r"^rmgr: Transaction .*? desc: COMMIT[^;]*; rels: ([^;\n]*)", re.MULTILINE)
_DROPPED_DATABASE = re.compile(r"^rmgr: Database .*? desc: DROP dir \d+/(\d+)", re.MULTILINE)


def _format_lsn(position: int) -> str:
    return f"{position >> 32:X}/{position & 0xFFFFFFFF:X}"


def _name_segment(timeline: int, number: int) -> str:
    high, low = divmod(number, (1 << 32) // SEGMENT_BYTES)
    return f"{timeline:08X}{high:08X}{low:08X}"


def _shorten_path(path: str) -> str:
    """Return `DATABASE/FILE` for the path of a relation in any tablespace."""
    return "/".join(path.split("/")[-2:])


class WalWindow:
    """Two consecutive segments of the archive in `folder`. All are named as timeline 1, to be read across failovers."""

    def __init__(self, scratch: Path, folder: Path, head: WalHead) -> None:
        self._scratch, self._folder, self._head = scratch, folder, head
        self._stanzas = json.loads((scratch / "order").read_text())["stanzas"]

    def locate(self, number: int) -> Path:
        return self._folder / _name_segment(1, number)

    def fetch(self, number: int) -> bool:
        """Fetch a segment in place of the one before its predecessor, and return whether the archive has it."""
        self.locate(max(0, number - 2)).unlink(missing_ok=True)
        ended_later = (one for one, end in self._head.forks.items() if end // SEGMENT_BYTES > number)
        name = _name_segment(min(ended_later, default=self._head.timeline), number)
        for stanza in self._stanzas:
            with suppress(Failed):
                run([*pgbackrest(self._scratch, stanza), "archive-get", name, self.locate(number)])
                return True
        return False

    def list_records(self, first: int, end: int) -> str:
        kinds = (f"--rmgr={kind}" for kind in ("Sequence", "Transaction", "Database"))
        limits = f"--start={_format_lsn(first)}", f"--end={_format_lsn(end)}"
        with start([PROGRAMS / "pg_waldump", f"--path={self._folder}", *kinds, *limits], errors="replace") as waldump:
            output, errors = waldump.communicate()
        # One large record can fill the range.
        if waldump.returncode and "could not find a valid record" not in errors:
            raise Failed(errors.strip()[-2000:])
        return output

    def read_record(self, position: int, size: int) -> bytes:
        record = b""
        while len(record) < size:
            if position % PAGE_BYTES == 0:
                position += PAGE_HEADER_BYTES if position % SEGMENT_BYTES else SEGMENT_HEADER_BYTES
            with self.locate(position // SEGMENT_BYTES).open("rb") as file:
                file.seek(position % SEGMENT_BYTES)
                record += (part := file.read(min(size - len(record), PAGE_BYTES - position % PAGE_BYTES)))
            position += len(part)
        return record

    def scan(self, first: int) -> Iterator[str | None]:
        """Yield the records of each segment from a position on, or None for a segment that is missing."""
        last = parse_segment(self._head.segment)
        is_present = self.fetch(first // SEGMENT_BYTES)
        for number in range(first // SEGMENT_BYTES, last + 1):
            has_next = number < last and self.fetch(number + 1)
            # A record may continue in the next segment.
            end = (number + 1) * SEGMENT_BYTES + has_next * PAGE_BYTES
            yield self.list_records(max(first, number * SEGMENT_BYTES), end) if is_present else None
            is_present = has_next


@dataclass(frozen=True)
class IssuedValues:
    """The pairs of a sequence's name and a value that it reached. A gap in the WAL can make them incomplete."""

    values: list[tuple[str, int]]
    is_complete: bool


@dataclass(frozen=True)
class FindIssuedValues(PostgresCall[IssuedValues]):
    """Reads the WAL from the restored copy at `socket` up to `head`, for the sequences with these files, by name."""

    socket: str
    head: WalHead
    files: Mapping[str, str]

    def run(self, _: Channel, /) -> IssuedValues:
        return _find_issued(self.socket, self.head, self.files)


def _find_issued(socket: str, head: WalHead, files: Mapping[str, str]) -> IssuedValues:
    names = {_shorten_path(path): name for name, path in files.items()}
    first, is_complete = parse_lsn(Server(socket).ask("SELECT pg_last_wal_replay_lsn()")), True
    lowest, highest = dict[str, int](), dict[str, int]()
    with tempfile.TemporaryDirectory(dir=socket) as folder:
        window = WalWindow(Path(socket), Path(folder), head)
        for records in window.scan(first):
            if records is None:
                is_complete = False
                continue
            for size, lsn, file in _LOGGED.findall(records):
                if name := names.get(file):
                    value = SEQUENCE_ROW.unpack(window.read_record(parse_lsn(lsn), int(size))[-SEQUENCE_ROW.size :])[0]
                    lowest[name], highest[name] = (
                        min(value, lowest.get(name, value)),
                        max(value, highest.get(name, value)),
                    )
            gone = {_shorten_path(path) for paths in _DROPPED_FILES.findall(records) for path in paths.split()}
            gone.update(_DROPPED_DATABASE.findall(records))
            names = {file: name for file, name in names.items() if not gone & {file, file.partition("/")[0]}}
            if not names:
                break
    return IssuedValues([*lowest.items(), *highest.items()], is_complete)
