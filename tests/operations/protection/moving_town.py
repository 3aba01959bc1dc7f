"""Two fake sites between which an application moves. Whichever server has a guest's addresses writes its ledger."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from datetime import datetime
from functools import cache
from pathlib import Path
from tempfile import mkdtemp
from types import SimpleNamespace
from typing import Any

import pytest

from govcloud.errors import GateRefused
from govcloud.text import Text
from operations.protection import failback, failover, movers, replicate
from operations.protection.failover import MoveResult, Signatures
from operations.protection.failover_plan import FailoverPlan, FailoverRequest, plan_failover, survey_servers
from playbooks.controller.deployed_cloud import DeployedCloud
from playbooks.host.disks.calls import Copied
from stacks.recovery_points import fencing, pause
from stacks.recovery_points.catalogue import list_site_points
from tests.operations.protection.two_sites import DirectMovers
from tests.playbooks.host.disks.movers import LOOPBACK
from tests.stacks.recovery_points.fake_site import GIB
from tests.stacks.recovery_points.moving_site import MovingSite
from tests.topology.estate_town import REGISTRY, make_server_id, write_estate_town
from topology.load import load_cloud
from topology.model import Cloud

APPLICATION, PROJECT, GUESTS = "health-registry", "a" * 32, {"db": make_server_id(1), "web": make_server_id(2)}
SETTINGS = {"sites.east.ceph": None, f"{REGISTRY}.protect.consistency": "pause"}
FLOATING = "203.0.113.5"
NOTHING_LOST = {"db": {0}, "web": {0}}


class KilledError(Exception):
    """The controller's death. None of its later requests arrives."""


@cache
def load_town(folder: Path) -> Cloud:
    return load_cloud(write_estate_town(folder, SETTINGS))


class MovingTown:
    """The guest `db` boots from a volume, and has a data volume. `web` boots from an image, on a port of Nova's.

    A write increments a counter on each of the server's disks, and `ledgers` counts those of all a guest's servers. So
    a lost write shows for ever. Before each request, the town checks that no guest runs twice.
    Unless it `has_real_movers`, a scan is a file copy, which makes a run a hundred times faster.
    If it `is_declared`, the guests count as those of a stack, and both boot from an image.
    """

    def __init__(
        self, parent: Path, monkeypatch: pytest.MonkeyPatch, *, has_real_movers: bool = False, is_declared: bool = False
    ) -> None:
        self.folder, self.ledgers, self.changes_left = Path(mkdtemp(dir=parent)), dict.fromkeys(GUESTS, 0), float("inf")
        self.twice: set[str] = set()
        self.leases: set[str] = set()
        hosts: Any = DirectMovers(self.folder)
        self.east, self.west = (MovingSite(name, self.folder, hosts.devices) for name in ("east", "west"))
        self.sites = {"east": self.east, "west": self.west}
        self.original = {
            "db": self._add_guest("db", 1 if is_declared else 2, has_image=is_declared),
            "web": self._add_guest("web", 0, has_image=True),
        }
        for site in self.sites.values():
            site.install()
            mover = {"id": "mover", "name": "govcloud-mover.oldtown.health", "tenant_id": site.project_id}
            site.add("servers", status="ACTIVE", created="", **mover)
            site.before, site._lock = self._advance, self.east._lock  # a guest writes between requests of either site
        if not has_real_movers:
            hosts = SimpleNamespace(call=lambda *_: None, close=lambda: None)
            monkeypatch.setattr(replicate, "scan_disk", self._copy_file)
            monkeypatch.setattr(movers.Mover, "hold_lease", self._hold_lease)

        def provide(_: object, site: str, _department: str, *__: object) -> movers.Mover:
            return movers.Mover("mover", self.sites[site], "mover", LOOPBACK, "", hosts)

        monkeypatch.setenv("GOVCLOUD_HOME", str(self.folder / "home"))
        monkeypatch.setenv("LOGNAME", "wang.fang")
        monkeypatch.setattr(replicate, "GIB", GIB)
        monkeypatch.setattr(fencing, "POLL_S", 0)
        monkeypatch.setattr(pause, "FIRST_POLL_S", 0)
        monkeypatch.setattr(pause, "_WATCHDOG", SimpleNamespace(tell=lambda *_: None))
        monkeypatch.setattr(movers.MoverFleet, "_provide", provide)
        monkeypatch.setattr(movers.MoverFleet, "open_path", lambda *_: None)
        monkeypatch.setattr(movers, "connect_to_site", lambda _, site: self.sites[site])
        monkeypatch.setattr(
            failback, "connect_to_site", lambda _, site, project: self.sites[site].enter_project(project)
        )
        deployed = DeployedCloud(parent / "oldtown.yaml", load_town(parent), "digest", lambda _: None)
        self.fleet, self.servers = movers.MoverFleet(deployed), deployed.list_protected_servers()
        if is_declared:
            application = self.servers[0].application
            application = replace(application, spec=application.spec.model_copy(update={"servers": ()}))
            self.servers = [replace(server, application=application) for server in self.servers]
            monkeypatch.setattr(DeployedCloud, "list_protected_servers", lambda *_: self.servers)

    def _add_guest(self, name: str, volumes: int, *, has_image: bool) -> dict[str, Any]:
        own = {"id": GUESTS[name], "name": name, "tenant_id": PROJECT, "project_id": PROJECT}
        server = self.east.add_server(volumes, has_image=has_image, metadata={"owner": "clinic"}, **own)
        (port,) = self.east.list_ports(server["id"])
        port.update(project_id=PROJECT, is_novas=not volumes)
        self.east.rows["subnets"][port["fixed_ips"][0]["subnet_id"]]["gateway_ip"] = "192.168.7.1"
        if not volumes:
            self.east.add("floatingips", project_id=PROJECT, floating_ip_address=FLOATING, port_id=port["id"])
            addresses = server["addresses"]["network"]
            addresses.append(addresses[0] | {"addr": FLOATING, "OS-EXT-IPS:type": "floating"})
        return server

    def _copy_file(self, _fleet: Any, sender: Any, receiver: Any, *_: object) -> Copied:
        self._advance("POST", "/scan")
        shutil.copyfile(*(mover.api.locate(disk.volume) for mover, disk in (sender, receiver)))
        return Copied(0, 0, "digest")

    @contextmanager
    def _hold_lease(self, purpose: str, server: str) -> Iterator[None]:
        if (name := f"{purpose}-{server}") in self.leases:
            raise GateRefused(Text("busy", "busy"), code="server-copy-busy")
        self.leases.add(name)
        try:
            yield
        finally:
            self.leases.remove(name)

    def _advance(self, method: str, _path: str) -> None:
        self.changes_left -= method != "GET"
        if self.changes_left < 0:
            raise KilledError
        for name in GUESTS if method != "GET" else ():
            running = self.list_running(name)
            self.twice |= {name} if len(running) > 1 else set()
            for site, server in running:
                self.ledgers[name] += 1
                for file in self._locate_disks(site, server):
                    with file.open("r+b") as disk:
                        count = int.from_bytes(disk.read(8)) + 1
                        disk.seek(0)
                        disk.write(count.to_bytes(8))

    def _locate_disks(self, site: MovingSite, server: dict[str, Any]) -> list[Path]:
        attached = [one for row in [*site.rows["volumes"].values()] for one in row["attachments"]]
        volumes = (one["volumeId"] for one in attached if one["server_id"] == server["id"])
        return [file for file in map(site.locate, (server["id"], *volumes)) if file.exists()]

    def list_running(self, name: str) -> list[tuple[MovingSite, dict[str, Any]]]:
        servers = ((site, row) for site in self.sites.values() for row in [*site.rows["servers"].values()])
        return [(site, row) for site, row in servers if (row["name"], row["status"]) == (name, "ACTIVE")]

    def read_disks(self, site: MovingSite, server: dict[str, Any]) -> list[int]:
        return [int.from_bytes(file.read_bytes()[:8]) for file in self._locate_disks(site, server)]

    def count_lost_writes(self) -> dict[str, set[int]]:
        """Return the number of writes that each guest's disks lack where it runs now."""
        disks = {name: self.read_disks(*self.list_running(name)[0]) for name in GUESTS}
        assert [len(counts) for counts in disks.values()] == [2, 1]
        return {name: {self.ledgers[name] - count for count in counts} for name, counts in disks.items()}

    def assert_serves(self, site: MovingSite) -> None:
        """Assert that each guest runs once, there, and can be reached, and that it never ran twice."""
        for name in GUESTS:
            ((where, server),) = self.list_running(name)
            (port,) = site.list_ports(server["id"])
            assert (where, server["locked"], port["admin_state_up"]) == (site, False, True)
            assert port["fixed_ips"][0]["ip_address"] == "192.168.7.9"
        assert not self.twice

    def lose_source(self) -> None:
        self.east.is_down = True
        for row in self.east.rows["servers"].values():
            row["status"] = "SHUTOFF"

    def copy(self) -> None:
        for server in self.servers:
            replicate.replicate_server(self.fleet, server, 1 << 40)

    def list_points(self, name: str) -> list[Any]:
        return list_site_points(self.west, "oldtown").get(GUESTS[name], [])

    def plan(self, at: datetime | None = None, *, is_move: bool = False) -> FailoverPlan:
        survey = survey_servers(self.fleet, self.servers)
        return plan_failover(self.fleet, survey, self.servers, FailoverRequest({*survey.unreachable}, at, is_move))

    def fail_over(self, plan: FailoverPlan) -> MoveResult:
        failover.fail_over(self.fleet, plan, Signatures(None, []), lambda *_: None, result := MoveResult())
        return result

    def fail_back(self) -> MoveResult:
        returns = failback.plan_failback(self.fleet, APPLICATION)
        failback.fail_back(self.fleet, returns, lambda *_: None, result := MoveResult())
        return result

    @contextmanager
    def kill_after(self, changes: int) -> Iterator[SimpleNamespace]:
        """Kill the block's command after this many requests that change something, if it makes more."""
        self.changes_left, outcome = changes, SimpleNamespace(was_killed=True)
        with suppress(KilledError):
            yield outcome
            outcome.was_killed = False
        self.changes_left = float("inf")
