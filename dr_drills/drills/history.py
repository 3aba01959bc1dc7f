"""Reads a drill's journal events to find its active faults, fenced sites and finished phases. No side effects."""

from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Any

from dr_drills.evidence.journal.event import Event, EventKind, find_outage_start_event
from dr_drills.evidence.phases import PHASES
from dr_drills.faults.active_fault import ActiveFault
from topology.planning.cluster_state import NO_SITE, ClusterState, NodeRole, Tristate

TAKEOVER_RULES = frozenset({"promote-dr", "force-store", "take-lease"})
"""IDs of the plan steps that hand the primary role to another site. After one, a lost site must not accept writes."""
FENCE_RULE, UNFENCE_RULE_PREFIX = "fence", "unfence"
"""The ID of the planning rule that fences a site, and the ID prefix of the planning rules that unfence a site."""
STOP_GATE = "stop"
"""The ID of the `gate` event that records why a stop condition ended a drill early."""


def serialize_fault(fault: ActiveFault) -> dict[str, Any]:
    """Return the journal event fields that identify a fault and its target."""
    return {"fault": fault.fault, "target": {"kind": fault.kind, "name": fault.name}}


def parse_fault(event: Event) -> ActiveFault:
    aimed = event.data["target"]
    return ActiveFault(str(event.data["fault"]), str(aimed["kind"]), str(aimed["name"]))


def list_unhealed_faults(events: Sequence[Event]) -> tuple[ActiveFault, ...]:
    """Return the faults that may have been injected and are not known to be healed, newest first."""
    found: dict[ActiveFault, None] = {}
    for event in events:
        if event.kind == EventKind.FAULT_INTENT:
            found[parse_fault(event)] = None
        elif event.kind == EventKind.HEALED and event.data.get("ok"):
            found.pop(parse_fault(event), None)
    return tuple(reversed(found))


def list_finished_phases(events: Sequence[Event]) -> frozenset[str]:
    return frozenset(str(e.data["phase"]) for e in events if e.kind == EventKind.PHASE_ENDED)


def find_open_phase(events: Sequence[Event]) -> str:
    """Return the drill phase (such as `inject`) that the journal shows as started but not ended, or ""."""
    found = ""
    for event in events:
        if event.kind == EventKind.PHASE_BEGAN:
            found = str(event.data["phase"])
        elif event.kind == EventKind.PHASE_ENDED:
            found = ""
    return found


def should_skip_recovery(events: Sequence[Event], *, all_faults_active: bool) -> bool:
    """Return whether a resumed drill skips its recovery plans and goes straight to undoing its faults.

    It does so if it was interrupted in a phase that cannot be resumed, or after its recovery plans had ended. If the
    journal may have lost its last events, the interrupted phase is unknown; the recovery plans then still run, provided
    that all planned faults are active (`all_faults_active`).
    """
    names = [phase.id for phase in PHASES]
    died_in = find_open_phase(events)
    beyond = may_lack_last_events(events) and all_faults_active
    must_not = any(not phase.resumes for phase in PHASES if phase.id == died_in) and not beyond
    return must_not or any(
        names.index(name) >= names.index("heal") for name in {died_in, *list_finished_phases(events)} - {""}
    )


def is_production_run(events: Sequence[Event]) -> bool:
    """Return whether a run's journal records that it took place on production.

    Older releases did not record the environment, but they could inject faults only into a lab.
    """
    return bool(events) and events[0].data.get("environment") == "production"


def has_completed_hold_phase(events: Sequence[Event]) -> bool:
    """Return whether a drill completed its `hold` phase, which means that its recovery plans were not interrupted."""
    return any(e.kind == EventKind.PHASE_ENDED and e.row == "hold" and e.data.get("verdict") == "pass" for e in events)


def has_run_ended(events: Sequence[Event]) -> bool:
    return any(event.kind == EventKind.RUN_ENDED for event in events)


def has_made_changes(events: Sequence[Event]) -> bool:
    """Return whether the journal shows that the drill may have changed the cloud, by a fault or a plan step."""
    meant = {EventKind.FAULT_INTENT, EventKind.STEP_INTENT, EventKind.BREAK_GLASS}
    return any(event.kind in meant for event in events)


def find_outage_start_s(events: Sequence[Event]) -> float | None:
    """Return the clock time from which outages are measured, or None if nothing disruptive was attempted."""
    found = find_outage_start_event(events)
    return found.clock_s if found else None


def find_first_action_s(events: Sequence[Event]) -> float | None:
    """Return the clock time at which the drill first began to inject a fault or run a plan step, or None."""
    meant = {EventKind.FAULT_INTENT, EventKind.STEP_INTENT}
    return next((event.clock_s for event in events if event.kind in meant), None)


def list_open_fences(events: Sequence[Event]) -> tuple[str, ...]:
    """Return the sites that a plan may have fenced and that have not been unfenced since, oldest first."""
    found: dict[str, None] = {}
    for event in events:
        if event.kind == EventKind.STEP_INTENT and event.row == FENCE_RULE:
            found[str(event.data["target"])] = None
        elif event.kind == EventKind.STEP_DONE and event.row.startswith(UNFENCE_RULE_PREFIX):
            found.pop(str(event.data["target"]), None)
        elif event.kind == EventKind.HEALED and event.row == FENCE_RULE and event.data.get("ok"):
            found.pop(parse_fault(event).name, None)
    return tuple(found)


def may_have_promoted(events: Sequence[Event]) -> bool:
    """Return whether the journal shows that a plan went beyond fencing, so a standby may have been promoted."""
    beyond = {"promote", "route", "restore", "rejoin"}
    return any(e.kind == EventKind.PHASE_BEGAN and e.data["phase"] in beyond for e in events)


def may_lack_last_events(events: Sequence[Event]) -> bool:
    """Return whether a resumed drill's journal may be missing the last events written before the interruption.

    etcd stores no journal events while it has no quorum. Events can therefore be missing after a resume with
    --break-glass, and when the journal was fetched from etcd and its plan rebuilds etcd from one surviving member.
    """
    fetched = any(e.kind == EventKind.RESUMED and e.data.get("from_store") for e in events)
    return any(e.kind == EventKind.BREAK_GLASS for e in events) or (fetched and _plans_takeover(events))


def _plans_takeover(events: Sequence[Event]) -> bool:
    from dr_drills.drills.resolution import TAKEOVER_PLANS  # noqa: PLC0415 - `status` must not load the planner

    began = next((e.data for e in events if e.kind == EventKind.RUN_BEGAN), {})
    return any(request["kind"] in TAKEOVER_PLANS for request in began.get("script", {}).get("courses", ()))


def may_have_taken_over(events: Sequence[Event], may_be_primary: Callable[[], bool] = lambda: True) -> bool:
    """Return whether a standby may have been promoted while a lost site could still consider itself primary.

    If the journal may be incomplete, `may_be_primary` is called to check the surviving sites; the default assumes yes.
    """
    meant = any(e.kind == EventKind.STEP_INTENT and e.data.get("rule") in TAKEOVER_RULES for e in events)
    return meant or (may_lack_last_events(events) and may_be_primary())


def collect_survivor_roles(states: Iterable[ClusterState], lost: Collection[str]) -> set[NodeRole]:
    """Return the roles of the databases outside the lost sites that a plan could have promoted.

    A site without a server of a service has no role. An elected site is left out: the lost sites will follow it.
    """
    return {
        state.nodes[site].role
        for state in states
        for site in state.database_sites
        if site not in lost and not _is_elected(state, site)
    }


def _is_elected(state: ClusterState, site: str) -> bool:
    """Return whether the site holds the leader lease by a quorum of the original members."""
    return state.holder == site and state.quorum is Tristate.YES and state.forced == NO_SITE
