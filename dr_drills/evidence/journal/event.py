"""Journal events. Each is one line of canonical JSON with the digest of the previous line, forming a hash chain."""

import hashlib
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, fields
from enum import StrEnum
from typing import Any

JSON = Any
"""What json.loads returns: None, bool, int, float, str, list or dict of these."""
GENESIS_DIGEST = "0" * 64
"""The value of `previous` in the first event of a journal."""


class EventKind(StrEnum):
    """The type of a journal event. `*-intent` events are written before an action, and its result after it."""

    RUN_BEGAN = "run-began"
    GATE = "gate"
    PHASE_BEGAN = "phase-began"
    PHASE_ENDED = "phase-ended"
    FAULT_INTENT = "fault-intent"
    FAULT_INJECTED = "fault-injected"
    STEP_WAITING = "step-waiting"
    STEP_INTENT = "step-intent"
    STEP_DONE = "step-done"
    STEP_DOUBT = "step-doubt"
    APPROVAL = "approval"
    HEAL_INTENT = "heal-intent"
    HEALED = "healed"
    HOSTS_READ = "hosts-read"
    MEASURED = "measured"
    RUN_ENDED = "run-ended"
    TORN_TAIL = "torn-tail"
    RESUMED = "resumed"
    # These show an auditor who could have written where: the shared etcd became unreachable or caught up again, or two
    # people authorised the run to continue without it.
    STORE_LOST = "store-lost"
    STORE_BACK = "store-back"
    BREAK_GLASS = "break-glass"


@dataclass(frozen=True)
class Event:
    """One entry of a drill's journal, the tamper-evident log of everything that the drill did.

    `seq` counts from 0. `at` is the UTC timestamp (ISO 8601 with milliseconds); `clock_s` is the controller's monotonic
    clock, used for durations. `row` is the id of the gate, phase, fault or step concerned. `previous` is the digest of
    the preceding event, and `digest` the SHA-256 of the canonical JSON of all other fields.
    """

    seq: int
    at: str
    clock_s: float
    kind: str
    row: str
    data: Mapping[str, JSON]
    previous: str
    digest: str

    def to_line(self) -> bytes:
        """Return the event as a journal line, including the newline."""
        return encode_canonical_json({name: getattr(self, name) for name in EVENT_FIELDS}) + b"\n"

    @property
    def computed_digest(self) -> str:
        """Return the event's SHA-256, recomputed from its other fields. It differs from `digest` after tampering."""
        return compute_digest({name: getattr(self, name) for name in EVENT_FIELDS if name != "digest"})


def find_outage_start_event(events: Iterable[Event]) -> Event | None:
    """Return the event from which a drill's outages are measured, or None if the drill did not get that far.

    This is the start of the first fault injection. In a run without faults, it is the start of the first step that
    interrupts service (one without `serves`), else of the first step, else of the hold phase.
    """
    events_by_priority: dict[int, Event] = {}
    for event in events:
        if event.kind == EventKind.FAULT_INTENT:
            return event
        if event.kind == EventKind.STEP_INTENT:
            events_by_priority.setdefault(1 if event.data.get("serves") else 0, event)
        elif event.kind == EventKind.PHASE_BEGAN and event.data.get("phase") == "hold":
            events_by_priority.setdefault(2, event)
    return events_by_priority[min(events_by_priority)] if events_by_priority else None


EVENT_FIELDS = tuple(field.name for field in fields(Event))
_TYPES = {**dict.fromkeys(EVENT_FIELDS, str), "seq": int, "clock_s": float, "data": dict}


def encode_events(events: Iterable[Event]) -> bytes:
    """Return journal events in their file format: one line of canonical JSON per event."""
    return b"".join(event.to_line() for event in events)


def encode_canonical_json(value: JSON) -> bytes:
    """Encode a value as canonical JSON: sorted keys, no spaces, UTF-8. Raises ValueError for NaN and infinity."""
    text = json.dumps(value, ensure_ascii=False, sort_keys=True, separators=(",", ":"), allow_nan=False)
    # A lone surrogate cannot be encoded in UTF-8. Its backslash escape is valid JSON and decodes to the same text.
    return text.encode("utf-8", "backslashreplace")


def compute_digest(unsigned_fields: Mapping[str, JSON]) -> str:
    return hashlib.sha256(encode_canonical_json(unsigned_fields)).hexdigest()


def build_next_event(last: Event | None, at: str, clock_s: float, kind: EventKind, row: str, data: JSON) -> Event:
    """Return the event that follows `last`; ValueError or TypeError when `data` is not JSON."""
    unsigned_fields: dict[str, JSON] = {
        "seq": last.seq + 1 if last else 0,
        "at": at,
        "clock_s": float(clock_s),
        "kind": str(kind),
        "row": row,
        "data": json.loads(encode_canonical_json(data)),
        "previous": last.digest if last else GENESIS_DIGEST,
    }
    return Event(**unsigned_fields, digest=compute_digest(unsigned_fields))


def parse_event(line: bytes) -> Event:
    """Parse an untrusted journal line without its newline. Raises ValueError if it is not an event."""
    try:
        document = json.loads(line.decode("utf-8"))
        encode_canonical_json(document)
    except RecursionError as error:
        raise ValueError("the JSON is nested too deeply") from error
    if not isinstance(document, dict) or set(document) != set(EVENT_FIELDS):
        raise ValueError("missing or unexpected event fields")
    if any(type(document[name]) is not kind for name, kind in _TYPES.items()):
        raise ValueError("an event field has the wrong type")
    return Event(**document)
