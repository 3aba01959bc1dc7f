"""Folders of runs that never were."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

from dr_drills.evidence.journal.event import Event, encode_events
from dr_drills.evidence.journal.file import HEAD, JOURNAL
from dr_drills.evidence.journal.heads import build_head, write_json_atomically
from dr_drills.evidence.report.files import write_report
from dr_drills.workloads.attempt_log import ATTEMPTS_FILE
from dr_drills.workloads.attempts import Attempt
from tests.dr_drills.evidence.report.runs import attempts, site_lost


def lay(folder: Path, events: Sequence[Event], tried: Sequence[Attempt]) -> Path:
    """Write a run's folder as an executor leaves it, its report included."""
    folder.mkdir(parents=True)
    (folder / JOURNAL).write_bytes(encode_events(events))
    write_json_atomically(folder / HEAD, build_head(events).document())
    (folder / ATTEMPTS_FILE).write_bytes(recorded(tried))
    write_report(folder, ["anxi"])
    return folder


def recorded(tried: Sequence[Attempt]) -> bytes:
    return b"".join(json.dumps(asdict(one)).encode() + b"\n" for one in tried)


def good_run(folder: Path, **changes: Any) -> Path:
    """Write a run that passes, its attempts told by their digest."""
    digest = hashlib.sha256(recorded(attempts())).hexdigest()
    return lay(folder, site_lost({"attempts_sha256": digest, **changes}), attempts())
