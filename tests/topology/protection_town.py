"""A cloud of three sites with shared services, to which tests add the applications of one department."""

import copy
import json
from pathlib import Path
from typing import Any

from tests.topology.changes import apply_changes
from topology.load import load_cloud
from topology.model import Cloud

EVERY_SITE = {"a": 1, "b": 1, "r": 1}
TRANSACTION = {"ready": "/", "write": [{"post": "/{mark}"}], "read": [{"get": "/{mark}", "contains": "{mark}"}]}
DATABASE = {"db": {"database": "db"}}
PLAIN = {"template": "small", "tier": "fast", "title": {"en": "Permits", "zh": "许可"}}
"""An application that says nothing about its data."""
ON_VOLUME = {**PLAIN, "template": "stored"}
UNVERIFIED = {**PLAIN, "needs": DATABASE}
CLAIMED = {**ON_VOLUME, "data": "own-replication"}
STATELESS = {**PLAIN, "data": "none", "port": 443, "probe": {"ready": "/"}}
SELF_MANAGED = {**UNVERIFIED, "port": 443, "probe": TRANSACTION}
MANAGED = {**SELF_MANAGED, "port": 3000, "program": {"units": ["permits.service"]}}


def _build_site(name: str, role: str, city: str) -> dict[str, Any]:
    capacity = {"vcpus": 100, "ram_gb": 400, "disk_tb": 20}
    return {"role": role, "city": city, "openstack": name, "images": {"debian-12": "D12"}, "capacity": capacity}


def _build_link(one: str, other: str, carrier: str) -> dict[str, Any]:
    latency_ms = 5 if other == "r" else 1
    speed = {"latency_ms": latency_ms, "bandwidth_mbps": 10_000}
    return {"between": [one, other], "kind": "leased", **speed, "carrier": carrier, "duct": f"{one}{other}-{carrier}"}


_SERVICE = {"department": "platform", "placement": EVERY_SITE}
_TEMPLATE = {
    "flavor": {"vcpus": 2, "ram_gb": 4, "disk_gb": 20},
    "dr_count": 1,
    "zone": "extranet",
    "openings": [{"port": 443, "source": "extranet"}],
}
_QUOTA = {"vcpus": 64, "ram_gb": 256, "disk_gb": 4096}
_CLOUD = {
    "cloud": "town",
    "sites": {
        "a": _build_site("a", "active", "home"),
        "b": _build_site("b", "active", "home"),
        "r": _build_site("r", "dr", "far"),
    },
    "links": [
        _build_link("a", "b", "telecom"),
        _build_link("a", "b", "mobile"),
        _build_link("a", "r", "telecom"),
        _build_link("b", "r", "mobile"),
    ],
    "zones": {"extranet": {"cidr": "10.64.0.0/12"}},
    "tiers": {
        "fast": {"rto": "30m", "rpo": "5m", "gbt20988": 5, "full_backup": "daily"},
        "low": {"rto": "4h", "rpo": "1h", "gbt20988": 3},
    },
    "images": {"debian-12": {}},
    "templates": {"small": _TEMPLATE, "stored": {**_TEMPLATE, "volume_gb": 100}},
    "services": {
        "db": {**_SERVICE, "kind": "postgresql", "tier": "fast", "sync": "city", "volume_gb": 50},
        "quorum": {**_SERVICE, "kind": "etcd"},
        "names": {**_SERVICE, "kind": "dns"},
        "files": {**_SERVICE, "kind": "object-store", "volume_gb": 1000},
        "packages": {**_SERVICE, "kind": "repository"},
    },
    "departments": {"platform": {"quota": _QUOTA}, "land": {"quota": _QUOTA}},
    "drills": {"weekly": {"scenario": "site-network-loss", "site": "a"}},
}


def write_cloud(folder: Path, changes: dict[str, Any] | None = None, **applications: dict[str, Any]) -> Path:
    """Write the cloud with these applications in the department `land`, and with `changes` by dotted path."""
    data = json.loads(json.dumps(_CLOUD))  # a copy in which no two entries share a value
    data["departments"]["land"]["applications"] = copy.deepcopy(applications)
    apply_changes(data, changes or {})
    folder.mkdir(exist_ok=True)
    path = folder / "town.yaml"
    path.write_text(json.dumps(data, ensure_ascii=False, indent=1), encoding="utf-8")
    return path


def build_cloud(folder: Path, changes: dict[str, Any] | None = None, **applications: dict[str, Any]) -> Cloud:
    return load_cloud(write_cloud(folder, changes, **applications))


def add_needs(application: dict[str, Any], **needs: dict[str, Any]) -> dict[str, Any]:
    return {**application, "needs": {**application.get("needs", {}), **needs}}
