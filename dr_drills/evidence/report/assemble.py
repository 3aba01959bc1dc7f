"""Builds the JSON report of a drill or incident from its journal events. No I/O."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from dr_drills.evidence.journal.event import Event
from dr_drills.evidence.journal.heads import build_head
from dr_drills.evidence.journal.verify import JournalFinding
from dr_drills.evidence.report.application_rules import build_application_entries
from dr_drills.evidence.report.bounds import summarize_outages
from dr_drills.evidence.report.client_lanes import build_application_lanes, build_client_lanes
from dr_drills.evidence.report.incident import build_incident
from dr_drills.evidence.report.incident_rules import judge_incident
from dr_drills.evidence.report.record import FIRST_REVISION, RULES_REVISION, RunRecord
from dr_drills.evidence.report.rules import VerdictInput, evaluate_verdict
from dr_drills.workloads.attempts import Attempt
from health.verdicts import Verdict, combine_verdicts

REPORT_FORMAT = 1
RUN_METADATA_KEYS = (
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
OPTIONAL_METADATA_KEYS = ("environment", "not_tested", "time_zone")
"""Keys that journals of older releases lack. Their reports must omit them too, or verification would fail."""


def build_drill_report(
    events: Sequence[Event],
    findings: Sequence[JournalFinding] = (),
    attempts: Sequence[Attempt] = (),
    copies: Iterable[str] = (),
    application_attempts: Sequence[Attempt] = (),
    revision: int = RULES_REVISION,
) -> dict[str, Any]:
    """Build a drill's JSON report: its verdict, measurements, phases, steps, faults and approvals.

    `events` are the journal's intact events, `findings` its integrity problems, and `copies` the locations that hold
    the hash of its last event. Times (`t`, `*_t`) are seconds since the run began. The verdict is never "pass" if the
    run is unfinished, a fault is not confirmed as healed, or the journal is corrupt.
    """
    record = RunRecord(tuple(events), revision)
    verdict, reasons = _judge_run(VerdictInput(record, findings, attempts))
    measured, applications = record.measured, build_application_entries(record)
    longest = summarize_outages(measured.get("whole"), measured.get("early") or ())
    return {
        "format": REPORT_FORMAT,
        **({} if revision == FIRST_REVISION else {"rules_revision": revision, "longest_outage": longest}),
        **{name: record.facts.get(name) for name in RUN_METADATA_KEYS},
        **{name: record.facts[name] for name in OPTIONAL_METADATA_KEYS if name in record.facts},
        "verdict": str(verdict),
        "reasons": reasons,
        **({"incident": incident} if (incident := build_incident(record)) else {}),
        **_get_run_times(record),
        "fault_t": record.fault_t,
        "whole": measured.get("whole"),
        "outages": measured.get("outages") or [],
        "ledger": measured.get("ledger"),
        **({"objects": measured["objects"]} if "objects" in measured else {}),
        **({"applications": applications} if applications else {}),
        **({"saved": list(record.saved)} if record.saved else {}),
        "rejoin_s": measured.get("rejoin_s"),
        "watcher": measured.get("watcher"),
        "phases": list(record.phases),
        "steps": list(record.steps),
        "faults": list(record.faults),
        "approvals": list(record.approvals),
        "decisions": list(record.decisions),
        "clients": [
            *build_client_lanes(attempts, measured.get("outages") or (), record.began_clock_s),
            *build_application_lanes(application_attempts, applications, record.began_clock_s),
        ],
        "chain": build_chain_section(record.events, findings, copies),
        "events": [_build_event_entry(record, event) for event in record.events],
    }


def _judge_run(run: VerdictInput, *, ended: bool = True) -> tuple[Verdict, list[dict[str, Any]]]:
    verdict, reasons = evaluate_verdict(run, ended=ended)
    if judged := judge_incident(run.record, reasons):
        return combine_verdicts(Verdict(one["verdict"]) for one in judged), judged
    return verdict, reasons


def compute_final_verdict(
    events: Sequence[Event], attempts: Sequence[Attempt], *, as_incident: bool = False
) -> tuple[str, list[dict[str, str]]]:
    """Return the verdict to record in the run-ended event, and {rule, en, zh} for each rule that did not pass.

    Without `as_incident`, a real recovery is judged like a drill: only by what happened while its plan ran.
    """
    judge = _judge_run if as_incident else evaluate_verdict
    verdict, results = judge(VerdictInput(RunRecord(tuple(events)), (), attempts), ended=False)
    not_passed = [
        {name: result[name] for name in ("rule", "en", "zh")} for result in results if result["verdict"] != "pass"
    ]
    return str(verdict), not_passed


def _get_run_times(record: RunRecord) -> dict[str, Any]:
    first, last = (record.events[0], record.events[-1]) if record.events else (None, None)
    return {
        "began": first.at if first else None,
        "ended": record.ended.at if record.ended else None,
        "seconds": record.times[-1] if last else None,
    }


def build_chain_section(
    events: Sequence[Event], findings: Sequence[JournalFinding], copies: Iterable[str]
) -> dict[str, Any]:
    """Build the report's section on journal integrity."""
    return {
        "events": len(events),
        "head": build_head(events).document() if events else None,
        "copies": sorted(copies),
        "findings": [finding.document() for finding in findings],
    }


def _build_event_entry(record: RunRecord, event: Event) -> Mapping[str, Any]:
    return {
        "seq": event.seq,
        "t": record.get_elapsed_s(event),
        "at": event.at,
        "kind": event.kind,
        "row": event.row,
        "what": _summarize_event(event.data),
        "digest": event.digest,
    }


def _summarize_event(data: Mapping[str, Any]) -> str:
    """Return a one-line summary of an event: the phase, fault, step, person or target that it names."""
    target = data.get("target")
    named = [data.get(name) for name in ("phase", "fault", "step", "rule", "who", "by", "answer", "verdict")]
    named += [target.get("name") or " ".join(map(str, target.values())) if isinstance(target, Mapping) else target]
    return " ".join(dict.fromkeys(str(one) for one in named if one not in {None, ""}))
