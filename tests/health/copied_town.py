"""A cloud of existing servers at two fake sites, whose recovery points tests write directly."""

import io
import json
from collections import Counter
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from govcloud.console import Console
from govcloud.errors import SiteUnreachable
from govcloud.text import Text
from health.status.cloud import CloudStatus, collect_status
from playbooks.controller.deployed_cloud import DeployedCloud, open_cloud
from stacks.recovery_points.catalogue import Manifest, PointDisk, commit_point, open_points, start_point_snapshots
from stacks.recovery_points.description import describe_server
from stacks.recovery_points.movers import name_mover
from stacks.recovery_points.storage import OwnStorage, build_storage_name
from stacks.rollout.status import SiteObservation, SiteStatus, StatusReport
from tests.stacks.recovery_points.fake_site import FakeSite
from tests.topology.estate_town import make_server_id, write_estate_town

FIRST, SECOND, UNPROTECTED = map(make_server_id, (1, 2, 3))
DAY_S = 86400


class CopiedTown:
    """FIRST and SECOND are copied from `east` to `west`, with an RPO of 15 minutes. Sites in `lost` are unreachable."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self.path, self.lost = folder, write_estate_town(folder), set[str]()
        self.east, self.west = (FakeSite(name, folder, folder) for name in ("east", "west"))
        self.guest = describe_server(self.east, self.east.add_server(2))
        self.count = 0
        monkeypatch.setenv("GOVCLOUD_HOME", str(folder / "home"))
        for module in ("health.protected_servers", "stacks.recovery_points.removal"):
            monkeypatch.setattr(f"{module}.connect_to_site", self.connect)
        for module in ("health.status.cloud", "operations.live.monitor"):
            monkeypatch.setattr(f"{module}.workspace_status", self.report_sites)

    def connect(self, _cloud: Any, site: str) -> FakeSite:
        if site in self.lost:
            raise SiteUnreachable(Text("silent", "无应答"), where=site)
        return getattr(self, site)

    def report_sites(self, _workspace: Any) -> StatusReport:
        rows = (SiteStatus(site, "active", SiteObservation(), Counter(), 0, "2027-01-01") for site in ("east", "west"))
        return StatusReport("oldtown", tuple(rows))

    def change(self, *changes: dict[str, Any]) -> None:
        write_estate_town(self.folder, *changes)

    def open(self) -> DeployedCloud:
        return open_cloud(self.path, print)

    def read_status(self) -> CloudStatus:
        return collect_status(self.open())

    def run(self, command: Callable[..., int], *arguments: Any, **options: Any) -> tuple[int, Any]:
        """Return a command's exit code and JSON document."""
        out = io.StringIO()
        code = command(Console(as_json=True, out=out, err=io.StringIO()), self.path, *arguments, **options)
        return code, json.loads(out.getvalue())

    def add_point(
        self, server: str, age_s: float, application: str = "health-registry", **notes: tuple[str, float]
    ) -> list[str]:
        """Add a point of two disks, and return its snapshots. Each note is a result and its age."""
        now, self.count = datetime.now(UTC), self.count + 1
        warm = OwnStorage(self.west, build_storage_name("oldtown", server, "warm"))
        volumes = [row["id"] for row in warm.list_volumes() or (warm.create_volume(1), warm.create_volume(1))]
        snapshots = start_point_snapshots(open_points(self.west, "oldtown", server), volumes)
        manifest = Manifest(
            number=self.count,
            taken=now - timedelta(seconds=age_s),
            application=application,
            site="east",
            consistency="crash",
            server=self.guest,
            disks=tuple(PointDisk(snapshot=snapshot, digest="a") for snapshot in snapshots),
        )
        commit_point(self.west, manifest)
        self.west.rows["snapshots"][snapshots[0]]["metadata"] |= {
            name: f"{result} {(now - timedelta(seconds=age)).isoformat()}" for name, (result, age) in notes.items()
        }
        return snapshots

    def add_source_snapshot(self, server: str, cloud: str = "oldtown") -> None:
        """Add what a killed copy leaves at the source: a snapshot of the guest's volume, and a volume from it."""
        storage = OwnStorage(self.east, build_storage_name(cloud, server, "copy"))
        storage.create_volume(1, snapshot_id=storage.start_snapshot(self.guest.disks[0].volume))

    def add_mover(self, site: FakeSite, department: str, network: str = "transfer") -> None:
        name = name_mover("oldtown", department)
        site.add("security_groups", name=name)
        site.add("ports", name=name, network_id=network, fixed_ips=[{"subnet_id": f"{network}-subnet"}])
        site.add("servers", name=name, created="")

    def list_all(self) -> set[str]:
        return {key for site in (self.east, self.west) for rows in site.rows.values() for key in rows}
