"""A small cloud with prices and owners, and readings of it."""

from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
import yaml

from operations.usage.readings import MeteredResource, UsageReading
from operations.usage.store import UsageStore, open_usage_store
from tests.topology.changes import apply_changes
from topology.model import Cloud

COUNTY = """\
cloud: county
time_zone: Asia/Shanghai
sites:
  east: {role: active, city: home, openstack: east, capacity: {vcpus: 64, ram_gb: 256, disk_tb: 1}}
zones:
  core: {cidr: 10.120.0.0/16}
  edge: {cidr: 10.121.0.0/20, kind: edge}
tiers:
  office: {rto: 24h, rpo: 24h, gbt20988: 1}
images:
  debian-12: {file: images/debian-12.yaml}
templates:
  large: {flavor: {vcpus: 4, ram_gb: 8, disk_gb: 10}, zone: core}  # 大型
billing:
  prices: [{since: "2020-01-01", vcpu_hour: 0.1, ram_gb_hour: 0.01, volume_gb_month: 0.4}]
owners:
  county: {budget: 36500}
  welfare: {owner: county, budget: 5000, baseline: 7300}
duties: {supervise: {office: {}}, operate: {provider: {}}}
departments:
  health:
    owner: welfare
    quota: &quota {vcpus: 32, ram_gb: 64, disk_gb: 100}
    applications: &usual {desk: {template: large, tier: office}}
  roads: {owner: county, quota: *quota, applications: *usual}
"""
RENAMED = COUNTY.replace("  health:\n", "  care:\n    renamed_from: health\n")


def edit_county(changes: dict[str, Any] | None = None, text: str = COUNTY) -> dict[str, Any]:
    data = yaml.safe_load(text)
    apply_changes(data, changes or {})
    return data


def build_county(changes: dict[str, Any] | None = None) -> Cloud:
    return Cloud.model_validate(edit_county(changes))


def write_county(folder: Path, changes: dict[str, Any] | None = None, text: str = COUNTY) -> Path:
    path = folder / "county.yaml"
    path.write_text(yaml.safe_dump(edit_county(changes, text)), encoding="utf-8")
    return path


def parse_time(text: str) -> int:
    return int(datetime.fromisoformat(f"{text}+08:00").timestamp())


APRIL, MAY = parse_time("2025-04-01 00:00"), parse_time("2025-05-01 00:00")


def build_server(vcpus: int = 4, department: str = "health", number: int = 1, **more: Any) -> MeteredResource:
    return MeteredResource(
        f"{department}-desk-{number}", department, "east", {"vcpu_hour": vcpus, "ram_gb_hour": 8192}, **more
    )


def record_servers(store: UsageStore, *times: int) -> None:
    """Record the county's two servers, unchanged, at each of the times."""
    for at in times:
        store.add_readings(
            at, {"east/servers": UsageReading(at, {"a": build_server(), "b": build_server(4, "roads")}, {})}
        )


@pytest.fixture
def store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[UsageStore]:
    """The county's empty usage file, where the commands look for it."""
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path))
    with open_usage_store(tmp_path / "usage" / "county.sqlite", for_recording=True) as opened:
        opened._database.execute("PRAGMA synchronous = OFF")
        yield opened
