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
from govcloud.home import StateDirectory
from govcloud.locks import BACKEND_READ_COMMAND, describe_this_process, hold_cloud_lock
from govcloud.text import Text
from stacks.store.address import LOCAL_ONLY, STORE_VARIABLE, open_state_backend
from stacks.store.backend import StoreSilent, backend_unavailable
from stacks.store.cipher import open_backend_cipher
from stacks.store.history import StateHistory
from stacks.store.lease import Note, StateLease, WorkingCopy
from stacks.store.sync_record import read_sync_record

PULL_TIMEOUT_S = 3.0
"""How long a read-only command waits for the state backend."""
PULL_INTERVAL_S, PULL_BACKOFF_S = 4.0, 60.0
"""How long to wait before polling the backend again: after any attempt, and additionally after a failure."""
_NEXT_PULL_AT: dict[Path, float] = {}

PushState = Callable[[], None]
"""Uploads the current contents of the state directory immediately."""


def backend_url(home: StateDirectory) -> str:
    """Return a cloud's state backend URL: from GOVCLOUD_STORE, else the one last used, else ""."""
    named, known = os.environ.get(STORE_VARIABLE, "").strip(), read_sync_record(home.folder).store
    return "" if LOCAL_ONLY in {named, known} else named or known


@contextmanager
def hold_shared_state(
    home: StateDirectory, command: str, note: Note, stop: Event, *, needed: bool = True
) -> Iterator[PushState]:
    """Hold the cloud's lease in the state backend during the block, keeping local and remote state in sync.

    Raises:
        GateRefused: another machine holds the lease, or the backend is unavailable and `needed` is true.
    """
    if not (address := backend_url(home)):
        yield _no_op
        return
    try:
        lease = StateLease(_open_working_copy(home, address, note), str(describe_this_process(command)), stop)
        lease.acquire()
    except StoreSilent as error:
        if needed:
            raise _lock_unavailable_error(error) from error
        note(_local_fallback_warning(error))
        yield _no_op
        return
    try:
        yield lease.push
    finally:
        lease.release()


def pull_state(home: StateDirectory, address: str, note: Note) -> None:
    """Download remote changes from a state backend and remember its URL."""
    home.make()
    with hold_cloud_lock(home.lock, BACKEND_READ_COMMAND):
        _fetch_changes(home, address, note)()
        if (memory := read_sync_record(home.folder)).store != address:
            replace(memory, store=address).save(home.folder)


def try_pull_state(home: StateDirectory, note: Note) -> None:
    """Download remote changes for a read-only command. An unavailable backend causes only a short delay."""
    if _NEXT_PULL_AT.get(home.folder, 0.0) > time.monotonic() or not (address := backend_url(home)):
        return
    home.make()
    with (
        suppress(GateRefused),
        hold_cloud_lock(home.lock, BACKEND_READ_COMMAND),
    ):  # a local command that holds the lock syncs already
        _NEXT_PULL_AT[home.folder] = time.monotonic() + PULL_INTERVAL_S
        try:
            _call_with_timeout(partial(_fetch_changes, home, address, note))()
        except StoreSilent as error:
            _NEXT_PULL_AT[home.folder] += PULL_BACKOFF_S
            note(_local_fallback_warning(error))


def _call_with_timeout(call: Callable[[], Callable[[], None]]) -> Callable[[], None]:
    """Return the result of a call. Raises StoreSilent if it does not finish in time."""
    answers: SimpleQueue[Callable[[], None]] = SimpleQueue()

    def ask() -> None:
        try:
            answers.put(call())
        except (GovcloudError, OSError) as error:
            answers.put(partial(_fail, error))

    Thread(target=ask, daemon=True).start()
    try:
        return answers.get(timeout=PULL_TIMEOUT_S)
    except Empty:
        raise backend_unavailable("", f"timed out after {PULL_TIMEOUT_S:.0f} s") from None


def _fetch_changes(home: StateDirectory, address: str, note: Note) -> Callable[[], None]:
    """Fetch remote changes and return a function that writes them to the state directory."""
    copy = _open_working_copy(home, address, note)
    last = copy.history.latest()
    known = {(version.number, version.turn) for version in (copy.sync_record.shared, copy.sync_record.next)}
    if last.number < copy.sync_record.shared.number or (last.number, last.turn) in known:
        return _no_op
    changes = copy.fetch_changes(last)

    def write() -> None:
        copy.apply_changes(changes)
        copy.save_sync_record(copy.sync_record.synced_to(last))

    return write


def _open_working_copy(home: StateDirectory, address: str, note: Note) -> WorkingCopy:
    store = open_state_backend(address, os.environ)
    history = StateHistory(store, open_backend_cipher(store, home, os.environ, note), home.cloud)
    return WorkingCopy(history, home.folder, replace(read_sync_record(home.folder), store=address), note)


def _no_op() -> None:
    """Do nothing: there is no backend, or nothing to sync."""


def _fail(error: Exception) -> None:
    raise error


def _local_fallback_warning(error: StoreSilent) -> Text:
    return Text(f"{error.say('en')}; continuing with the local state", f"{error.say('zh')}；使用本机状态继续")


def _lock_unavailable_error(error: StoreSilent) -> GateRefused:
    return GateRefused(
        Text(f"{error.what.en}; another operator may be changing this cloud", f"{error.what.zh}；他人可能正在操作该云"),
        code="backend-lock-unavailable",
        where=error.where,
        fix=Text(
            f"retry when the backend is available, or make sure that nobody else is working and set {STORE_VARIABLE}={LOCAL_ONLY}",
            f"请待状态后端恢复后重试；或确认无人操作后设置 {STORE_VARIABLE}={LOCAL_ONLY}",
        ),
    )
