"""How far this process's action has come in its present phase."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from threading import Lock
from typing import Any

MIN_SHARE_TO_PREDICT = 0.02


class RestorePhase:
    """Work of the estimated amount `total`. Threads `add` what they have done, or else `measure` returns it."""

    def __init__(self, name: str, total: float, measure: Callable[[], float] | None) -> None:
        self._name, self._total, self._measure = name, max(total, 1), measure
        self._began, self._lock, self.done = time.monotonic(), Lock(), 0.0

    def add(self, amount: float) -> None:
        with self._lock:
            self.done += amount

    def describe(self) -> dict[str, Any]:
        share = (self._measure() if self._measure else self.done) / self._total
        left_s = (
            round((time.monotonic() - self._began) * (1 / share - 1)) if MIN_SHARE_TO_PREDICT <= share < 1 else None
        )
        return {"phase": self._name, "percent": min(99, int(100 * share)), "left_s": left_s}


_phases: list[RestorePhase] = []


@contextmanager
def track_phase(name: str, total: float, measure: Callable[[], float] | None = None) -> Iterator[RestorePhase]:
    _phases.append(phase := RestorePhase(name, total, measure))
    try:
        yield phase
    finally:
        _phases.remove(phase)


def track_download(size: int) -> AbstractContextManager[RestorePhase]:
    """Follow the main thread's child. restic 0.14 reports no progress, and allocates its files before it fills them."""
    return track_phase("download", size, _count_written_bytes)


def _count_written_bytes() -> int:
    with suppress(OSError, IndexError):  # it has not started, or has ended
        child = Path(f"/proc/self/task/{os.getpid()}/children").read_text(encoding="ascii").split()[0]
        return int(Path(f"/proc/{child}/io").read_bytes().partition(b"wchar:")[2].split()[0])
    return 0


def describe_phase() -> dict[str, Any] | None:
    return next((one.describe() for one in _phases[-1:]), None)
