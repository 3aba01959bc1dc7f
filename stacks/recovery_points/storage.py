"""Creates, attaches and deletes the volumes, snapshots and images with which a server is copied.

They are all in the project of the clouds.yaml account, and are found by name in that project alone. So no department
can forge or delete one, and whatever a killed command left is found again without any local record.
"""

import re
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from http import HTTPStatus
from typing import Any, Literal, get_args

from govcloud.errors import OutsideFailed
from govcloud.text import Text, make_printable
from stacks.isolated_network.api import CINDER, GLANCE, NOVA, SiteApi, list_collection
from stacks.sites import QueryRejected

Purpose = Literal["copy", "warm", "point", "verify", "test", "failback", "diverged", "root"]
SNAPSHOT_PREFIX = "snapshot for "
"""Nova names the snapshots of a quiesced server in this way, so ours are named alike."""
TIMEOUT_S, TIMEOUT_S_PER_GB = 300.0, 60.0
"""Cinder reports no progress, and some backends copy a whole disk for a snapshot or a volume from one."""
FIRST_POLL_S, LONGEST_POLL_S = 0.2, 5.0
_SETTLED = ("available", "in-use")


def build_storage_name(cloud: str, server: str, purpose: Purpose) -> str:
    return f"govcloud-{cloud}-{server}-{purpose}"


def format_suffix() -> str:
    """Return the end of a name under which nothing that was saved earlier is filed."""
    return f"-{datetime.now(UTC):%Y%m%dT%H%M%SZ}"


def parse_storage_name(cloud: str, name: str | None) -> tuple[str, str] | None:
    """Return the server and the purpose in the name of one of this cloud's volumes, snapshots or images."""
    purposes = "|".join(get_args(Purpose))
    # Another cloud's name may begin with ours, so the server's ID must follow at once.
    found = re.fullmatch(
        f"(?:{SNAPSHOT_PREFIX})?govcloud-{cloud}-([0-9a-f-]{{36}})-({purposes})(?:-[0-9TZ]+)?", name or ""
    )
    return (found[1], found[2]) if found else None


def list_site_storage(api: SiteApi, cloud: str, collection: str) -> dict[tuple[str, str], list[Any]]:
    """Return this cloud's `volumes`, `snapshots` or `images` at a site by server and purpose, from one listing."""
    if collection == "images":
        rows = list_collection(api, GLANCE, "/images", "images", {"owner": api.project_id, "visibility": "all"})
        rows = [row for row in rows if row["owner"] == api.project_id]
    else:
        rows = list_collection(api, CINDER, f"/{collection}/detail", collection)
    found = defaultdict(list)
    for row in rows:
        if key := parse_storage_name(cloud, row["name"]):
            found[key].append(row)
    return found


def await_state(api: SiteApi, what: str, read: Callable[[], str], wanted: Collection[str], seconds: float) -> str:
    """Return the state of the resource `what` once it is a wanted one. Raises OutsideFailed if it fails or is late."""
    began = time.monotonic()
    while (state := read()) not in wanted:
        waited_s = time.monotonic() - began
        if waited_s > seconds or state.lower().startswith(("error", "killed", "gone")):
            expected, state = "/".join(wanted), make_printable(state)
            raise OutsideFailed(
                Text(
                    f"{what} is {state} instead of {expected} after {waited_s:.0f} s",
                    f"{waited_s:.0f} 秒后 {what} 的状态为 {state}，而不是 {expected}",
                ),
                code="server-copy-resource-failed",
                where=api.site,
                fix=Text("check the site's capacity and its OpenStack logs", "请检查该中心的容量及其 OpenStack 日志"),
            )
        time.sleep(min(LONGEST_POLL_S, FIRST_POLL_S + waited_s / 10))
    return state


def await_cinder(api: SiteApi, kind: str, resource: str, *wanted: str, size_gb: int = 0) -> Any:
    """Return a volume or snapshot once it has a wanted status. A deleted one has the status `gone`."""
    row: Any = None

    def read() -> str:
        nonlocal row
        row = (api.find(CINDER, f"/{kind}s/{resource}") or {}).get(kind)
        return str(row["status"]) if row else "gone"

    await_state(api, f"{kind} {resource}", read, wanted, TIMEOUT_S + TIMEOUT_S_PER_GB * size_gb)
    return row


def attach_volume(api: SiteApi, volume: str, server: str) -> None:
    """Attach a volume to a server, unless it is attached there already."""
    row = await_cinder(api, "volume", volume, *_SETTLED)
    if [one["server_id"] for one in row["attachments"]] != [server]:
        detach_volume(api, volume)
        api.send(NOVA, "POST", f"/servers/{server}/os-volume_attachments", {"volumeAttachment": {"volumeId": volume}})
        await_cinder(api, "volume", volume, "in-use")


def detach_volume(api: SiteApi, volume: str) -> None:
    row = await_cinder(api, "volume", volume, *_SETTLED)
    for attachment in row["attachments"]:
        api.send(NOVA, "DELETE", f"/servers/{attachment['server_id']}/os-volume_attachments/{volume}")
    if row["attachments"]:
        await_cinder(api, "volume", volume, "available")


def delete_volume(api: SiteApi, row: Any) -> None:
    """Detach and delete a listed volume, and wait until it is gone, because it can keep its snapshot from deletion."""
    if row["status"] != "deleting":
        if not row["status"].startswith("error"):
            await_cinder(api, "volume", row["id"], *_SETTLED, size_gb=row["size"])
            detach_volume(api, row["id"])
        api.send(CINDER, "DELETE", f"/volumes/{row['id']}")
    await_cinder(api, "volume", row["id"], "gone", size_gb=row["size"])


def delete_snapshot(api: SiteApi, row: Any) -> None:
    """Start to delete a listed snapshot. One that is busy, or that a volume depends on, is left for a later call."""
    if row["status"] in {"available", "error"}:
        try:
            api.send(CINDER, "DELETE", f"/snapshots/{row['id']}")
        except QueryRejected as error:
            if error.status != HTTPStatus.BAD_REQUEST:
                raise


@dataclass(frozen=True)
class OwnStorage:
    """The volumes, snapshots and images of one name, from `build_storage_name`."""

    api: SiteApi
    name: str

    @property
    def snapshot_name(self) -> str:
        return SNAPSHOT_PREFIX + self.name

    def list_volumes(self) -> list[Any]:
        return self._list("volumes", self.name)

    def list_snapshots(self) -> list[Any]:
        return self._list("snapshots", self.snapshot_name)

    def create_volume(self, size_gb: int, **fields: Any) -> Any:
        """Create a volume with Cinder's `fields`, such as `snapshot_id`, and return it once it is available."""
        body = {"volume": {"name": self.name, "size": size_gb, **{key: one for key, one in fields.items() if one}}}
        created = self._create("/volumes", body)["volume"]
        return await_cinder(self.api, "volume", created["id"], "available", size_gb=size_gb)

    def start_snapshot(self, volume: str, metadata: Mapping[str, str] | None = None) -> str:
        body = {"name": self.snapshot_name, "volume_id": volume, "force": True, "metadata": dict(metadata or {})}
        return str(self._create("/snapshots", {"snapshot": body})["snapshot"]["id"])

    def remove_images(self, keep: str = "") -> None:
        query = {"name": self.name, "owner": self.api.project_id, "visibility": "all"}
        for image in list_collection(self.api, GLANCE, "/images", "images", query):
            if (image["name"], image["owner"]) == (self.name, self.api.project_id) and image["id"] != keep:
                self.api.send(GLANCE, "DELETE", f"/images/{image['id']}")

    def remove(self, keep: Collection[str] = ()) -> None:
        """Delete everything of this name, except the snapshots in `keep`."""
        for volume in self.list_volumes():
            delete_volume(self.api, volume)
        self.remove_images()
        for snapshot in self.list_snapshots():
            if snapshot["id"] not in keep:
                if snapshot["status"] == "creating":
                    with suppress(OutsideFailed):
                        snapshot.update(await_cinder(self.api, "snapshot", snapshot["id"], "available", "error"))
                delete_snapshot(self.api, snapshot)

    def _list(self, collection: str, name: str) -> list[Any]:
        rows = list_collection(self.api, CINDER, f"/{collection}/detail", collection, {"name": name})
        return [row for row in rows if row["name"] == name]  # Cinder can be set to ignore a filter

    def _create(self, path: str, body: Any) -> Any:
        try:
            return self.api.send(CINDER, "POST", path, body)
        except QueryRejected as error:
            if error.status != HTTPStatus.REQUEST_ENTITY_TOO_LARGE:
                raise
            command = f"openstack quota set --volumes N --snapshots N --gigabytes N {self.api.project_id}"
            fix = Text(f"raise the quota: {command}", f"请提高配额：{command}")
            raise OutsideFailed(error.what, code="server-copy-quota-full", where=self.api.site, fix=fix) from error
