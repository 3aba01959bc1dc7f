"""A valid topology with a managed and a self-managed application, which tests modify."""

import copy
import json
from pathlib import Path
from typing import Any

import yaml

from topology.diagnostics.findings import Finding
from topology.load import read

PLATFORM = """\
cloud: smalltown
sites:
  east: {role: active, city: home, openstack: east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
  west: {role: active, city: home, openstack: west, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
  far: {role: dr, city: far, openstack: far, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 8}}
links:
  - {between: [east, west], kind: leased, latency_ms: 1, bandwidth_mbps: 1000, carrier: a, duct: d1}
  - {between: [east, far], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: b, duct: d2}
  - {between: [west, far], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: c, duct: d3}
zones:
  extranet: {cidr: 10.64.0.0/12}
  edge: {cidr: 172.20.0.0/16, kind: edge}
tiers:
  standard: {rto: 4h, rpo: 15m, gbt20988: 4}
images:
  debian-12: {file: images/debian-12.raw}
templates:
  small: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: extranet, openings: [{port: 443, source: extranet}]}
services:
  records: {kind: postgresql, tier: standard, department: cloud, placement: &all {east: 1, west: 1, far: 1}}
  quorum: {kind: etcd, department: cloud, placement: *all}
  files: {kind: object-store, tier: standard, department: cloud, placement: *all}
  entrance: {kind: dns, department: cloud, placement: *all}
departments:
  cloud: {quota: {vcpus: 16, ram_gb: 16, disk_gb: 100}}
  health:
    quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}
"""
APPLICATIONS = """\
    applications:
      notes:
        template: small
        tier: standard
        port: 8000
        needs:
          db: {database: records}
          uploads: {folder: /srv/uploads, store: files}
          token: {secret: generated}
        program: {units: [notes.service]}
        probe:
          ready: /health
          write: [{post: /notes, body: "{mark}", keep: {id: id}}]
          read: [{get: "/notes/{id}", contains: "{mark}"}]
      portal:
        template: small
        tier: standard
        port: 443
        needs: {db: {database: records}}
        probe: {ready: /health}
"""
TOWN = PLATFORM + APPLICATIONS
_DATA: dict[str, Any] = json.loads(json.dumps(yaml.safe_load(TOWN)))
_PREFIX = "departments.health.applications."


def build_town(changes: dict[str, Any] | None = None) -> dict[str, Any]:
    """Return the data with values replaced; None deletes one. Paths that start with `/` are absolute.

    The other paths are relative to the applications of the department `health`.
    """
    data = copy.deepcopy(_DATA)
    for path, value in (changes or {}).items():
        *parents, last = (path[1:] if path.startswith("/") else _PREFIX + path).split(".")
        node: Any = data
        for part in parents:
            node = node[int(part)] if isinstance(node, list) else node.setdefault(part, {})
        if value is None:
            del node[last]
        else:
            node[int(last) if isinstance(node, list) else last] = copy.deepcopy(value)
    return data


def write_town(folder: Path, changes: dict[str, Any] | None = None) -> Path:
    path = folder / "town.yaml"
    path.write_text(json.dumps(build_town(changes), indent=1), encoding="utf-8")
    return path


def write_files(folder: Path, files: dict[str, str | bytes]) -> None:
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)


def read_findings(folder: Path, changes: dict[str, Any]) -> tuple[Finding, ...]:
    return read(write_town(folder, changes), with_programs=True).findings


def summarize(findings: tuple[Finding, ...]) -> list[str]:
    """Return `ID PATH` for each finding, with paths written as `build_town` takes them."""
    paths = (one.path.removeprefix(_PREFIX) if one.path.startswith(_PREFIX) else f"/{one.path}" for one in findings)
    return sorted(f"{one.id} {path}" for one, path in zip(findings, paths, strict=True))
