"""The base class that provides the conditions under which a drill must stop early."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from dr_drills.drills.watchdog import StopCondition
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.workloads.waiting import RunningClients


class DrillSupervisor:
    """Provides the stop conditions for a drill in a lab or without faults: only the given `stop_requests`.

    `ProductionSupervisor` adds the guard rails for faults on production.
    """

    faults_expire = False
    """Whether the injected faults expire by themselves if the govcloud process dies."""

    def __init__(self, stop_requests: Sequence[StopCondition] = ()) -> None:
        self._stop_requests = stop_requests

    def prepare_faults(self) -> None:
        """Get ready to inject the faults, without changing anything. Raises GateRefused if they cannot be injected."""

    def get_fault_evidence(self, _fault: ActiveFault, /) -> Mapping[str, Any]:
        """Return the journal fields that show that an injected fault has taken effect."""
        return {}

    def end_faults(self) -> None:
        """Start undoing all faults without waiting for the result, if possible. The `heal` phase then confirms each."""

    def list_abort_conditions(self, _clients: RunningClients, /) -> Sequence[StopCondition]:
        """Return the conditions that abort a drill: its faults are undone, and `recover` must restore redundancy."""
        return self._stop_requests

    def list_early_end_conditions(self) -> Sequence[StopCondition]:
        """Return the conditions that shorten a drill: its faults are undone early, and the sites rejoin as usual.

        These conditions must return without blocking.
        """
        return ()
