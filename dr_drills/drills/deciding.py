"""Runs the detect and decide phases of a drill, and records in the journal how long detection took."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from dr_drills.drills.decisions import (
    TWO_OBSERVERS,
    Decision,
    all_lost,
    decision_of,
    document,
    given_up,
    is_decided,
    not_agreed,
)
from dr_drills.drills.history import fault_s
from dr_drills.drills.operations import Operations, Sighting
from dr_drills.drills.script import Script
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.run_log import Log
from dr_drills.workloads.waiting import Waiter

DETECT_S = 30.0
LOOK_S = 0.05


class Decider:
    """Decides whether a run's plans may start. `operator` is recorded when the decision is a person's."""

    def __init__(self, script: Script, log: Log, ops: Operations, operator: str) -> None:
        self._script, self._log, self._ops, self._operator = script, log, ops, operator
        self._decision = decision_of(script)

    @property
    def sites(self) -> tuple[str, ...]:
        """The sites that observers must confirm as unreachable; empty if not required or already confirmed."""
        observed = self._decision is not None and self._decision.observed and not is_decided(self._log.events)
        return given_up(self._script) if observed else ()

    def decide(self, waiter: Waiter, sighting: Sighting) -> None:
        """Block until the plans may start. Raises GateRefused if the observers do not confirm the site loss."""
        if sites := self.sites:
            self._agree(sites, sighting)
            return
        if self._script.faults and self._script.scenario.expect.outage != "none":
            with self._log.phase("detect"):
                waiter.for_trouble(DETECT_S)
        if self._decision is not None and not self._decision.observed:
            self._write(self._decision, passed=True, who=self._operator)

    def _agree(self, sites: Sequence[str], sighting: Sighting) -> None:
        began = self._ops.seconds()
        with self._log.phase("detect"):
            while not (found := all_lost(said := {site: sighting.heard(site) for site in sites})):
                if self._ops.seconds() - began > DETECT_S:
                    break
                self._ops.sleep(LOOK_S)
        since_fault = self._ops.seconds() - (fault_s(self._log.events) or began)
        facts = {"sites": list(sites), "seconds": round(since_fault, 3), "observers": document(said)}
        self._write(TWO_OBSERVERS, passed=found, **facts)
        if not found:
            raise not_agreed(said, DETECT_S)

    def _write(self, decision: Decision, *, passed: bool, **facts: Any) -> None:
        with self._log.phase("decide"):
            self._log.write(EventKind.GATE, decision.id, passed=passed, reason=decision.reason._asdict(), **facts)
