"""Undoes all faults of a run and records for each one whether it is gone."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from dr_drills.drills.history import FENCE, fences_up, has_promoted, open_faults, target, words_lost
from dr_drills.drills.operations import OutOfBand
from dr_drills.drills.scenarios.faults import BY_ID, InForce, Injector
from dr_drills.drills.script import PlannedFault
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.run_log import Log
from govcloud.errors import GovcloudError
from govcloud.text import Text

LET_IN = Text("the other sites lift the fence around the site", "其他中心解除对该中心的隔离")
MAY_WRITE = "another site may be primary now: lift the fence manually once this site's databases are standbys or off"
TRIES = 3
WAIT_S = 2.0


def adopt(log: Log, injector: Injector, planned: Iterable[PlannedFault]) -> None:
    """If the journal may lack its last events, record the planned faults that are active as belonging to this run."""
    if not words_lost(log.events):
        return
    known, there = open_faults(log.events), injector.in_force()
    for fault in dict.fromkeys(one.hit for one in planned):
        if fault in there and fault not in known:
            meaning = BY_ID[fault.fault].meaning._asdict()
            log.write(EventKind.FAULT_INTENT, fault.fault, **target(fault), meaning=meaning, adopted=True)


def heal_all(
    log: Log,
    injector: Injector,
    out_of_band: OutOfBand,
    stopped: Sequence[str],
    sleep: Callable[[float], None],
) -> tuple[InForce, ...]:
    """Heal every fault that may be active according to the journal, and return those that remain.

    The `stopped` sites do not know that another site took over, so their databases are stopped first. If that fails,
    the faults stay active to prevent split-brain.
    """
    open_now = open_faults(log.events)
    if open_now:
        try:
            for site in stopped:
                out_of_band.stop_databases(site)
        except GovcloudError as error:
            for fault in open_now:
                _not_healed(log, fault, f"healing would risk split-brain: {error.say('en')}")
            return open_now
    for fault in open_now:
        _heal(log, injector, fault, sleep)
    return open_faults(log.events)


def lift_fences(log: Log, out_of_band: OutOfBand) -> tuple[InForce, ...]:
    """Lift the fences that an aborted plan left behind, and return those that remain.

    If a standby may have been promoted since, only the fence prevents split-brain, so it is left to the operator.
    """
    for site in fences_up(log.events):
        _lift(log, out_of_band, InForce(FENCE, "site", site))
    return tuple(InForce(FENCE, "site", site) for site in fences_up(log.events))


def _lift(log: Log, out_of_band: OutOfBand, fence: InForce) -> None:
    log.write(EventKind.HEAL_INTENT, FENCE, **target(fence), meaning=LET_IN._asdict())
    try:
        if out_of_band.is_shut_out(fence.name):
            if has_promoted(log.events):
                _not_healed(log, fence, MAY_WRITE)
                return
            out_of_band.let_in(fence.name)
    except GovcloudError as error:
        _not_healed(log, fence, error.say("en"))
    else:
        log.write(EventKind.HEALED, FENCE, **target(fence), ok=True)


def _heal(log: Log, injector: Injector, fault: InForce, sleep: Callable[[float], None]) -> None:
    log.write(EventKind.HEAL_INTENT, fault.fault, **target(fault), meaning=BY_ID[fault.fault].healing._asdict())
    trouble = ""
    for turn in range(TRIES):
        sleep(WAIT_S if turn else 0.0)
        try:
            injector.heal(*fault)
            if fault not in injector.in_force():
                log.write(EventKind.HEALED, fault.fault, **target(fault), ok=True)
                return
            trouble = "the fault is still active"
        except GovcloudError as error:
            trouble = error.say("en")
        except Exception as error:  # noqa: BLE001 - a failure to heal one fault must not leave the others active
            trouble = f"{type(error).__name__}: {error}"
    _not_healed(log, fault, trouble)


def _not_healed(log: Log, fault: InForce, trouble: str) -> None:
    log.write(EventKind.HEALED, fault.fault, **target(fault), ok=False, trouble=trouble)
