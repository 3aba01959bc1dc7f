"""Waits until the test clients see an outage, or until all of them are served again."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile
from typing import Any, Protocol

from dr_drills.workloads.attempts import Attempt
from dr_drills.workloads.outage import MAX_PAUSE_S

ACKNOWLEDGED = "acknowledged"
POLL_INTERVAL_S = 0.2


class RunningClients(Protocol):
    """The test clients while they run. The implementation is `WorkloadRunner`."""

    def rates(self) -> Mapping[str, Any]:
        """Return the live statistics of each client, by name."""

    def attempts(self, name: str) -> Sequence[Attempt]:
        """Return one client's attempts so far, in the order in which they ended."""


def find_last_acknowledged_time(attempts: Sequence[Attempt]) -> float | None:
    """Return when a test client's last successful request ended; None if none has succeeded."""
    return next((a.ended_s for a in reversed(attempts) if a.outcome == ACKNOWLEDGED), None)


def list_cut_off_clients(clients: RunningClients, now: float) -> tuple[str, ...]:
    """Return the names of the test clients that have had no successful request for MAX_PAUSE_S seconds."""
    ends = {name: find_last_acknowledged_time(clients.attempts(name)) for name in clients.rates()}
    return tuple(name for name, end in ends.items() if end is None or now - end > MAX_PAUSE_S)


def find_healthy_streak(
    attempts: Sequence[Attempt], now: float, cut_off_s: float = MAX_PAUSE_S
) -> tuple[float, float] | None:
    """Return when the first and the last success since a client's last interruption ended; None if it is failing now.

    The report takes these two times for how long the service stayed up, so a wait must not end on earlier ones. As
    in the report, a response that took longer than `cut_off_s` is an interruption, which ends with that response.
    """
    streak = []
    for attempt in takewhile(lambda attempt: attempt.outcome == ACKNOWLEDGED, reversed(attempts)):
        streak.append(attempt)
        if attempt.ended_s - attempt.began_s > cut_off_s:
            break
    return (streak[-1].ended_s, streak[0].ended_s) if streak and now - streak[0].ended_s <= cut_off_s else None


@dataclass(frozen=True)
class ClientWaiter:
    """Waits for the test clients to see an outage or a recovery.

    `seconds` returns the time on the monotonic clock. If `needs_clients` is false, a cloud without test clients counts
    as healthy.
    """

    clients: RunningClients
    seconds: Callable[[], float]
    sleep: Callable[[float], None]
    needs_clients: bool = True

    def wait_for_outage(self, limit_s: float) -> tuple[str, ...]:
        """Wait until a test client stops being served; return all such clients, or none after `limit_s` seconds."""
        end = self.seconds() + limit_s
        while not (cut_off := list_cut_off_clients(self.clients, self.seconds())) and self.seconds() < end:
            self.sleep(POLL_INTERVAL_S)
        return cut_off

    def wait_until_healthy(self, hold_s: float, limit_s: float) -> bool:
        """Wait until every client has been served continuously for `hold_s` from now. Return False after `limit_s`."""
        if not self.needs_clients and not self.clients.rates():
            return True
        began = self.seconds()
        while not self._are_all_healthy(hold_s, began):
            if self.seconds() > began + limit_s:
                return False
            self.sleep(POLL_INTERVAL_S)
        return True

    def _are_all_healthy(self, hold_s: float, since: float) -> bool:
        now = self.seconds()
        streaks = [find_healthy_streak(self.clients.attempts(name), now) for name in self.clients.rates()]
        if not streaks or None in streaks:
            return False
        firsts, lasts = zip(*filter(None, streaks), strict=True)
        return bool(min(lasts) - max(firsts) >= hold_s and now - since >= hold_s)
