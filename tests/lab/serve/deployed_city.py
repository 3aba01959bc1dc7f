"""A cloud with services deployed in a lab, with the command, hosts and credentials that tests need."""

import json
import os
import shutil
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import openstack
import pytest
import yaml

import topology
from dr_drills.drills import scenarios
from govcloud.home import get_state_directory
from govcloud.polling import poll
from health.probes.credentials import ProbeCredentials
from health.probes.etcd_hashes import read_member_hashes
from health.probes.http_client import ProbeClient
from inventories.fleet import Fleet
from inventories.operator_credentials import issue_operator_credentials
from lab.check import check_basics, check_prerequisites
from lab.down import tear_down_lab
from lab.layout import DEFAULT_CACHE, RUN_DIR, LabLayout
from tests.inventories.recorded import open_inventory
from tests.lab.command import Govcloud
from topology.load import load_cloud
from topology.model import Cloud

CITY = Path(__file__).parent / "city.yaml"
SMALL_CITY = Path(__file__).parent / "small_city.yaml"
"""The smaller one, for rehearsals."""
THIRD_PARTY_APPLICATION = "network-office-zones"
"""The managed application that the fixture `small_city` adds to SMALL_CITY."""
THIRD_PARTY_FOLDER = "/srv/zones/exports"
SCENARIOS = Path(scenarios.__file__).parent
DEPLOY_SECONDS = 1800.0
"""Only detects a hang. The 30 hosts of ten applications need more than half of it on a slow machine."""
HEALTH_TIMEOUT_S = 240.0


@dataclass(frozen=True)
class DeployedCity:
    """A deployed test cloud. `folder` holds its copy of the `source` topology, its lab, state and clouds.yaml."""

    folder: Path
    source: Path = CITY

    @property
    def path(self) -> Path:
        return self.folder / "city.yaml"

    @property
    def home(self) -> Path:
        return self.folder / "home"

    @cached_property
    def cloud(self) -> Cloud:
        return load_cloud(self.path)

    @property
    def layout(self) -> LabLayout:
        return LabLayout(
            cloud=self.cloud.name,
            root=self.folder / "lab" / self.cloud.name,
            cache=Path(os.environ.get("GOVCLOUD_CACHE") or DEFAULT_CACHE),
            run=RUN_DIR / self.cloud.name,
            clouds_yaml=self.folder / "clouds.yaml",
        )

    @cached_property
    def govcloud(self) -> Govcloud:
        places = {"GOVCLOUD_LAB_ROOT": str(self.folder / "lab"), "LOGNAME": "wang.fang"}
        return Govcloud(self.home, self.folder / "clouds.yaml", **places)

    def copy_topology(self) -> None:
        """Copy the topology and its image recipe where they can be changed."""
        self.folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(self.source, self.path)
        shutil.copytree(Path(topology.__path__[0]) / "images", self.folder / "images", dirs_exist_ok=True)

    @contextmanager
    def edit(self) -> Iterator[dict[str, Any]]:
        """Yield the topology as plain data, and write it back afterwards."""
        data = yaml.safe_load(self.path.read_text(encoding="utf-8"))
        yield data
        self.path.write_text(
            yaml.safe_dump(json.loads(json.dumps(data)), sort_keys=False, allow_unicode=True), encoding="utf-8"
        )

    def write_short_scenario(self, name: str) -> Path:
        """Write a copy of a built-in scenario with a shorter hold time, and return its path."""
        path = self.folder / f"{name}.yaml"
        path.write_text((SCENARIOS / path.name).read_text().replace("hold: 10s", "hold: 3s"))
        return path

    def wait_until_healthy(self, timeout_s: float = HEALTH_TIMEOUT_S) -> None:
        for _ in poll(timeout_s, 5.0):
            if not (status := self.govcloud.run("status", self.path, expect=None)).code:
                return
        raise AssertionError(status.text)

    def assert_etcd_members_agree(self) -> None:
        for members in self.fleet.etcd_clusters().values():
            hashes = read_member_hashes(self.web, {one.name: one.address for one in members})
            assert len(members) == 1 or list(hashes.values()) == [str(hashes[members[0].name])] * len(members), hashes

    @cached_property
    def fleet(self) -> Fleet:
        environ = {**os.environ, **self.govcloud.environ}
        return Fleet.from_variables(open_inventory(self.path, environ, lambda _: None).inventory.variables)

    @cached_property
    def credentials(self) -> ProbeCredentials:
        found = issue_operator_credentials(
            get_state_directory(self.cloud.name, self.govcloud.environ), self.govcloud.environ, lambda _: None
        )
        assert found is not None
        return ProbeCredentials.from_operator_keys(found)

    @cached_property
    def web(self) -> ProbeClient:
        return ProbeClient(self.credentials, 3.0)

    def connect(self, site: str) -> openstack.connection.Connection:
        """Return a connection to a site as its administrator."""
        config = openstack.config.OpenStackConfig(config_files=[str(self.folder / "clouds.yaml")])
        return openstack.connection.Connection(config=config.get_one(cloud=self.cloud.sites[site].openstack))


def require_lab(cloud: Cloud, layout: LabLayout) -> None:
    """Skip the test if this machine lacks something that the cloud's lab needs."""
    rows = check_basics(cloud, layout)
    if all(row.ok for row in rows):
        rows = check_prerequisites(cloud, layout)
    if lacking := "; ".join(row.what.en for row in rows if not row.ok and not row.fixed_by_up):
        pytest.skip(f"this machine cannot raise a lab: {lacking}")


@contextmanager
def deployed(
    made: DeployedCity, edit: Callable[[DeployedCity], None] = lambda _: None, lab_options: Sequence[str] = ()
) -> Iterator[DeployedCity]:
    """Raise a lab, deploy the city after `edit` has changed its topology, and take the lab down afterwards."""
    made.copy_topology()
    edit(made)
    tear_down_lab(made.cloud.name, made.layout)  # an earlier session may have been killed
    require_lab(made.cloud, made.layout)
    try:
        made.govcloud.run("lab", "up", made.path, *lab_options)
        made.govcloud.run("bundle", made.path)
        began = time.monotonic()
        ended = made.govcloud.start("deploy", made.path, "--yes", "--json").wait(DEPLOY_SECONDS)
        assert ended.code == 0, ended.text
        if made.cloud.services:
            assert {row["verdict"] for row in ended.document["verify"]["rows"]} == {"pass"}
        print(f"deployed and proven in {time.monotonic() - began:.0f} s, {ended.cpu:.0f} s of CPU")
        yield made
    finally:
        tear_down_lab(made.cloud.name, made.layout)
