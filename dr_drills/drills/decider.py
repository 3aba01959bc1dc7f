"""Runs the detect and decide phases of a drill, and records in the journal how long detection took."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from dr_drills.drills.decisions import (
    TWO_OBSERVERS,
    DecisionPolicy,
    are_all_sites_lost,
    build_unconfirmed_error,
    choose_decision_policy,
    is_loss_confirmed,
    list_sites_to_confirm,
    serialize_observer_reports,
)
from dr_drills.drills.history import find_outage_start_s
from dr_drills.drills.operations import Operations, Sighting
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.run_log import RunLog
from dr_drills.workloads.waiting import ClientWaiter

DETECT_TIMEOUT_S = 30.0
POLL_INTERVAL_S = 0.05


class FailoverDecider:
    """Decides whether a run's plans may start. `operator` is recorded when the decision is a person's."""

    def __init__(self, script: ResolvedScenario, log: RunLog, ops: Operations, operator: str) -> None:
        self._script, self._log, self._ops, self._operator = script, log, ops, operator
        self._decision = choose_decision_policy(script)

    @property
    def sites_to_confirm(self) -> tuple[str, ...]:
        """The sites that observers must confirm as unreachable; empty if not required or already confirmed."""
        observed = (
            self._decision is not None and self._decision.needs_observers and not is_loss_confirmed(self._log.events)
        )
        return list_sites_to_confirm(self._script) if observed else ()

    def decide(self, waiter: ClientWaiter, observers: Sighting) -> None:
        """Block until the plans may start. Raises GateRefused if the observers do not confirm the site loss."""
        if sites := self.sites_to_confirm:
            self._wait_for_observers(sites, observers)
            return
        if self._script.faults and self._script.scenario.expect.outage != "none":
            with self._log.phase("detect"):
                waiter.wait_for_outage(DETECT_TIMEOUT_S)
        if self._decision is not None and not self._decision.needs_observers:
            self._record_decision(self._decision, passed=True, who=self._operator)

    def _wait_for_observers(self, sites: Sequence[str], observers: Sighting) -> None:
        began = self._ops.seconds()
        with self._log.phase("detect"):
            while not (found := are_all_sites_lost(reports := {site: observers.heard(site) for site in sites})):
                if self._ops.seconds() - began > DETECT_TIMEOUT_S:
                    break
                self._ops.sleep(POLL_INTERVAL_S)
        since_fault = self._ops.seconds() - (find_outage_start_s(self._log.events) or began)
        facts = {
            "sites": list(sites),
            "seconds": round(since_fault, 3),
            "observers": serialize_observer_reports(reports),
        }
        self._record_decision(TWO_OBSERVERS, passed=found, **facts)
        if not found:
            raise build_unconfirmed_error(reports, DETECT_TIMEOUT_S)

    def _record_decision(self, decision: DecisionPolicy, *, passed: bool, **facts: Any) -> None:
        with self._log.phase("decide"):
            self._log.write(EventKind.GATE, decision.id, passed=passed, reason=decision.reason._asdict(), **facts)
