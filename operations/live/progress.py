"""The progress of the current drill or recovery, with what its test clients have seen so far."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from dr_drills.evidence.report.client_lanes import (
    MAX_APPLICATION_GAP_S,
    MAX_ATTEMPT_GAP_S,
    build_segments,
    group_by_client,
)
from dr_drills.workloads.attempt_log import APPLICATION_ATTEMPTS_FILE, ATTEMPTS_FILE, read_new_attempts
from dr_drills.workloads.attempts import Attempt
from operations.live.journals import FollowedRun

SHOWN_AFTER_END_S = 900.0
MAX_GAPS_S = {ATTEMPTS_FILE: MAX_ATTEMPT_GAP_S, APPLICATION_ATTEMPTS_FILE: MAX_APPLICATION_GAP_S}


@dataclass(frozen=True)
class ClientLane:
    """One test client's row of the timeline. `served_at` is the clock time of its last acknowledged request.

    `failing_s` is how long it has been failing, and `longest_s` the longest such time so far.
    """

    served_at: float
    segments: tuple[Sequence[Any], ...] = ()
    failing_s: float = 0.0
    longest_s: float = 0.0

    def extend(self, attempts: Sequence[Attempt], zero_s: float, max_gap_s: float) -> ClientLane:
        """Return the lane with further attempts, which are sorted by their start."""
        old, new = list(self.segments), build_segments(attempts, zero_s, max_gap_s)
        if old and old[-1][2] == new[0][2] and new[0][0] - old[-1][1] <= max_gap_s:
            began, ended, outcome, count = old.pop()
            new[0] = [began, max(ended, new[0][1]), outcome, count + new[0][3]]
        served_at, failing_s, longest_s = self.served_at, self.failing_s, self.longest_s
        for one in sorted(attempts, key=lambda attempt: attempt.ended_s):
            if one.acknowledged:
                longest_s = max(longest_s, one.ended_s - served_at if failing_s else 0.0)
                served_at, failing_s = one.ended_s, 0.0
            else:
                failing_s = one.ended_s - served_at
        return ClientLane(served_at, (*old, *new), failing_s, max(longest_s, failing_s))


@dataclass(frozen=True)
class RunProgress:
    """A run after `seconds`, with its clients' lanes by name. A run on another machine has no lanes."""

    run: FollowedRun
    seconds: float
    lanes: dict[str, ClientLane]


class ProgressReader:
    """Reads only the new lines of the clients' logs, so that a long run costs no more per second than a short one."""

    def __init__(self) -> None:
        self._folder: Path | None = None
        self._offsets: dict[str, int] = {}
        self._lanes: dict[str, ClientLane] = {}

    def read(self, runs: Sequence[FollowedRun]) -> tuple[RunProgress, ...]:
        """Return the last of `runs`, unless it ended long ago and left no fault behind."""
        if not runs:
            return ()
        run, record = runs[-1], runs[-1].record
        idle_s = max(0.0, (datetime.now(UTC) - run.last_event_at).total_seconds())
        if idle_s > SHOWN_AFTER_END_S and not run.is_open:
            return ()
        if run.folder != self._folder:
            self._folder, self._offsets, self._lanes = run.folder, {}, {}
        for name, max_gap_s in MAX_GAPS_S.items():
            if run.folder and (run.folder / name).is_file():
                attempts, self._offsets[name] = read_new_attempts(run.folder / name, self._offsets.get(name, 0))
                for client, own in group_by_client(attempts).items():
                    lane = self._lanes.get(client) or ClientLane(own[0].began_s)
                    self._lanes[client] = lane.extend(own, record.began_clock_s, max_gap_s)
        return (RunProgress(run, record.times[-1] + idle_s * run.is_running, dict(sorted(self._lanes.items()))),)
