"""Compares WAL histories, and checks whether this server's diverged writes were saved."""

from __future__ import annotations

import hashlib
import json
import os
import re
import subprocess
import sys
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from playbooks.host.paths import DATA, PROGRAMS
from playbooks.host.wal_names import SEGMENT_BYTES, parse_lsn

AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups") if not os.geteuid() else ()
PAGE_BYTES = 8192
SAVED_MARKER = DATA.parents[1] / "diverged/.saved"
"""Written after diverged writes were saved: the new primary's history, and where the saved WAL ends."""
LOSSLESS_FOLDER = "govcloud-lossless"
"""A folder in the data directory, with a file for each timeline that began with every acknowledged write."""
ALONE_FOLDER = "without-standby"
"""A folder beside the data directory, with a file for each timeline on which this primary has dropped its standby."""
SCAN_SECONDS = 600


@dataclass(frozen=True)
class WalHistory:
    """A server's WAL history. It ends at LSN `end` on `timeline`; `forks` has the end of each earlier timeline."""

    system: str
    timeline: int
    end: int
    forks: Mapping[int, int]

    def contains(self, other: WalHistory) -> bool:
        """Return whether every WAL record of another server is also part of this history."""
        ends = {**self.forks, self.timeline: self.end}
        earlier = {timeline: end for timeline, end in self.forks.items() if timeline < other.timeline}
        return self.system == other.system and other.forks == earlier and other.end <= ends.get(other.timeline, -1)

    def find_shared_end(self, other: WalHistory) -> int:
        """Return the position up to which another server has the same WAL, if both histories are true."""
        shared = 0
        for (timeline, end), (other_timeline, other_end) in zip(self._list_ends(), other._list_ends(), strict=False):
            if timeline != other_timeline or self.system != other.system:
                break
            shared = min(end, other_end)
            if end != other_end:
                break
        return shared

    def _list_ends(self) -> list[tuple[int, int]]:
        return [*self.forks.items(), (self.timeline, self.end)]

    def list_timelines(self) -> list[list[int]]:
        """Return each timeline with the LSN at which it begins, oldest first."""
        return [list(pair) for pair in zip([*self.forks, self.timeline], [0, *self.forks.values()], strict=True)]

    def file(self, segment: int) -> str:
        """Return a segment's WAL file name. A segment with a timeline switch belongs to the later timeline."""
        timeline = min(
            (entry for entry, end in self.forks.items() if segment < end // SEGMENT_BYTES), default=self.timeline
        )
        return f"{timeline:08X}{segment >> 8:08X}{segment & 255:08X}"


def has_wal_up_to(data: Path, end: int, position: int) -> bool:
    """Return whether a server whose last complete record ends at `end` has all WAL that was flushed at `position`.

    A flush can stop inside a record, but only at the end of a page. That page must then be in the server's files.
    """
    if position <= end or position % PAGE_BYTES:
        return position <= end
    segment, offset = divmod(position - PAGE_BYTES, SEGMENT_BYTES)
    for file in data.glob(f"pg_wal/{'?' * 8}{segment >> 8:08X}{segment & 255:08X}"):
        with suppress(OSError), file.open("rb") as wal:
            wal.seek(offset + 8)  # the page's address, which is an older one in a recycled file
            if int.from_bytes(wal.read(8), sys.byteorder) == position - PAGE_BYTES:
                return True
    return False


def list_saved_tails(local: WalHistory) -> list[dict[str, Any]]:
    """Return the ends of the saved WAL on this server's timeline, each with the history that it was compared to.

    The other servers' ends are included, because this server may have streamed from one of them since.
    """
    try:
        marker = json.loads(SAVED_MARKER.read_text())
    except (OSError, ValueError):
        return []
    tails = (tail for tail in marker["tails"] if tail["history"] == local.list_timelines())
    return [{**tail, "reference": marker["reference"]} for tail in tails]


def are_writes_saved(local: WalHistory, upstream: WalHistory) -> bool:
    """Return whether every commit of this server that `upstream` lacks was saved.

    The WAL identifies the data. pg_control cannot, because Patroni runs crash recovery before it tries a rewind.
    """
    for tail in list_saved_tails(local):
        if local.system == upstream.system and upstream.list_timelines()[: len(tail["reference"])] == tail["reference"]:
            with suppress(OSError, subprocess.TimeoutExpired):
                wal = (DATA / "pg_wal" / tail["file"]).read_bytes()[: tail["length"]]
                if hashlib.sha256(wal).hexdigest() == tail["sha256"] and has_no_commit_after(local, tail["end"]):
                    return True
    return False


def has_no_commit_after(local: WalHistory, start: int) -> bool:
    """Return whether this server's WAL is readable from `start` to its end, and holds no commit there."""
    if not (DATA / "pg_wal" / local.file(start // SEGMENT_BYTES)).exists():
        return local.end <= start
    options = (f"--path={DATA}/pg_wal", f"--timeline={local.timeline}", f"--start={start >> 32:X}/{start % 2**32:X}")
    scan = subprocess.run(
        [*AS_POSTGRES, str(PROGRAMS / "pg_waldump"), "--stats=record", *options],
        capture_output=True,
        text=True,
        env={"PATH": "/usr/sbin:/usr/bin", "LC_ALL": "C"},
        cwd="/",
        timeout=SCAN_SECONDS,
        check=False,  # it always fails at the end of the WAL
    )
    if span := re.search(r"^WAL statistics between \S+ and (\w+/\w+):", scan.stdout, re.MULTILINE):
        return local.end <= parse_lsn(span[1]) and "Transaction/COMMIT" not in scan.stdout
    return local.end <= start and "could not find a valid record after" in scan.stderr
