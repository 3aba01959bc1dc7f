"""Injects a drill's faults at their scheduled times, and undoes each fault that has a fixed duration when it ends."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from dr_drills.drills.history import serialize_fault
from dr_drills.drills.resolution import PlannedFault
from dr_drills.drills.scenarios.faults import FAULTS_BY_ID, FaultInjector
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.run_log import RunLog
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.time_source import TimeSource

GetEvidence = Callable[[ActiveFault], Mapping[str, Any]]


def inject_faults(
    log: RunLog,
    injector: FaultInjector,
    faults: tuple[PlannedFault, ...],
    clock: TimeSource,
    get_evidence: GetEvidence,
    require_baseline: Callable[..., None],
) -> None:
    """Inject each fault at its scheduled time, and undo timed faults. Each action is journaled before it is taken.

    `require_baseline` raises unless all clients are served within a bounded time. It guards only the first fault,
    because later ones are meant to strike a degraded cloud.
    """
    if not faults:
        return
    with log.phase("inject"):
        schedule = sorted(_build_fault_schedule(faults), key=lambda entry: entry[0])
        clock.sleep(schedule[0][0])
        require_baseline()
        began = clock.monotonic() - schedule[0][0]
        for index, (offset_s, fault, is_injection) in enumerate(schedule):
            clock.sleep(max(0.0, began + offset_s - clock.monotonic()))
            if not is_injection:
                _heal_timed_fault(log, injector, fault)
                continue
            facts = {**serialize_fault(fault.key), "meaning": FAULTS_BY_ID[fault.fault].meaning._asdict()}
            intent = log.write(EventKind.FAULT_INTENT, fault.fault, **facts)
            if index == 0:  # Journaling can take seconds under load.
                require_baseline(is_last_check=True)
            injector.inject(*fault.key)
            seconds = round(clock.monotonic() - intent.clock_s, 3)
            log.write(EventKind.FAULT_INJECTED, fault.fault, **facts, seconds=seconds, **get_evidence(fault.key))


def _build_fault_schedule(faults: tuple[PlannedFault, ...]) -> list[tuple[float, PlannedFault, bool]]:
    """Return (seconds from the start, fault, is_injection) for each injection and each timed healing."""
    injections = [(fault.after_s, fault, True) for fault in faults]
    return injections + [(f.after_s + f.lasts_s, f, False) for f in faults if f.lasts_s is not None]


def _heal_timed_fault(log: RunLog, injector: FaultInjector, fault: PlannedFault) -> None:
    facts = serialize_fault(fault.key)
    log.write(EventKind.HEAL_INTENT, fault.fault, **facts, meaning=FAULTS_BY_ID[fault.fault].healing._asdict())
    injector.heal(*fault.key)
    log.write(EventKind.HEALED, fault.fault, **facts, ok=True)
