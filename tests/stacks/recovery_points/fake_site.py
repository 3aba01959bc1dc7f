"""A site in memory whose volumes, snapshots and images are files, with the rules of Nova and Cinder that matter here."""

import json
import shutil
from collections import defaultdict
from collections.abc import Callable
from copy import deepcopy
from itertools import count
from pathlib import Path
from threading import RLock
from typing import Any
from uuid import uuid4

from govcloud.text import Text
from stacks.sites import QueryRejected

GIB = 256 << 10
"""The bytes in a fake gigabyte."""
OWN_PROJECT, TENANT = "operator", "tenant"
POWER = {"pause": ("ACTIVE", "PAUSED"), "unpause": ("PAUSED", "ACTIVE")}
POWER |= {"os-stop": ("ACTIVE", "SHUTOFF"), "os-start": ("SHUTOFF", "ACTIVE")}


def refuse(status: int, reason: str) -> QueryRejected:
    return QueryRejected(status, Text(reason, reason))


class FakeSite:
    """Implements SiteApi. `before(method, path)` runs first in every request, and may raise.

    A volume that is attached to a server appears in `devices`, as it would in /dev/disk/by-id.
    """

    project_id = OWN_PROJECT

    def __init__(self, site: str, folder: Path, devices: Path) -> None:
        self.site, self.folder, self.devices = site, folder / site, devices
        self.folder.mkdir()
        self.rows: dict[str, dict[str, Any]] = defaultdict(dict)
        self.before: Callable[[str, str], None] = lambda _method, _path: None
        self.hidden: set[str] = set()
        """The IDs that listings omit."""
        self.max_snapshots, self._clock, self._lock = 1000, count(), RLock()

    def has_volumes(self) -> bool:
        return True

    def locate(self, resource: str) -> Path:
        return self.folder / resource

    def add(self, collection: str, **fields: Any) -> dict[str, Any]:
        now = f"{next(self._clock):09}"
        row = {"id": str(uuid4()), "name": "", "project_id": OWN_PROJECT, "metadata": {}, "created_at": now, **fields}
        self.rows[collection][row["id"]] = row
        return row

    def add_volume(self, size: int, **fields: Any) -> dict[str, Any]:
        row = self.add("volumes", size=size, status="available", attachments=[], encrypted=False, **fields)
        if origin := fields.get("snapshot_id") or fields.get("imageRef") or fields.get("source_volid"):
            shutil.copyfile(self.locate(origin), self.locate(row["id"]))
        self.resize(row["id"], size)
        return row

    def resize(self, volume: str, size: int) -> None:
        self.rows["volumes"][volume]["size"] = size
        with self.locate(volume).open("ab") as file:
            file.truncate(size * GIB)

    def add_server(self, volumes: int = 0, *, has_image: bool = False, **fields: Any) -> dict[str, Any]:
        """Add a running server with one port. With `has_image`, its root disk is the file of the server's own ID."""
        network = self.add("networks", mtu=1450)
        subnet = self.add("subnets", network_id=network["id"], cidr="192.168.7.0/24", ip_version=4, gateway_ip=None)
        group = self.add("security_groups", security_group_rules=[{"direction": "ingress", "ethertype": "IPv4"}])
        address = {"addr": "192.168.7.9", "OS-EXT-IPS:type": "fixed", "OS-EXT-IPS-MAC:mac_addr": "fa:16:3e:00:00:09"}
        defaults = {
            "name": "registry",
            "status": "ACTIVE",
            "tenant_id": TENANT,
            "project_id": TENANT,
            "created": "",
            "flavor": {"original_name": "small", "vcpus": 1, "ram": 512, "disk": 1, "ephemeral": 0},
            "addresses": {"network": [address]},
            "config_drive": "",
            "image_properties": {},
            "OS-EXT-SRV-ATTR:root_device_name": "/dev/vda",
            "OS-EXT-STS:task_state": None,
        }
        server = self.add("servers", **defaults | fields)
        self.add(
            "ports",
            device_id=server["id"],
            network_id=network["id"],
            mac_address=address["OS-EXT-IPS-MAC:mac_addr"],
            fixed_ips=[{"ip_address": address["addr"], "subnet_id": subnet["id"]}],
            security_groups=[group["id"]],
        )
        if has_image:
            self.locate(server["id"]).write_bytes(bytes(GIB))
        for _ in range(volumes):
            self.attach(self.add_volume(1, project_id=server["tenant_id"])["id"], server["id"])
        return server

    def list_attached(self, server: str) -> list[dict[str, Any]]:
        return [
            one for row in self.rows["volumes"].values() for one in row["attachments"] if one["server_id"] == server
        ]

    def attach(self, volume: str, server: str) -> None:
        row, taken = self.rows["volumes"][volume], {one["device"] for one in self.list_attached(server)}
        if row["status"] != "available":
            raise refuse(400, "the volume is in use")
        letters = "abcdefghijklmnopqrstuvwxyz"[self.locate(server).exists() :]
        device = next(f"/dev/vd{letter}" for letter in letters if f"/dev/vd{letter}" not in taken)
        row.update(status="in-use", attachments=[{"server_id": server, "volumeId": volume, "device": device}])
        (self.devices / f"virtio-{volume[:20]}").symlink_to(self.locate(volume))

    def detach(self, volume: str) -> None:
        self.rows["volumes"][volume].update(status="available", attachments=[])
        (self.devices / f"virtio-{volume[:20]}").unlink()

    def list_own(self, *collections: str) -> list[dict[str, Any]]:
        return [row for name in collections for row in self.rows[name].values() if row["project_id"] == OWN_PROJECT]

    def find(self, service: str, path: str, *, version: str = "") -> Any:
        try:
            return self.send(service, "GET", path, version=version)
        except QueryRejected as error:
            if error.status != 404:
                raise
        return None

    def send(
        self, service: str, method: str, path: str, body: Any = None, query: Any = None, *, version: str = ""
    ) -> Any:
        with self._lock:
            self.before(method, path)
            name, key, *rest = *path.strip("/").split("/"), ""
            name = name.replace("-", "_")
            if key in {"", "detail"}:
                reply = self.create(name, body[name[:-1]]) if method == "POST" else self._list(name, query or {})
            elif key not in self.rows[name]:
                if method != "DELETE":
                    raise refuse(404, path)
                reply = None
            else:
                reply = self.answer(method, name, self.rows[name][key], [part for part in rest if part], body)
            return deepcopy(reply)

    def _list(self, name: str, query: Any) -> Any:
        rows = self.list_own(name) if name in {"volumes", "snapshots", "servers"} else self.rows[name].values()
        wanted = {key: one if isinstance(one, list) else [one] for key, one in query.items()}
        filters = {key: one for key, one in wanted.items() if key == "name" or key.endswith("id")}
        matching = (row for row in rows if all(row.get(key) in one for key, one in filters.items()))
        return {name: [row for row in matching if row["id"] not in self.hidden]}

    def create(self, name: str, fields: dict[str, Any]) -> Any:
        fields = deepcopy(fields)
        if name == "volumes":
            if "snapshot_id" in fields and fields["snapshot_id"] not in self.rows["snapshots"]:
                raise refuse(404, "no such snapshot")
            return {"volume": self.add_volume(**fields)}
        if name == "snapshots":
            if len(self.rows[name]) >= self.max_snapshots:
                raise refuse(413, "SnapshotLimitExceeded")
            row = self.add(name, status="available", size=self.rows["volumes"][fields["volume_id"]]["size"], **fields)
            shutil.copyfile(self.locate(row["volume_id"]), self.locate(row["id"]))
            return {"snapshot": row}
        return {name[:-1]: self.add(name, **fields)}

    def answer(self, method: str, name: str, row: dict[str, Any], rest: list[str], body: Any) -> Any:  # noqa: C901 - a table of routes
        match method, rest:
            case "GET", []:
                return row if name == "images" else {name[:-1]: row}
            case "PUT", []:
                row.update(body[name[:-1]])
            case "DELETE", []:
                self.delete(name, row)
            case "POST" | "PUT", ["metadata"]:
                if any(len(value) > 255 for value in body["metadata"].values()):
                    raise refuse(400, "a value is too long")
                row["metadata"] = (row["metadata"] if method == "POST" else {}) | body["metadata"]
            case "DELETE", ["metadata", key]:
                row["metadata"].pop(key, None)
            case "GET", ["os-volume_attachments"]:
                return {"volumeAttachments": self.list_attached(row["id"])}
            case "POST", ["os-volume_attachments"]:
                self.attach(body["volumeAttachment"]["volumeId"], row["id"])
            case "DELETE", ["os-volume_attachments", volume]:
                self.detach(volume)
            case "POST", ["action"]:
                return self.act(row, *next(iter(body.items())))
            case _:
                raise refuse(404, f"{method} {name} {rest}")
        return None

    def act(self, row: dict[str, Any], action: str, arguments: Any) -> Any:
        if action in POWER:
            if row["status"] != POWER[action][0]:
                raise refuse(409, f"cannot {action} while {row['status']}")
            row["status"] = POWER[action][1]
        elif action == "os-extend" and row["status"] == "available":
            self.resize(row["id"], arguments["new_size"])
        elif action == "createImage":
            return {"image_id": self._create_image(row, arguments["name"])}
        else:
            raise refuse(400, action)
        return None

    def _create_image(self, server: dict[str, Any], name: str) -> str:
        image = self.add("images", name=name, owner=OWN_PROJECT, status="active", **server["image_properties"])
        if self.locate(server["id"]).exists():
            shutil.copyfile(self.locate(server["id"]), self.locate(image["id"]))
        else:
            orders = ({"volume_id": one["volumeId"], "name": "快照"} for one in self.list_attached(server["id"]))
            made = [self.create("snapshots", order)["snapshot"] for order in orders]
            disks = [{"snapshot_id": one["id"], "volume_size": one["size"]} for one in made]
            image["block_device_mapping"] = json.dumps(disks)
        return image["id"]

    def delete(self, name: str, row: dict[str, Any]) -> None:
        if row.get("attachments") or any(one["volume_id"] == row["id"] for one in self.rows["snapshots"].values()):
            raise refuse(400, "the volume is attached, or has snapshots")
        for attachment in self.list_attached(row["id"]):
            self.detach(attachment["volumeId"])
        del self.rows[name][row["id"]]
        self.locate(row["id"]).unlink(missing_ok=True)
