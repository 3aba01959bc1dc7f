"""Writes the run directories of synthetic drills."""

import hashlib
import json
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

from dr_drills.evidence.journal.event import Event, encode_events
from dr_drills.evidence.journal.file import HEAD
from dr_drills.evidence.journal.heads import build_head, write_json_atomically
from dr_drills.evidence.journal.local import JOURNAL
from dr_drills.evidence.report.files import write_report
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from dr_drills.workloads.attempts import Attempt
from tests.dr_drills.evidence.report.runs import attempts, site_lost


def write_run(folder: Path, events: Sequence[Event], tried: Sequence[Attempt]) -> Path:
    """Write a run directory as a drill leaves it, including the report."""
    folder.mkdir(parents=True)
    (folder / JOURNAL).write_bytes(encode_events(events))
    write_json_atomically(folder / HEAD, build_head(events).document())
    (folder / ATTEMPTS_FILE).write_bytes(encode_attempts(tried))
    write_report(folder, ["anxi"])
    return folder


def encode_attempts(tried: Sequence[Attempt]) -> bytes:
    return b"".join(json.dumps(asdict(attempt)).encode() + b"\n" for attempt in tried)


def good_run(folder: Path, **changes: Any) -> Path:
    """Write a passing run whose journal has the digest of its attempts file."""
    digest = hashlib.sha256(encode_attempts(attempts())).hexdigest()
    return write_run(folder, site_lost({"attempts_sha256": digest, **changes}), attempts())
