"""Reads a recovery point back from its snapshots, and compares its hashes with those of the source."""

from contextlib import ExitStack
from typing import Any

from govcloud.errors import AnswerNo
from govcloud.text import Text
from govcloud.times import format_time
from inventories.protected_servers import ProtectedServer
from operations.protection.movers import Mover, MoverFleet
from operations.protection.replicate import GIB
from playbooks.controller.calls import ProgressCallback
from playbooks.host.disks.calls import Disk, HashDisk
from stacks.recovery_points.catalogue import RecoveryPoint, find_point, list_points, open_points, write_note
from stacks.recovery_points.storage import OwnStorage, attach_volume, build_storage_name, delete_volume


def build_no_point_error(server: ProtectedServer) -> AnswerNo:
    return AnswerNo(
        Text(
            f"the server has no usable recovery point at {server.target}",
            f"该服务器在 {server.target} 没有可用的恢复点",
        ),
        code="recovery-point-missing",
        where=server.label,
        fix=Text("run `govcloud protect run PATH`", "请执行 `govcloud protect run PATH`"),
    )


def verify_server(fleet: MoverFleet, server: ProtectedServer, show: ProgressCallback | None = None) -> RecoveryPoint:
    """Verify and return a server's newest point. Raises AnswerNo if it is damaged, which the point then records.

    It works on volumes of its own, so new points are made meanwhile.
    """
    department, name = server.application.department, build_storage_name(fleet.cloud.name, server.id, "verify")
    with fleet.use(server.target, department) as mover, mover.hold_lease("verify", server.id), ExitStack() as stack:

        def open_storage(site: str) -> OwnStorage:
            storage = OwnStorage(fleet.connect(site), name)
            storage.remove()
            stack.callback(storage.remove)
            return storage

        target = open_storage(server.target)
        if not (point := find_point(list_points(open_points(mover.api, fleet.cloud.name, server.id)))):
            raise build_no_point_error(server)
        if "verified" not in point.notes:
            write_note(mover.api, point, "verified", "unknown")  # this keeps the point from being pruned meanwhile
        disks = list(zip(point.manifest.server.disks, point.manifest.disks, strict=True))
        expected = {disk.snapshot: disk.digest for _, disk in disks}
        if unhashed := [(original.size_gb, disk) for original, disk in disks if not disk.digest]:
            source = open_storage(server.site)
            # The next point deletes these snapshots, so all their volumes are made before the first is read.
            volumes = [source.create_volume(size_gb, snapshot_id=disk.source_snapshot) for size_gb, disk in unhashed]
            with fleet.use(server.site, department) as reader:
                for (_, disk), volume in zip(unhashed, volumes, strict=True):
                    expected[disk.snapshot] = _hash_volume(reader, volume, show)
        for original, disk in disks:
            volume = target.create_volume(original.size_gb, snapshot_id=disk.snapshot)
            if _hash_volume(mover, volume, show) != expected[disk.snapshot]:
                write_note(mover.api, point, "verified", "fail")
                raise _build_damaged_error(server, point, original.device)
        write_note(mover.api, point, "verified", "pass")
        return point


def _hash_volume(mover: Mover, volume: Any, show: ProgressCallback | None) -> str:
    attach_volume(mover.api, volume["id"], mover.server)
    digest = mover.hosts.perform(mover.name, HashDisk(Disk(volume["id"], volume["size"] * GIB)), show)
    delete_volume(mover.api, volume)
    return digest


def _build_damaged_error(server: ProtectedServer, point: RecoveryPoint, device: str) -> AnswerNo:
    taken = format_time(point.manifest.taken)
    return AnswerNo(
        Text(
            f"{device} of the point of {taken} differs from its source, so the point will not be used",
            f"{taken} 的恢复点中 {device} 与源盘不一致，该恢复点将不再使用",
        ),
        code="recovery-point-damaged",
        where=server.label,
        fix=Text(
            f"the next run repairs the copy by comparing every block; have the storage at {server.target} checked",
            f"下次运行会逐块比对并修复副本；请检查 {server.target} 的存储",
        ),
    )
