"""Waiting for the test clients, on a simulated clock."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import pytest

from dr_drills.workloads.attempts import Attempt, AttemptOutcome
from dr_drills.workloads.outage import compute_client_outage
from dr_drills.workloads.waiting import ClientWaiter, list_cut_off_clients


@dataclass
class Clients:
    """One client that makes ten attempts a second, which are refused during the interval `dark`."""

    dark: tuple[float, float] = (0.0, 0.0)
    now: float = 100.0

    def rates(self) -> Mapping[str, Any]:
        return {"writer": None}

    def attempts(self, name: str) -> Sequence[Attempt]:
        times = [tenth / 10 for tenth in range(int(self.now * 10))]
        return [Attempt("writer", "", at, at + 0.05, self._get_outcome(at), "") for at in times]

    def _get_outcome(self, at: float) -> AttemptOutcome:
        return AttemptOutcome.REFUSED if self.dark[0] <= at < self.dark[1] else AttemptOutcome.ACKNOWLEDGED

    def seconds(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds

    def waiter(self) -> ClientWaiter:
        return ClientWaiter(self, self.seconds, self.sleep)


def test_hold_counts_from_start_of_wait() -> None:
    """Earlier successes say nothing about a fault that has just begun."""
    clients = Clients()

    assert clients.waiter().wait_until_healthy(10, 60)
    assert 110 <= clients.now < 111


def test_hold_restarts_after_interruption() -> None:
    """A late interruption makes the wait longer."""
    clients = Clients(dark=(108.0, 109.0))

    assert clients.waiter().wait_until_healthy(10, 60)
    assert 119 <= clients.now < 120


def test_hold_counts_from_the_answer_to_a_slow_first_request() -> None:
    """The request was sent before the wait began. The report would otherwise find the hold too short."""

    class SlowClients(Clients):
        def attempts(self, name: str) -> Sequence[Attempt]:
            slow = Attempt("writer", "", 99.9, 100.9, AttemptOutcome.ACKNOWLEDGED, "")
            return [slow, *(one for one in super().attempts(name) if one.began_s > 100.9)] if self.now > 100.9 else []

    clients = SlowClients()

    assert clients.waiter().wait_until_healthy(10, 60)
    assert clients.attempts("writer")[-1].ended_s - 100.9 >= 10


def test_hold_restarts_after_a_slow_response() -> None:
    """The report counts it as an interruption, and would find the hold too short."""

    class StalledClients(Clients):
        def attempts(self, name: str) -> Sequence[Attempt]:
            slow = Attempt("writer", "", 104.0, 106.0, AttemptOutcome.ACKNOWLEDGED, "")
            found = [slow, *(one for one in super().attempts(name) if not 104 <= one.began_s <= 106)]
            return sorted((one for one in found if one.ended_s <= self.now), key=lambda one: one.ended_s)

    clients = StalledClients()

    assert clients.waiter().wait_until_healthy(10, 60)
    outage = compute_client_outage(clients.attempts("writer"), 100.0, 10)
    assert (outage.back_s, outage.held) == (106.0, True)


@pytest.mark.slow
def test_hold_without_service_ends_at_limit() -> None:
    """The wait is bounded even if the service never returns."""
    clients = Clients(dark=(101.0, 1000.0))

    assert not clients.waiter().wait_until_healthy(10, 60)
    assert 160 <= clients.now < 161


def test_outage_wait_returns_cut_off_clients() -> None:
    """One second without acknowledgement is enough; healthy clients give an empty result."""
    cut, well = Clients(dark=(100.5, 1000.0)), Clients()

    assert cut.waiter().wait_for_outage(30) == list_cut_off_clients(cut, cut.now) == ("writer",)
    assert cut.now < 103
    assert well.waiter().wait_for_outage(5) == ()
