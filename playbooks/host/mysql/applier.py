"""Remembers that this member could not apply a transaction of its group. MySQL forgets that at each new attempt."""

from __future__ import annotations

import re
import time
from typing import Any

from playbooks.host.mysql.group import ONLINE, MemberStatus
from playbooks.host.mysql.server import Server
from playbooks.host.mysql.settings import RUNTIME, read_record, write_record

RECORD = RUNTIME / "applier-error.json"
SHOWN_S = 3600
READ_ERROR = """SELECT UNIX_TIMESTAMP(logged), data FROM performance_schema.error_log
    WHERE logged > FROM_UNIXTIME(%s) AND prio = 'Error' AND data LIKE 'Replica SQL for channel%%'
    ORDER BY logged LIMIT 1"""
PRIVATE_PARTS = re.compile(r"^Replica SQL for channel '\w*': |Query: '.*', |(?<=entry )'.*' (?=for key)", re.DOTALL)
"""A department's statement and key values stay in the server's log."""


def read_failure() -> dict[str, Any]:
    """Return the fields of MemberStatus that describe the last failure."""
    record = read_record(RECORD, {})
    if not record.get("failures") and time.time() - record.get("at", 0) > SHOWN_S:
        return {"applier_error": "", "applier_failures": 0}
    return {"applier_error": record["error"], "applier_failures": record["failures"]}


def begin_attempt() -> None:
    """Note that the member is about to enter a group. An attempt counts as one failure, however often MySQL retries."""
    write_record(RECORD, read_record(RECORD, {}) | {"attempt_at": time.time()})


def forget_failures() -> None:
    """Keep only the message, because the member has applied the transaction or has replaced its data."""
    if (record := read_record(RECORD, {})).get("failures"):
        write_record(RECORD, record | {"failures": 0})


def record_failure(server: Server, own: MemberStatus) -> None:
    """Count an error that the server has logged since the last attempt began."""
    if own.state == ONLINE:
        forget_failures()
        return
    record = read_record(RECORD, {})
    if (since := record.get("attempt_at", 0)) >= record.get("at", 0):
        for at, text in server.run(READ_ERROR, since):
            failure = {"at": float(at), "error": PRIVATE_PARTS.sub("", text)[:500]}
            write_record(RECORD, record | failure | {"failures": record.get("failures", 0) + 1})
