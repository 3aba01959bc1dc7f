"""Makes one recovery point of one server: snapshot, copy what changed into the warm volumes, snapshot those.

1. schedule.py starts this module, which takes the server's lease on the target's mover (movers.py).
2. stacks/recovery_points/capture.py snapshots all disks at one moment.
3. The movers compare each snapshot with its warm volume and send the differences (playbooks/host/disks/), or rbd.py
   streams Ceph's diff.
4. The warm volumes are snapshotted, and stacks/recovery_points/catalogue.py writes the manifest last, into the target's
   Cinder.
"""

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import pairwise
from typing import Any

from govcloud.errors import AnswerNo, GateRefused, GovcloudError, OutsideFailed, SiteUnreachable
from govcloud.parallel import BackgroundCalls
from govcloud.text import Text
from inventories.certificates import create_ca, issue_certificate
from inventories.protected_servers import ProtectedServer
from operations.protection import rbd
from operations.protection.failover_journal import fence_returned_source
from operations.protection.movers import Mover, MoverFleet
from playbooks.controller.calls import ProgressCallback
from playbooks.host.disks.calls import (
    LINK_FAILED,
    ApplyDiff,
    Copied,
    Disk,
    Lease,
    ReceiveDisk,
    RequireLease,
    SendDisk,
    Tls,
)
from stacks.isolated_network.api import CINDER, NOVA, SiteApi
from stacks.recovery_points.capture import capture_disks
from stacks.recovery_points.catalogue import (
    Manifest,
    PointDisk,
    RecoveryPoint,
    commit_point,
    open_points,
    parse_points,
    prune_points,
    remove_unfinished,
    start_point_snapshots,
)
from stacks.recovery_points.description import SourceDisk, describe_server, find_server
from stacks.recovery_points.failover_site import RETURNED, find_failover
from stacks.recovery_points.pause import resume_server
from stacks.recovery_points.storage import (
    OwnStorage,
    attach_volume,
    await_cinder,
    build_storage_name,
    delete_volume,
    detach_volume,
)

GIB = 1 << 30
ECHO_S = 2.0
MAX_IDLE_ATTACHMENTS = 12
"""Warm volumes stay attached, which saves seconds in each run, while their mover has no more volumes than this."""
DEVICE, HOLDS, PAUSING = "device", "holds", "pausing"
"""The metadata of a warm volume.

`holds` is the mover's ID and the source snapshot that the volume equals, or two snapshots while the diff between them
is being applied. It is empty if the content is unknown. `pausing` is the server that a run may have left paused.
"""


def scan_disk(
    fleet: MoverFleet,
    sender: tuple[Mover, Disk],
    receiver: tuple[Mover, Disk],
    lease: Lease,
    bytes_per_second: int,
    show: ProgressCallback | None = None,
) -> Copied:
    """Make an attached volume equal to one at another site, by sending the blocks that differ."""
    (source, read), (target, written), now = sender, receiver, datetime.now(UTC)
    fleet.open_path(source, target)
    ca = create_ca(fleet.cloud.name, now)  # it signs only these two, so nobody else can join this transfer

    def issue(mover: Mover) -> Tls:
        pair = issue_certificate(ca, "mover", (mover.address,), now, days=1)
        return Tls(ca.certificate, pair.certificate, pair.key)

    with target.hosts.start(target.name, ReceiveDisk(lease, written, issue(target))) as receiving:
        order = SendDisk(read, target.address, receiving.wait_for_pause(), issue(source), bytes_per_second)
        with source.hosts.start(source.name, order, show) as sending:
            ends, results = BackgroundCalls({"target": receiving.resume, "source": sending.wait}), {}
            while finished := ends.take_next(None):
                if isinstance(result := finished[1], Exception):
                    # A broken link often only echoes the other end's failure, which names the cause.
                    other = ends.take_next(ECHO_S) if getattr(result, "cause", "") == LINK_FAILED else None
                    raise other[1] if other and isinstance(other[1], Exception) else result
                results[finished[0]] = result
    if results["source"].digest != results["target"].digest:
        raise OutsideFailed(
            Text("the copy differs from the disk that was read", "副本与所读取的磁盘不一致"),
            code="server-copy-differs",
            where=written.volume,
            fix=Text("the next run copies it again", "下次运行会重新复制"),
        )
    return results["target"]


def require_not_failed_over(fleet: MoverFleet, server: ProtectedServer, points: Sequence[RecoveryPoint]) -> None:
    """A source that returns after a failover is out of date, and its copies must not push out the real history.

    It is fenced at once, because it must not run beside its copy.
    """
    if (failover := find_failover(points)) and failover.phase != RETURNED:
        with suppress(SiteUnreachable):
            fence_returned_source(fleet, server, failover.point)
        raise GateRefused(
            Text(f"the server has failed over to {server.target}", f"该服务器已切换到 {server.target}"),
            code="server-failed-over",
            where=server.label,
            fix=Text(
                f"it has no new recovery points until `govcloud protect failback PATH {server.application.name}`",
                f"执行 `govcloud protect failback PATH {server.application.name}` 之前，它不会有新的恢复点",
            ),
        )


def replicate_server(
    fleet: MoverFleet,
    server: ProtectedServer,
    bytes_per_second: int,
    show: ProgressCallback | None = None,
    *,
    is_due: Callable[[Sequence[RecoveryPoint]], bool] = lambda _: True,
) -> Manifest | None:
    """Make a recovery point, and prune the old ones. Return None if it was not due. Raises GovcloudError.

    It can be killed at any moment: the next call removes what this one left, and sends only what is still missing.
    """
    with (
        fleet.use(server.target, server.application.department) as mover,
        mover.hold_lease("copy", server.id) as lease,
    ):
        stored = open_points(mover.api, fleet.cloud.name, server.id)
        snapshots = stored.list_snapshots()
        points = parse_points(snapshots)
        require_not_failed_over(fleet, server, points)
        if not is_due(points):
            return None
        remove_unfinished(mover.api, snapshots)
        copy = ServerCopy(fleet, server, mover, lease, bytes_per_second, show)
        try:
            manifest, used = copy.make_point(stored, points)
        except GovcloudError:
            with suppress(GovcloudError):  # the source's owner must be able to delete its volumes
                mover.hosts.call(mover.name, RequireLease(lease))
                copy.clean_source()
            raise
        copy.clean_source()
        with_snapshots = {row["volume_id"] for row in prune_points(stored, server.application.protect.keep)}
        for volume in copy.warm:
            if volume["id"] not in {*used, *with_snapshots}:
                delete_volume(mover.api, volume)
        return manifest


@dataclass
class ServerCopy:
    """One run for a server whose lease is held on the target's `mover`."""

    fleet: MoverFleet
    server: ProtectedServer
    mover: Mover
    lease: Lease
    bytes_per_second: int
    show: ProgressCallback | None

    def __post_init__(self) -> None:
        cloud, server = self.fleet.cloud, self.server
        self.site = cloud.sites[server.site]
        self.source = OwnStorage(self.fleet.connect(server.site), build_storage_name(cloud.name, server.id, "copy"))
        self.target = OwnStorage(self.mover.api, build_storage_name(cloud.name, server.id, "warm"))
        self.warm = self.target.list_volumes()

    def make_point(self, stored: OwnStorage, points: Sequence[RecoveryPoint]) -> tuple[Manifest, list[str]]:
        """Commit a point. Return its manifest, and the warm volumes that it was made of."""
        api, server = self.source.api, self.server
        self.clean_source()
        described = describe_server(api, find_server(api, server.id, server.project))
        volumes = [self._provide_warm(disk) for disk in described.disks]
        for volume in self.warm:
            if volume not in volumes or (points and points[-1].is_damaged):
                self._mark(volume, HOLDS, "")
        capture = capture_disks(
            self.source,
            self.site.openstack,
            described,
            server.application.protect,
            lambda: self._mark(volumes[0], PAUSING, described.id),
        )
        self._mark(volumes[0], PAUSING, "")
        if describe_server(api, find_server(api, server.id, server.project)).disks != described.disks:
            what = Text(
                "the server's disks changed while they were snapshotted", "创建快照期间该服务器的磁盘发生了变化"
            )
            fix = Text("the next run tries again", "下次运行会重试")
            raise AnswerNo(what, code="server-not-at-rest", where=server.id, fix=fix)
        copied = [self._copy_disk(*one) for one in zip(described.disks, capture.sources, volumes, strict=True)]
        snapshots = start_point_snapshots(stored, [volume["id"] for volume in volumes])
        for snapshot, disk in zip(snapshots, described.disks, strict=True):
            await_cinder(stored.api, "snapshot", snapshot, "available", size_gb=disk.size_gb)
        manifest = Manifest(
            number=points[-1].manifest.number + 1 if points else 1,
            taken=capture.taken,
            application=server.application.name,
            site=server.site,
            consistency=capture.consistency,
            was_stopped=capture.was_stopped,
            server=described.model_copy(update={"boot_properties": capture.boot_properties}),
            disks=tuple(
                PointDisk(
                    snapshot=snapshot,
                    source_snapshot="" if one.digest else source,
                    digest=one.digest,
                    changed_bytes=one.changed,
                    sent_bytes=one.sent,
                )
                for snapshot, source, one in zip(snapshots, capture.sources, copied, strict=True)
            ),
        )
        # The lease was held without a gap, so nobody else wrote to the warm volumes before they were snapshotted.
        self.mover.hosts.call(self.mover.name, RequireLease(self.lease))
        commit_point(stored.api, manifest)
        return manifest, [volume["id"] for volume in volumes]

    def clean_source(self) -> None:
        """Delete what was made at the source, except the snapshots from which the next diffs start."""
        self._end_pause()
        self.source.remove(keep={word for volume in self.warm for word in volume["metadata"].get(HOLDS, "").split()})

    def _end_pause(self) -> None:
        """End a pause that outlived both a controller and its watchdog, as when their machine lost power."""
        for volume in self.warm:
            if paused := volume["metadata"].get(PAUSING):
                self.source.remove_images()
                resume_server(self.source.api, paused)
                self._mark(volume, PAUSING, "")

    def _mark(self, volume: Any, key: str, value: str) -> None:
        if volume["metadata"].get(key, "") != value:
            self.target.api.send(CINDER, "POST", f"/volumes/{volume['id']}/metadata", {"metadata": {key: value}})
            volume["metadata"][key] = value

    def _provide_warm(self, disk: SourceDisk) -> Any:
        """Return the disk's warm volume. It is chosen by device, so a replaced disk sends only its differences too."""
        api = self.target.api
        fitting = [
            volume
            for volume in self.warm
            if volume["metadata"].get(DEVICE) == disk.device
            and volume["size"] <= disk.size_gb
            and not volume["status"].startswith(("error", "deleting"))
        ]
        if not fitting:
            zone = self.fleet.cloud.sites[api.site].volume_zone
            created = self.target.create_volume(disk.size_gb, metadata={DEVICE: disk.device}, availability_zone=zone)
            self.warm.append(created)
            return created
        volume = max(fitting, key=lambda one: (one["size"], one["created_at"]))
        if volume["size"] < disk.size_gb:
            self._mark(volume, HOLDS, "")  # the added space need not hold zeros
            detach_volume(api, volume["id"])
            api.send(CINDER, "POST", f"/volumes/{volume['id']}/action", {"os-extend": {"new_size": disk.size_gb}})
            volume["size"] = await_cinder(api, "volume", volume["id"], "available")["size"]
        return volume

    def _copy_disk(self, disk: SourceDisk, source: str, warm: Any) -> Copied:
        api, written = self.target.api, Disk(warm["id"], disk.size_gb * GIB)
        attach_volume(api, warm["id"], self.mover.server)
        copied = self._apply_diffs(disk, source, warm, written)
        if copied is None:
            self._mark(warm, HOLDS, "")
            copied = self._scan(disk, source, written)
        if self.site.ceph and disk.volume:
            self._mark(warm, HOLDS, f"{self.mover.server} {source}")
        if _count_attachments(api, self.mover) > MAX_IDLE_ATTACHMENTS:
            detach_volume(api, warm["id"])
        return copied

    def _apply_diffs(self, disk: SourceDisk, snapshot: str, warm: Any, written: Disk) -> Copied | None:
        """Bring a warm volume up to date from Ceph's diffs. Return None if it must be scanned instead."""
        ceph, mover = self.site.ceph, self.mover
        holder, *held = warm["metadata"].get(HOLDS, "").split() or [""]
        # An earlier mover may have been replaced because it booted from this volume, and so changed it.
        if not ceph or holder != mover.server or not all(self._is_snapshot_of(one, disk.volume) for one in held):
            return None
        changed = sent = 0
        # An interrupted diff is finished first. The next one might omit a block that it had already written.
        for base, newer in pairwise([*held, snapshot]):
            self._mark(warm, HOLDS, f"{mover.server} {base} {newer}")
            chunks = limit_rate(rbd.read_diff(ceph, disk.volume, base, newer), self.bytes_per_second)
            try:
                one = mover.hosts.perform(mover.name, ApplyDiff(self.lease, written), self.show, chunks)
            except OutsideFailed as error:
                if error.code == rbd.NOT_IN_POOL:
                    return None
                raise
            changed, sent = changed + one.changed, sent + one.sent
        return Copied(changed, sent, "")

    def _is_snapshot_of(self, snapshot: str, volume: str) -> bool:
        row = (self.source.api.find(CINDER, f"/snapshots/{snapshot}") or {}).get("snapshot")
        return row is not None and (row["status"], row["volume_id"]) == ("available", volume)

    def _scan(self, disk: SourceDisk, source: str, written: Disk) -> Copied:
        with self.fleet.use(self.server.site, self.server.application.department) as reader:
            origin = {"snapshot_id" if disk.volume else "imageRef": source}
            zone = None if disk.volume else self.site.volume_zone
            volume = self.source.create_volume(disk.size_gb, availability_zone=zone, **origin)
            attach_volume(reader.api, volume["id"], reader.server)
            sender, receiver = (reader, Disk(volume["id"], written.size)), (self.mover, written)
            copied = scan_disk(self.fleet, sender, receiver, self.lease, self.bytes_per_second, self.show)
        delete_volume(reader.api, volume)
        return copied


def _count_attachments(api: SiteApi, mover: Mover) -> int:
    return len(api.send(NOVA, "GET", f"/servers/{mover.server}/os-volume_attachments")["volumeAttachments"])


def limit_rate(chunks: Iterable[bytes], bytes_per_second: int) -> Iterator[bytes]:
    sent, began = 0, time.monotonic()
    for chunk in chunks:
        yield chunk
        sent += len(chunk)
        time.sleep(max(0.0, began + sent / bytes_per_second - time.monotonic()))
