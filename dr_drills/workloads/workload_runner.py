"""Runs the test clients continuously at a fixed rate and records the outcome of every attempt."""

import math
import secrets
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from itertools import takewhile
from operator import attrgetter
from pathlib import Path
from threading import Event, Lock, Thread
from typing import Self

from dr_drills.workloads.attempt_log import AttemptLog
from dr_drills.workloads.attempts import Attempt, WorkloadClient
from dr_drills.workloads.backoff import LoadBackoff
from dr_drills.workloads.waiting import find_last_acknowledged_time

MAX_CONCURRENT_ATTEMPTS = 12
"""The limit on one client's concurrent attempts, which caps the load on a stalled site.

It is slightly more than 10 Hz times the 1 s timeout, so the rate and the resolution hold even when all attempts hang.
"""
RATE_WINDOW_S = 3.0
SHUTDOWN_WAIT_S = 3.0
"""How long to wait at shutdown for running attempts; each client also enforces its own timeout."""
FINAL_WAIT_S = 10.0
"""How long after its last success a client that is failing at shutdown keeps trying, in addition to that wait."""
UNFINISHED_DETAIL = "still running when the measurement ended"


@dataclass(frozen=True)
class ClientStats:
    """One client's live statistics: recent attempts per second, total counts, and the last attempt's latency."""

    hz: float
    acknowledged: int
    failed: int
    latency_s: float | None


@dataclass
class _ClientState:
    """One test client's state: its running and finished attempts, and its place in the schedule.

    `last_slot` is the number of its latest scheduled attempt. An attempt's unique ID (marker) consists of
    `marker_prefix` and that number. `running` maps the marker of each running attempt to its start time.
    """

    client: WorkloadClient
    marker_prefix: str
    last_slot: int = 0
    running: dict[str, float] = field(default_factory=dict)
    finished: list[Attempt] = field(default_factory=list)
    acknowledged_count: int = 0
    is_stopped: bool = False

    def compute_stats(self, since_s: float, now_s: float) -> ClientStats:
        recent = sum(1 for _ in takewhile(lambda attempt: attempt.ended_s > since_s, reversed(self.finished)))
        latency_s = self.finished[-1].ended_s - self.finished[-1].began_s if self.finished else None
        return ClientStats(
            recent / (now_s - since_s), self.acknowledged_count, len(self.finished) - self.acknowledged_count, latency_s
        )


class WorkloadRunner:
    """A context manager that runs each client at `hz` attempts per second, on a fixed schedule, in several threads.

    A slow attempt does not delay the next; a scheduled attempt is skipped if `concurrency` attempts are running, or
    if `backoff` does not allow it. Each attempt is logged as soon as it ends. Leaving the block raises GovcloudError if
    one could not be written.
    """

    def __init__(
        self,
        clients: Iterable[WorkloadClient],
        hz: float,
        attempt_log: Path,
        concurrency: int = MAX_CONCURRENT_ATTEMPTS,
        shutdown_wait_s: float | None = None,
        backoff: LoadBackoff | None = None,
    ) -> None:
        # Each client's write IDs (markers) get a new random prefix, so that a resumed drill never reuses an ID.
        self._states = {client.name: _ClientState(client, secrets.token_hex(5)) for client in clients}
        self._hz, self._path, self._concurrency, self._backoff = hz, attempt_log, concurrency, backoff
        self._shutdown_wait_s = SHUTDOWN_WAIT_S if shutdown_wait_s is None else shutdown_wait_s
        self._lock, self._stop, self._closed = Lock(), Event(), Event()

    def __enter__(self) -> Self:
        self._log = AttemptLog(self._path)
        self._began_s = time.monotonic()
        self._threads = self._start_workers(self._run_worker, self._concurrency)
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        self._stop.set()
        try:
            self._join_workers(self._threads, self._shutdown_wait_s)
            if error_type is None:
                workers = self._start_workers(self._observe_last_interruption, 1)
                self._join_workers(workers, FINAL_WAIT_S + 2 * self._shutdown_wait_s)
        finally:
            self._closed.set()
            for state in self._states.values():
                self._record_unfinished_attempts(state)
                state.client.close()
            self._log.close()

    @property
    def clients(self) -> tuple[WorkloadClient, ...]:
        """The clients that have not been stopped."""
        return tuple(state.client for state in self._states.values() if not state.is_stopped)

    def stop_client(self, name: str) -> None:
        """Start no further attempts of one client."""
        self._states[name].is_stopped = True

    def rates(self) -> Mapping[str, ClientStats]:
        """Return each client's live statistics, by client name."""
        with self._lock:
            now_s = time.monotonic()
            since_s = max(self._began_s, now_s - RATE_WINDOW_S)
            return {name: state.compute_stats(since_s, now_s) for name, state in self._states.items()}

    def attempts(self, name: str = "") -> tuple[Attempt, ...]:
        """Return the finished attempts of the named client, or of all clients."""
        with self._lock:
            states = [self._states[name]] if name else self._states.values()
            return tuple(attempt for state in states for attempt in state.finished)

    def find_oldest_running_s(self, name: str) -> float | None:
        """Return when the client's oldest unfinished attempt began; None if none is running."""
        return min(self._copy_running_attempts(self._states[name]).values(), default=None)

    def _start_workers(self, work: Callable[[_ClientState], None], per_client: int) -> list[Thread]:
        threads = [
            Thread(target=work, args=(state,), name=f"client {name}", daemon=True)
            for name, state in self._states.items()
            for _ in range(per_client)
        ]
        for thread in threads:
            thread.start()
        return threads

    def _join_workers(self, threads: Iterable[Thread], timeout_s: float) -> None:
        until = time.monotonic() + timeout_s
        for thread in threads:
            thread.join(max(0.0, until - time.monotonic()))

    def _run_worker(self, state: _ClientState) -> None:
        while not (self._stop.is_set() or state.is_stopped):
            self._attempt_next_slot(state, self._stop)

    def _observe_last_interruption(self, state: _ClientState) -> None:
        """Continue a client whose last attempt failed, because that would be judged as an outage that never ended."""
        self._record_unfinished_attempts(state)
        served_s = find_last_acknowledged_time(state.finished)
        while served_s is not None and time.monotonic() < served_s + FINAL_WAIT_S + self._shutdown_wait_s:
            if self._closed.is_set() or state.is_stopped or max(state.finished, key=attrgetter("began_s")).acknowledged:
                return
            self._attempt_next_slot(state, self._closed)

    def _attempt_next_slot(self, state: _ClientState, cancelled: Event) -> None:
        slot = self._claim_next_slot(state)
        cancelled.wait(max(0.0, self._began_s + slot / self._hz - time.monotonic()))
        marker, began_s = f"{state.marker_prefix}-{slot:06d}", time.monotonic()
        with self._lock:
            if cancelled.is_set() or state.is_stopped:
                return
            name, running_s = state.client.name, state.running.values()
            if self._backoff and not self._backoff.allows_start(name, state.finished, running_s, began_s):
                return
            state.running[marker] = began_s
        self._record_attempt(state, marker, self._run_attempt(state, marker, began_s))

    def _record_unfinished_attempts(self, state: _ClientState) -> None:
        for marker, began_s in self._copy_running_attempts(state).items():
            self._record_attempt(state, marker, self._build_unclear_attempt(state, marker, began_s, UNFINISHED_DETAIL))

    def _claim_next_slot(self, state: _ClientState) -> int:
        with self._lock:
            state.last_slot = max(state.last_slot + 1, math.ceil((time.monotonic() - self._began_s) * self._hz))
            return state.last_slot

    def _run_attempt(self, state: _ClientState, marker: str, began_s: float) -> Attempt:
        try:
            return state.client.attempt(marker)
        except Exception as error:  # noqa: BLE001 - one unexpected response must not stop the measurement
            return self._build_unclear_attempt(state, marker, began_s, f"{type(error).__name__}: {error}")

    def _build_unclear_attempt(self, state: _ClientState, marker: str, began_s: float, detail: str) -> Attempt:
        kind = state.client.kind
        recorded_marker = marker if kind.writes else ""
        return Attempt(
            state.client.name, recorded_marker, began_s, time.monotonic(), kind.unclear_outcome, detail=detail
        )

    def _copy_running_attempts(self, state: _ClientState) -> dict[str, float]:
        with self._lock:
            return dict(state.running)

    def _record_attempt(self, state: _ClientState, marker: str, attempt: Attempt) -> None:
        """Log a finished request once. Ignore a late result for a request already logged as unfinished at shutdown."""
        with self._lock:
            if state.running.pop(marker, None) is None:
                return
            state.finished.append(attempt)
            state.acknowledged_count += attempt.acknowledged
            self._log.append(attempt)
