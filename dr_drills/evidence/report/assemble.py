"""Builds a drill's JSON report from its journal events. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.heads import head_of
from dr_drills.evidence.journal.verify import Finding
from dr_drills.evidence.report.lanes import lanes
from dr_drills.evidence.report.record import Record
from dr_drills.evidence.report.rules import Case, judged
from dr_drills.workloads.attempts import Attempt

FORMAT = 1
FACTS = (
    "run",
    "cloud",
    "scenario",
    "title",
    "level",
    "target",
    "operator",
    "host",
    "topology_sha256",
    "plan_sha256",
    "approvers_sha256",
    "versions",
    "expect",
    "sites",
    "links",
)


def report_of(
    events: Sequence[Event],
    findings: Sequence[Finding] = (),
    attempts: Sequence[Attempt] = (),
    copies: Iterable[str] = (),
) -> dict[str, Any]:
    """Build a drill report.

    `events` are the journal's intact events, `findings` its integrity problems, and `copies` the locations that hold
    its head. Times (`t`, `*_t`) are seconds since the run began. The verdict is never "pass" if the run is unfinished,
    a fault is not confirmed as healed, or the journal is corrupt.
    """
    record = Record(tuple(events))
    verdict, reasons = judged(Case(record, findings, attempts))
    measured = record.measured
    return {
        "format": FORMAT,
        **{name: record.facts.get(name) for name in FACTS},
        "verdict": str(verdict),
        "reasons": reasons,
        **_span(record),
        "fault_t": record.fault_t,
        "whole": measured.get("whole"),
        "outages": measured.get("outages") or [],
        "ledger": measured.get("ledger"),
        **({"objects": measured["objects"]} if "objects" in measured else {}),
        **({"saved": list(record.saved)} if record.saved else {}),
        "rejoin_s": measured.get("rejoin_s"),
        "watcher": measured.get("watcher"),
        "phases": list(record.phases),
        "steps": list(record.steps),
        "faults": list(record.faults),
        "approvals": list(record.approvals),
        "decisions": list(record.decisions),
        "clients": lanes(attempts, measured.get("outages") or (), record.began_clock_s),
        "chain": chain_of(record.events, findings, copies),
        "events": [_told(record, event) for event in record.events],
    }


def verdict_of(events: Sequence[Event], attempts: Sequence[Attempt]) -> tuple[str, list[dict[str, str]]]:
    """Return the verdict to record in the run-ended event, and {rule, en, zh} for each rule that did not pass."""
    verdict, rows = judged(Case(Record(tuple(events)), (), attempts), ended=False)
    left = [{name: row[name] for name in ("rule", "en", "zh")} for row in rows if row["verdict"] != "pass"]
    return str(verdict), left


def _span(record: Record) -> dict[str, Any]:
    first, last = (record.events[0], record.events[-1]) if record.events else (None, None)
    return {
        "began": first.at if first else None,
        "ended": record.ended.at if record.ended else None,
        "seconds": record.times[-1] if last else None,
    }


def chain_of(events: Sequence[Event], findings: Sequence[Finding], copies: Iterable[str]) -> dict[str, Any]:
    """Build the report's section on journal integrity."""
    return {
        "events": len(events),
        "head": head_of(events).document() if events else None,
        "copies": sorted(copies),
        "findings": [finding.document() for finding in findings],
    }


def _told(record: Record, event: Event) -> Mapping[str, Any]:
    return {
        "seq": event.seq,
        "t": record.time(event),
        "at": event.at,
        "kind": event.kind,
        "row": event.row,
        "what": _what(event.data),
        "digest": event.digest,
    }


def _what(data: Mapping[str, Any]) -> str:
    """Return a one-line summary of an event: the phase, fault, step, person or target that it names."""
    target = data.get("target")
    named = [data.get(name) for name in ("phase", "fault", "step", "rule", "who", "by", "answer", "verdict")]
    named += [target.get("name") or " ".join(map(str, target.values())) if isinstance(target, Mapping) else target]
    return " ".join(dict.fromkeys(str(one) for one in named if one not in {None, ""}))
