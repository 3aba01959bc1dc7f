"""Heals the faults of an interrupted run that will not be resumed, and ends the run."""

from __future__ import annotations

import time
from collections.abc import Callable

from dr_drills.drills.healing import adopt, heal_all, lift_fences
from dr_drills.drills.history import is_over, took_over
from dr_drills.drills.operations import OutOfBand
from dr_drills.drills.scenarios.faults import InForce, Injector
from dr_drills.drills.script import Script
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.journal.file import Journal
from dr_drills.evidence.run_log import Log
from govcloud.interrupts import interruptions

REASON = {"rule": "D04", "en": "the faults were healed and the run was not resumed", "zh": "已撤除故障，未继续演练"}


def heal_run(
    journal: Journal,
    injector: Injector,
    out_of_band: OutOfBand,
    script: Script,
    tell: Callable[[Event], None],
    sleep: Callable[[float], None] = time.sleep,
) -> tuple[InForce, ...]:
    """Heal the run's faults, lift its fences, and return those that remain. An unfinished run ends as `unknown`.

    Signals are deferred until healing is complete.
    """
    log = Log(journal, tell, time.monotonic)
    log.undo()
    with interruptions(0), log.phase("heal"):
        adopt(log, injector, script.faults)
        stopped = script.lost if took_over(log.events) else ()
        left = heal_all(log, injector, out_of_band, stopped, sleep) + lift_fences(log, out_of_band)
    if not is_over(log.events):
        log.write(EventKind.RUN_ENDED, "", verdict="unknown", reasons=[REASON])
    return left
