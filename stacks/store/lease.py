"""The lease (an expiring lock) that lets one machine at a time change a cloud's shared state.

While a machine holds the lease, its local changes are uploaded to the state backend.

The lease expires by the backend's clock, but the holder's own machine need not wait for that. New secrets are uploaded
before any host receives them.
"""

import secrets
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from threading import Event, RLock, Thread

from govcloud.errors import GateRefused, GovcloudError, convert_os_error
from govcloud.text import Text
from stacks.store.version import NO_VERSION, StateVersion
from stacks.store.working_copy import WorkingCopy

LEASE_TTL_S = 30.0
"""Seconds without renewal after which another machine may take over the lease."""
PUSH_INTERVAL_S = 2.0
"""Seconds between checks of the state directory for changes."""
RETAINED_VERSIONS = 20
"""How many versions of the shared state the backend keeps. Each command that takes the lease adds one version."""
PRUNE_BATCH = 20

Note = Callable[[Text], None]


def require_free_lease(copy: WorkingCopy) -> None:
    """Raise GateRefused if another machine holds the lease, and warn if another machine's lease has expired."""
    if leases := copy.history.find_leases(copy.sync_record.machine_id):
        version, age = min(leases, key=lambda lease: lease[1])
        if age < LEASE_TTL_S:
            raise lease_held_error(version, LEASE_TTL_S - age)
        copy.note(takeover_warning(version, age))


class StateLease:
    """An expiring lock on a cloud's shared state, held from `acquire` to `release`.

    The `stop` event is set if the lock may have been lost. `on_lost` is called only if another machine has taken it.
    """

    def __init__(self, copy: WorkingCopy, holder: str, stop: Event, on_lost: Callable[[], None] = lambda: None) -> None:
        self._copy, self._holder, self._stop, self._on_lost = copy, holder, stop, on_lost
        # The last version that was sent, and the last one that a majority accepted.
        self._attempted, self._confirmed, self._renewed_at = NO_VERSION, NO_VERSION, 0.0
        self._own_versions: list[int] = []
        self._lock, self._released, self._warned = RLock(), Event(), False
        self._thread = Thread(target=self._push_periodically, daemon=True)

    def acquire(self, latest: StateVersion) -> None:
        """Acquire the lease and apply the remote changes up to `latest`.

        Raises GateRefused if another machine holds the lease, or `latest` lacks changes that this machine has synced.
        """
        require_free_lease(self._copy)
        self.seize(latest)

    def seize(self, latest: StateVersion) -> None:
        """Acquire the lease even if it is held. Its holder stops when it next renews the lease."""
        copy, history = self._copy, self._copy.history
        changes = copy.fetch_changes(latest)
        # Save the machine id first, to recognize our own lease after a crash.
        copy.save_sync_record(copy.sync_record)
        turn, seat, started_at = secrets.token_hex(8), copy.sync_record.machine_id, time.monotonic()
        version = replace(
            latest, number=history.highest_number + 1, holder=self._holder, turn=turn, seat=seat, claims=()
        )
        if not history.append_first(version, copy.load_content):
            raise lease_held_error(history.find_competing_version(turn), LEASE_TTL_S)
        self._attempted, self._confirmed, self._renewed_at = version, version, started_at
        self._own_versions.append(version.number)
        try:
            copy.apply_changes(changes)
            copy.mark_synced(version)
        except BaseException:
            with suppress(GovcloudError):
                released = replace(version, number=version.number + 1, holder="")
                history.append_next(released, copy.load_content, version.number)
            raise
        self._thread.start()

    def push(self) -> None:
        """Upload local changes and renew the lease. A failure is reported as a warning."""
        with self._lock:
            if not self._own_versions:
                return
            try:
                files = self._copy.scan_files()
                is_current = self._attempted is self._confirmed and files == self._confirmed.files
                if not is_current or time.monotonic() - self._renewed_at > LEASE_TTL_S / 4:
                    self._publish(files, self._holder)
                if len(self._own_versions) > PRUNE_BATCH:
                    self._prune(files)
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
                files = self._copy.scan_files()
                self._prune(files)
                self._publish(files, "")
            except (GovcloudError, OSError) as error:
                self._copy.note(unpushed_changes_warning(error))
                return
            if self._own_versions:
                self._copy.history.delete_versions(self._own_versions[:-1], replaced_by=self._confirmed)

    def _prune(self, files: Mapping[str, str]) -> None:
        """Delete old state versions, including all but the last that this command wrote.

        The contents of `files` are kept, because they are about to be uploaded.
        """
        obsolete, self._own_versions = self._own_versions[:-1], self._own_versions[-1:]
        if time.monotonic() - self._renewed_at < LEASE_TTL_S / 2:
            self._copy.history.prune(RETAINED_VERSIONS, obsolete, set(files.values()))

    def _push_periodically(self) -> None:
        while not self._released.wait(PUSH_INTERVAL_S) and self._own_versions:
            self.push()

    def _publish(self, files: Mapping[str, str], holder: str) -> None:
        """Upload a new state version. It is recorded locally first, so the next command recognizes it after a crash."""
        copy, started_at = self._copy, time.monotonic()
        # An attempt that failed may still have reached a replica, so the new version follows that attempt.
        version = replace(self._attempted, number=self._attempted.number + 1, files=files, holder=holder)
        self._attempted = version = version if files == self._attempted.files else version.mark_as_change()
        copy.save_sync_record(replace(copy.sync_record, next=version))
        if not copy.history.append_next(version, copy.load_content, self._confirmed.number):
            self._own_versions.clear()
            self._stop.set()
            copy.note(lease_lost_warning(copy.history.find_competing_version(version.turn)))
            self._on_lost()
            return
        self._confirmed, self._renewed_at, self._warned = version, started_at, False
        self._own_versions.append(version.number)
        copy.mark_synced(version)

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


def lease_held_error(latest: StateVersion, remaining_s: float) -> GateRefused:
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


def takeover_warning(latest: StateVersion, age: float) -> Text:
    return Text(
        f"taking over the expired lease of {latest.holder}, last renewed {age:.0f} s ago. Its final changes may be"
        " missing from the state; run `govcloud drift` to find them",
        f"接手 {age:.0f} 秒前失联的命令：{latest.holder}。其最后几秒的操作可能未保存：可用 govcloud drift 查找",
    )


def lease_lost_warning(latest: StateVersion) -> Text:
    return Text(
        "another machine took over the lease on the cloud's state, so no new operations will start here:"
        f" {latest.holder or latest.seat}",
        f"另一台机器已接手该云状态的租约，本机不再开始新操作：{latest.holder or latest.seat}",
    )


def _push_failed_warning(error: GovcloudError | OSError) -> Text:
    reason = _reason(error)
    return Text(f"{reason.en}; continuing, changes are saved locally", f"{reason.zh}；继续执行，改动保存在本机")


def unpushed_changes_warning(error: GovcloudError | OSError) -> Text:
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
