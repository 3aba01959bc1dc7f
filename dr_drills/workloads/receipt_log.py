"""Saves the marker and IDs (receipt) of each test record, so that a resumed run can read it back and delete it."""

import json
import os
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from threading import Lock
from typing import Any

from health.probes.transaction import Presence, ReadResult, WriteReceipt

RECEIPTS_FILE = "receipts.jsonl"


@dataclass
class ApplicationReceipts:
    """The test records that a run wrote to one application, and the results of reading them back, by marker.

    `before` has the read results from before the lost sites rejoined, for the transactions acknowledged until
    `before_s`. `final` has the read results at the end of the run, and `control` the result of the negative control.
    All are recorded before any transaction is deleted, so that a resumed run does not count its deletions as losses.
    """

    receipts: dict[str, WriteReceipt] = field(default_factory=dict)
    before: dict[str, ReadResult] = field(default_factory=dict)
    before_s: float | None = None
    final: dict[str, ReadResult] = field(default_factory=dict)
    control: str = ""
    deleted: set[str] = field(default_factory=set)


class ReceiptLog:
    """A thread-safe, append-only file of receipts and read results, with its content in memory.

    If the file cannot be written, the run continues from memory. A resumed run then lacks those receipts, and reports
    their transactions as not checked.
    """

    def __init__(self, path: Path) -> None:
        self._path, self._lock = path, Lock()
        self._applications: dict[str, ApplicationReceipts] = {}
        with suppress(OSError):
            for line in path.read_bytes().splitlines():
                with suppress(ValueError, KeyError, TypeError):  # A killed run leaves an incomplete line.
                    self._apply(json.loads(line))

    def get_receipts(self, application: str) -> ApplicationReceipts:
        """Return a copy of an application's write receipts and read results."""
        with self._lock:
            one = self._applications.get(application, ApplicationReceipts())
            return ApplicationReceipts(
                dict(one.receipts), dict(one.before), one.before_s, dict(one.final), one.control, set(one.deleted)
            )

    def add_receipt(self, application: str, receipt: WriteReceipt) -> None:
        self._append({"application": application, "mark": receipt.mark, "kept": dict(receipt.kept)})

    def add_first_count(self, application: str, found: Mapping[str, ReadResult], before_s: float) -> None:
        """Record which of an application's test records existed before the lost sites rejoined."""
        self._append({"application": application, "before": _encode_results(found), "before_s": before_s})

    def add_final_count(self, application: str, found: Mapping[str, ReadResult], control: str) -> None:
        """Record which test records existed at the end of the run, and whether the probe can detect a lost record."""
        self._append({"application": application, "final": _encode_results(found), "control": control})

    def add_deletion(self, application: str, mark: str) -> None:
        self._append({"application": application, "deleted": mark})

    def _append(self, entry: Mapping[str, Any]) -> None:
        # The leading newline ends any incomplete line that a killed run or a full disk has left.
        line = b"\n" + json.dumps(entry, separators=(",", ":")).encode()
        with self._lock:
            self._apply(entry)
            with suppress(OSError), open(self._path, "ab", opener=_open_private) as file:
                file.write(line)

    def _apply(self, entry: Mapping[str, Any]) -> None:
        known = self._applications.setdefault(entry["application"], ApplicationReceipts())
        if "kept" in entry:
            known.receipts[entry["mark"]] = WriteReceipt(entry["mark"], entry["kept"])
        elif "before" in entry:
            known.before, known.before_s = _decode_results(entry["before"]), entry["before_s"]
        elif "final" in entry:
            known.final, known.control = known.final | _decode_results(entry["final"]), entry["control"]
        else:
            known.deleted.add(entry["deleted"])


def _open_private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def _encode_results(found: Mapping[str, ReadResult]) -> dict[str, list[str | None]]:
    return {mark: [result.record, result.file, result.reason] for mark, result in found.items()}


def _decode_results(encoded: Mapping[str, Any]) -> dict[str, ReadResult]:
    return {
        mark: ReadResult(Presence(record), Presence(file) if file else None, reason)
        for mark, (record, file, reason) in encoded.items()
    }
