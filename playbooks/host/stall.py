"""Detects that a service's writes have stalled although its process still answers, and publishes that as metrics."""

from __future__ import annotations

import errno
import math
import os
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from playbooks.host.files import replace_text
from playbooks.host.metrics import format_sample

METRICS_SECONDS = 5.0
CHECK_SECONDS = 1.0
SAMPLE_SECONDS = 0.5
"""How often the owner of a probe calls `sample`."""
STALL_SECONDS = 6.0
"""How long a check may wait or fail while nothing else makes progress."""
SLOW_SECONDS = 60.0
"""How long a check may wait while other work makes progress: a storage backend can also stall on some blocks only."""
VOLUME_ERRORS = frozenset({errno.EIO, errno.EROFS, errno.EUCLEAN, errno.EBADMSG, errno.ENXIO, errno.ENODEV})


class CheckFailed(Exception):
    """A probe's check ended without success. The argument is the cause that the metrics report."""


@dataclass(frozen=True)
class Stall:
    cause: str
    seconds: float


class Probe:
    """Repeats a check in a thread of its own, because a stalled system call cannot be interrupted.

    `cause` is reported if the check does not return. `measure_progress` must not block, and returns a value that
    changes while the checked resource is merely slow.
    """

    def __init__(self, cause: str, check: Callable[[], None], measure_progress: Callable[[], object]) -> None:
        self._cause, self._check, self._measure_progress = cause, check, measure_progress
        self._successes, self._failure = 0, ""
        self._sampled_at, self._sampled_successes = math.inf, 0
        self._progress: object = None
        self._idle_seconds = 0.0
        self.waiting_seconds = 0.0
        """The time since the last successful check."""
        self.thread = threading.Thread(target=self._keep_checking, daemon=True)

    @property
    def stall(self) -> Stall | None:
        is_stalled = self._idle_seconds >= STALL_SECONDS or self.waiting_seconds >= SLOW_SECONDS
        return Stall(self._failure or self._cause, self.waiting_seconds) if is_stalled else None

    def run_check(self) -> None:
        try:
            self._check()
        except CheckFailed as failure:
            self._failure = str(failure)
        else:
            self._successes, self._failure = self._successes + 1, ""

    def sample(self, now: float) -> None:
        """Update `stall` at the monotonic time `now`."""
        # Time in which this process did not run, as on a paused or overloaded host, is no evidence of a stall.
        elapsed = min(max(now - self._sampled_at, 0.0), 2 * SAMPLE_SECONDS)
        self._sampled_at = now
        if self._successes != self._sampled_successes:
            self._sampled_successes, self._progress = self._successes, None
            self.waiting_seconds = self._idle_seconds = 0.0
            return
        self.waiting_seconds += elapsed
        self._idle_seconds += elapsed
        if self.waiting_seconds > CHECK_SECONDS and not self._failure:
            before, self._progress = self._progress, self._measure_progress()
            if before is not None and before != self._progress:
                self._idle_seconds = 0.0

    def _keep_checking(self) -> None:
        while True:
            self.run_check()
            time.sleep(CHECK_SECONDS)


class Volume:
    """The file system that holds `folder`. This process must be allowed to write to that folder."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._device = folder, 0

    def create_probe(self) -> Probe:
        return Probe("volume-stalled", self.write_block, self.count_completed_writes)

    def write_block(self) -> None:
        """Write and flush one block in a file without a name. Raises CheckFailed."""
        try:
            self._device = self._folder.stat().st_dev
            with tempfile.TemporaryFile(dir=self._folder, buffering=0) as file:
                file.write(bytes(4096))
                os.fdatasync(file.fileno())
        except OSError as error:
            if error.errno in VOLUME_ERRORS:
                raise CheckFailed("volume-failing") from error
            if error.errno not in {errno.ENOSPC, errno.EDQUOT}:  # A full volume has its own checks and repair.
                raise

    def count_completed_writes(self) -> int:
        """Return how many writes the block device has completed, or 0 if the file system has no block device."""
        number = [str(os.major(self._device)), str(os.minor(self._device))]
        with suppress(OSError):
            rows = map(str.split, Path("/proc/diskstats").read_text(encoding="ascii").splitlines())
            return next((int(row[7]) for row in rows if row[:2] == number), 0)
        return 0


def find_stall(probes: Sequence[Probe]) -> Stall | None:
    """Return the stall of the first stalled probe. List a volume first, because its stall also stalls its users."""
    return next(filter(None, (probe.stall for probe in probes)), None)


def format_stall_metrics(component: str, stall: Stall | None) -> str:
    text = format_sample("govcloud_stall_watch_timestamp_seconds", round(time.time()), component=component)
    if stall:
        seconds = round(stall.seconds)
        text += format_sample("govcloud_write_stalled_seconds", seconds, component=component, cause=stall.cause)
    return text


def keep_publishing(component: str, probes: Sequence[Probe], folder: Path) -> None:
    """Write the metrics every few seconds, and within a second after a stall begins or ends."""
    path, written_at, published = folder / f"govcloud_stall_{component}.prom", -math.inf, None
    while True:
        stall = find_stall(probes)
        if stall != published or time.monotonic() - written_at >= METRICS_SECONDS:
            if not (stall and published) and stall != published:
                print(f"writes have stalled: {stall.cause}" if stall else "writes complete again", flush=True)
            with suppress(OSError):  # If the folder is full, the metrics go stale, which `status` reports.
                replace_text(path, format_stall_metrics(component, stall))
            written_at, published = time.monotonic(), stall
        time.sleep(CHECK_SECONDS)


def watch_probes(component: str, probes: Sequence[Probe], react: Callable[[Stall | None], None]) -> None:
    """Run the probes, publish their metrics, and call `react` after every sample. Returns only if a thread has died.

    The metrics go to the unit's runtime directory, which is in memory, because the root disk may be stalled too.
    """
    folder = Path(os.environ["RUNTIME_DIRECTORY"])
    publisher = threading.Thread(target=keep_publishing, args=(component, probes, folder), daemon=True)
    threads = [publisher, *(probe.thread for probe in probes)]
    for thread in threads:
        thread.start()
    while all(thread.is_alive() for thread in threads):
        for probe in probes:
            probe.sample(time.monotonic())
        react(find_stall(probes))
        time.sleep(SAMPLE_SECONDS)
