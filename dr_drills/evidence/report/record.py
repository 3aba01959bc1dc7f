"""Extracts from a drill's journal events its phases, faults, steps, approvals and measurements, for the report."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property
from typing import Any

from dr_drills.evidence.journal.event import JSON, Event, EventKind, find_outage_start_event

ReportEntry = dict[str, JSON]
FIRST_REVISION, RULES_REVISION = 1, 4
"""The revisions of the rules that turn a journal into a report. A stored report is verified under its own revision.

Any change to the verdicts or figures for an existing journal needs a new revision, and the earlier ones must stay
reproducible; wording and markup need none. Revision 2 adds R19 and shows the longest outage first. Revision 3 adds
incident reports. From revision 4, R08 no longer repeats the failure of another rule.
"""
DECISION_GATES = frozenset({"two-observers", "by-cluster", "by-person"})
"""Ids of the `gate` events that record who decided on a failover. Other `gate` events record a health check."""
_FAULT_KINDS = frozenset({EventKind.FAULT_INTENT, EventKind.FAULT_INJECTED, EventKind.HEAL_INTENT, EventKind.HEALED})


@dataclass(frozen=True)
class RunRecord:
    """A read-only view of a drill's journal. Times (`*_t`) are seconds since the drill began; None if not reached."""

    events: tuple[Event, ...]
    revision: int = RULES_REVISION

    @cached_property
    def facts(self) -> Mapping[str, JSON]:
        """Return the drill's metadata (cloud, scenario, operator, ...) from its first event; empty if it is missing."""
        first = self.events[0] if self.events else None
        return first.data if first and first.kind == EventKind.RUN_BEGAN else {}

    @cached_property
    def ended(self) -> Event | None:
        return self.find_last(EventKind.RUN_ENDED)

    @cached_property
    def measured(self) -> Mapping[str, JSON]:
        event = self.find_last(EventKind.MEASURED)
        return event.data if event else {}

    @cached_property
    def times(self) -> tuple[float, ...]:
        return tuple(_compute_elapsed_times(self.events))

    @property
    def began_clock_s(self) -> float:
        return self.events[0].clock_s if self.events else 0.0

    def find_last(self, kind: EventKind) -> Event | None:
        return next((event for event in reversed(self.events) if event.kind == kind), None)

    def get_elapsed_s(self, event: Event) -> float:
        return self.times[event.seq]

    def select_events(self, *kinds: EventKind) -> Iterator[Event]:
        return (event for event in self.events if event.kind in kinds)

    @cached_property
    def fault_t(self) -> float | None:
        """Return when the first fault or disruptive step began, in seconds into the drill. Outages count from then."""
        event = find_outage_start_event(self.events)
        return self.get_elapsed_s(event) if event else None

    @cached_property
    def phases(self) -> tuple[ReportEntry, ...]:
        """Return {phase, began_t, ended_t, seconds, verdict} for each phase, in the order in which they began."""
        entries: list[ReportEntry] = []
        for event in self.select_events(EventKind.PHASE_BEGAN, EventKind.PHASE_ENDED):
            name, now = event.data.get("phase", ""), self.get_elapsed_s(event)
            if event.kind == EventKind.PHASE_BEGAN:
                entries.append({"phase": name, "began_t": now, "ended_t": None, "seconds": None, "verdict": None})
            elif entry := next((r for r in reversed(entries) if r["phase"] == name and r["ended_t"] is None), None):
                taken = event.data.get("seconds")
                entry.update(ended_t=now, verdict=event.data.get("verdict"))
                entry["seconds"] = now - entry["began_t"] if taken is None else taken
        return tuple(entries)

    @cached_property
    def faults(self) -> tuple[ReportEntry, ...]:
        """Return {fault, target, meaning, intent_t, injected_t, healed_t, healed} for each fault.

        `healed` is True if healing succeeded, False if it failed, and None if no result was recorded.
        """
        entries: dict[tuple[str, ...], ReportEntry] = {}
        for event in self.select_events(*_FAULT_KINDS):
            entry = entries.setdefault(_fault_key(event.data), _new_fault_entry(event.data))
            now = self.get_elapsed_s(event)
            if event.kind == EventKind.FAULT_INTENT:
                entry.update(intent_t=now, healed_t=None, healed=None)
            elif event.kind == EventKind.FAULT_INJECTED:
                entry.update(injected_t=now)
            elif event.kind == EventKind.HEALED:
                entry.update(healed_t=now, healed=event.data.get("ok") is True)
        return tuple(entries.values())

    @cached_property
    def steps(self) -> tuple[ReportEntry, ...]:
        """Return {step, rule, target, reason, predicted_s, budget_s, measured_s, answer, began_t, doubted} per step."""
        entries = {str(step.get("id", "")): _new_step_entry(step) for step in self.facts.get("steps", ())}
        for event in self.select_events(EventKind.STEP_INTENT, EventKind.STEP_DONE, EventKind.STEP_DOUBT):
            entry = entries.setdefault(str(event.data.get("step", "")), _new_step_entry(event.data))
            entry.update({name: event.data[name] for name in ("predicted_s", "budget_s") if name in event.data})
            if event.kind == EventKind.STEP_INTENT:
                entry.update(began_t=self.get_elapsed_s(event), answer=None, measured_s=None)
            else:
                entry.update(measured_s=event.data.get("seconds"), answer=event.data.get("answer", "unknown"))
                entry["doubted"] |= event.kind == EventKind.STEP_DOUBT and not event.data.get("refused")
        return tuple(entries.values())

    @cached_property
    def saved(self) -> tuple[ReportEntry, ...]:
        """Return, for each database, the unreplicated writes that a recovery plan saved before discarding them.

        Each entry is {service, copies, en, zh}, where `en` and `zh` are a sentence for the report.
        """
        events = {
            event.data["service"]: event.data
            for event in self.select_events(EventKind.STEP_DONE)
            if "saved" in event.data
        }
        return tuple({"service": name, "copies": data["saved"], **data["detail"]} for name, data in events.items())

    @cached_property
    def decisions(self) -> tuple[ReportEntry, ...]:
        """Return {rule, passed, t, seconds, who, sites, observers, reason} for each failover decision.

        `seconds` runs from the fault to the decision; it is None if the decision did not wait for observers.
        """
        return tuple(
            {
                "rule": event.row,
                "passed": event.data.get("passed") is True,
                "t": self.get_elapsed_s(event),
                **{name: event.data.get(name) for name in ("seconds", "who", "reason")},
                **{name: event.data.get(name) or [] for name in ("sites", "observers")},
            }
            for event in self.select_events(EventKind.GATE)
            if event.row in DECISION_GATES
        )

    @cached_property
    def approvals(self) -> tuple[ReportEntry, ...]:
        """Return the data of each approval event, with {who, at, t} added."""
        return tuple(
            {**e.data, "who": e.data.get("who") or e.data.get("by"), "at": e.at, "t": self.get_elapsed_s(e)}
            for e in self.select_events(EventKind.APPROVAL)
        )


def _fault_key(data: Mapping[str, Any]) -> tuple[str, ...]:
    target = data.get("target") or {}
    return str(data.get("fault", "")), str(target.get("kind", "")), str(target.get("name", ""))


def _new_fault_entry(data: Mapping[str, Any]) -> ReportEntry:
    fault, kind, name = _fault_key(data)
    times: ReportEntry = {"intent_t": None, "injected_t": None, "healed_t": None, "healed": None}
    return {"fault": fault, "target": {"kind": kind, "name": name}, "meaning": data.get("meaning"), **times}


def _new_step_entry(data: Mapping[str, Any]) -> ReportEntry:
    return {
        "step": str(data.get("id", data.get("step", ""))),
        "rule": data.get("rule", ""),
        "target": data.get("target", ""),
        "reason": data.get("reason"),
        "consent": data.get("consent"),
        "predicted_s": data.get("predicted_s"),
        "budget_s": data.get("timeout_s", data.get("budget_s")),
        "measured_s": None,
        "answer": None,
        "began_t": None,
        "doubted": False,
    }


def _compute_elapsed_times(events: Sequence[Event]) -> Iterator[float]:
    """Yield each event's seconds since the first. A reboot resets the monotonic clock, so the wall clock bridges it."""
    boot, base, last, wall = None, 0.0, 0.0, ""
    for event in events:
        event_boot = event.data.get("boot_id") if event.kind in {EventKind.RUN_BEGAN, EventKind.RESUMED} else None
        if not wall or (event_boot and event_boot != boot):
            last += _wall_seconds(wall, event.at) if wall else 0.0
            base, boot = event.clock_s - last, event_boot
        last, wall = max(last, event.clock_s - base), event.at
        yield round(last, 4)


def _wall_seconds(earlier: str, later: str) -> float:
    return max(0.0, (datetime.fromisoformat(later) - datetime.fromisoformat(earlier)).total_seconds())
