"""Gives a stopped server the content of a volume as its root disk. The server keeps its ID, ports and volumes."""

from stacks.isolated_network.api import CINDER, GLANCE, NOVA, SiteApi
from stacks.recovery_points.description import read_image
from stacks.recovery_points.fencing import read_server, stop_server
from stacks.recovery_points.pause import read_state
from stacks.recovery_points.storage import TIMEOUT_S, TIMEOUT_S_PER_GB, OwnStorage, await_cinder, await_state

WITH_VISIBILITY = "3.1"


def await_idle(api: SiteApi, server: str, size_gb: int) -> None:
    """Wait until Nova has finished what a killed command began with a server's root disk."""

    def read_task() -> str:
        return read_state(api, server).partition(" ")[2] or "idle"

    await_state(api, f"server {server}", read_task, ("idle",), TIMEOUT_S + TIMEOUT_S_PER_GB * size_gb)


def upload_volume(storage: OwnStorage, volume: str, project: str) -> str:
    """Return a new image of a volume. Cinder gives it the properties of the image that the volume was made from.

    It is shared with `project`, because Nova reads it as a member of that project when it moves the server.
    """
    # Nova refuses an image that is larger than the root disk, as a full disk would be in any other format.
    api, fields = storage.api, {"image_name": storage.name, "disk_format": "raw", "visibility": "shared"}
    body = {"os-volume_upload_image": fields}
    made = api.send(CINDER, "POST", f"/volumes/{volume}/action", body, version=WITH_VISIBILITY)[
        "os-volume_upload_image"
    ]
    await_cinder(api, "volume", volume, "available", size_gb=made["size"])
    path = f"/images/{made['image_id']}"

    def read() -> str:
        return str((api.find(GLANCE, path) or {"status": "gone"})["status"])

    await_state(api, f"image {made['image_id']}", read, ("active",), TIMEOUT_S)
    api.send(GLANCE, "POST", f"{path}/members", {"member": project})
    return str(made["image_id"])


def rebuild_server(api: SiteApi, server: str, image: str) -> None:
    """Rebuild a fenced server from an image, unless that is done. Nova boots it for a moment, and stops it again."""
    made = api.send(GLANCE, "GET", f"/images/{image}")
    size_gb = made["size"] >> 30
    await_idle(api, server, size_gb)
    stop_server(api, server)  # a failed rebuild leaves it in ERROR
    row = read_server(api, server)
    # Nova names the new image at once, but renews the time of the launch only when the rebuild has succeeded.
    if not row or read_image(row) != image or row["OS-SRV-USG:launched_at"][:19] <= made["created_at"][:19]:
        api.send(NOVA, "POST", f"/servers/{server}/action", {"rebuild": {"imageRef": image}})
        await_idle(api, server, size_gb)
        await_state(api, f"server {server}", lambda: read_state(api, server), ("SHUTOFF",), TIMEOUT_S)
