"""Runs the test clients continuously at a fixed rate and records the outcome of every attempt."""

from __future__ import annotations

import math
import secrets
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import takewhile
from pathlib import Path
from threading import Event, Lock, Thread
from typing import Self

from dr_drills.workloads.attempt_log import AttemptLog
from dr_drills.workloads.attempts import Attempt, WorkloadClient

MAX_CONCURRENT_ATTEMPTS = 12
"""The limit on one client's concurrent attempts, which caps the load on a stalled site.

It is slightly more than 10 Hz times the 1 s timeout, so the rate and the resolution hold even when all attempts hang.
"""
RATE_WINDOW_S = 3.0
SHUTDOWN_WAIT_S = 3.0
"""How long to wait at shutdown for running attempts; each client also enforces its own timeout."""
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
    """One test client's state: its last scheduled request number, its running requests and its finished requests.

    `open` maps the unique ID (marker) of each running request to its start time.
    """

    client: WorkloadClient
    label: str
    turn: int = 0
    open: dict[str, float] = field(default_factory=dict)
    ended: list[Attempt] = field(default_factory=list)
    acknowledged_count: int = 0
    is_stopped: bool = False

    def rate(self, since_s: float, now_s: float) -> ClientStats:
        lately = sum(1 for _ in takewhile(lambda attempt: attempt.ended_s > since_s, reversed(self.ended)))
        latency_s = self.ended[-1].ended_s - self.ended[-1].began_s if self.ended else None
        return ClientStats(
            lately / (now_s - since_s), self.acknowledged_count, len(self.ended) - self.acknowledged_count, latency_s
        )


class WorkloadRunner:
    """A context manager that runs each client at `hz` attempts per second, on a fixed schedule, in several threads.

    A slow attempt does not delay the next; a scheduled attempt is skipped if `concurrency` attempts are running. Each
    attempt is logged as soon as it ends. Leaving the block raises GovcloudError if one could not be written.
    """

    def __init__(
        self,
        clients: Iterable[WorkloadClient],
        hz: float,
        attempt_log: Path,
        concurrency: int = MAX_CONCURRENT_ATTEMPTS,
        shutdown_wait_s: float | None = None,
    ) -> None:
        # Each client's write IDs (markers) get a new random prefix, so that a resumed drill never reuses an ID.
        self._lanes = {client.name: _ClientState(client, secrets.token_hex(5)) for client in clients}
        self._hz, self._path, self._concurrency = hz, attempt_log, concurrency
        self._shutdown_wait_s = SHUTDOWN_WAIT_S if shutdown_wait_s is None else shutdown_wait_s
        self._lock, self._stop = Lock(), Event()

    def __enter__(self) -> Self:
        self._record = AttemptLog(self._path)
        self._began_s = time.monotonic()
        self._threads = [
            Thread(target=self._run_worker, args=(lane,), name=f"client {name}", daemon=True)
            for name, lane in self._lanes.items()
            for _ in range(self._concurrency)
        ]
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        until = time.monotonic() + self._shutdown_wait_s
        for thread in self._threads:
            thread.join(max(0.0, until - time.monotonic()))
        for lane in self._lanes.values():
            for marker, began_s in self._still_open(lane).items():
                self._record_attempt(
                    lane,
                    marker,
                    self._build_unclear_attempt(lane, marker, began_s, UNFINISHED_DETAIL),
                )
            lane.client.close()
        self._record.close()

    @property
    def clients(self) -> tuple[WorkloadClient, ...]:
        """The clients that have not been stopped."""
        return tuple(lane.client for lane in self._lanes.values() if not lane.is_stopped)

    def stop_client(self, name: str) -> None:
        """Start no further attempts of one client."""
        self._lanes[name].is_stopped = True

    def rates(self) -> Mapping[str, ClientStats]:
        """Return each client's live statistics, by client name."""
        with self._lock:
            now_s = time.monotonic()
            since_s = max(self._began_s, now_s - RATE_WINDOW_S)
            return {name: lane.rate(since_s, now_s) for name, lane in self._lanes.items()}

    def attempts(self, name: str = "") -> tuple[Attempt, ...]:
        """Return the finished attempts of the named client, or of all clients."""
        with self._lock:
            states = [self._lanes[name]] if name else self._lanes.values()
            return tuple(attempt for lane in states for attempt in lane.ended)

    def _run_worker(self, lane: _ClientState) -> None:
        while not self._stop.is_set():
            turn = self._claim_next_slot(lane)
            deadline = self._began_s + turn / self._hz
            if self._stop.wait(max(0.0, deadline - time.monotonic())) or lane.is_stopped:
                return
            marker = f"{lane.label}-{turn:06d}"
            began_s = time.monotonic()
            with self._lock:
                lane.open[marker] = began_s
            self._record_attempt(lane, marker, self._run_attempt(lane, marker, began_s))

    def _claim_next_slot(self, lane: _ClientState) -> int:
        with self._lock:
            lane.turn = max(lane.turn + 1, math.ceil((time.monotonic() - self._began_s) * self._hz))
            return lane.turn

    def _run_attempt(self, lane: _ClientState, marker: str, began_s: float) -> Attempt:
        try:
            return lane.client.attempt(marker)
        except Exception as error:  # noqa: BLE001 - one unexpected response must not stop the measurement
            return self._build_unclear_attempt(lane, marker, began_s, f"{type(error).__name__}: {error}")

    def _build_unclear_attempt(self, lane: _ClientState, marker: str, began_s: float, detail: str) -> Attempt:
        kind = lane.client.kind
        recorded_marker = marker if kind.writes else ""
        return Attempt(
            lane.client.name, recorded_marker, began_s, time.monotonic(), kind.unclear_outcome, detail=detail
        )

    def _still_open(self, lane: _ClientState) -> dict[str, float]:
        with self._lock:
            return dict(lane.open)

    def _record_attempt(self, lane: _ClientState, marker: str, attempt: Attempt) -> None:
        """Log a finished request once. Ignore a late result for a request already logged as unfinished at shutdown."""
        with self._lock:
            if lane.open.pop(marker, None) is None:
                return
            lane.ended.append(attempt)
            lane.acknowledged_count += attempt.acknowledged
            self._record.append(attempt)
