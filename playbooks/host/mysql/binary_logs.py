"""Downloads the binary logs that a copy lacks, cuts them off at a time, and finds what a replay may leave out."""

from __future__ import annotations

import json
import struct
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cache
from pathlib import Path
from uuid import UUID

from playbooks.host.mysql.backup import Repository, Snapshot, require_room
from playbooks.host.mysql.gtids import subtract_gtids
from playbooks.host.mysql.progress import track_download

EVENT_HEADER, GTID_BODY = struct.Struct("<4xB4xI6x"), struct.Struct("<x16sq17x7s7s")
QUERY_HEADER = struct.Struct("<8xB2xH")
"""The lengths of a statement's default database and of its settings, which come before that database."""
QUERY_EVENT, GTID_EVENT, PREVIOUS_GTIDS_EVENT, HAS_ORIGINAL = 2, 33, 35, 0x80
UNFILTERABLE_EVENTS = {18, 38, 40}
"""LOAD DATA as a statement, XA PREPARE, and a compressed transaction."""
TRANSACTION_CONTROL = (b"BEGIN", b"COMMIT", b"SAVEPOINT", b"ROLLBACK")
SMALL_LOGS_BYTES = 32 << 20
"""Below this size, choosing among a snapshot's files takes longer than downloading them all."""


@dataclass
class ReplayPlan:
    """The logs to apply, with the number of their transactions and the last GTID.

    No statement in them names a database of `unnamed`, or runs in it. So no table has moved out of such a database, no
    definition depends on its rows, and what was copied from it is logged as rows of the target.
    """

    unnamed: set[str]
    files: list[Path] = field(default_factory=list)
    transactions: int = 0
    last: str = ""


def download_logs(repository: Repository, logs: Snapshot, base: Snapshot, folder: Path) -> list[Path]:
    """Download the newest files of a snapshot, until the oldest of them says that the copy has all that came before."""
    restore = ("restore", "--no-lock", logs.id, f"--target={folder}")
    if 0 < logs.size < SMALL_LOGS_BYTES:
        repository.run(*restore)
    else:
        entries = map(json.loads, repository.run("ls", "--no-lock", "--json", logs.id).splitlines())
        files = sorted(
            (one for one in entries if one.get("type") == "file"), key=lambda one: -_parse_number(one["name"])
        )
        count, more = max(1, sum(datetime.fromisoformat(one["mtime"]).timestamp() >= base.at for one in files)), 1
        while batch := files[:count]:
            require_room(size := sum(one["size"] for one in batch))
            with track_download(size):
                repository.run(*restore, *(f"--include={one['path']}" for one in batch))
            if _continues_copy(folder / batch[-1]["name"], base):
                break
            files, count, more = files[count:], more, 2 * more
    return sorted(folder.iterdir(), key=lambda path: _parse_number(path.name))


def _parse_number(name: str) -> int:
    return int(name.rpartition(".")[2])


def _continues_copy(log: Path, base: Snapshot) -> bool:
    """Return whether the copy has the transactions of all earlier logs, which a log's second event lists."""
    with log.open("rb") as file:
        try:
            file.seek(4)
            file.seek(4 + EVENT_HEADER.unpack(file.read(EVENT_HEADER.size))[1])
            (kind, _), (groups,) = EVENT_HEADER.unpack(file.read(EVENT_HEADER.size)), struct.unpack("<Q", file.read(8))
        except struct.error:  # the server crashed while it opened this log
            return False
        if kind != PREVIOUS_GTIDS_EVENT or groups >> 56:  # GTIDs with tags have another format
            return False
        earlier = []
        for _ in range(groups):
            source, count = struct.unpack("<16sQ", file.read(24))
            ranges = struct.iter_unpack("<QQ", file.read(16 * count))
            earlier += [f"{_format_group(source)}:{first}-{end - 1}" for first, end in ranges]
    return not subtract_gtids(",".join(earlier), base.since)


@cache
def _format_group(source: bytes) -> str:
    return str(UUID(bytes=source))


def truncate_logs(
    files: Sequence[Path], is_wanted: Callable[[str, int, float], bool], others: Collection[str]
) -> ReplayPlan:
    """Cut binary logs off before the first unwanted transaction, and find which of the databases `others` they name.

    `is_wanted` gets a transaction's group, number and commit time. MySQL's own tools count only whole seconds.
    """
    plan = ReplayPlan(set(others))
    for path in files:
        plan.files.append(path)
        with path.open("r+b") as file:
            position = file.seek(4)
            while header := file.read(EVENT_HEADER.size):
                kind, size = EVENT_HEADER.unpack(header)
                if kind == GTID_EVENT:
                    source, number, stamp, original = GTID_BODY.unpack(file.read(GTID_BODY.size))
                    microseconds = int.from_bytes(original if stamp[-1] & HAS_ORIGINAL else stamp, "little")
                    if not is_wanted(group := _format_group(source), number, microseconds / 1e6):
                        file.truncate(position)
                        return plan
                    plan.last, plan.transactions = f"{group}:{number}", plan.transactions + 1
                elif kind == QUERY_EVENT and plan.unnamed:
                    plan.unnamed -= _find_names(file.read(size - EVENT_HEADER.size), plan.unnamed)
                elif kind in UNFILTERABLE_EVENTS:
                    plan.unnamed.clear()
                position = file.seek(position + size)
    return plan


def _find_names(event: bytes, names: set[str]) -> set[str]:
    """Return the names that occur anywhere in a statement's event. One too many only costs time."""
    if event.startswith(TRANSACTION_CONTROL, QUERY_HEADER.size + sum(QUERY_HEADER.unpack_from(event)) + 1):
        return set()
    text = event.lower()
    return {name for name in names if name.lower().encode() in text}
