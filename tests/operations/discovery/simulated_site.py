"""A site with existing projects and servers, whose listings page as those of OpenStack do."""

import json
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from hashlib import sha256
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlsplit
from uuid import UUID

import pytest

from tests.stacks.engine.openstack.fake_site import FakeSite, Handler, Reply, answer

PATHS = {
    "projects": "/identity/v3/projects",
    "networks": "/network/v2.0/networks",
    "subnets": "/network/v2.0/subnets",
    "ports": "/network/v2.0/ports",
    "flavors": "/compute/flavors/detail",
    "servers": "/compute/servers/detail",
    "server_groups": "/compute/os-server-groups",
    "volumes": "/block-storage/volumes/detail",
    "backups": "/block-storage/backups/detail",
}
PASSWORD = "a-tenants-password"
_FREE = {"VCPU": {"capacity": 100, "used": 36}, "MEMORY_MB": {"capacity": 262144, "used": 0}}


class SimulatedSite(FakeSite):
    """`rows` has each listing's objects. A function in `faults` may answer for a listing, given the page's offset."""

    def __init__(self, name: str, page_size: int) -> None:
        super().__init__()
        self.name, self.page_size, self.count = name, page_size, 0
        self.rows: defaultdict[str, list[dict[str, Any]]] = defaultdict(list)
        self.faults: dict[str, Callable[[int], Reply | None]] = {}
        self.down_cell: list[dict[str, str]] = []
        self.services["placement"] = "placement"
        self.rows["flavors"].append({"id": "small", "vcpus": 2, "ram": 4096, "disk": 20})
        for key, path in PATHS.items():
            self.on("GET", path, lambda handler, key=key: self._list(key, handler))
        self.on("GET", "/compute/servers", answer(200, {"servers": self.down_cell}))
        self.on("GET", "/compute/os-hypervisors/detail", answer(200, {"hypervisors": []}))
        summaries = {"provider_summaries": {"host": {"resources": _FREE}}}
        self.on("GET", "/placement/allocation_candidates", answer(200, summaries))
        pool = {"name": "ceph", "capabilities": {"free_capacity_gb": 4096}}
        self.on("GET", "/block-storage/scheduler-stats/get_pools", answer(200, {"pools": [pool]}))

    def add(self, key: str, **fields: Any) -> str:
        self.count += 1
        made = UUID(bytes=sha256(f"{self.name} {self.count}".encode()).digest()[:16])
        self.rows[key].append({"id": made.hex if key == "projects" else str(made), **fields})
        return str(self.rows[key][-1]["id"])

    def add_project(self, name: str, cidr: str = "192.168.0.0/24", **fields: Any) -> str:
        project = self.add("projects", **{"name": name, "tags": [], **fields})
        network = self.add("networks", name=name, tenant_id=project)
        self.add("subnets", tenant_id=project, network_id=network, cidr=cidr)
        return project

    def add_server(self, project: str, name: str, **fields: Any) -> str:
        """Add a server with a port, and a root volume that has a recent backup."""
        disk = {"name": None, "size": 10, "encrypted": False, "attachments": [], "metadata": {"key": PASSWORD}}
        volume = self.add("volumes", **disk, **{"os-vol-tenant-attr:tenant_id": project})
        self.add("backups", volume_id=volume, status="available", created_at=f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S}")
        usual = {"status": "ACTIVE", "flavor": {"id": "small"}, "image": "", "metadata": {"admin_pass": PASSWORD}}
        usual |= {"OS-EXT-SRV-ATTR:host": f"host{self.count}", "os-extended-volumes:volumes_attached": [{"id": volume}]}
        server = self.add("servers", name=name, tenant_id=project, **usual | fields)
        self.add("ports", tenant_id=project, network_id="n", device_id=server, fixed_ips=[{"ip_address": "192.0.2.9"}])
        return server

    def _list(self, key: str, handler: Handler) -> None:
        query = dict(parse_qsl(urlsplit(handler.path).query))
        start = int(query.get("marker") or query.get("offset") or 0)
        page: dict[str, Any] = {key: self.rows[key][start : start + self.page_size]}
        if key in {"servers", "server_groups", "volumes", "backups"} and not {"all_tenants", "all_projects"} & {*query}:
            page[key] = []
        elif len(page[key]) == self.page_size and key != "server_groups":
            page[f"{key}_links"] = [{"rel": "next", "href": f"{self.url}/?marker={start + self.page_size}"}]
        fault = self.faults[key](start) if key in self.faults else None
        (fault or answer(200, page))(handler)


@contextmanager
def serve_sites(folder: Path, page_size: int = 2) -> Iterator[tuple[SimulatedSite, SimulatedSite]]:
    """Serve the clouds.yaml entries `east` and `remote`."""
    sites = SimulatedSite("east", page_size), SimulatedSite("remote", page_size)
    account = {"username": "a", "password": "b", "project_name": "c"}
    clouds = {
        one.name: {"region_name": "east", "auth": account | {"auth_url": f"{one.url}/identity/v3"}} for one in sites
    }
    (folder / "clouds.yaml").write_text(json.dumps({"clouds": clouds}))
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("OS_CLIENT_CONFIG_FILE", str(folder / "clouds.yaml"))
            patch.setenv("GOVCLOUD_HOME", str(folder / "home"))
            yield sites
    finally:
        for site in sites:
            site.close()
