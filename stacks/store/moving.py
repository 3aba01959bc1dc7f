"""Moves a cloud's state to another backend, keeping its key and version history, and retires the old replicas."""

import os
from collections.abc import Sequence
from dataclasses import replace
from threading import Event

from govcloud.home import StateDirectory
from govcloud.locks import describe_this_process, hold_cloud_lock
from govcloud.text import Text
from stacks.store.address import STORE_VARIABLE, open_state_backend
from stacks.store.history import StateHistory
from stacks.store.identity import enrol_replicas, list_empty_replicas, probe_replicas, read_key_objects
from stacks.store.lease import LEASE_TTL_S, Note, StateLease, lease_held_error
from stacks.store.mismatches import identity_changed_error, replicas_diverged_error
from stacks.store.repair import BackendReport, Confirm, require_backend_url
from stacks.store.replica import MOVED_PREFIX
from stacks.store.sharing import open_working_copy
from stacks.store.working_copy import WorkingCopy

_COMMAND = "govcloud state move"


def move_backend(state_dir: StateDirectory, new_url: str, confirm: Confirm, note: Note) -> BackendReport:
    """Copy the state to the replicas at `new_url`, which must all be reachable, and use them from now on.

    The old backend stays locked until its replicas point to the new ones, so that no other operator writes to it.
    """
    state_dir.make()
    with hold_cloud_lock(state_dir.lock, _COMMAND):
        copy = open_working_copy(state_dir, require_backend_url(state_dir), note, for_writing=True)
        old, backend = copy.history, open_state_backend(new_url, os.environ)
        new = StateHistory(backend, old.cloud, old.key_object, old.cipher)
        retired = [address for address in old.backend.addresses if address not in backend.addresses]
        old_list, new_list = " ".join(old.backend.addresses), " ".join(backend.addresses)
        confirm(Text(f"The state will move from {old_list} to {new_list}.", f"状态将从 {old_list} 迁移到 {new_list}。"))
        lease_lost = Event()
        lease = StateLease(copy, str(describe_this_process(_COMMAND)), lease_lost)
        lease.acquire(old.choose_latest())
        try:
            lease.push()
            _fill_new_replicas(copy, new)
            if lease_lost.is_set():
                raise lease_held_error(old.find_competing_version(copy.sync_record.shared.turn), LEASE_TTL_S)
            _retire_replicas(copy, new, retired)
        finally:
            lease.release()
        copy.save_sync_record(replace(copy.sync_record, store=new_url))
        note(
            Text(
                f"on every machine that used the old state backend, set {STORE_VARIABLE} to: {new_list}",
                f"请在用过旧状态后端的每台机器上将 {STORE_VARIABLE} 设置为：{new_list}",
            )
        )
        return BackendReport(state_dir.cloud, backend.addresses)


def _fill_new_replicas(copy: WorkingCopy, new: StateHistory) -> None:
    """Write the backend's key object and the current state version to each new replica."""
    backend = new.backend
    keys = read_key_objects(backend, new.cloud, copy.sync_record, len(backend.addresses))
    if len(keys) < len(backend.addresses):
        raise backend.build_quorum_error(len(keys))
    for address, key in keys.items():
        if key not in {None, new.key_object}:
            raise identity_changed_error(address)
    _remove_moved_markers(new)
    enrol_replicas(new, list_empty_replicas(keys))
    new.read_heads(backend.addresses, len(backend.addresses))
    probe_replicas(new)
    new.require_replicas(len(backend.addresses))
    version = replace(copy.sync_record.shared, holder="")
    for address, head in new.heads.items():
        # A replica that both backends share already has this lease's versions, and gets its release too.
        if head.turn != version.turn:
            first = replace(version, number=max(version.number, head.number + 1))
            if not new.replica(address).append(first, copy.load_content, lambda _: False):
                raise replicas_diverged_error([address])


def _retire_replicas(copy: WorkingCopy, new: StateHistory, retired: Sequence[str]) -> None:
    old, new_list = copy.history, " ".join(new.backend.addresses)
    for address in retired:
        if address in old.heads:
            old.replica(address).mark_moved(new_list)
        else:
            copy.note(
                Text(
                    f"the old replica {address} could not be marked as retired; make sure that no operator uses it",
                    f"无法将旧副本 {address} 标记为停用；请确保不再有人使用它",
                )
            )
    # A new address may be another spelling of a retired one.
    _remove_moved_markers(new)


def _remove_moved_markers(history: StateHistory) -> None:
    for address in history.backend.addresses:
        history.backend.open(address).delete(MOVED_PREFIX + history.cloud)
