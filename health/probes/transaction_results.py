"""The results of an application's probe: the receipt of a write, and what reading it back found."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

from pydantic import JsonValue

from topology.model.applications import ProbeStep


@dataclass(frozen=True)
class WriteReceipt:
    """An acknowledged probe write: its unique marker and the values extracted from the responses, without secrets."""

    mark: str
    kept: Mapping[str, JsonValue]


class Presence(StrEnum):
    """Whether a test record or file was found. MISSING needs a response from the application; errors give UNKNOWN."""

    PRESENT = "present"
    MISSING = "missing"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class ReadResult:
    """The result of reading back a test record and its file.

    `file` is None if the probe checks no file. `reason` is empty if everything is present.
    """

    record: Presence
    file: Presence | None
    reason: str


def summarize_read(steps: Sequence[ProbeStep], found: list[Presence], reason: str) -> ReadResult:
    """Combine the results of the read steps. Those that did not run are unknown."""
    padded = [*found, *[Presence.UNKNOWN] * (len(steps) - len(found))]
    record, file = (
        _combine_presences([one for step, one in zip(steps, padded, strict=True) if step.counts == counts])
        for counts in ("record", "file")
    )
    return ReadResult(record or file or Presence.UNKNOWN, file, reason if steps else "the probe has no read steps")


def _combine_presences(found: list[Presence]) -> Presence | None:
    return next((one for one in (Presence.MISSING, Presence.UNKNOWN, Presence.PRESENT) if one in found), None)
