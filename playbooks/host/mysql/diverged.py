"""Saves the transactions that a copy of the primary would destroy, and lists those that nobody has reviewed."""

from __future__ import annotations

import os
import re
import shutil
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from playbooks.host.mysql.commit_time import BINARY_LOGS, RECEIVED_LOGS, RELAY_LOGS, list_logs
from playbooks.host.mysql.group import MemberStatus
from playbooks.host.mysql.gtids import count_gtids, find_epoch, subtract_gtids
from playbooks.host.mysql.server import Server, build_command, run_program, stream_output
from playbooks.host.mysql.settings import (
    DATA,
    DIVERGED,
    RECOVERY_USER,
    STATE,
    ToolFailed,
    read_record,
    write_record,
)

EARLIER_RECORDS = STATE / "saved.json"
"""Where earlier releases listed the saved files. A record beside each file stays with it if only one disk survives."""
DRAFT = DIVERGED / "draft"
SKIPPED_EVENTS = re.compile(rb"\n(?:# at \d+\n)+(?=# at )")
"""mysqlbinlog prints a line for each event that it leaves out, which for three days of logs can fill the volume."""
COMMIT_TIME = re.compile(rb"# original_commit_timestamp=(\d+) ")
GROUP_STATEMENT = re.compile(rf"(CREATE USER IF NOT EXISTS|GRANT [A-Z_, ]+ ON \*\.\* TO) '{RECOVERY_USER}'@".encode())


def list_unreviewed() -> list[dict[str, Any]]:
    """Return the record of each saved file that exists and has no file NAME.reviewed beside it, the oldest first."""
    return [one for one in _list_saved() if not Path(f"{one['path']}.reviewed").exists()]


def _list_saved() -> list[dict[str, Any]]:
    records = [*read_record(EARLIER_RECORDS, []), *(read_record(one, {}) for one in sorted(DIVERGED.glob("*.json")))]
    return [one for one in records if one and Path(one["path"]).exists()]


def measure_needed_space() -> int:
    """Return the bytes of a full copy, which has no logs. It is saved if the logs lack some of the transactions."""
    logs, total = {log for pattern in (BINARY_LOGS, RELAY_LOGS, RECEIVED_LOGS) for log in list_logs(pattern)}, 0
    for path in (Path(folder, name) for folder, _, names in os.walk(DATA) for name in names):
        with suppress(FileNotFoundError):
            total += 0 if path in logs else path.stat().st_size
    return total


def save_transactions(server: Server, own: MemberStatus, primary: MemberStatus) -> None:
    """Return once the users' transactions that the primary lacks are on disk. Raises ToolFailed if they cannot be."""
    extra = subtract_gtids(own.transactions, primary.transactions)
    if not extra or any(not subtract_gtids(extra, one["gtids"]) for one in _list_saved()):
        return
    shutil.rmtree(DRAFT, ignore_errors=True)
    try:
        for folder in (DIVERGED, DRAFT):
            folder.mkdir(mode=0o700, exist_ok=True)
            shutil.chown(folder, "mysql")
        _export_logs(own, extra, DRAFT / "sql")
        record = describe_export(DRAFT / "sql", extra)
        # Within the primary's own group, the same GTID may stand for different transactions on the two members.
        if not record["is_exact"] or find_epoch(extra) == find_epoch(primary.group):
            _require_space(measure_needed_space())
            server.run("CLONE LOCAL DATA DIRECTORY = %s", str(DRAFT / "data"))
        if record["transactions"]:
            _keep_draft(record)
    finally:
        shutil.rmtree(DRAFT, ignore_errors=True)


def _require_space(needed: int) -> None:
    if (free := shutil.disk_usage(DIVERGED).free) < needed:
        raise ToolFailed("save", f"a full copy needs {needed} bytes in {DIVERGED}, but {free} are free; free space")


def _export_logs(own: MemberStatus, extra: str, path: Path) -> None:
    unapplied = subtract_gtids(extra, own.executed)
    with path.open("wb") as file:
        for pattern, gtids in (
            (BINARY_LOGS, subtract_gtids(extra, unapplied)),
            (RELAY_LOGS, relayed := subtract_gtids(unapplied, own.received)),
            (RECEIVED_LOGS, subtract_gtids(unapplied, relayed)),
        ):
            if gtids and (logs := list_logs(pattern)):
                options = ("--verbose", "--force-if-open", f"--include-gtids={gtids}")
                chunks = stream_output(build_command("mysqlbinlog", *options, *map(str, logs)), "save")
                file.writelines(SKIPPED_EVENTS.sub(b"\n", chunk) for chunk in chunks)


def describe_export(path: Path, gtids: str) -> dict[str, Any]:
    """Count the users' transactions in the output of mysqlbinlog, and find their first and last commit time.

    If the file lacks some of `gtids`, each of those counts as a user's, and the record is not exact.
    """
    times: list[float] = []
    found = 0
    with path.open("rb") as file:
        for line in file:
            if match := COMMIT_TIME.match(line):
                found += 1
                times.append(int(match[1]) / 1e6)
            elif times and GROUP_STATEMENT.match(line):
                times.pop()
    total = count_gtids(gtids)
    return {
        "gtids": gtids,
        "transactions": len(times) + max(0, total - found),
        "is_exact": found == total,
        "first_commit_at": min(times, default=None),
        "last_commit_at": max(times, default=None),
    }


def _keep_draft(record: dict[str, Any]) -> None:
    """Name the files last, so that a kill at any moment leaves either a whole saved copy or only a draft."""
    while (path := DIVERGED / f"{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}.sql").exists():
        time.sleep(0.5)
    run_program(["sync", "--file-system", str(DRAFT)], "save")
    write_record(path.with_suffix(".json"), {"path": str(path), **record, "saved_at": time.time()})
    for draft in sorted(DRAFT.iterdir()):
        draft.rename(path.with_suffix(f".{draft.name}"))
    run_program(["sync", str(DIVERGED)], "save")
