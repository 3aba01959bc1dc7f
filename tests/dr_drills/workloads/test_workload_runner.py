"""Running clients at a fixed rate in real threads."""

import re
import time
from collections.abc import Callable
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from threading import Event, Lock

import pytest

from dr_drills.workloads.attempt_log import read_attempt_log
from dr_drills.workloads.attempts import Attempt, AttemptOutcome, ClientKind
from dr_drills.workloads.outage import compute_client_outage
from dr_drills.workloads.workload_runner import MAX_CONCURRENT_ATTEMPTS, WorkloadRunner
from tests.dr_drills.workloads.attempting import GOOD

pytestmark = pytest.mark.slow


class ScriptedClient:
    """A client with scripted behaviour for each attempt, which counts its concurrent attempts."""

    service = "permits"

    def __init__(
        self, act: Callable[[int], object] = lambda _: None, kind: ClientKind = ClientKind.WRITER, name: str = "w"
    ) -> None:
        self.name, self.kind, self._act = name, kind, act
        self._lock = Lock()
        self.began: list[float] = []
        self.markers: list[str] = []
        self.open = self.most_open = 0
        self.closed = False

    def attempt(self, marker: str) -> Attempt:
        began_s = time.monotonic()
        with self._lock:
            number = len(self.began)
            self.began.append(began_s)
            self.markers.append(marker)
            self.open += 1
            self.most_open = max(self.open, self.most_open)
        try:
            self._act(number)
        finally:
            with self._lock:
                self.open -= 1
        return Attempt(self.name, marker, began_s, time.monotonic(), GOOD)

    def close(self) -> None:
        self.closed = True


def test_runner_keeps_rate_despite_slow_attempts(tmp_path: Path) -> None:
    """Attempts follow absolute deadlines, so their durations do not add up."""
    one, other = ScriptedClient(lambda _: time.sleep(0.03)), ScriptedClient(name="x")
    with WorkloadRunner([one, other], 20, tmp_path / "r") as watch:
        time.sleep(1.0)
        rates = watch.rates()

    assert 15 <= len(one.began) <= 22
    assert 15 <= len(other.began) <= 22
    assert rates["w"].hz == pytest.approx(20, rel=0.2)
    assert rates["w"].acknowledged >= 15
    assert (rates["w"].latency_s or 0) >= 0.03


def test_runner_continues_beside_hanging_call(tmp_path: Path) -> None:
    """One hanging call leaves no gap in the attempts."""
    hang = Event()
    one = ScriptedClient(lambda number: hang.wait(5) if number == 3 else None)
    with WorkloadRunner([one], 20, tmp_path / "r"):
        time.sleep(0.6)
        hang.set()

    assert max(after - before for before, after in pairwise(sorted(one.began))) < 0.2
    assert len(one.began) >= 9


def test_runner_limits_concurrent_hanging_calls(tmp_path: Path) -> None:
    """Skipped attempts are not made up for in a burst."""
    hang = Event()
    one = ScriptedClient(lambda number: hang.wait(5) if 2 <= number < 2 + MAX_CONCURRENT_ATTEMPTS else None)
    with WorkloadRunner([one], 50, tmp_path / "r"):
        time.sleep(0.7)
        blind = len(one.began)
        hang.set()
        time.sleep(0.3)

    assert one.most_open == MAX_CONCURRENT_ATTEMPTS
    assert blind == 2 + MAX_CONCURRENT_ATTEMPTS
    assert blind < len(one.began) <= blind + 0.3 * 50 + 4


def test_runner_keeps_default_rate_with_one_second_calls(tmp_path: Path) -> None:
    """An outage is sampled as often as normal service."""
    over = Event()
    one = ScriptedClient(lambda _: over.wait(1.0))
    with WorkloadRunner([one], 10, tmp_path / "r"):
        time.sleep(1.6)
        over.set()

    assert len(one.began) >= 13
    assert max(after - before for before, after in pairwise(sorted(one.began))) < 0.3


def test_resumed_runner_never_reuses_markers(tmp_path: Path) -> None:
    """Two runners of the same client append to one log, as after a controller crash."""
    one = ScriptedClient()
    for _ in range(2):
        with WorkloadRunner([one], 50, tmp_path / "r"):
            time.sleep(0.2)

    assert len(one.markers) > 10
    assert len(set(one.markers)) == len(one.markers)
    assert {attempt.marker for attempt in read_attempt_log(tmp_path / "r")} == set(one.markers)
    assert one.closed
    assert all(re.fullmatch(r"[A-Za-z0-9_-]{8,64}", marker) for marker in one.markers)


def test_client_exception_counts_as_indeterminate(tmp_path: Path) -> None:
    """The runner continues, and a read-only client leaves no marker."""

    def stumble(_: int) -> None:
        raise KeyError("receipt")

    clients = [ScriptedClient(stumble), ScriptedClient(stumble, ClientKind.READER, "r")]
    with WorkloadRunner(clients, 20, tmp_path / "r") as watch:
        time.sleep(0.4)
        rates = watch.rates()
        writer, reader = watch.attempts("w"), watch.attempts("r")

    assert len(writer) >= 4
    assert {attempt.outcome for attempt in writer} == {AttemptOutcome.INDETERMINATE}
    assert "KeyError: 'receipt'" in writer[0].detail
    assert {(attempt.outcome, attempt.marker) for attempt in reader} == {(AttemptOutcome.REFUSED, "")}
    assert (rates["w"].acknowledged, rates["w"].failed >= 4) == (0, True)


def test_open_attempt_at_shutdown_is_indeterminate(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A late response is not counted a second time."""
    monkeypatch.setattr("dr_drills.workloads.workload_runner.SHUTDOWN_WAIT_S", 0.1)
    hang = Event()
    one = ScriptedClient(lambda number: hang.wait(5) if number == 0 else None)
    with WorkloadRunner([one], 20, tmp_path / "r") as watch:
        time.sleep(0.3)
    result = watch.attempts()
    hang.set()
    time.sleep(0.1)

    open_ = [attempt for attempt in result if attempt.outcome is AttemptOutcome.INDETERMINATE]
    assert [attempt.marker for attempt in open_] == one.markers[:1]
    assert open_[0].ended_s - open_[0].began_s >= 0.2
    assert watch.attempts() == result
    assert sorted(read_attempt_log(tmp_path / "r"), key=lambda a: a.marker) == sorted(result, key=lambda a: a.marker)


@pytest.mark.parametrize(
    ("failures", "is_interrupted", "has_ended"), [(3, False, True), (10**6, False, False), (3, True, False)]
)
def test_interruption_at_shutdown_is_observed_to_its_end(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, failures: int, is_interrupted: bool, has_ended: bool
) -> None:
    """A brief interruption gets its real length. A lasting one stays without an end, and Ctrl-C does not wait."""
    monkeypatch.setattr("dr_drills.workloads.workload_runner.FINAL_WAIT_S", 30 if failures == 3 else 0)
    is_failing = Event()

    def answer(number: int) -> None:
        if 1 <= number <= failures:
            is_failing.set()
            time.sleep(0.3)
            raise TimeoutError

    client = ScriptedClient(answer)
    with suppress(KeyboardInterrupt), WorkloadRunner([client], 20, tmp_path / "r", 1, shutdown_wait_s=1):
        assert is_failing.wait(30)
        if is_interrupted:
            raise KeyboardInterrupt

    outage = compute_client_outage(read_attempt_log(tmp_path / "r"), client.began[0], hold_s=0)
    assert (outage.spans[-1].back_s is not None) == has_ended
    assert client.closed


def test_runner_logs_each_attempt_immediately(tmp_path: Path) -> None:
    """A killed controller leaves all finished attempts in the log."""
    with WorkloadRunner([ScriptedClient()], 20, tmp_path / "r") as watch:
        time.sleep(0.4)
        known = watch.attempts("w")
        assert known
        assert set(known) <= set(read_attempt_log(tmp_path / "r"))
