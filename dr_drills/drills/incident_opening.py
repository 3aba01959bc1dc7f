"""Decides whether a real recovery opens an incident or continues one, and builds the facts for its first event."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Any

from dr_drills.drills.attestation import PowerOffAttestation
from dr_drills.drills.history import has_made_changes
from dr_drills.drills.planning import PlannedDrill
from dr_drills.drills.runs import RecordedRun, get_drills_directory, list_runs
from dr_drills.evidence.approvals.approval import read_approval
from dr_drills.evidence.report.incident_runs import IncidentRun, list_incident_runs
from dr_drills.evidence.report.record import RunRecord
from dr_drills.incidents.sightings import record_sightings
from topology.planning.cluster_state import Tristate
from topology.planning.recovery import diagnose_service
from topology.planning.steps import PlanKind

REJOINING_PLANS = frozenset({PlanKind.FAILBACK, PlanKind.FINISH_FAILBACK, PlanKind.TAKE_BACK, PlanKind.REPROTECT})


def note_outage(planned: PlannedDrill) -> dict[str, float]:
    """Return the Unix time since which each service that the plan restores has been seen down, and remember it."""
    connection, resolved = planned.connection, planned.resolved
    if resolved.courses[0].kind in REJOINING_PLANS:
        return {}
    states = connection.observer.observe_unless_fresh()
    down = [name for name in resolved.services if diagnose_service(states[name]).impact.served is not Tristate.YES]
    seen = record_sightings(connection.state_directory, dict.fromkeys(down, Tristate.NO))
    return {name: seen[name] for name in down}


def build_incident_facts(planned: PlannedDrill, seen_down: dict[str, float]) -> dict[str, Any]:
    """Return the `incident` field of the `run-began` event. The caller holds the drill lock."""
    runs = list_runs(get_drills_directory(planned.connection.state_directory))
    states = planned.connection.observer.observe_unless_fresh()
    services, to = planned.resolved.services, planned.resolved.courses[0].case.to
    return {
        "seen_down": seen_down,
        "earlier": list_earlier_runs(runs, services, seen_down),
        "at_two_sites": [
            name for name in seen_down if states[name].needs_partner and not may_have_served_alone(runs, name, to)
        ],
        # A failback sees a waiver that never reached the DR site, or the machine that promoted it.
        "waived": [name for name in services if states[name].has_city_waiver],
    }


def may_have_served_alone(runs: Sequence[RecordedRun], service: str, successor: str) -> bool:
    """Return whether an open incident has let another site commit alone. `successor` may have missed that."""
    for run in reversed(runs):
        for one in list_incident_runs(RunRecord(run.events))[-1:]:
            if service not in one["services"]:
                continue
            if one["ends_incident"]:
                return False
            if one["to"] != successor and (one["may_lose_data"] or one["plan"] == PlanKind.SERVE_ALONE):
                return True
    return False


def list_earlier_runs(runs: Sequence[RecordedRun], services: Sequence[str], down: Collection[str]) -> list[IncidentRun]:
    """Return the evidence of the open incident of each service, oldest first.

    A service that is `down` again after it was restored has a new incident.
    """
    found: dict[str, IncidentRun] = {}
    for name in services:
        last = next((run for run in reversed(runs) if has_changed_service(run, name)), None)
        chain = [one for one in list_incident_runs(RunRecord(last.events if last else ())) if name in one["services"]]
        was_restored = any(name in one["restored_at"] for one in chain)
        if chain and not chain[-1]["ends_incident"] and not (name in down and was_restored):
            for one in chain:  # The same run may be part of another service's incident, which is not continued.
                found[one["run"]] = {**one, "services": [*found.get(one["run"], {}).get("services", ()), name]}
    return sorted(found.values(), key=lambda one: one["began"])


def has_changed_service(run: RecordedRun, service: str) -> bool:
    """Return whether a run may have moved or stopped a database."""
    facts = run.events[0].data if run.events else {}
    return service in facts.get("script", {}).get("services", ()) and (
        "incident" in facts or has_made_changes(run.events)
    )


def describe_witnesses(files: Sequence[Path]) -> list[dict[str, str]]:
    """Return power-off attestations, which the caller has verified, as journal data."""
    signed = {one: PowerOffAttestation.parse(one.statement) for one in map(read_approval, files)}
    return [
        {"who": said.who, "site": said.site, "signed_at": said.signed_at, **vars(one)} for one, said in signed.items()
    ]
