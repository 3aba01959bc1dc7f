"""The lease (an expiring lock) that lets one machine at a time change a cloud's shared state.

While a machine holds the lease, its local changes are uploaded to the state backend.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from threading import Event, RLock, Thread

from govcloud.errors import GateRefused, GovcloudError, convert_os_error
from govcloud.text import Text
from stacks.store.backend import backend_unavailable
from stacks.store.folder import SharedFolder, merge_files
from stacks.store.history import StateHistory, StateVersion
from stacks.store.sync_record import SyncRecord

LEASE_TTL_S = 30.0
"""Seconds without renewal after which another machine may take over the lease."""
PUSH_INTERVAL_S = 2.0
"""Seconds between checks of the state directory for changes."""
RETAINED_VERSIONS = 20
"""How many versions of the shared state the backend keeps. Each command that takes the lease leaves one."""
_PRUNE_BATCH = 10

Note = Callable[[Text], None]


@dataclass(frozen=True)
class RemoteChanges:
    """State files downloaded from the backend, by path (None if deleted). `conflicts` also changed locally."""

    changes: Mapping[str, bytes | None]
    conflicts: tuple[str, ...]


class WorkingCopy:
    """A cloud's local state directory, with its versions in the state backend and the record of the last sync."""

    def __init__(self, history: StateHistory, folder: Path, sync_record: SyncRecord, note: Note) -> None:
        self.history, self.sync_record, self.note = history, sync_record, note
        self._folder = SharedFolder(folder)
        self._stored: set[str] = set()

    def fetch_changes(self, latest: StateVersion) -> RemoteChanges:
        """Download the state files that other operators changed, up to the `latest` version."""
        self._stored = set(self.history.stored_content_ids())
        base = self._base(latest)
        if latest.number < base.number:
            self.note(_remote_older_warning(base, latest))
        if latest.number < base.number or not latest.files:
            return RemoteChanges({}, ())
        merged = merge_files(base.files, self._folder.files(self.history.content_id), latest.files)
        self._folder.invalidate_missing(self._stored)
        contents = self.history.download(name for name in merged.remote_changes.values() if name)
        if missing := [path for path, name in merged.remote_changes.items() if name and name not in contents]:
            raise backend_unavailable(missing[0], "this version is being replaced by a newer one")
        return RemoteChanges(
            {path: contents[name] if name else None for path, name in merged.remote_changes.items()}, merged.conflicts
        )

    def apply_changes(self, changes: RemoteChanges) -> None:
        """Apply remote changes. In a conflict, the remote file wins and the local file is backed up."""
        if changes.conflicts:
            backup_folder = self._folder.root / "replaced" / f"{datetime.now(UTC):%Y%m%dT%H%M%S}"
            self._folder.back_up(changes.conflicts, backup_folder)
            self.note(_conflict_warning(changes.conflicts, backup_folder))
        self._folder.apply_changes(changes.changes)

    def _base(self, latest: StateVersion) -> StateVersion:
        """Return the state version last synced with the backend, counting an interrupted upload if it arrived."""
        uploading = self.sync_record.next
        if uploading.number > self.sync_record.shared.number and uploading.number <= latest.number:
            remote = latest if latest.number == uploading.number else self.history.read(uploading.number)
            if remote and remote.turn == uploading.turn:
                return uploading
        return self.sync_record.shared

    def save_sync_record(self, sync_record: SyncRecord) -> None:
        self.sync_record = sync_record
        sync_record.save(self._folder.root)

    def files(self) -> Mapping[str, str]:
        """Upload any new contents and return the content id of each local file."""
        return self._folder.files(self._upload)

    def _upload(self, data: bytes) -> str:
        name = self.history.content_id(data)
        if name not in self._stored:
            self.history.upload(name, data)
            self._stored.add(name)
        return name


class StateLease:
    """A lease on a cloud's shared state, held from `acquire` to `release`. `stop` is set if it may have been lost."""

    def __init__(self, copy: WorkingCopy, holder: str, stop: Event) -> None:
        self._copy, self._stop = copy, stop
        self._own_lease = StateVersion(holder=holder, turn=secrets.token_hex(8), seat=copy.sync_record.machine_id)
        self._last, self._renewed_at = StateVersion(), 0.0
        self._own_versions: list[int] = []
        self._lock, self._released, self._warned = RLock(), Event(), False
        self._thread = Thread(target=self._push_periodically, daemon=True)

    def acquire(self) -> None:
        """Acquire the lease and apply remote changes. Raises GateRefused if another machine holds it."""
        # Save the machine id first, to recognize our own lease after a crash.
        self._copy.save_sync_record(self._copy.sync_record)
        latest = self._copy.history.latest()
        if latest.holder and latest.seat != self._own_lease.seat:
            age = self._copy.history.age(latest)
            if age < LEASE_TTL_S:
                raise _lease_held_error(latest, LEASE_TTL_S - age)
            self._copy.note(_takeover_warning(latest, age))
        self._last = replace(latest, number=max(latest.number, self._copy.sync_record.next.number))
        if not self._add_version(latest.files, self._own_lease.holder):
            raise _lease_held_error(self._copy.history.latest(), LEASE_TTL_S)
        try:
            changes = self._copy.fetch_changes(latest)
            self._verify_acquired()
            self._copy.apply_changes(changes)
            self._copy.save_sync_record(self._copy.sync_record.synced_to(self._last))
        except BaseException:
            with suppress(GovcloudError):
                if self._own_versions:
                    self._add_version(latest.files, "")
            raise
        self._thread.start()

    def _verify_acquired(self) -> None:
        """Raise GateRefused if a backend without atomic writes also granted the lease to another machine."""
        remote = self._copy.history.read(self._last.number)
        if remote and remote.turn != self._own_lease.turn:
            self._own_versions.clear()
            raise _lease_held_error(remote, LEASE_TTL_S)

    def push(self) -> None:
        """Upload local changes and renew the lease. A failure is reported as a warning."""
        with self._lock:
            try:
                files = self._copy.files()
                if files != self._last.files or time.monotonic() - self._renewed_at > LEASE_TTL_S / 4:
                    self._publish(files, self._own_lease.holder)
            except (GovcloudError, OSError) as error:
                self._handle_push_error(error)

    def release(self) -> None:
        """Upload the final changes and release the lease."""
        self._released.set()
        self._thread.join()
        with self._lock:
            if not self._own_versions:
                return
            try:
                self._publish(self._copy.files(), "")
            except (GovcloudError, OSError) as error:
                self._copy.note(_unpushed_changes_warning(error))
                return
            with suppress(GovcloudError):  # the next lease holder prunes instead
                older = self._copy.history.numbers()[: -RETAINED_VERSIONS - len(self._own_versions)]
                self._copy.history.prune([*older, *self._own_versions[:-1]])

    def _push_periodically(self) -> None:
        while not self._released.wait(PUSH_INTERVAL_S) and self._own_versions:
            self.push()

    def _publish(self, files: Mapping[str, str], holder: str) -> None:
        """Upload a new state version. It is noted locally first, so the next command recognizes it after a crash."""
        sync_record = self._copy.sync_record
        self._copy.save_sync_record(
            replace(sync_record, next=replace(self._own_lease, number=self._last.number + 1, files=files))
        )
        if not self._add_version(files, holder):
            self._own_versions.clear()
            self._stop.set()
            self._copy.note(_lease_lost_warning(self._copy.history.latest()))
            return
        self._copy.save_sync_record(sync_record.synced_to(self._last))
        self._warned = False
        if len(self._own_versions) > 2 * _PRUNE_BATCH:
            self._copy.history.prune(self._own_versions[:_PRUNE_BATCH])
            del self._own_versions[:_PRUNE_BATCH]

    def _add_version(self, files: Mapping[str, str], holder: str) -> bool:
        """Store the next state version, and return False if another machine stored it first.

        Versions that this machine wrote earlier without getting a response are skipped.
        """
        started_at = time.monotonic()
        new = replace(self._own_lease, number=self._last.number + 1, files=files, holder=holder)
        while not self._copy.history.add(new):
            latest = self._copy.history.latest()
            if latest.turn != self._own_lease.turn:
                return False
            new = replace(new, number=latest.number + 1)
        self._last, self._renewed_at = new, started_at
        self._own_versions.append(new.number)
        return True

    def _handle_push_error(self, error: GovcloudError | OSError) -> None:
        if not self._warned:
            self._warned = True
            self._copy.note(_push_failed_warning(error))
        if time.monotonic() - self._renewed_at > LEASE_TTL_S and not self._stop.is_set():
            self._stop.set()
            self._copy.note(_LEASE_EXPIRED_WARNING)


def _reason(error: GovcloudError | OSError) -> Text:
    known = convert_os_error(error) if isinstance(error, OSError) else error
    return Text(known.say("en").partition("\n")[0], known.say("zh").partition("\n")[0])


def _lease_held_error(latest: StateVersion, remaining_s: float) -> GateRefused:
    who = latest.holder or "?"
    return GateRefused(
        Text(f"another command is running on this cloud: {who}", f"另一个命令正在操作该云：{who}"),
        code="backend-lease-held",
        where=latest.seat.partition("@")[2],
        fix=Text(
            f"wait for that command to finish and try again; if it crashed, its lease expires in {remaining_s:.0f} s",
            f"请等待其结束后重试；若其已中断，{remaining_s:.0f} 秒后即可接手",
        ),
    )


def _takeover_warning(latest: StateVersion, age: float) -> Text:
    return Text(
        f"taking over the expired lease of {latest.holder}, last renewed {age:.0f} s ago. Its final changes may be"
        " missing from the state; run `govcloud drift` to find them",
        f"接手 {age:.0f} 秒前失联的命令：{latest.holder}。其最后几秒的操作可能未保存：可用 govcloud drift 查找",
    )


def _conflict_warning(paths: tuple[str, ...], backup_folder: Path) -> Text:
    listed = ", ".join(paths[:3]) + (", …" if len(paths) > 3 else "")
    return Text(
        f"{listed}: changed both locally and remotely; using the remote version,"
        f" the local one is saved in {backup_folder}",
        f"{listed}：本机与他人均有改动；以他人的为准，本机原内容保存在 {backup_folder}",
    )


def _remote_older_warning(base: StateVersion, latest: StateVersion) -> Text:
    return Text(
        f"remote state (v{latest.number}) is older than local state (v{base.number}); uploading local state",
        f"远端状态（版本 {latest.number}）比本机状态（版本 {base.number}）旧；正在上传本机状态",
    )


def _lease_lost_warning(latest: StateVersion) -> Text:
    return Text(
        f"another machine took over the lease, so no new operations will start here: {latest.holder or latest.seat}",
        f"另一台机器已接手该云，本机不再开始新操作：{latest.holder or latest.seat}",
    )


def _push_failed_warning(error: GovcloudError | OSError) -> Text:
    reason = _reason(error)
    return Text(f"{reason.en}; continuing, changes are saved locally", f"{reason.zh}；继续执行，改动保存在本机")


def _unpushed_changes_warning(error: GovcloudError | OSError) -> Text:
    reason = _reason(error)
    return Text(
        f"{reason.en}; the latest changes are only on this machine, and its next command will upload them",
        f"{reason.zh}；最新的改动仅在本机，下一条命令会将其上传",
    )


_LEASE_EXPIRED_WARNING = Text(
    f"the state backend has not responded for {LEASE_TTL_S:.0f} s, so the lease has expired;"
    " no new operations will start",
    f"状态后端已 {LEASE_TTL_S:.0f} 秒没有响应，租约已过期；不再开始新操作",
)
