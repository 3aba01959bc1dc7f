"""Prints progress lines while a restore program runs on a host. That program stops by itself if it stalls."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from threading import Event, Thread

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from operations.restore.service import NoteCallback

PROGRESS_SECONDS = 15


def describe_progress(host: str, activity: Text, progress: str, seconds: float, left_s: float | None = None) -> Text:
    """Return one line such as `files-1: replaying WAL 000000010000000A0000003F (45 s)`."""
    amount = f" {progress}" if progress else ""
    en, zh = f"{host}: {activity.en}{amount} ({seconds:.0f} s)", f"{host}：{activity.zh}{amount}（{seconds:.0f} 秒）"
    if left_s is None:
        return Text(en, zh)
    number, unit = (left_s / 60, Text("min", "分钟")) if left_s >= 120 else (left_s, Text("s", "秒"))
    return Text(f"{en}, about {number:.0f} {unit.en} left in this step", f"{zh}，此步骤约剩 {number:.0f} {unit.zh}")


class ProgressPrinter:
    """Prints a host's progress at each new activity and at intervals, with the time left at that activity's rate."""

    def __init__(self, note: NoteCallback, host: str) -> None:
        self.host, self._note = host, note
        self._began = self._shown_at = self._first_at = time.monotonic()
        self._activity: Text | None = None
        self._first_done = self._total = 0

    def show(self, activity: Text, done: int = 0, total: int = 0, otherwise: str = "") -> None:
        """Record that `done` of `total` bytes are done. `otherwise` is shown if the total is unknown."""
        now, is_new = time.monotonic(), activity != self._activity
        if is_new or total != self._total:
            self._activity, self._total, self._first_at, self._first_done = activity, total, now, done
        if not is_new and now < self._shown_at + PROGRESS_SECONDS:
            return
        amount = f"{done >> 20} / {total >> 20} MB" if done <= total else f"{done >> 20} MB"
        self._shown_at, left_s = now, None
        if self._first_done < done < total:
            left_s = (total - done) * (now - self._first_at) / (done - self._first_done)
        self._note(describe_progress(self.host, activity, amount if total else otherwise, now - self._began, left_s))


@contextmanager
def show_progress(note: NoteCallback, host: str, activity: Text, read_progress: Callable[[], str]) -> Iterator[None]:
    """Print a progress line at intervals while the block runs."""
    ended, began = Event(), time.monotonic()

    def print_lines() -> None:
        while not ended.wait(PROGRESS_SECONDS):
            progress = ""
            with suppress(OutsideFailed):
                progress = read_progress()
            if not ended.is_set():
                note(describe_progress(host, activity, progress, time.monotonic() - began))

    Thread(target=print_lines, daemon=True).start()
    try:
        yield
    finally:
        ended.set()
