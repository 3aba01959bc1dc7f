"""Tests that topologies which the first release accepted and built are still accepted."""

from pathlib import Path
from typing import Any

import pytest

from tests.topology.changes import write_quanzhou
from tests.topology.town import write_town
from topology.load import load_cloud
from topology.validate import validate

MINIMAL_TOPOLOGY = """\
cloud: smalltown
sites:
  east: {role: active, city: here, openstack: small-east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 10}}
  west: {role: active, city: here, openstack: small-west, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 10}}
zones:
  extranet: {cidr: 10.64.0.0/16}
  edge: {cidr: 172.20.0.0/20, kind: edge}
departments:
  health: {quota: {vcpus: 8, ram_gb: 8, disk_gb: 100}}
"""


def failing_ids(path: Path) -> list[str]:
    checked = validate([path])
    return [finding.id for finding in checked.findings] if checked.failed else []


def test_service_outside_its_department_sites_fails_validation_but_loads(tmp_path: Path) -> None:
    """The first release built such a cloud without the server that had no project, but did not configure it."""
    path = write_town(tmp_path, ("sites: [east, west]", "sites: [east]"))

    assert failing_ids(path) == ["T535"]
    assert load_cloud(path).services["records"].placement == {"east": 1, "west": 1}


def test_cloud_with_only_required_keys_is_accepted(tmp_path: Path) -> None:
    """The topology has no links, tiers, images, templates or services."""
    path = tmp_path / "bare.yaml"
    path.write_text(MINIMAL_TOPOLOGY, encoding="utf-8")

    assert failing_ids(path) == []


@pytest.mark.parametrize(
    "changes",
    [
        pytest.param({"services.certificates.uses": ["citizen-db", "citizen-db", "files"]}, id="used twice"),
        pytest.param({"links.0.latency_ms": 0, "links.1.bandwidth_mbps": 1}, id="figures at their limits"),
        pytest.param({"drills.weekly-site-loss.schedule": "whenever", "images.debian-12.file": "none"}, id="later"),
        pytest.param(
            {
                "services.citizen-db.placement": {"anxi": 2},
                "services.citizen-db.sync": None,
                "tiers.critical.rpo": "1s",
            },
            id="one site",
        ),
        pytest.param({"departments.tax.sites": ["changle"], "rules": None, "duties": None}, id="left out"),
    ],
)
def test_questionable_topology_is_still_accepted(changes: dict[str, Any], tmp_path: Path) -> None:
    """A topology that may have worked with the first release gets at most a warning."""
    assert failing_ids(write_quanzhou(tmp_path, changes)) == []
