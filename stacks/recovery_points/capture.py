"""Snapshots all disks of a server at one moment of its life, or refuses."""

import json
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Literal

from govcloud.errors import AnswerNo
from govcloud.text import Text
from stacks.isolated_network.api import CINDER, GLANCE, NOVA
from stacks.recovery_points.description import ServerDescription, select_boot_properties
from stacks.recovery_points.pause import pause_server, read_state
from stacks.recovery_points.storage import TIMEOUT_S, TIMEOUT_S_PER_GB, OwnStorage, await_cinder, await_state
from topology.model.whole_servers import Protect

AT_REST = ("SHUTOFF", "PAUSED", "SUSPENDED", "SHELVED", "SHELVED_OFFLOADED")
WITH_IMAGE_ID = "2.45"
_ALLOW_PAUSE = Text(
    "with the owner's consent, set `protect.consistency: pause`",
    "请在征得所属部门同意后设置 `protect.consistency: pause`",
)


@dataclass(frozen=True)
class Capture:
    """The ID of a snapshot for each disk, or of an image for a root disk outside Cinder."""

    sources: Sequence[str]
    taken: datetime
    consistency: Literal["crash", "quiesced"]
    was_stopped: bool
    boot_properties: dict[str, str]


def capture_disks(
    storage: OwnStorage, entry: str, server: ServerDescription, protect: Protect, before_pause: Callable[[], None]
) -> Capture:
    """Snapshot a server's disks into `storage`. Raises AnswerNo if they would not be consistent with each other.

    Snapshots of a running server that follow each other can break the order of its writes. So it must have one disk,
    or write nothing from before the first snapshot until the last one is complete.
    """
    api, taken = storage.api, datetime.now(UTC)
    state = read_state(api, server.id)
    if state not in {"ACTIVE", *AT_REST}:
        raise _build_changed_error(server, state)
    if state == "ACTIVE" and protect.consistency == "quiesce":
        return Capture(_quiesce(storage, server), taken, "quiesced", False, server.boot_properties)
    with ExitStack() as stack:
        if state == "ACTIVE" and len(server.disks) > 1:
            if protect.consistency != "pause":
                what = Text(
                    "the server has several disks, whose snapshots agree only if it is paused or quiesced",
                    "该服务器有多块磁盘，只有暂停或静默后各盘的快照才一致",
                )
                raise AnswerNo(what, code="server-needs-pause", where=server.id, fix=_ALLOW_PAUSE)
            before_pause()
            stack.enter_context(pause_server(api, entry, server.id, protect.max_pause))
            state = "PAUSED"
        sources, image = _snapshot(storage, server, protect.max_pause if state == "PAUSED" else None)
        if state != "ACTIVE" and (now := read_state(api, server.id)) != state:
            raise _build_changed_error(server, now)
    properties = select_boot_properties(image) if image else server.boot_properties
    return Capture(sources, taken, "crash", state == "SHUTOFF", properties)


def _snapshot(storage: OwnStorage, server: ServerDescription, pause_s: float | None) -> tuple[list[str], Any]:
    api, root, image = storage.api, server.disks[0], None
    snapshots = {storage.start_snapshot(disk.volume): disk.size_gb for disk in server.disks if disk.volume}
    for snapshot, size_gb in snapshots.items():
        await_cinder(api, "snapshot", snapshot, "available", size_gb=size_gb)
    if root.volume:
        return list(snapshots), None
    image_id = _create_image(storage, server)

    def read_upload() -> str:
        nonlocal image
        image = api.find(GLANCE, f"/images/{image_id}")
        if not image or image["status"] != "active":
            return str(image["status"]) if image else "gone"
        return "saving" if "image_" in read_state(api, server.id) else "active"

    try:
        await_state(api, f"image {image_id}", read_upload, ("active",), pause_s or _limit(root.size_gb))
    except BaseException:
        storage.remove_images()  # this ends the upload, during which Nova refuses to end a pause
        raise
    return [image_id, *snapshots], image


def _limit(size_gb: int) -> float:
    return TIMEOUT_S + TIMEOUT_S_PER_GB * size_gb


def _create_image(storage: OwnStorage, server: ServerDescription) -> str:
    body = {"createImage": {"name": storage.name}}
    return str(storage.api.send(NOVA, "POST", f"/servers/{server.id}/action", body, version=WITH_IMAGE_ID)["image_id"])


def _quiesce(storage: OwnStorage, server: ServerDescription) -> list[str]:
    """Have Nova freeze the guest's file systems through its agent, and snapshot its volumes."""
    api, unsure = storage.api, _build_unquiesced_error(server)
    if not server.disks[0].volume or not _requires_quiesce(server.boot_properties):
        raise unsure
    image = api.send(GLANCE, "GET", f"/images/{_create_image(storage, server)}")
    snapshots = {}
    for disk in json.loads(image["block_device_mapping"]):
        if snapshot := disk.get("snapshot_id"):
            row = await_cinder(api, "snapshot", snapshot, "available", size_gb=disk["volume_size"])
            api.send(CINDER, "PUT", f"/snapshots/{snapshot}", {"snapshot": {"name": storage.snapshot_name}})
            snapshots[row["volume_id"]] = snapshot
    # Nova skips the freeze silently unless the server was booted with this property. The image shows whether it was.
    if not _requires_quiesce(image):
        raise unsure
    if snapshots.keys() != {disk.volume for disk in server.disks}:
        raise _build_changed_error(server, "ACTIVE")
    return [snapshots[disk.volume] for disk in server.disks]


def _requires_quiesce(properties: Any) -> bool:
    return str(properties.get("os_require_quiesce")).lower() in {"1", "t", "true", "on", "y", "yes"}


def _build_unquiesced_error(server: ServerDescription) -> AnswerNo:
    what = Text(
        "Nova guarantees quiescing only for a server that was booted from a volume with os_require_quiesce=yes",
        "只有从带 os_require_quiesce=yes 的云硬盘启动的服务器，Nova 才保证静默",
    )
    return AnswerNo(what, code="server-cannot-quiesce", where=server.id, fix=_ALLOW_PAUSE)


def _build_changed_error(server: ServerDescription, state: str) -> AnswerNo:
    what = Text(
        f"the server is changing, or did not stay at rest until its snapshots were complete; it is now {state}",
        f"该服务器正在变更，或未能保持静止直到快照完成；其当前状态为 {state}",
    )
    fix = Text(
        "the next run tries again; if snapshots take longer than the pause, raise `protect.max_pause`",
        "下次运行会重试；若快照耗时超过暂停时限，请加大 `protect.max_pause`",
    )
    return AnswerNo(what, code="server-not-at-rest", where=server.id, fix=fix)
