"""An expiring lock on some of a cloud's sites, which lets several machines build different sites at the same time.

The machines share one history of state versions in the state backend. Each version lists their claims. A claim
(SiteClaim) records which sites one running command has locked. In claims and versions, `turn` is the random ID of a
command's lease, and `seat` is the ID of its machine.

An upload writes two versions. The first, the reservation, changes no file and makes the other machines wait, so that a
race cannot leave different changes on different replicas of the backend. The second adds this machine's changes to
those of the others.
"""

import secrets
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from threading import Event

from govcloud.errors import GateRefused, GovcloudError
from govcloud.polling import poll
from govcloud.text import Text
from stacks.store import lease
from stacks.store.backend import StoreSilent, backend_unavailable
from stacks.store.version import SiteClaim, StateVersion
from stacks.store.working_copy import RemoteChanges, WorkingCopy

UPLOADING_SEAT, IDLE_SEAT = "sites-uploading", "sites"
"""The placeholders for the machine ID (`seat`) of a state version with site locks, during and between uploads.

They match no machine, so older govcloud releases see the whole cloud as locked.
"""
RETRY_INTERVAL_S = 0.3
_MAX_FAILED_ATTEMPTS = 3
_BUSY = Text("other commands kept it busy", "其他命令持续占用")


class SiteLease(lease.StateLease):
    """An expiring lock on `sites` in the state backend, which also keeps the local state in sync while it is held.

    Other machines may lock other sites only if they have the same `inputs`, a hash of the topology, address ledger,
    images and govcloud version. `prepare` creates the state files that all machines share. It is called when the lock
    is acquired, while no other machine uploads.
    """

    def __init__(
        self,
        copy: WorkingCopy,
        holder: str,
        stop: Event,
        sites: tuple[str, ...],
        inputs: str,
        prepare: Callable[[], object],
    ) -> None:
        super().__init__(copy, holder, stop)
        self._claim = SiteClaim(sites, inputs, holder, secrets.token_hex(8), copy.sync_record.machine_id)
        self._prepare, self._uploads = prepare, 0

    def acquire(self, latest: StateVersion) -> None:
        """Lock the sites and start renewing the lock. Raises GateRefused if another command's lock conflicts."""
        self._copy.save_sync_record(self._copy.sync_record)
        self._attempted = latest
        try:
            self._upload(self._claim)
        except BaseException:
            if self._attempted is self._confirmed and self._own_versions:  # only the reservation was written
                others = tuple(one for one in self._confirmed.claims if one.turn != self._claim.turn)
                released = self._build_version(self._confirmed, others, None, IDLE_SEAT)
                with suppress(GovcloudError):
                    self._copy.history.append_next(released, self._copy.load_content, self._confirmed.number)
            raise
        self._thread.start()

    def extend_to_cloud(self) -> None:
        """Extend the lock to all sites. Raises GateRefused if another machine has locked one."""
        with self._lock:
            claim = replace(self._claim, sites=())
            self._upload(claim)
            self._claim = claim

    @contextmanager
    def pause_sync(self) -> Iterator[None]:
        """Suspend state uploads and downloads, so that the block can write files that other machines also write."""
        with self._lock:
            yield

    def push(self) -> None:
        """Sync the state with the backend if local files have changed or the lock is due for renewal."""
        with self._lock:
            try:
                is_due = time.monotonic() - self._renewed_at > lease.LEASE_TTL_S / 4
                is_current = self._attempted is self._confirmed and self._copy.scan_files() == self._confirmed.files
                if self._own_versions and (is_due or not is_current):
                    self._upload(self._claim)
            except (GovcloudError, OSError) as error:
                self._handle_push_error(error)

    def release(self) -> None:
        """Upload the remaining changes and unlock the sites. A failure is reported as a warning."""
        self._released.set()
        self._thread.join()
        try:
            if self._own_versions:
                self._upload(self._claim)
        except (GovcloudError, OSError) as error:
            self._copy.note(lease.unpushed_changes_warning(error))

    def _upload(self, claim: SiteClaim) -> None:
        """Download the other machines' state changes and upload ours, retrying until the lock would expire."""
        elapsed_s = time.monotonic() - self._renewed_at if self._renewed_at else 0.0
        failures, interval_s = 0, RETRY_INTERVAL_S * secrets.SystemRandom().uniform(0.5, 1.5)
        for _ in poll(lease.LEASE_TTL_S - elapsed_s, interval_s):
            try:
                if self._try_upload(claim):
                    return
            except StoreSilent:  # another holder may have deleted the version that was being read
                failures += 1
                if failures == _MAX_FAILED_ATTEMPTS:
                    raise
        raise backend_unavailable(self._copy.history.backend.where, _BUSY)

    def _try_upload(self, claim: SiteClaim) -> bool:
        """Try once to sync the state. Return False if it must be retried because another machine is uploading.

        True means that the upload succeeded, or that this command no longer holds the lock.
        """
        copy, history, is_held = self._copy, self._copy.history, bool(self._renewed_at)
        history.refresh_heads()
        if is_held and (successor := self._find_successor()):
            # Our unlock may have been stored although it seemed to fail. A version based on it is not a takeover.
            if self._has_claim(self._attempted) or not successor.descends_from(self._attempted):
                self._give_up(successor)
            return True
        leases = history.find_leases(claim.seat)
        others = _require_compatible(claim, leases)
        if self._is_other_uploading():
            return False
        latest = history.choose_latest(follow_majority=is_held)
        changes = copy.fetch_changes(latest)
        if is_held and self._touches_sites(changes.changes, self._claim.sites):
            self._give_up(latest)
            return True
        self._refuse_changes_to_other_sites(latest, changes, others)
        started_at = time.monotonic()
        reservation = self._build_version(latest, others, claim, UPLOADING_SEAT)
        if not history.append_first(reservation, copy.load_content):
            return False
        self._attempted = self._confirmed = reservation
        self._own_versions.append(reservation.number)
        for version, age in leases:
            if age >= lease.LEASE_TTL_S:
                copy.note(lease.takeover_warning(version, age))
        copy.apply_changes(changes)
        copy.mark_synced(reservation)
        if not is_held:
            self._prepare()
        if is_written := self._write_changes(others, None if self._released.is_set() else claim):
            self._renewed_at, self._warned = started_at, False
        return is_written

    def _write_changes(self, others: tuple[SiteClaim, ...], claim: SiteClaim | None) -> bool:
        """Upload the local files as the version after the reservation, and return whether it was written.

        `others` are the other machines' site locks. If `claim` is None, the version unlocks this machine's sites.
        """
        copy, reservation = self._copy, self._confirmed
        files = copy.scan_files()
        self._uploads += 1
        if claim is None or self._uploads % lease.PRUNE_BATCH == 0:
            self._prune(files)
        version = self._build_version(replace(reservation, files=files), others, claim, IDLE_SEAT)
        self._attempted = version = version if files == reservation.files else version.mark_as_change()
        copy.save_sync_record(replace(copy.sync_record, next=version))
        if not copy.history.append_next(version, copy.load_content, reservation.number):
            return False
        obsolete, self._own_versions, self._confirmed = self._own_versions, [version.number], version
        copy.mark_synced(version)
        copy.history.delete_versions(obsolete, replaced_by=version)
        return True

    def _build_version(
        self, base: StateVersion, others: tuple[SiteClaim, ...], claim: SiteClaim | None, seat: str
    ) -> StateVersion:
        """Return the next state version, with the files of `base`, the `others`' site locks and our renewed `claim`."""
        number = max(self._copy.history.highest_number, self._attempted.number) + 1
        claims = (*others, replace(claim, renewed_in=number)) if claim else others
        holder, seat = "; ".join(one.holder for one in claims), seat if claims else self._claim.seat
        return replace(base, number=number, holder=holder, turn=self._claim.turn, seat=seat, claims=claims)

    def _give_up(self, successor: StateVersion) -> None:
        """Stop the running command, and warn that it has lost its lock to the command that wrote `successor`."""
        self._own_versions.clear()
        self._stop.set()
        self._copy.note(lease.lease_lost_warning(successor))

    def _has_claim(self, version: StateVersion) -> bool:
        """Return whether a state version lists this command's site lock."""
        return any(one.turn == self._claim.turn for one in version.claims)

    def _find_successor(self) -> StateVersion | None:
        """Return a newer state version from another command that no longer lists our site lock, or None."""
        newer = (head for head in self._copy.history.heads.values() if head.number > self._confirmed.number)
        return next((head for head in newer if head.turn != self._claim.turn and not self._has_claim(head)), None)

    def _is_other_uploading(self) -> bool:
        """Return whether another command has reserved the next write. A reservation lasts half as long as a lock."""
        history = self._copy.history
        return any(
            (history.measure_age(head.number) or 0.0) < lease.LEASE_TTL_S / 2
            for head in history.heads.values()
            if (head.number, head.seat) == (history.highest_number, UPLOADING_SEAT) and head.turn != self._claim.turn
        )

    def _refuse_changes_to_other_sites(
        self, latest: StateVersion, changes: RemoteChanges, others: tuple[SiteClaim, ...]
    ) -> None:
        """Raise GateRefused if an earlier command left local changes to a site that another machine now holds."""
        local = self._copy.scan_files() if others else {}
        unpushed = {path for path, _ in local.items() ^ latest.files.items()} - changes.changes.keys()
        for other in others:
            if self._touches_sites(unpushed, other.sites):
                raise _build_conflict_error(other, _UNPUSHED)

    def _touches_sites(self, paths: Iterable[str], sites: Collection[str]) -> bool:
        """Return whether any path belongs to a stack at one of the sites. Empty `sites` means all sites."""
        cloud = self._copy.history.cloud
        stacks = [f"{cloud}.{site}." for site in sites] or [""]
        prefixes = tuple(f"{folder}/{stack}" for folder in ("states", "records") for stack in stacks)
        return any(path.startswith(prefixes) for path in paths)


def _require_compatible(claim: SiteClaim, leases: Iterable[tuple[StateVersion, float]]) -> tuple[SiteClaim, ...]:
    """Return the other machines' unexpired site locks. Raises GateRefused if one conflicts with the lock `claim`.

    `leases` holds the state version of each existing lock, with its age in seconds.
    """
    others = []
    for version, age in leases:
        if age >= lease.LEASE_TTL_S:
            continue
        other = next(iter(version.claims), None)
        if other is None or not other.sites or set(other.sites) & set(claim.sites):
            raise lease.lease_held_error(version, lease.LEASE_TTL_S - age)
        if not claim.sites or other.inputs != claim.inputs:
            raise _build_conflict_error(other, _OTHER_INPUTS if claim.sites else _NEEDS_CLOUD)
        others.append(other)
    return tuple(others)


def _build_conflict_error(other: SiteClaim, reason: Text) -> GateRefused:
    return GateRefused(
        Text(
            f"another machine is building a site, and {reason.en}: {other.holder}",
            f"另一台机器正在建设其他数据中心，而{reason.zh}：{other.holder}",
        ),
        code="site-build-conflict",
        where=", ".join(other.sites),
        fix=Text("wait for that command to finish and try again", "请等待其结束后重试"),
    )


_OTHER_INPUTS = Text(
    "it uses a different topology, address ledger, image or govcloud version",
    "其使用的拓扑、地址台账、镜像或 govcloud 版本与本机不同",
)
_NEEDS_CLOUD = Text(
    "this deployment must run alone because it affects existing servers, deletes resources, archives old state or "
    "uses the Pulumi CLI",
    "本次部署会影响现有服务器、删除资源、归档旧状态或使用 Pulumi CLI，必须单独执行",
)
_UNPUSHED = Text(
    "this machine has changes to that site's state that were never uploaded", "本机有该中心尚未上传的状态改动"
)
