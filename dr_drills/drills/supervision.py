"""The interface through which a run learns when it must stop early."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from dr_drills.drills.watchdog import StopCondition
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.workloads.waiting import RunningClients


class DrillSupervisor:
    """Supervises a run in a lab or without faults: only the given `stop_requests` end it early.

    `ProductionSupervisor` adds the guard rails for faults on production.
    """

    faults_expire = False
    """Whether the faults end by themselves when their controller dies."""

    def __init__(self, stop_requests: Sequence[StopCondition] = ()) -> None:
        self._stop_requests = stop_requests

    def prepare_faults(self) -> None:
        """Get ready to inject the faults, without changing anything. Raises GateRefused if they cannot be injected."""

    def get_fault_evidence(self, _fault: ActiveFault, /) -> Mapping[str, Any]:
        """Return the journal fields that show that an injected fault has taken effect."""
        return {}

    def end_faults(self) -> None:
        """Start to undo all faults at once, if that is possible without waiting. Healing then confirms each."""

    def list_emergencies(self, _clients: RunningClients, /) -> Sequence[StopCondition]:
        """Return the conditions on which the run heals its faults, ends at once and leaves the rest to `recover`."""
        return self._stop_requests

    def list_early_ends(self) -> Sequence[StopCondition]:
        """Return the conditions on which the run heals its faults early but still rejoins the sites. None may block."""
        return ()
