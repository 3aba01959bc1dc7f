"""Undoes all faults of a run and records for each one whether it is gone."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from dr_drills.drills.history import (
    FENCE_RULE,
    list_open_fences,
    list_unhealed_faults,
    may_have_promoted,
    may_lack_last_events,
    serialize_fault,
)
from dr_drills.drills.operations import OutOfBand
from dr_drills.drills.resolution import PlannedFault
from dr_drills.drills.scenarios.faults import FAULTS_BY_ID, ActiveFault, FaultInjector
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.run_log import RunLog
from govcloud.errors import GovcloudError
from govcloud.text import Text

UNFENCE_TEXT = Text("the other sites lift the fence around the site", "其他中心解除对该中心的隔离")
FENCE_KEPT_REASON = (
    "another site may be primary now: lift the fence manually once this site's databases are standbys or off"
)
HEAL_ATTEMPTS = 3
RETRY_DELAY_S = 2.0


def adopt_unrecorded_faults(log: RunLog, injector: FaultInjector, planned: Iterable[PlannedFault]) -> None:
    """If the journal may lack its last events, record the planned faults that are active as belonging to this run."""
    if not may_lack_last_events(log.events):
        return
    known, active = list_unhealed_faults(log.events), injector.in_force()
    for fault in dict.fromkeys(one.key for one in planned):
        if fault in active and fault not in known:
            meaning = FAULTS_BY_ID[fault.fault].meaning._asdict()
            log.write(EventKind.FAULT_INTENT, fault.fault, **serialize_fault(fault), meaning=meaning, adopted=True)


def heal_all_faults(
    log: RunLog,
    injector: FaultInjector,
    out_of_band: OutOfBand,
    stopped: Sequence[str],
    sleep: Callable[[float], None],
) -> tuple[ActiveFault, ...]:
    """Heal every fault that may be active according to the journal, and return those that remain.

    The `stopped` sites do not know that another site took over, so their databases are stopped first. If that fails,
    the faults stay active to prevent split-brain.
    """
    open_now = list_unhealed_faults(log.events)
    if open_now:
        try:
            for site in stopped:
                out_of_band.stop_databases(site)
        except GovcloudError as error:
            for fault in open_now:
                _record_heal_failure(log, fault, f"healing would risk split-brain: {error.say('en')}")
            return open_now
    for fault in open_now:
        _heal_fault(log, injector, fault, sleep)
    return list_unhealed_faults(log.events)


def lift_fences(log: RunLog, out_of_band: OutOfBand) -> tuple[ActiveFault, ...]:
    """Lift the fences that an aborted plan left behind, and return those that remain.

    If a standby may have been promoted since, only the fence prevents split-brain, so it is left to the operator.
    """
    for site in list_open_fences(log.events):
        _lift_fence(log, out_of_band, ActiveFault(FENCE_RULE, "site", site))
    return tuple(ActiveFault(FENCE_RULE, "site", site) for site in list_open_fences(log.events))


def _lift_fence(log: RunLog, out_of_band: OutOfBand, fence: ActiveFault) -> None:
    log.write(EventKind.HEAL_INTENT, FENCE_RULE, **serialize_fault(fence), meaning=UNFENCE_TEXT._asdict())
    try:
        if out_of_band.is_shut_out(fence.name):
            if may_have_promoted(log.events):
                _record_heal_failure(log, fence, FENCE_KEPT_REASON)
                return
            out_of_band.let_in(fence.name)
    except GovcloudError as error:
        _record_heal_failure(log, fence, error.say("en"))
    else:
        log.write(EventKind.HEALED, FENCE_RULE, **serialize_fault(fence), ok=True)


def _heal_fault(log: RunLog, injector: FaultInjector, fault: ActiveFault, sleep: Callable[[float], None]) -> None:
    log.write(
        EventKind.HEAL_INTENT,
        fault.fault,
        **serialize_fault(fault),
        meaning=FAULTS_BY_ID[fault.fault].healing._asdict(),
    )
    trouble = ""
    for attempt in range(HEAL_ATTEMPTS):
        sleep(RETRY_DELAY_S if attempt else 0.0)
        try:
            injector.heal(*fault)
            if fault not in injector.in_force():
                log.write(EventKind.HEALED, fault.fault, **serialize_fault(fault), ok=True)
                return
            trouble = "the fault is still active"
        except GovcloudError as error:
            trouble = error.say("en")
        except Exception as error:  # noqa: BLE001 - a failure to heal one fault must not leave the others active
            trouble = f"{type(error).__name__}: {error}"
    _record_heal_failure(log, fault, trouble)


def _record_heal_failure(log: RunLog, fault: ActiveFault, trouble: str) -> None:
    log.write(EventKind.HEALED, fault.fault, **serialize_fault(fault), ok=False, trouble=trouble)
