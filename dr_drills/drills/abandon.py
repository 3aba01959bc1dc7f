"""Heals the faults of an interrupted run that will not be resumed, and ends the run."""

from __future__ import annotations

import time
from collections.abc import Callable

from dr_drills.drills.healing import adopt_unrecorded_faults, heal_all_faults, lift_fences
from dr_drills.drills.history import has_run_ended, may_have_taken_over
from dr_drills.drills.operations import OutOfBand
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.scenarios.faults import ActiveFault, FaultInjector
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.run_log import RunLog
from govcloud.interrupts import allow_interrupts

ABANDONED_REASON = {
    "rule": "D04",
    "en": "the faults were healed and the run was not resumed",
    "zh": "已撤除故障，未继续演练",
}


def heal_run(
    journal: Journal,
    injector: FaultInjector,
    out_of_band: OutOfBand,
    script: ResolvedScenario,
    on_event: Callable[[Event], None],
    sleep: Callable[[float], None] = time.sleep,
) -> tuple[ActiveFault, ...]:
    """Heal the run's faults, lift its fences, and return those that remain. An unfinished run ends as `unknown`.

    Signals are deferred until healing is complete.
    """
    log = RunLog(journal, on_event, time.monotonic)
    log.start_rollback()
    with allow_interrupts(0), log.phase("heal"):
        adopt_unrecorded_faults(log, injector, script.faults)
        stopped = script.lost_sites if may_have_taken_over(log.events) else ()
        left = heal_all_faults(log, injector, out_of_band, stopped, sleep) + lift_fences(log, out_of_band)
    if not has_run_ended(log.events):
        log.write(EventKind.RUN_ENDED, "", verdict="unknown", reasons=[ABANDONED_REASON])
    return left
