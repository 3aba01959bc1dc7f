"""A small topology without findings that uses most keys, on which the security and operations review is tested."""

import copy
import json
from pathlib import Path
from typing import Any

import yaml

from tests.topology.changes import apply_changes
from topology.diagnostics.findings import Finding
from topology.validate import validate

PREFECTURE = """\
cloud: prefecture
time_zone: Asia/Shanghai
sites:
  east:
    {role: active, city: linjiang, openstack: east, power: [grid-east], location: {latitude: 28.0, longitude: 115.0},
     capacity: &capacity {vcpus: 200, ram_gb: 800, disk_tb: 20},
     power_off: {command: [/opt/ops/power, "off"], query: [/opt/ops/power, is-off]}}
  west:
    {role: active, city: linjiang, openstack: west, power: [grid-west], location: {latitude: 28.2, longitude: 115.0},
     capacity: *capacity}
  far:
    {role: dr, city: nanshan, openstack: far, power: [grid-far], location: {latitude: 25.0, longitude: 115.0},
     capacity: *capacity}
links:
  - {between: [east, west], kind: dark-fibre, latency_ms: 1, bandwidth_mbps: 10000, carrier: telecom, duct: d1}
  - {between: [east, west], kind: leased, latency_ms: 1, bandwidth_mbps: 10000, carrier: mobile, duct: d2}
  - {between: [east, far], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: telecom, duct: d3}
  - {between: [west, far], kind: leased, latency_ms: 5, bandwidth_mbps: 1000, carrier: mobile, duct: d4}
internal_domains: [gov.cn, linjiang.cn]
zones:
  extranet: {cidr: 10.64.0.0/12}
  private: {cidr: 10.128.0.0/12, exposure: isolated}
  edge: {cidr: 172.20.0.0/16, kind: edge}
tiers:
  critical: {rto: 60s, rpo: 0s, gbt20988: 6, full_backup: daily}
  low: {rto: 4h, rpo: 24h, gbt20988: 2}
images:
  debian-12: {file: images/debian-12.raw}
templates:
  small: {flavor: &small {vcpus: 1, ram_gb: 1, disk_gb: 10}, zone: extranet, openings: [{port: 443, source: extranet}]}
  web: {flavor: *small, zone: extranet, floating: true, openings: [{port: 443, source: any}]}
services:
  records:
    {kind: postgresql, tier: critical, department: cloud, placement: &all {east: 1, west: 1, far: 1}, sync: city,
     flavor: {vcpus: 2, ram_gb: 8, disk_gb: 40}}
  quorum: {kind: etcd, department: cloud, placement: *all}
  files: {kind: object-store, department: cloud, placement: *all, volume_gb: 2000}
  entrance: {kind: dns, department: cloud, placement: *all}
  packages: {kind: repository, department: cloud, placement: *all}
  watch: {kind: monitoring, department: cloud, placement: *all, webhook: "http://10.250.0.20:8060/alerts"}
departments:
  cloud: {quota: {vcpus: 32, ram_gb: 64, disk_gb: 4000}}
  health:
    quota: {vcpus: 8, ram_gb: 16, disk_gb: 100}
    applications:
      portal: {template: web, tier: low, data: none}
      notes:
        template: small
        tier: low
        dr_count: 1
        port: 8000
        needs: {db: {database: records}, token: {secret: generated}}
        program: {units: [notes.service]}
        probe:
          ready: /health
          write: [{post: /notes, body: "{mark}", keep: {id: id}}]
          read: [{get: "/notes/{id}", contains: "{mark}"}]
duties: {supervise: {office: {}}, operate: {provider: {}}, use: {bureaus: {}}}
drills:
  loss: {scenario: site-network-loss, site: east, schedule: "Sat *-*-1..7 02:00"}
"""
NOTES = "departments.health.applications.notes"
_DATA: dict[str, Any] = json.loads(json.dumps(yaml.safe_load(PREFECTURE)))


def write_prefecture(folder: Path, changes: dict[str, Any]) -> Path:
    """Write the topology with values set at dotted paths; `app.` stands for the application `notes`."""
    data = copy.deepcopy(_DATA)
    full_paths = {NOTES + path[3:] if path.startswith("app.") else path: value for path, value in changes.items()}
    apply_changes(data, copy.deepcopy(full_paths))
    path = folder / "prefecture.yaml"
    path.write_text(json.dumps(data, ensure_ascii=False, indent=1), encoding="utf-8")
    return path


def review_prefecture(folder: Path, changes: dict[str, Any]) -> list[Finding]:
    """Return the findings of the changed topology, without the note on unchecked job schedules."""
    return [one for one in validate([write_prefecture(folder, changes)]).findings if one.id != "T129"]
