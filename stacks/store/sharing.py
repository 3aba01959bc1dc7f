"""Syncs a cloud's state directory with the state backend around a command. With no backend, state stays local."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from threading import Event

from govcloud.errors import GateRefused
from govcloud.home import StateDirectory
from govcloud.locks import BACKEND_READ_COMMAND, describe_this_process, hold_cloud_lock
from govcloud.parallel import BackgroundCalls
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
"""Seconds before a read-only command polls the backend again, and the extra seconds to wait after a failure."""
_NEXT_PULL_AT: dict[Path, float] = {}

PushState = Callable[[], None]
"""Uploads the current contents of the state directory immediately."""


def backend_url(state_dir: StateDirectory) -> str:
    """Return a cloud's state backend URL: from GOVCLOUD_STORE, else the one last used, else ""."""
    configured, known = os.environ.get(STORE_VARIABLE, "").strip(), read_sync_record(state_dir.folder).store
    return "" if LOCAL_ONLY in {configured, known} else configured or known


@contextmanager
def hold_shared_state(
    state_dir: StateDirectory, command: str, note: Note, stop: Event, *, needed: bool = True
) -> Iterator[PushState]:
    """Hold the cloud's lease in the state backend during the block, keeping local and remote state in sync.

    Raises:
        GateRefused: another machine holds the lease, or the backend is unavailable and `needed` is true.
    """
    if not (url := backend_url(state_dir)):
        yield _no_op
        return
    try:
        lease = StateLease(_open_working_copy(state_dir, url, note), str(describe_this_process(command)), stop)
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


def pull_state(state_dir: StateDirectory, url: str, note: Note) -> None:
    """Download remote changes from a state backend and remember its URL."""
    state_dir.make()
    with hold_cloud_lock(state_dir.lock, BACKEND_READ_COMMAND):
        _fetch_changes(state_dir, url, note)()
        if (sync_record := read_sync_record(state_dir.folder)).store != url:
            replace(sync_record, store=url).save(state_dir.folder)


def try_pull_state(state_dir: StateDirectory, note: Note) -> None:
    """Download remote changes for a read-only command. An unavailable backend causes only a short delay."""
    if _NEXT_PULL_AT.get(state_dir.folder, 0.0) > time.monotonic() or not (url := backend_url(state_dir)):
        return
    state_dir.make()
    # If a local command holds the lock, that command already keeps the state in sync.
    with suppress(GateRefused), hold_cloud_lock(state_dir.lock, BACKEND_READ_COMMAND):
        _NEXT_PULL_AT[state_dir.folder] = time.monotonic() + PULL_INTERVAL_S
        try:
            _call_with_timeout(partial(_fetch_changes, state_dir, url, note))()
        except StoreSilent as error:
            _NEXT_PULL_AT[state_dir.folder] += PULL_BACKOFF_S
            note(_local_fallback_warning(error))


def _call_with_timeout(call: Callable[[], Callable[[], None]]) -> Callable[[], None]:
    """Return the result of a call. Raises StoreSilent if it does not finish in time."""
    finished = BackgroundCalls({"pull": call}).take_next(PULL_TIMEOUT_S)
    if finished is None:
        raise backend_unavailable("", f"timed out after {PULL_TIMEOUT_S:.0f} s")
    _, result = finished
    if isinstance(result, Exception):
        raise result
    return result


def _fetch_changes(state_dir: StateDirectory, url: str, note: Note) -> Callable[[], None]:
    """Fetch remote changes and return a function that writes them to the state directory."""
    working_copy = _open_working_copy(state_dir, url, note)
    latest = working_copy.history.latest()
    known = {
        (version.number, version.turn) for version in (working_copy.sync_record.shared, working_copy.sync_record.next)
    }
    if latest.number < working_copy.sync_record.shared.number or (latest.number, latest.turn) in known:
        return _no_op
    changes = working_copy.fetch_changes(latest)

    def write() -> None:
        working_copy.apply_changes(changes)
        working_copy.save_sync_record(working_copy.sync_record.synced_to(latest))

    return write


def _open_working_copy(state_dir: StateDirectory, url: str, note: Note) -> WorkingCopy:
    backend = open_state_backend(url, os.environ)
    history = StateHistory(backend, open_backend_cipher(backend, state_dir, os.environ, note), state_dir.cloud)
    return WorkingCopy(history, state_dir.folder, replace(read_sync_record(state_dir.folder), store=url), note)


def _no_op() -> None:
    """Do nothing: there is no backend, or nothing to sync."""


def _local_fallback_warning(error: StoreSilent) -> Text:
    return Text(f"{error.say('en')}; continuing with the local state", f"{error.say('zh')}；使用本机状态继续")


def _lock_unavailable_error(error: StoreSilent) -> GateRefused:
    return GateRefused(
        Text(f"{error.what.en}; another operator may be changing this cloud", f"{error.what.zh}；他人可能正在操作该云"),
        code="backend-lock-unavailable",
        where=error.where,
        fix=Text(
            f"retry when the backend is available, or make sure that nobody else is working"
            f" and set {STORE_VARIABLE}={LOCAL_ONLY}",
            f"请待状态后端恢复后重试；或确认无人操作后设置 {STORE_VARIABLE}={LOCAL_ONLY}",
        ),
    )
