"""Synchronizes a cloud's state directory with the state backend around a command. Without one, state stays local."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from queue import Empty, SimpleQueue
from threading import Event, Thread

from govcloud.errors import GateRefused, GovcloudError
from govcloud.home import Home
from govcloud.locks import LOOKING, hold, myself
from govcloud.text import Text
from stacks.store.address import LOCAL, VARIABLE, open_store
from stacks.store.history import History
from stacks.store.memory import memory_of
from stacks.store.seal import open_seal
from stacks.store.store import StoreSilent, silent
from stacks.store.turn import Copy, Note, Turn

LOOK_SECONDS = 3.0
"""How long a read-only command waits for the state backend."""
AGAIN_SECONDS, SILENT_SECONDS = 4.0, 60.0
"""How long to wait before polling the backend again: after any attempt, and additionally after a failure."""
_LOOKED: dict[Path, float] = {}

Share = Callable[[], None]
"""Uploads the current contents of the state directory immediately."""


def store_of(home: Home) -> str:
    """Return a cloud's state backend URL: from GOVCLOUD_STORE, else the one last used, else ""."""
    named, known = os.environ.get(VARIABLE, "").strip(), memory_of(home.folder).store
    return "" if LOCAL in {named, known} else named or known


@contextmanager
def shared(home: Home, command: str, note: Note, stop: Event, *, needed: bool = True) -> Iterator[Share]:
    """Hold the cloud's lease in the state backend during the block, keeping local and remote state in sync.

    Raises:
        GateRefused: another machine holds the lease, or the backend is unavailable and `needed` is true.
    """
    if not (address := store_of(home)):
        yield _nothing
        return
    try:
        turn = Turn(_copy(home, address, note), str(myself(command)), stop)
        turn.begin()
    except StoreSilent as error:
        if needed:
            raise _refusal(error) from error
        note(_goes_on(error))
        yield _nothing
        return
    try:
        yield turn.share
    finally:
        turn.end()


def bring(home: Home, address: str, note: Note) -> None:
    """Download remote changes from a state backend and remember its URL."""
    home.make()
    with hold(home.lock, LOOKING):
        _looked(home, address, note)()
        if (memory := memory_of(home.folder)).store != address:
            replace(memory, store=address).save(home.folder)


def look(home: Home, note: Note) -> None:
    """Download remote changes for a read-only command. An unavailable backend causes only a short delay."""
    if _LOOKED.get(home.folder, 0.0) > time.monotonic() or not (address := store_of(home)):
        return
    home.make()
    with suppress(GateRefused), hold(home.lock, LOOKING):  # a local command that holds the lock syncs already
        _LOOKED[home.folder] = time.monotonic() + AGAIN_SECONDS
        try:
            _in_time(partial(_looked, home, address, note))()
        except StoreSilent as error:
            _LOOKED[home.folder] += SILENT_SECONDS
            note(_goes_on(error))


def _in_time(question: Callable[[], Callable[[], None]]) -> Callable[[], None]:
    """Return the result of a call. Raises StoreSilent if it does not finish in time."""
    answers: SimpleQueue[Callable[[], None]] = SimpleQueue()

    def ask() -> None:
        try:
            answers.put(question())
        except (GovcloudError, OSError) as error:
            answers.put(partial(_fail, error))

    Thread(target=ask, daemon=True).start()
    try:
        return answers.get(timeout=LOOK_SECONDS)
    except Empty:
        raise silent("", f"timed out after {LOOK_SECONDS:.0f} s") from None


def _looked(home: Home, address: str, note: Note) -> Callable[[], None]:
    """Fetch remote changes and return a function that writes them to the state directory."""
    copy = _copy(home, address, note)
    last = copy.history.last()
    known = {(version.number, version.turn) for version in (copy.memory.shared, copy.memory.next)}
    if last.number < copy.memory.shared.number or (last.number, last.turn) in known:
        return _nothing
    news = copy.news(last)

    def write() -> None:
        copy.take(news)
        copy.remember(copy.memory.having(last))

    return write


def _copy(home: Home, address: str, note: Note) -> Copy:
    store = open_store(address, os.environ)
    history = History(store, open_seal(store, home, os.environ, note), home.cloud)
    return Copy(history, home.folder, replace(memory_of(home.folder), store=address), note)


def _nothing() -> None:
    """Do nothing: there is no backend, or nothing to sync."""


def _fail(error: Exception) -> None:
    raise error


def _goes_on(error: StoreSilent) -> Text:
    return Text(f"{error.say('en')}; continuing with the local state", f"{error.say('zh')}；使用本机状态继续")


def _refusal(error: StoreSilent) -> GateRefused:
    return GateRefused(
        Text(f"{error.what.en}; another operator may be changing this cloud", f"{error.what.zh}；他人可能正在操作该云"),
        code="backend-lock-unavailable",
        where=error.where,
        fix=Text(
            f"retry when the backend is available, or make sure that nobody else is working and set {VARIABLE}={LOCAL}",
            f"请待状态后端恢复后重试；或确认无人操作后设置 {VARIABLE}={LOCAL}",
        ),
    )
