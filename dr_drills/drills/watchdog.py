"""Checks a running drill's stop conditions in the background, and interrupts the drill as soon as one is met."""

import signal
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from dr_drills.drills.run_errors import build_monitoring_lost_error
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.workloads.waiting import RunningClients
from govcloud.errors import GovcloudError
from govcloud.interrupts import raise_unless_deferred
from govcloud.parallel import describe_exception

CHECK_INTERVAL_S = 1.0
INTERRUPT_INTERVAL_S = 0.05
STOP_SIGNAL = signal.SIGUSR1

StopCondition = Callable[[], GovcloudError | None]
"""Returns the reason why the drill must stop now, or None. It must enforce its own timeout."""


class DrillStopped(BaseException):
    """Raised in the drill's thread when a stop condition is met.

    It is not an Exception, so that `except Exception` handlers in the interrupted code do not catch it and retry.
    """

    def __init__(self, reason: GovcloudError, *, is_emergency: bool) -> None:
        super().__init__(reason.what.en)
        self.reason, self.is_emergency = reason, is_emergency


@contextmanager
def enforce_stop_conditions(
    emergencies: Sequence[StopCondition], early_ends: Sequence[StopCondition] = ()
) -> Iterator[None]:
    """Raise DrillStopped in the block as soon as a condition is met. Must be used in the main thread.

    A drill spends minutes in waits and network calls, and only a signal interrupts all of them. Like Ctrl-C, it has no
    effect while the journal is being written. Each condition has its own thread, so a slow one delays no other.
    """
    if not emergencies and not early_ends:
        yield
        return
    ended, main_thread = threading.Event(), threading.get_ident()
    stops: list[DrillStopped] = []

    def interrupt(*_: object) -> None:
        if stops and not ended.is_set():
            raise_unless_deferred(max(stops, key=lambda stop: stop.is_emergency))

    def watch(condition: StopCondition) -> None:
        while (reason := _evaluate(condition)) is None:
            if ended.wait(CHECK_INTERVAL_S):
                return
        stops.append(DrillStopped(reason, is_emergency=condition in emergencies))
        while not ended.is_set():
            signal.pthread_kill(main_thread, STOP_SIGNAL)
            ended.wait(INTERRUPT_INTERVAL_S)

    # The handler is never removed, because a signal that is still on its way would then end the process.
    signal.signal(STOP_SIGNAL, interrupt)
    try:
        for condition in (*emergencies, *early_ends):
            threading.Thread(target=watch, args=(condition,), name="stop condition", daemon=True).start()
        yield
    finally:
        ended.set()


def _evaluate(condition: StopCondition) -> GovcloudError | None:
    try:
        return condition()
    except Exception as error:  # noqa: BLE001 - a drill must not continue without one of its stop conditions
        return build_monitoring_lost_error(describe_exception(error))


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
