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


def describe_progress(host: str, activity: Text, progress: str, seconds: float) -> Text:
    """Return one line such as `files-1: replaying WAL 000000010000000A0000003F (45 s)`."""
    amount = f" {progress}" if progress else ""
    return Text(
        f"{host}: {activity.en}{amount} ({seconds:.0f} s)", f"{host}：{activity.zh}{amount}（{seconds:.0f} 秒）"
    )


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
