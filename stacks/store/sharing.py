"""Lets commands work on a cloud that several machines share; without a store it is this machine's alone."""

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
"""How long a command that only reads waits for a store."""
AGAIN_SECONDS, SILENT_SECONDS = 4.0, 60.0
"""How long a command goes by what it saw in a store, and by a store's silence."""
_LOOKED: dict[Path, float] = {}

Share = Callable[[], None]
"""Gives the store at once what is in the folder now."""


def store_of(home: Home) -> str:
    """Return the address of a cloud's store, "" for none: the one named now, else the one it was last shared in."""
    named, known = os.environ.get(VARIABLE, "").strip(), memory_of(home.folder).store
    return "" if LOCAL in {named, known} else named or known


@contextmanager
def shared(home: Home, command: str, note: Note, stop: Event, *, needed: bool = True) -> Iterator[Share]:
    """Hold a cloud in its store while the block runs, its folder the same here and there.

    Raises:
        GateRefused: another machine is at work, or the store is silent and the command `needed` it.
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
    """Bring here what others changed in a store, and remember the store."""
    home.make()
    with hold(home.lock, LOOKING):
        _looked(home, address, note)()
        if (memory := memory_of(home.folder)).store != address:
            replace(memory, store=address).save(home.folder)


def look(home: Home, note: Note) -> None:
    """Bring here what others changed, for a command that only reads; a silent store holds it up for a moment only."""
    if _LOOKED.get(home.folder, 0.0) > time.monotonic() or not (address := store_of(home)):
        return
    home.make()
    with suppress(GateRefused), hold(home.lock, LOOKING):  # who is at work here keeps it up to date
        _LOOKED[home.folder] = time.monotonic() + AGAIN_SECONDS
        try:
            _in_time(partial(_looked, home, address, note))()
        except StoreSilent as error:
            _LOOKED[home.folder] += SILENT_SECONDS
            note(_goes_on(error))


def _in_time(question: Callable[[], Callable[[], None]]) -> Callable[[], None]:
    """Return the answer to a question; StoreSilent where there is none in time."""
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
        raise silent("", f"{LOOK_SECONDS:.0f} s") from None


def _looked(home: Home, address: str, note: Note) -> Callable[[], None]:
    """Fetch what is new in a store; return what writes it here."""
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
    """There is nobody to share with, or nothing new."""


def _fail(error: Exception) -> None:
    raise error


def _goes_on(error: StoreSilent) -> Text:
    return Text(f"{error.say('en')}; going on with what this machine has", f"{error.say('zh')}；使用本机已有内容继续")


def _refusal(error: StoreSilent) -> GateRefused:
    return GateRefused(
        Text(f"{error.what.en}: others may be at work", f"{error.what.zh}：他人可能正在操作"),
        where=error.where,
        fix=Text(
            f"repeat it when the store answers; or make sure that nobody else is at work, then set {VARIABLE}={LOCAL}",
            f"请待存储应答后重试；或确认无人操作后设置 {VARIABLE}={LOCAL}",
        ),
    )
