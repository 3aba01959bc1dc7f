"""Prints progress lines while a restore program runs on a host. That program stops by itself if it stalls."""

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from threading import Event, Thread

from govcloud.errors import OutsideFailed
from govcloud.text import Text, make_printable
from playbooks.controller.deployed_cloud import NoteCallback
from playbooks.host.calls import Progress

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
    """Prints a call's progress at each new phase and at intervals, with the time left at that phase's rate."""

    def __init__(self, note: NoteCallback, host: str, phases: Mapping[str, Text]) -> None:
        self._note, self._host, self._phases = note, host, phases
        self._began = self._shown_at = self._first_at = time.monotonic()
        self._first = Progress("")

    def __call__(self, progress: Progress) -> None:
        now, is_new = time.monotonic(), progress.phase != self._first.phase
        done, total, left_s = progress.done, progress.total, progress.left_s
        if is_new or total != self._first.total:
            self._first, self._first_at = progress, now
        if not is_new and now < self._shown_at + PROGRESS_SECONDS:
            return
        self._shown_at = now
        if self._first.done < done < total:
            left_s = (total - done) * (now - self._first_at) / (done - self._first.done)
        amount = f"{done >> 20} / {total >> 20} MB" if done <= total else f"{done >> 20} MB"
        shown = amount if total else make_printable(progress.detail)
        if activity := self._phases.get(progress.phase):
            self._note(describe_progress(self._host, activity, shown, now - self._began, left_s))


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
