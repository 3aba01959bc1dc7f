"""Two fake sites with real local movers, and a guest that writes between any two requests while it runs."""

import random
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from govcloud.home import StateDirectory
from inventories.protected_servers import ProtectedServer
from operations.protection import rbd, replicate, verify
from operations.protection.movers import Mover, MoverFleet
from stacks.recovery_points import pause
from stacks.recovery_points.catalogue import Manifest, RecoveryPoint, list_site_points
from tests.playbooks.host.disks.movers import LOOPBACK, LocalMovers, build_diff
from tests.stacks.recovery_points.fake_site import GIB, TENANT, FakeSite
from topology.derived.whole_servers import ProtectedApplication
from topology.model import Application, Cloud
from topology.model.whole_servers import Protect

BLOCK = 4096


class Killed(BaseException):
    """The controller's death. None of its later requests arrives, so it cleans nothing up."""


class DirectMovers(LocalMovers):
    def call(self, host: str, call: Any, seconds: float = 0) -> Any:
        return self.perform(host, call)


class LocalFleet(MoverFleet):
    def __init__(self, sites: TwoSites) -> None:
        home = StateDirectory(sites.folder, sites.cloud.name)
        super().__init__(SimpleNamespace(cloud=sites.cloud, home=home, note=print))
        self._sites, self._apis = sites, {site.site: site for site in (sites.east, sites.remote)}

    def open_path(self, sender: Mover, receiver: Mover) -> None:
        """Both movers are at the loopback."""

    def _provide(self, site: str, department: str) -> Mover:
        api = self._apis[site]
        found = (row for row in api.list_own("servers") if row["name"] == "mover")
        server = next(found, None) or api.add("servers", name="mover", status="ACTIVE")
        return Mover("mover", api, server["id"], LOOPBACK, "", self._sites.movers)


class TwoSites:
    """`states` has every content that the guest's disks ever had together, which is the oracle for a point."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self.movers, self.random = folder, DirectMovers(folder), random.Random(7)
        self.east, self.remote = (FakeSite(name, folder, self.movers.devices) for name in ("east", "remote"))
        self.states: set[int] = set()
        self.requests_left: float = float("inf")
        self.writes_while = {"ACTIVE"}
        self.diffs = 0
        self.east.before = self.remote.before = self._advance
        for module in (replicate, verify):
            monkeypatch.setattr(module, "GIB", GIB)
        monkeypatch.setattr(pause, "_WATCHDOG", SimpleNamespace(tell=lambda *_: None))
        monkeypatch.setattr(rbd, "read_diff", self._read_diff)

    def protect(self, volumes: int = 2, *, has_image: bool = False, has_ceph: bool = False, **protect: Any) -> None:
        site = {"role": "active", "city": "a", "openstack": "a", "capacity": {"vcpus": 1, "ram_gb": 1, "disk_tb": 1}}
        sites = {"east": site | ({"ceph": {"config": "/ceph.conf"}} if has_ceph else {}), "remote": site}
        self.cloud = Cloud.model_validate({"cloud": "town", "sites": sites, "zones": {"core": {"cidr": "10.0.0.0/8"}}})
        self.guest = self.east.add_server(volumes, has_image=has_image)
        settings = Protect.model_validate({"to": "remote", "consistency": "pause", **protect})
        spec = Application(tier="important", servers=(self.guest["id"],), protect=settings)
        application = ProtectedApplication(
            "health-registry", "health", "registry", spec, settings, ("east",), 900, 86400
        )
        self.server, self.fleet = ProtectedServer(self.guest["id"], "east", TENANT, application), LocalFleet(self)
        self.states.add(hash(self.read_guest()))

    def add_server(self, volumes: int) -> ProtectedServer:
        return replace(self.server, id=self.east.add_server(volumes)["id"])

    def copy(self) -> Manifest:
        manifest = replicate.replicate_server(self.fleet, self.server, 1 << 40)
        assert manifest
        return manifest

    def list_points(self) -> list[RecoveryPoint]:
        return list_site_points(self.remote, self.cloud.name).get(self.server.id, [])

    def read_point(self, manifest: Manifest) -> tuple[bytes, ...]:
        return tuple(self.remote.locate(disk.snapshot).read_bytes() for disk in manifest.disks)

    def is_true(self, manifest: Manifest) -> bool:
        return hash(self.read_point(manifest)) in self.states

    def locate_disks(self) -> list[Path]:
        attached = sorted(self.east.list_attached(self.guest["id"]), key=lambda one: one["device"])
        files = map(self.east.locate, (self.guest["id"], *(one["volumeId"] for one in attached)))
        return [file for file in files if file.exists()]

    def read_guest(self) -> tuple[bytes, ...]:
        return tuple(file.read_bytes() for file in self.locate_disks())

    def _advance(self, method: str, _path: str) -> None:
        self._count_request()
        if method != "GET" and self.guest["status"] in self.writes_while:
            for file in self.locate_disks():
                with file.open("r+b") as disk:
                    disk.write(self.random.randbytes(8))
                    # There are only two values, so that blocks often change back.
                    disk.seek(self.random.randrange(1, 6) * 5 * BLOCK)
                    disk.write(self.random.choice((b"\0", b"x")) * BLOCK)
        if method != "GET":
            self.states.add(hash(self.read_guest()))

    def _count_request(self) -> None:
        self.requests_left -= 1
        if self.requests_left < 0:
            raise Killed

    def _read_diff(self, _ceph: Any, _volume: str, base: str, snapshot: str) -> Iterator[bytes]:
        self.diffs += 1
        old, new = (self.east.locate(one).read_bytes() for one in (base, snapshot))
        blocks = ((at, new[at : at + BLOCK]) for at in range(0, len(new), BLOCK))
        yield build_diff(len(new), *((at, block) for at, block in blocks if old[at : at + BLOCK] != block))
