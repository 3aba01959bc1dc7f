"""Undoes the faults that a drill injected, and records in its journal whether each fault is gone."""

import time
from collections.abc import Callable, Iterable, Sequence
from typing import Protocol

from dr_drills.drills.history import (
    FENCE_RULE,
    collect_survivor_roles,
    has_run_ended,
    is_production_run,
    list_open_fences,
    list_unhealed_faults,
    may_have_promoted,
    may_have_taken_over,
    may_lack_last_events,
    serialize_fault,
)
from dr_drills.drills.resolution import PlannedFault, ResolvedScenario
from dr_drills.drills.scenarios.faults import FAULTS_BY_ID, FaultInjector
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.run_log import RunLog
from dr_drills.failover.drivers import DatabaseDriver
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.time_source import TimeSource
from govcloud.errors import GovcloudError
from govcloud.interrupts import allow_interrupts
from govcloud.text import Text
from topology.planning.cluster_state import NodeRole

UNFENCE_TEXT = Text("the other sites lift the fence around the site", "其他中心解除对该中心的隔离")
FENCE_KEPT_REASON = (
    "another site may be primary now: lift the fence manually once this site's databases are standbys or off"
)
HEAL_ATTEMPTS = 3
RETRY_DELAY_S = 2.0
SURVIVOR_ROLE_LIMIT_S, SURVIVOR_ROLE_INTERVAL_S = 30.0, 0.5
ABANDONED_REASON = {
    "rule": "D04",
    "en": "the faults were healed and the run was not resumed",
    "zh": "已撤除故障，未继续演练",
}


class OutOfBand(Protocol):
    """Stops a site's databases and lifts its network fence, even while the site's WAN links are down.

    The implementation is `OutOfBandAccess`. Every method is idempotent and raises GovcloudError if it fails.
    """

    def stop_databases(self, site: str) -> None:
        """Stop the site's databases so that they do not start automatically when the site returns."""

    def is_fenced(self, site: str) -> bool:
        """Return whether the firewall of any reachable host blocks the site."""

    def unfence(self, site: str) -> None:
        """Lift the site's fence on every reachable host."""


def adopt_unrecorded_faults(log: RunLog, injector: FaultInjector, planned: Iterable[PlannedFault]) -> None:
    """Record planned faults that are active but missing from the journal, so that the drill will undo them too.

    Does nothing unless the journal may have lost its last events, as happens when etcd loses quorum.
    """
    if not may_lack_last_events(log.events):
        return
    known, active = list_unhealed_faults(log.events), injector.in_force()
    for fault in dict.fromkeys(planned_fault.key for planned_fault in planned):
        if fault in active and fault not in known:
            meaning = FAULTS_BY_ID[fault.fault].meaning._asdict()
            log.write(EventKind.FAULT_INTENT, fault.fault, **serialize_fault(fault), meaning=meaning, adopted=True)


def detect_takeover(events: Sequence[Event], driver: DatabaseDriver, lost: Sequence[str], clock: TimeSource) -> bool:
    """Return whether a surviving site may have been promoted. Its servers are asked if the journal may be incomplete.

    A busy host may miss a poll. A wrong yes stops the lost sites' databases and leaves the cloud without a primary, so
    an unknown role is polled again.
    """

    def may_survivor_be_primary() -> bool:
        deadline_s = clock.monotonic() + SURVIVOR_ROLE_LIMIT_S
        while True:
            roles = collect_survivor_roles(driver.observe_services().values(), lost)
            if NodeRole.PRIMARY in roles or NodeRole.UNKNOWN not in roles or clock.monotonic() > deadline_s:
                return not roles <= {NodeRole.STANDBY, NodeRole.STANDBY_LEADER}
            clock.sleep(SURVIVOR_ROLE_INTERVAL_S)

    return may_have_taken_over(events, may_survivor_be_primary)


def heal_all_faults(
    log: RunLog,
    injector: FaultInjector,
    out_of_band: OutOfBand,
    stopped: Sequence[str],
    sleep: Callable[[float], None],
    *,
    attempts: int = HEAL_ATTEMPTS,
) -> tuple[ActiveFault, ...]:
    """Undo every injected fault that the journal shows may be active, and return the faults that could not be undone.

    The databases at the `stopped` sites are stopped first, because another site has taken over and they could still
    act as primaries. If stopping them fails, the faults stay active to prevent split-brain.
    """
    unhealed = list_unhealed_faults(log.events)
    if unhealed:
        try:
            for site in stopped:
                out_of_band.stop_databases(site)
        except GovcloudError as error:
            for fault in unhealed:
                _record_heal_failure(log, fault, f"healing would risk split-brain: {error.say('en')}")
            return unhealed
    for fault in unhealed:
        _heal_fault(log, injector, fault, sleep, attempts)
    return list_unhealed_faults(log.events)


def lift_fences(log: RunLog, out_of_band: OutOfBand) -> tuple[ActiveFault, ...]:
    """Lift the site fences (firewall blocks) that an aborted plan left behind, and return the fences still in place.

    If a standby may have been promoted, only the fence prevents split-brain, so the operator must lift it manually.
    """
    for site in list_open_fences(log.events):
        _lift_fence(log, out_of_band, ActiveFault(FENCE_RULE, "site", site))
    return tuple(ActiveFault(FENCE_RULE, "site", site) for site in list_open_fences(log.events))


def _lift_fence(log: RunLog, out_of_band: OutOfBand, fence: ActiveFault) -> None:
    log.write(EventKind.HEAL_INTENT, FENCE_RULE, **serialize_fault(fence), meaning=UNFENCE_TEXT._asdict())
    try:
        if out_of_band.is_fenced(fence.name):
            if may_have_promoted(log.events):
                _record_heal_failure(log, fence, FENCE_KEPT_REASON)
                return
            out_of_band.unfence(fence.name)
    except GovcloudError as error:
        _record_heal_failure(log, fence, error.say("en"))
    else:
        log.write(EventKind.HEALED, FENCE_RULE, **serialize_fault(fence), ok=True)


def _heal_fault(
    log: RunLog, injector: FaultInjector, fault: ActiveFault, sleep: Callable[[float], None], attempts: int
) -> None:
    log.write(
        EventKind.HEAL_INTENT,
        fault.fault,
        **serialize_fault(fault),
        meaning=FAULTS_BY_ID[fault.fault].healing._asdict(),
    )
    reason = ""
    for attempt in range(attempts):
        sleep(RETRY_DELAY_S if attempt else 0.0)
        try:
            injector.heal(*fault)
            if fault not in injector.in_force():
                log.write(EventKind.HEALED, fault.fault, **serialize_fault(fault), ok=True)
                return
            reason = "the fault is still active"
        except GovcloudError as error:
            reason = error.say("en")
        except Exception as error:  # noqa: BLE001 - a failure to heal one fault must not leave the others active
            reason = f"{type(error).__name__}: {error}"
    _record_heal_failure(log, fault, reason)


def _record_heal_failure(log: RunLog, fault: ActiveFault, reason: str) -> None:
    log.write(EventKind.HEALED, fault.fault, **serialize_fault(fault), ok=False, trouble=reason)


def heal_run(
    journal: Journal,
    injector: FaultInjector,
    out_of_band: OutOfBand,
    resolved: ResolvedScenario,
    on_event: Callable[[Event], None],
    sleep: Callable[[float], None] = time.sleep,
) -> tuple[ActiveFault, ...]:
    """Undo a drill's injected faults and lift its site fences; return the faults and fences still in place.

    An unfinished drill is ended with the verdict `unknown`. Signals are deferred until the cleanup is complete.
    """
    log = RunLog(journal, on_event, time.monotonic)
    log.start_rollback()
    with allow_interrupts(0), log.phase("heal"):
        adopt_unrecorded_faults(log, injector, resolved.faults)
        stopped = resolved.lost_sites if may_have_taken_over(log.events) else ()
        remaining = heal_all_faults(log, injector, out_of_band, stopped, sleep)
        if not (is_production_run(log.events) and may_have_promoted(log.events)):  # Otherwise `recover` lifts them.
            remaining += lift_fences(log, out_of_band)
    if not has_run_ended(log.events):
        log.write(EventKind.RUN_ENDED, "", verdict="unknown", reasons=[ABANDONED_REASON])
    return remaining
