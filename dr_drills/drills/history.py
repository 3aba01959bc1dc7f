"""Derives the state of a run from its journal events: active faults, fences and finished phases. No side effects."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Any

from dr_drills.drills.scenarios.faults import InForce
from dr_drills.drills.script import TAKE_OVERS
from dr_drills.evidence.journal.event import Event, EventKind, struck
from dr_drills.evidence.phases import PHASES
from topology.planning.world import Role, World

TAKING_OVER = frozenset({"promote-dr", "force-store", "take-lease"})
"""IDs of the rules after which a lost site must not accept writes when it comes back."""
FENCE, UNFENCE = "fence", "unfence"
"""The ID of the rule that fences a site, and the ID prefix of the rules that lift a fence."""


def target(fault: InForce) -> dict[str, Any]:
    """Return the journal event fields that identify a fault and its target."""
    return {"fault": fault.fault, "target": {"kind": fault.kind, "name": fault.name}}


def fault_of(event: Event) -> InForce:
    aimed = event.data["target"]
    return InForce(str(event.data["fault"]), str(aimed["kind"]), str(aimed["name"]))


def open_faults(events: Sequence[Event]) -> tuple[InForce, ...]:
    """Return the faults that may have been injected and are not known to be healed, newest first."""
    found: dict[InForce, None] = {}
    for event in events:
        if event.kind == EventKind.FAULT_INTENT:
            found[fault_of(event)] = None
        elif event.kind == EventKind.HEALED and event.data.get("ok"):
            found.pop(fault_of(event), None)
    return tuple(reversed(found))


def phases_over(events: Sequence[Event]) -> frozenset[str]:
    return frozenset(str(e.data["phase"]) for e in events if e.kind == EventKind.PHASE_ENDED)


def phase_open(events: Sequence[Event]) -> str:
    """Return the phase that has started and not ended, or an empty string."""
    found = ""
    for event in events:
        if event.kind == EventKind.PHASE_BEGAN:
            found = str(event.data["phase"])
        elif event.kind == EventKind.PHASE_ENDED:
            found = ""
    return found


def goes_on_with_healing(events: Sequence[Event], *, all_struck: bool) -> bool:
    """Return whether a resumed run skips recovery: it died in a phase that cannot resume, or after recovery ended.

    If the journal may lack its last events, the phase is unknown. The run then continues with recovery if all its
    faults are active (`all_faults_active`).
    """
    names = [phase.id for phase in PHASES]
    died_in = phase_open(events)
    beyond = words_lost(events) and all_struck
    must_not = any(not phase.resumes for phase in PHASES if phase.id == died_in) and not beyond
    return must_not or any(names.index(name) >= names.index("heal") for name in {died_in, *phases_over(events)} - {""})


def is_over(events: Sequence[Event]) -> bool:
    return any(event.kind == EventKind.RUN_ENDED for event in events)


def has_begun(events: Sequence[Event]) -> bool:
    """Return whether the run may have changed anything, by a fault or a step."""
    meant = {EventKind.FAULT_INTENT, EventKind.STEP_INTENT, EventKind.BREAK_GLASS}
    return any(event.kind in meant for event in events)


def fault_s(events: Sequence[Event]) -> float | None:
    """Return the clock time from which outages are measured, or None if nothing disruptive was attempted."""
    found = struck(events)
    return found.clock_s if found else None


def begun_s(events: Sequence[Event]) -> float | None:
    """Return the clock time of the first fault intent or step intent."""
    meant = {EventKind.FAULT_INTENT, EventKind.STEP_INTENT}
    return next((event.clock_s for event in events if event.kind in meant), None)


def fences_up(events: Sequence[Event]) -> tuple[str, ...]:
    """Return the sites that a plan may have fenced and that have not been unfenced since, oldest first."""
    found: dict[str, None] = {}
    for event in events:
        if event.kind == EventKind.STEP_INTENT and event.row == FENCE:
            found[str(event.data["target"])] = None
        elif event.kind == EventKind.STEP_DONE and event.row.startswith(UNFENCE):
            found.pop(str(event.data["target"]), None)
        elif event.kind == EventKind.HEALED and event.row == FENCE and event.data.get("ok"):
            found.pop(fault_of(event).name, None)
    return tuple(found)


def has_promoted(events: Sequence[Event]) -> bool:
    """Return whether a plan got past fencing, so that the primary may have changed."""
    beyond = {"promote", "route", "restore", "rejoin"}
    return any(e.kind == EventKind.PHASE_BEGAN and e.data["phase"] in beyond for e in events)


def words_lost(events: Sequence[Event]) -> bool:
    """Return whether the journal may lack the last events that the previous controller wrote.

    This is so after a break-glass resume, and for a takeover run fetched from etcd: etcd recorded nothing while it had
    no quorum, and the surviving member that formed a new cluster does not have those events.
    """
    fetched = any(e.kind == EventKind.RESUMED and e.data.get("from_store") for e in events)
    return any(e.kind == EventKind.BREAK_GLASS for e in events) or (fetched and _takes_over(events))


def _takes_over(events: Sequence[Event]) -> bool:
    began = next((e.data for e in events if e.kind == EventKind.RUN_BEGAN), {})
    return any(move["kind"] in TAKE_OVERS for move in began.get("script", {}).get("courses", ()))


def took_over(events: Sequence[Event], leads: Callable[[], bool] = lambda: True) -> bool:
    """Return whether a standby may have been promoted without the lost sites knowing.

    If the journal may be incomplete, `may_be_primary` is called to check the surviving sites; the default assumes yes.
    """
    meant = any(e.kind == EventKind.STEP_INTENT and e.data.get("rule") in TAKING_OVER for e in events)
    return meant or (words_lost(events) and leads())


def leads_elsewhere(worlds: Iterable[World], lost: Collection[str]) -> bool:
    """Return whether a surviving site may be primary, that is, its database is not known to be a standby."""
    follows = {Role.STANDBY, Role.STANDBY_LEADER}
    return any(view.role not in follows for world in worlds for site, view in world.nodes.items() if site not in lost)
