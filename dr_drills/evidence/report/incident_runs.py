"""Extracts from the journal of a real recovery the evidence on which its incident report rests.

The first event of a later run repeats the evidence of the earlier runs, so that every report needs only one journal.
"""

from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from enum import StrEnum
from typing import Any

from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.report.bounds import summarize_outages
from dr_drills.evidence.report.record import RunRecord
from govcloud.text import Text
from topology.planning.candidates import LOSSY_PLANS

IncidentRun = Mapping[str, Any]
BEFORE, AFTER = "before", "after"
"""The ids of the `hosts-read` events: before the plan changes anything, and after it has ended."""
PROVING_WRITE_RULE = "verify-write"


class ReturnedData(StrEnum):
    """What has become of the data that a database host had when an incident began."""

    CHANGED = "changed"
    """The host had commits to save, or its data was replaced."""
    KEPT = "kept"
    """The host has the same data directory, and had nothing to save."""
    COMPARED = "compared"
    """As KEPT, and the host is known to have looked for later commits in its newest data."""


def parse_time(at: str) -> float:
    """Return an ISO 8601 time as Unix time."""
    return datetime.fromisoformat(at).timestamp()


def format_time(seconds: float | None) -> str | None:
    """Return a Unix time in the journal's format."""
    if seconds is None:
        return None
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def list_incident_runs(record: RunRecord) -> list[IncidentRun]:
    """Return the evidence of each run of the incident, oldest first; nothing if the journal is a drill's."""
    incident = record.facts.get("incident")
    return [] if incident is None else [*incident["earlier"], _extract_run(record)]


def _extract_run(record: RunRecord) -> IncidentRun:
    """Return one run's evidence. `seen_down`, `*_at` and the hosts' `commits` are Unix times."""
    facts, events = record.facts, record.events
    script, readings = facts["script"], {event.row: event.data for event in record.select_events(EventKind.HOSTS_READ)}
    request = script["courses"][0]
    # Only a plan with an approved promotion rules out that the cluster recovered by itself at an earlier step.
    promotion = next((event for event in events if event.row == "promote" and record.approvals), events[0])
    restored = {name: at for name in script["services"] if (at := _find_first_write(record, name))}
    longest = summarize_outages(record.measured.get("whole"), record.measured.get("early") or ())
    # These keys are left out when empty, so that the reports of journals without them stay the same.
    proofs = {
        "lossless": facts.get("stated_loss", {}).get("lossless"),
        "at_two_sites": facts["incident"].get("at_two_sites"),
        "waived": facts["incident"].get("waived"),
        "copied": facts["incident"].get("copied"),
        "contained": {
            event.data["service"]: event.data["contained"]
            for event in record.select_events(EventKind.STEP_DONE)
            if event.data.get("contained")
        },
    }
    return {
        **{name: services for name, services in proofs.items() if services},
        "run": facts["run"],
        "plan": request["kind"],
        "began": events[0].at,
        "services": script["services"],
        "lost": request["case"]["lost"],
        "to": request["case"]["to"],
        "rto_s": script["rto_s"],
        "rpo_s": script["rpo_s"],
        "may_lose_data": request["kind"] in LOSSY_PLANS,
        "seen_down": facts["incident"]["seen_down"],
        "still_down_at": parse_time(promotion.at),
        "restored_at": restored,
        "interruption_s": None if facts["incident"]["seen_down"] else (longest or {}).get("high_s"),
        "hosts": readings.get(BEFORE, {}).get("hosts", []),
        "returned": readings.get(AFTER, {}).get("services", {}),
        "ends_incident": _ends_incident(record),
        "decisions": list(list_decisions(record)),
    }


def _ends_incident(record: RunRecord) -> bool:
    """Return whether a run read the returned hosts and then ended, either with its plan or when it was closed later."""
    readings = [event for event in record.select_events(EventKind.HOSTS_READ) if event.row == AFTER]
    if not (readings and record.ended):
        return False
    if readings[-1].data.get("closes"):
        return record.ended.seq > readings[-1].seq
    return bool(record.ended.data.get("completed"))


def _find_first_write(record: RunRecord, service: str) -> float | None:
    """Return by when the plan's own test write, and one of each test client that failed, had been acknowledged."""
    times = [
        parse_time(event.at)
        for event in record.select_events(EventKind.STEP_DONE)
        if event.row.startswith(PROVING_WRITE_RULE) and event.data.get("service") == service
    ][:1]
    if measured := record.find_last(EventKind.MEASURED):
        writers = (one for one in measured.data["outages"] if (one["service"], one["kind"]) == (service, "writer"))
        times += [parse_time(measured.at) - measured.clock_s + one["back_s"] for one in writers if one["back_s"]]
    return round(max(times), 3) if times else None


def list_decisions(record: RunRecord) -> Iterator[dict[str, Any]]:
    def build(at: str, who: object, role: str, what: Text) -> dict[str, Any]:
        run = record.facts["run"]
        return {"at": format_time(parse_time(at)), "who": who, "role": role, "run": run, **what._asdict()}

    plan = record.facts["scenario"]
    for event in record.select_events(EventKind.RUN_BEGAN, EventKind.RESUMED):
        yield build(event.at, event.data.get("operator"), "operator", _describe_start(event, plan))
        for witness in event.data.get("witnesses", ()):
            site = witness["site"]
            what = Text(f"attested that {site} is powered off", f"确认 {site} 已断电")
            yield build(witness["signed_at"], witness["who"], "witness", what)
    for approval in record.approvals:
        what = Text(f"approved the plan {plan} and its possible data loss", f"批准方案 {plan} 及其可能的数据丢失")
        yield build(approval.get("signed_at") or approval["at"], approval["who"], "approver", what)


def _describe_start(event: Event, plan: str) -> Text:
    if event.data.get("closes"):
        return Text("closed the incident, because its hosts were back", "因主机均已恢复而结束该事件")
    if event.kind == EventKind.RESUMED:
        return Text(f"reopened the interrupted plan {plan}", f"接续已中断的方案 {plan}")
    return Text(f"started the plan {plan}", f"开始执行方案 {plan}")
