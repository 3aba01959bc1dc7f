"""Resolves a mismatch with the state backend by merging both sides, or by adopting the backend's state."""

import os
import secrets
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal

from govcloud.errors import GateRefused, InputInvalid
from govcloud.files import write_atomically
from govcloud.home import StateDirectory
from govcloud.locks import hold_cloud_lock
from govcloud.text import Text
from stacks.store.address import STORE_VARIABLE, open_state_backend
from stacks.store.cipher import generate_key_object
from stacks.store.folder import FileIndex, consistency_group, merge_files
from stacks.store.identity import (
    choose_key_object,
    enrol_replicas,
    list_empty_replicas,
    probe_replicas,
    read_history,
    read_key_objects,
)
from stacks.store.lease import LEASE_TTL_S, Note, lease_held_error, require_free_lease
from stacks.store.sharing import backend_url, warn_of_failed_replicas
from stacks.store.sync_record import SyncRecord, read_sync_record
from stacks.store.version import NO_VERSION, StateVersion
from stacks.store.working_copy import WorkingCopy, summarize_paths

Confirm = Callable[[Text], None]
"""A function that shows the planned action, and raises GateRefused unless the operator confirms it."""
Side = Literal["local", "backend"]


@dataclass(frozen=True)
class BackendReport:
    """The result of repairing or moving a state backend. `backup` holds the files that were replaced, if any."""

    cloud: str
    replicas: tuple[str, ...]
    changed_files: tuple[str, ...] = ()
    conflicts: tuple[str, ...] = ()
    backup: Path | None = None
    exit_code: int = 0
    messages: tuple[()] = ()

    def document(self) -> dict[str, Any]:
        fields = ("exit_code", "cloud", "replicas", "changed_files", "conflicts", "backup")
        return {"ok": True, **{name: getattr(self, name) for name in fields}}


@dataclass(frozen=True)
class MergedState:
    """The result of merging the local state files with each replica's newest version.

    `parents` are the state versions whose changes the result contains.
    """

    files: FileIndex
    parents: tuple[StateVersion, ...]
    conflicts: tuple[str, ...]


def require_backend_url(state_dir: StateDirectory) -> str:
    if url := backend_url(state_dir):
        return url
    raise InputInvalid(
        Text("this cloud has no state backend", "该云未配置状态后端"),
        code="backend-not-configured",
        where=state_dir.cloud,
        fix=Text(f"set {STORE_VARIABLE} to the backend's address", f"请将 {STORE_VARIABLE} 设置为状态后端的地址"),
    )


def sync_backend(state_dir: StateDirectory, prefer: Side | None, confirm: Confirm, note: Note) -> BackendReport:
    """Merge the local state with the newest version on each replica, and write the result to all replicas.

    Empty replicas are filled too.

    Raises GateRefused if both sides changed a file and `prefer` does not say which side wins.
    """
    state_dir.make()
    with hold_cloud_lock(state_dir.lock, "govcloud state sync"):
        record = replace(read_sync_record(state_dir.folder), store=require_backend_url(state_dir))
        backend = open_state_backend(record.store, os.environ)
        keys = read_key_objects(backend, state_dir.cloud, record, len(backend.addresses))
        key_object = choose_key_object(backend, keys, record)
        if key_object is None and len(keys) < len(backend.addresses):
            raise backend.build_quorum_error(len(keys))  # a replica that did not respond may have the identity
        key_object = key_object or generate_key_object(state_dir, os.environ, note)
        history, empty = read_history(backend, state_dir, keys, key_object, len(keys)), list_empty_replicas(keys)
        copy = WorkingCopy(history, state_dir.folder, record, note)
        if len(history.heads) + len(empty) < backend.quorum:
            for address in empty:
                del backend.failures[address]
            raise backend.build_quorum_error(len(history.heads) + len(empty))
        if history.heads:
            copy.verify_format_1_identity()
        require_free_lease(copy)
        local = copy.scan_files()
        merged = _merge_heads(copy, local, prefer)
        if merged.conflicts and prefer is None:
            raise _conflict_error(merged.conflicts)
        changes = _list_differences(local, merged.files)
        confirm(_describe_sync(len(merged.files), len(changes), empty))
        enrol_replicas(history, empty)
        probe_replicas(history)
        backup = _store_merged_state(copy, merged, changes)
        warn_of_failed_replicas(copy)
        return BackendReport(state_dir.cloud, tuple(history.heads), tuple(changes), merged.conflicts, backup)


def _merge_heads(copy: WorkingCopy, local: FileIndex, prefer: Side | None) -> MergedState:
    """Three-way merge each replica's newest version into the local files, using their newest common ancestor."""
    heads = sorted(copy.history.heads.values(), key=lambda head: -head.number)
    parents = [copy.sync_record.shared, *(copy.find_base(head) for head in heads)]
    ancestors = sorted([*parents, *copy.history.list_versions()], key=lambda version: -version.last_change[1])
    files, conflicts = dict(local), set[str]()
    for head in heads:
        known = NO_VERSION.inherit_ancestry(parents)
        parents.append(head)
        if known.descends_from(head):
            continue
        base = next((one for one in ancestors if known.descends_from(one) and head.descends_from(one)), NO_VERSION)
        changes = merge_files(base.files, files, head.files).remote_changes
        contested = {
            path for path in changes if any(files.get(one) != base.files.get(one) for one in consistency_group(path))
        }
        conflicts |= contested
        updated = {**files, **{path: changes[path] for path in changes if path not in contested or prefer != "local"}}
        files = {path: name for path, name in updated.items() if name}
    return MergedState(files, tuple(parents), tuple(sorted(conflicts)))


def _store_merged_state(copy: WorkingCopy, merged: MergedState, changes: dict[str, str | None]) -> Path | None:
    """Back up the files that the merge overwrites, upload the merged state, and apply it locally.

    Return the backup folder, or None if no file was backed up.
    """
    history, backup, contents = copy.history, copy.name_backup_folder(), copy.download(changes)
    copy.folder.back_up(changes, backup / "local")
    for head in history.heads.values():
        losers = {path: name for path in merged.conflicts if (name := head.files.get(path)) != merged.files.get(path)}
        for path, data in copy.download(losers).items():
            if data is not None:
                write_atomically(backup / f"backend-{head.number}-{head.turn}" / path, data)
    number = max(parent.number for parent in merged.parents) + 1
    version = StateVersion(number, merged.files, "", secrets.token_hex(8), copy.sync_record.machine_id)
    version = version.inherit_ancestry(merged.parents).mark_as_change()
    if not history.append_first(version, copy.load_content):
        raise lease_held_error(history.find_competing_version(version.turn), LEASE_TTL_S)
    copy.folder.apply_changes(contents)
    copy.mark_synced(version)
    return backup if backup.exists() else None


def adopt_backend(state_dir: StateDirectory, confirm: Confirm, note: Note) -> BackendReport:
    """Replace the local state with the state backend's, even if their histories are unrelated.

    The backend is not changed.
    """
    state_dir.make()
    with hold_cloud_lock(state_dir.lock, "govcloud state adopt"):
        record = SyncRecord(require_backend_url(state_dir), read_sync_record(state_dir.folder).seat)
        backend = open_state_backend(record.store, os.environ)
        keys = read_key_objects(backend, state_dir.cloud, record, backend.quorum)
        if len(keys) < backend.quorum:
            raise backend.build_quorum_error(len(keys))
        if (key_object := choose_key_object(backend, keys, record)) is None:
            raise _nothing_to_adopt_error(backend.where)
        history = read_history(backend, state_dir, keys, key_object, backend.quorum)
        history.require_replicas(backend.quorum)
        if not (latest := history.choose_latest()).files:
            raise _nothing_to_adopt_error(backend.where)
        copy = WorkingCopy(history, state_dir.folder, record, note)
        changes = copy.download(_list_differences(copy.scan_files(), latest.files))
        backup = copy.name_backup_folder()
        confirm(
            Text(
                f"{len(changes)} local file(s) will be added, replaced or deleted. The old ones are saved in {backup}.",
                f"将新增、替换或删除 {len(changes)} 个本机文件，原内容保存在 {backup}。",
            )
        )
        copy.folder.back_up(changes, backup)
        copy.folder.apply_changes(changes)
        copy.mark_synced(latest)
        return BackendReport(
            state_dir.cloud, tuple(history.heads), tuple(changes), backup=backup if backup.exists() else None
        )


def _list_differences(local: FileIndex, wanted: FileIndex) -> dict[str, str | None]:
    return {path: wanted.get(path) for path in sorted({*local, *wanted}) if local.get(path) != wanted.get(path)}


def _describe_sync(files: int, changes: int, empty: Sequence[str]) -> Text:
    if not empty:
        return Text(
            f"The state backend will hold {files} file(s), and {changes} local file(s) will change.",
            f"状态后端将保存 {files} 个文件，本机将有 {changes} 个文件改变。",
        )
    listed = " ".join(empty)
    return Text(
        f"The state backend will hold {files} file(s), and {changes} local file(s) will change. These empty locations"
        f" will be filled, so make sure that none is an unmounted share: {listed}",
        f"状态后端将保存 {files} 个文件，本机将有 {changes} 个文件改变。"
        f"以下空位置将被写入，请确认其中没有未挂载的共享目录：{listed}",
    )


def _conflict_error(paths: Sequence[str]) -> GateRefused:
    listed = summarize_paths(paths)
    return GateRefused(
        Text(
            f"{len(paths)} state file(s) were changed differently on both sides of the merge: {listed}",
            f"有 {len(paths)} 个状态文件在合并双方均有改动且内容不同：{listed}",
        ),
        code="backend-merge-conflict",
        fix=Text(
            "add --prefer local or --prefer backend; the overwritten files are backed up. Then run `govcloud drift`",
            "请加上 --prefer local 或 --prefer backend；被覆盖的文件会先备份。之后请执行 `govcloud drift`",
        ),
    )


def _nothing_to_adopt_error(where: str) -> InputInvalid:
    return InputInvalid(
        Text("the state backend holds no state of this cloud", "状态后端中没有该云的状态"),
        code="backend-empty",
        where=where,
        fix=Text("check the address and that the share is mounted", "请检查地址以及共享目录是否已挂载"),
    )
