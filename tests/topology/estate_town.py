"""A cloud that has only existing servers, as `govcloud discover` drafts it, which tests modify."""

import json
from pathlib import Path
from typing import Any
from uuid import UUID

from tests.topology.changes import apply_changes

REGISTRY, ARCHIVE = "departments.health.applications.registry", "departments.health.applications.archive"
CLINIC = "departments.schools.applications.clinic"
_SITE = {
    "capacity": {"vcpus": 6400, "ram_gb": 25600, "disk_tb": 800},
    "movers": {"network": "transfer", "image": "debian", "flavor": "small"},
}
QUOTA = {"vcpus": 16, "ram_gb": 32, "disk_gb": 500}


def make_server_id(number: int) -> str:
    return str(UUID(int=number))


ESTATE_TOWN: dict[str, Any] = {
    "cloud": "oldtown",
    "sites": {
        "east": {
            "role": "active",
            "city": "home",
            "openstack": "east",
            "ceph": {"config": "/etc/ceph/e.conf"},
            **_SITE,
        },
        "west": {"role": "dr", "city": "far", "openstack": "west", **_SITE},
    },
    "links": [
        {"between": ["east", "west"], "kind": "leased", "latency_ms": 5, "bandwidth_mbps": 1000, "carrier": name}
        for name in ("telecom", "unicom")
    ],
    "zones": {"extranet": {"cidr": "10.64.0.0/12"}, "edge": {"cidr": "172.20.0.0/16", "kind": "edge"}},
    "tiers": {"standard": {"rto": "4h", "rpo": "15m", "gbt20988": 4}},
    "departments": {
        "health": {
            "quota": QUOTA,
            "existing": {"east": "a" * 32},
            "applications": {
                "registry": {
                    "tier": "standard",
                    "servers": [make_server_id(1), make_server_id(2)],
                    "port": 1521,
                    "protect": {"to": "west"},
                },
                "archive": {"tier": "standard", "servers": [make_server_id(3)]},
            },
        }
    },
}
DECLARED_SERVERS: dict[str, Any] = {
    "images": {"debian-12": {}},
    "sites.east.images": {"debian-12": "debian"},
    "sites.west.images": {"debian-12": "debian"},
    "templates": {"small": {"flavor": {"vcpus": 2, "ram_gb": 4, "disk_gb": 10}, "zone": "extranet"}},
    "departments.schools": {
        "quota": QUOTA,
        "applications": {"clinic": {"template": "small", "tier": "standard", "protect": {"to": "west"}}},
    },
}
"""The changes that add a department whose servers govcloud builds and copies."""


def write_estate_town(folder: Path, *changes: dict[str, Any]) -> Path:
    """Write the topology with each set of changes applied in turn. None deletes a value."""
    data = json.loads(json.dumps(ESTATE_TOWN))
    for one in changes:
        apply_changes(data, json.loads(json.dumps(one)))
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / "oldtown.yaml"
    path.write_text(json.dumps(data, indent=1), encoding="utf-8")
    return path
