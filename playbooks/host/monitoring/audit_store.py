"""Stores the audit records that rsyslog's omprog passes to it, in a folder for each host and database.

Usage: audit_store.py FOLDER METRICS TRAILS, where the last is a JSON file whose keys are the folders' names.
rsyslog queues a record until it is confirmed. Its own file output would drop records while the volume is full.
"""

from __future__ import annotations

import errno
import json
import os
import sys
from collections.abc import Collection
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from playbooks.host.audit.trail import CLAIMED
from playbooks.host.files import read_json, replace_text
from playbooks.host.metrics import format_sample


def store_record(folder: Path, trails: Collection[str], line: bytes) -> None:
    """Append a line's record, which follows the name of the host that sent it. Raises OSError."""
    host, _, text = line.decode(errors="replace").strip().partition(" ")
    try:
        record = {**json.loads(text), "host": host}
    except (ValueError, TypeError, RecursionError):
        record = {"event": "unreadable", "detail": text, "host": host}
    database = CLAIMED if str(record.get("event")).startswith("login-") else record.get("database")
    trail = name if (name := f"{host}@{database}") in trails else host
    (folder / trail).mkdir(mode=0o750, exist_ok=True)
    data = json.dumps(record, ensure_ascii=False).encode(errors="replace") + b"\n"
    with (folder / trail / f"{datetime.now(UTC):%F}.log").open("ab", buffering=0) as file:
        size = file.tell()
        if file.write(data) < len(data):
            file.truncate(size)
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def main(folder: Path, metrics: Path, trails: Collection[str]) -> None:
    os.umask(0o027)
    published = None
    print("OK", flush=True)
    for line in sys.stdin.buffer:
        try:
            store_record(folder, trails, line)
            cause = ""
        except OSError as error:
            cause = error.strerror or "unknown"
        if cause != published:
            with suppress(OSError):
                replace_text(
                    metrics, format_sample("govcloud_audit_store_failed", int(bool(cause)), cause=cause), 0o644
                )
                published = cause
        print(f"cannot store an audit record: {cause}" if cause else "OK", flush=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), read_json(Path(sys.argv[3]), {}))
