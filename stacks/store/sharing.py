"""Syncs a cloud's state directory with the state backend around a command. With no backend, state stays local."""

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from threading import Event

from govcloud.errors import GateRefused, GovcloudError
from govcloud.home import StateDirectory
from govcloud.locks import BACKEND_READ_COMMAND, describe_this_process, hold_cloud_lock
from govcloud.parallel import BackgroundCalls
from govcloud.text import Text
from stacks.encryption import open_secrets
from stacks.store import lease as leasing
from stacks.store.address import LOCAL_ONLY, STORE_VARIABLE, open_state_backend
from stacks.store.backend import RequestRejected, StoreSilent, backend_unavailable
from stacks.store.identity import open_history, probe_replicas
from stacks.store.lease import Note, StateLease
from stacks.store.mismatches import BackendMismatch
from stacks.store.site_lease import SiteLease
from stacks.store.sync_record import read_sync_record
from stacks.store.working_copy import WorkingCopy

PULL_TIMEOUT_S = 3.0
"""How long a read-only command waits for the state backend."""
PULL_INTERVAL_S, PULL_BACKOFF_S = 4.0, 60.0
"""Seconds before a read-only command polls the backend again, and the extra seconds to wait after a failure."""
_NEXT_PULL_AT: dict[Path, float] = {}
_BROKEN_BACKEND_CODES = frozenset(
    {"backend-object-corrupt", "backend-locking-unsupported", "backend-replicas-identical"}
)
_MISSING_SETTINGS_CODES = frozenset(
    {"backend-credentials-missing", "backend-endpoint-missing", "backend-ca-unreadable"}
)
"""The error codes for missing S3 settings, which do not block a disaster recovery command.

A machine at the DR site may have the settings for that site's replica only.
"""

PushState = Callable[[], None]
"""A function that uploads the current contents of the state directory to the state backend immediately."""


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
        GateRefused: another machine holds the lease, the backend rejects this machine or has another history, or it is
            unavailable and `needed` is true.
    """
    try:
        lease = _acquire_lease(state_dir, command, note, stop, _no_op, follow_majority=False)
    except StoreSilent as error:
        if needed or isinstance(error, RequestRejected):
            raise _lock_unavailable_error(error) from error
        note(_local_fallback_warning(error))
        lease = None
    with _release_afterwards(lease) as push_state:
        yield push_state


@contextmanager
def hold_shared_state_for_recovery(
    state_dir: StateDirectory, command: str, note: Note, stop: Event, on_lost: Callable[[], None] = lambda: None
) -> Iterator[PushState]:
    """Hold the cloud's lease in the state backend or, if the backend is unusable, warn and use the local state.

    The backend may be at the lost site. Raises GateRefused only if another machine holds the lease.
    """
    try:
        lease = _acquire_lease(state_dir, command, note, stop, on_lost, follow_majority=True)
    except GovcloudError as error:
        if not _is_backend_fault(error) and error.code not in _MISSING_SETTINGS_CODES:
            raise
        note(_local_fallback_warning(error))
        lease = None
    with _release_afterwards(lease) as push_state:
        yield push_state


def seize_shared_state(state_dir: StateDirectory, command: str, note: Note, may_stop: Callable[[str], bool]) -> bool:
    """Take the lease from other machines, and keep it until they have noticed. Return whether it is free afterwards.

    `may_stop` is asked about each holder. An unusable backend has no lease that could block a recovery.
    """
    try:
        if not (url := backend_url(state_dir)):
            return True
        copy = open_working_copy(state_dir, url, note, for_writing=True)
        leases = copy.history.find_leases(copy.sync_record.machine_id)
        holders = [version.holder for version, age in leases if age < leasing.LEASE_TTL_S]
        if not (holders and all(map(may_stop, holders))):
            return not holders
        seized = StateLease(copy, str(describe_this_process(command)), Event())
        seized.seize(copy.history.choose_latest(follow_majority=True))
    except GovcloudError as error:  # The caller tries again if the holder has just written.
        if error.code != "backend-lease-held" and not _is_backend_fault(error):
            raise
        return True
    with _release_afterwards(seized):
        time.sleep(leasing.LEASE_TTL_S / 4 + 2 * leasing.PUSH_INTERVAL_S)
    return True


@contextmanager
def hold_sites(
    state_dir: StateDirectory, sites: tuple[str, ...], inputs: str, note: Note, stop: Event
) -> Iterator[SiteLease]:
    """Hold the lease on some sites during the block, in which only the files of their stacks may be changed.

    Raises GateRefused as `hold_shared_state` does, but not for a holder of other sites that has the same `inputs`.
    """
    holder = str(describe_this_process(f"govcloud deploy --site {' --site '.join(sites)}"))
    try:
        copy = open_working_copy(state_dir, backend_url(state_dir), note, for_writing=True)
        # If each machine created its own salt, only one of the salts would be kept.
        lease = SiteLease(copy, holder, stop, sites, inputs, partial(open_secrets, state_dir, os.environ, note))
        lease.acquire(copy.history.choose_latest())
    except StoreSilent as error:
        raise _lock_unavailable_error(error) from error
    with _release_afterwards(lease):
        warn_of_failed_replicas(copy)
        yield lease


def _acquire_lease(
    state_dir: StateDirectory,
    command: str,
    note: Note,
    stop: Event,
    on_lost: Callable[[], None],
    *,
    follow_majority: bool,
) -> StateLease | None:
    if not (url := backend_url(state_dir)):
        return None
    copy = open_working_copy(state_dir, url, note, for_writing=True)
    lease = StateLease(copy, str(describe_this_process(command)), stop, on_lost)
    lease.acquire(copy.history.choose_latest(follow_majority=follow_majority))
    warn_of_failed_replicas(copy)
    return lease


@contextmanager
def _release_afterwards(lease: StateLease | None) -> Iterator[PushState]:
    try:
        yield lease.push if lease else _no_op
    finally:
        if lease:
            lease.release()


def pull_state(state_dir: StateDirectory, url: str, note: Note) -> None:
    """Download remote changes from a state backend and remember its URL."""
    state_dir.make()
    with hold_cloud_lock(state_dir.lock, BACKEND_READ_COMMAND):
        try:
            _fetch_changes(state_dir, url, note)()
        except BackendMismatch as error:
            # The last surviving replica may lack changes of this machine, which must not keep it from recovering.
            has_state = read_sync_record(state_dir.folder).shared.number
            if not has_state or error.code not in {"backend-rolled-back", "backend-diverged"}:
                raise
            note(_local_fallback_warning(error))
        if (sync_record := read_sync_record(state_dir.folder)).store != url:
            replace(sync_record, store=url).save(state_dir.folder)


def try_pull_state(state_dir: StateDirectory, note: Note) -> None:
    """Download remote changes for a read-only command. An unusable backend causes only a short delay and a warning."""
    if _NEXT_PULL_AT.get(state_dir.folder, 0.0) > time.monotonic() or not (url := backend_url(state_dir)):
        return
    state_dir.make()
    # If a local command holds the lock, that command already keeps the state in sync.
    with suppress(GateRefused), hold_cloud_lock(state_dir.lock, BACKEND_READ_COMMAND):
        _NEXT_PULL_AT[state_dir.folder] = time.monotonic() + PULL_INTERVAL_S
        try:
            _call_with_timeout(partial(_fetch_changes, state_dir, url, note))()
        except GovcloudError as error:
            if not _is_backend_fault(error):
                raise
            _NEXT_PULL_AT[state_dir.folder] += PULL_BACKOFF_S
            note(_local_fallback_warning(error))


def _call_with_timeout(call: Callable[[], Callable[[], None]]) -> Callable[[], None]:
    """Run a download from the state backend and return its result. Raises StoreSilent after PULL_TIMEOUT_S."""
    finished = BackgroundCalls({"pull": call}).take_next(PULL_TIMEOUT_S)
    if finished is None:
        raise backend_unavailable("", Text(f"timed out after {PULL_TIMEOUT_S:.0f} s", f"{PULL_TIMEOUT_S:.0f} 秒后超时"))
    _, result = finished
    if isinstance(result, Exception):
        raise result
    return result


def _fetch_changes(state_dir: StateDirectory, url: str, note: Note) -> Callable[[], None]:
    """Fetch remote changes and return a function that writes them to the state directory."""
    copy = open_working_copy(state_dir, url, note, for_writing=False)
    latest, shared = copy.history.choose_latest(follow_majority=True), copy.sync_record.shared
    if latest.last_change == shared.last_change:
        return _no_op
    if shared.descends_from(latest) and len(copy.history.heads) < copy.history.backend.quorum:
        return _no_op  # a minority of the replicas may simply lag behind
    changes = copy.fetch_changes(latest)

    def write() -> None:
        copy.apply_changes(changes)
        copy.mark_synced(latest)

    return write


def open_working_copy(state_dir: StateDirectory, url: str, note: Note, *, for_writing: bool) -> WorkingCopy:
    """Open the local state directory together with its version history in the state backend at `url`.

    With `for_writing`, a majority of the replicas must be usable.
    """
    backend, record = open_state_backend(url, os.environ), replace(read_sync_record(state_dir.folder), store=url)
    history = open_history(backend, state_dir, record, note, backend.quorum if for_writing else 1)
    copy = WorkingCopy(history, state_dir.folder, record, note)
    copy.verify_format_1_identity()
    if for_writing:
        probe_replicas(history)
    return copy


def warn_of_failed_replicas(copy: WorkingCopy) -> None:
    for error in list(copy.history.backend.failures.values()):
        copy.note(
            Text(
                f"continuing without one replica of the state backend: {error.say('en')}",
                f"状态后端的一个副本不可用，继续执行：{error.say('zh')}",
            )
        )


def _is_backend_fault(error: GovcloudError) -> bool:
    return isinstance(error, StoreSilent | BackendMismatch) or error.code in _BROKEN_BACKEND_CODES


def _no_op() -> None:
    """Do nothing: there is no backend, or nothing to sync."""


def _local_fallback_warning(error: GovcloudError) -> Text:
    return Text(f"continuing with the local state: {error.say('en')}", f"使用本机状态继续：{error.say('zh')}")


def _lock_unavailable_error(error: StoreSilent) -> GateRefused:
    if isinstance(error, RequestRejected):
        return GateRefused(error.what, code="backend-lock-unavailable", where=error.where, fix=error.fix)
    return GateRefused(
        Text(f"{error.what.en}; another operator may be changing this cloud", f"{error.what.zh}；他人可能正在操作该云"),
        code="backend-lock-unavailable",
        where=error.where,
        fix=Text(
            f"retry when the backend is available, or make sure that no other operator is changing the cloud"
            f" and set {STORE_VARIABLE}={LOCAL_ONLY}",
            f"请待状态后端恢复后重试；或确认无人操作后设置 {STORE_VARIABLE}={LOCAL_ONLY}",
        ),
    )
