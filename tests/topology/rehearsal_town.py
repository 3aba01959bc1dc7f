"""A small cloud of three sites that permits drills on production, for tests to modify."""

import json
from pathlib import Path
from typing import Any

import yaml

from tests.topology.changes import apply_changes
from topology.model import Cloud

APPLICATIONS = "departments.health.applications"
REHEARSAL_TOWN = """\
cloud: guardtown
time_zone: Asia/Shanghai
sites:
  a: {role: active, city: home, openstack: a, capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  b: {role: active, city: home, openstack: b, capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
  c: {role: dr, city: far, openstack: c, capacity: {vcpus: 32, ram_gb: 64, disk_tb: 1}}
links:
  - {between: [a, b], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: one}
  - {between: [a, b], kind: government-direct, latency_ms: 1, bandwidth_mbps: 1000, carrier: two}
  - {between: [a, c], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: one}
  - {between: [b, c], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: two}
zones:
  core: {cidr: 10.89.0.0/16}
  edge: {cidr: 172.29.16.0/20, kind: edge}
tiers:
  critical: {rto: 60s, rpo: 0s, gbt20988: 6}
images:
  debian-12: {file: images/debian-12.yaml}
templates:
  small: {flavor: {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: core, dr_count: 1}
services:
  records:
    kind: postgresql
    tier: critical
    department: health
    placement: {a: 1, b: 1, c: 1}
    sync: city
    drills: {allow: [test-failover, service, host, partition, site]}
  quorum: {kind: etcd, department: health, placement: {a: 1, b: 1, c: 1}}
  entrance: {kind: dns, department: health, placement: {a: 1, b: 1, c: 1}}
  packages: {kind: repository, department: health, placement: {a: 1}}
departments:
  health:
    quota: {vcpus: 64, ram_gb: 128, disk_gb: 512}
    applications:
      booking:
        template: small
        tier: critical
        port: 8080
        needs: {db: {database: records}}
        program: {units: [booking.service]}
        probe: {ready: /health}
        drills: {allow: [test-failover, service, host, partition, site], stop_if_down: 2m}
      portal:
        template: small
        tier: critical
        needs: {api: {application: health-booking}}
        drills: {allow: [test-failover, service, host, partition, site]}
      archive: {template: small, tier: critical}
rehearsals:
  windows: [{schedule: "Sat 01:00", window: 4h}]
  blackouts: [{start: "2027-02-06", until: "2027-02-13", reason: {en: Spring Festival}}]
drills:
  weekly: {scenario: site-network-loss, site: a, schedule: "Sat 02:00"}
"""
_DATA = json.dumps(yaml.safe_load(REHEARSAL_TOWN))


def _change(changes: dict[str, Any] | None) -> dict[str, Any]:
    data: dict[str, Any] = json.loads(_DATA)
    apply_changes(data, changes or {})
    return data


def build_rehearsal_town(changes: dict[str, Any] | None = None) -> Cloud:
    """Return the cloud with the values at the given dotted paths replaced; None deletes one."""
    return Cloud.model_validate(_change(changes))


def write_rehearsal_town(folder: Path, changes: dict[str, Any] | None = None) -> Path:
    path = folder / "town.yaml"
    path.write_text(json.dumps(_change(changes), indent=1), encoding="utf-8")
    return path
