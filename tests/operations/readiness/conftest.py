"""Quanzhou with MySQL and monitoring added, on a machine from which it could be recovered."""

import json
import os
import shutil
import subprocess
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from dr_drills.drills.scheduled_runs import ScheduledRun, save_scheduled_run
from govcloud.files import write_atomically
from govcloud.home import get_state_directory
from health.kinds.monitoring import read_alerts, read_heartbeat
from health.probes.exporter import DivergedSpace, read_host
from health.probes.mysql import read_member
from health.probes.objects import ObjectServerReading, read_object_server
from health.probes.proxy import read_proxy
from inventories.derive import derive_inventory
from inventories.fleet import Fleet
from inventories.hosts import build_host_registry
from inventories.units import list_units
from operations.readiness.checks import CHECKS, run_check
from operations.readiness.evidence import HostEvidence, RecoveryEvidence
from operations.readiness.routine import record_renewal_run
from stacks.engine import secrets
from stacks.rollout.deployed_topology import lock_and_save_topology
from stacks.rollout.workspace import Workspace
from stacks.store import replicated
from tests.dr_drills import city
from tests.playbooks.host.mysql.test_group import build_online
from topology.addressing.ledger import load_address_plan
from topology.language.time_zones import drill_calendars
from topology.load import load_cloud

EVERYWHERE = "department: data-bureau, zone: extranet, placement: {donghai: 1, anxi: 1, changle: 1}"
ADDED = f"""
services:
  content: {{kind: mysql, {EVERYWHERE}, sync: city, flavor: {{vcpus: 2, ram_gb: 4, disk_gb: 10}}}}
  watch: {{kind: monitoring, {EVERYWHERE}, webhook: 'http://192.0.2.1/alerts'}}
"""
STORE_SERVER = ObjectServerReading("2.38", (), in_sync=True, free_bytes=1 << 30, alone=False)


def build_readings(fleet):
    readings, members = city.well(), [host.name for host in fleet.of_kind("mysql")]
    known = readings.of(read_host)
    hosts = {
        host.name: replace(
            known.get(host.name, known[f"quorum-{host.site}-1"]), running_units=frozenset(list_units(host))
        )
        for host in fleet.hosts
    }
    proxies = {"citizen-db-write": (city.PRIMARY,), "content-write": (members[0],)}
    for reader, responses in {
        read_host: {
            name: replace(one, watches=replace(one.watches, diverged_space=DivergedSpace(5, 5)))
            for name, one in hosts.items()
        },
        read_member: {
            name: build_online(
                name, is_serving=name == members[0], view=members, primary=members[0], backup={"until": time.time()}
            )
            for name in members
        },
        read_proxy: {name: type(one)(proxies) for name, one in readings.of(read_proxy).items()},
        read_object_server: {host.name: STORE_SERVER for host in fleet.of_kind("object-store")},
        read_alerts: {host.name: ({"alertname": "Heartbeat"},) for host in fleet.of_kind("monitoring")},
        read_heartbeat: {host.name: True for host in fleet.of_kind("monitoring")},
    }.items():
        readings = city.swapped(reader, responses, readings)
    return readings


@pytest.fixture(scope="package")
def template(tmp_path_factory):
    """Return the topology's folder, the cloud, its hosts, and three public keys."""
    folder = tmp_path_factory.mktemp("city")
    (path := folder / "city.yaml").write_text(city.QUANZHOU.read_text().replace("\nservices:\n", ADDED, 1))
    shutil.copy(city.QUANZHOU.with_suffix(".addresses.yaml"), folder / "city.addresses.yaml")
    cloud = load_cloud(path)
    registry = build_host_registry(cloud, load_address_plan(cloud, path))
    for name in "abc":
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / name], check=True, timeout=20)
    keys = [" ".join((folder / f"{name}.pub").read_text().split()[:2]) for name in "abc"]
    # Most of the example's applications are deliberately unprotected.
    departments = {name: one.model_copy(update={"applications": {}}) for name, one in cloud.departments.items()}
    drills = {"monthly-switchover": cloud.drills["monthly-switchover"]}
    cloud = cloud.model_copy(update={"departments": departments, "drills": drills})
    return folder, cloud, Fleet.from_variables(derive_inventory(registry).variables), keys


class ReadyCloud:
    """The evidence of a cloud that passes every check, with methods that break one thing each."""

    def __init__(self, root, template):
        folder, cloud, fleet, self.keys = template
        self.root, self.home = root, get_state_directory(cloud.name, os.environ)
        self.topology = shutil.copytree(folder, root / "city") / "city.yaml"
        self.approvers = self.topology.with_suffix(".approvers")
        workspace = Workspace(cloud, self.topology, "", {}, None, (), (), self.home)
        at_dr = [host.name for host in fleet.hosts if not host.active]
        hosts = HostEvidence(fleet, build_readings(fleet), dict.fromkeys(at_dr, ""), {city.REMOTE: "ACTIVE"})
        self.evidence = RecoveryEvidence(workspace, datetime.now(UTC), hosts)
        self.list_approvers("li.na@office {0}", "chen@office {1}")
        self.add_restore_test("citizen-db")
        self.add_restore_test("content", repository="content-donghai-1")
        self.write_drill_report()
        self.add_scheduled_run()
        record_renewal_run(self.home, print)
        write_atomically(self.home.folder / "secrets.json", "{}")
        self.deploy()

    def deploy(self):
        lock_and_save_topology(self.evidence.workspace, print)

    def list_approvers(self, *lines):
        write_atomically(self.approvers, "\n".join(lines).format(*self.keys))

    def format_past(self, days):
        return (self.evidence.now - timedelta(days=days)).isoformat()

    def add_restore_test(self, service, verdict="pass", days=1, repository="files-changle-1"):
        report = {"restore": "rehearsal", "service": service, "verdict": verdict, "ended": self.format_past(days)}
        path = self.home.folder / f"restores/{service}-rehearsal-{days}/report.json"
        write_atomically(path, json.dumps(report | {"copies": [{"repository": repository}]}))

    def write_drill_report(self, **changes):
        report = {"verdict": "pass", "level": "full", "ended": self.format_past(1), **changes}
        write_atomically(self.home.folder / "drills/one/report.json", json.dumps(report))

    def add_scheduled_run(self, outcome="passed"):
        ((drill, calendar),) = drill_calendars(self.evidence.workspace.cloud).items()
        run = ScheduledRun(drill=drill, calendar=calendar, controller="a", began=self.evidence.now, next_due=None)
        save_scheduled_run(self.home, run.model_copy(update={"outcome": outcome}))

    def wait(self, days):
        self.evidence = replace(self.evidence, now=self.evidence.now + timedelta(days=days))

    def change_cloud(self, section, name="", **changes):
        """Change an entry of a section of the topology, or without a name the section itself."""
        workspace = self.evidence.workspace
        old = getattr(workspace.cloud, section)
        new = {**old, name: old[name].model_copy(update=changes)} if name else changes["to"]
        cloud = workspace.cloud.model_copy(update={section: new})
        self.evidence = replace(self.evidence, workspace=replace(workspace, cloud=cloud))

    def change_hosts(self, **changes):
        self.evidence = replace(self.evidence, probed=replace(self.evidence.hosts, **changes))

    def answer(self, reader, host, response=None, **changes):
        readings = self.evidence.hosts.readings
        response = replace(readings.of(reader)[host], **changes) if response is None else response
        self.change_hosts(readings=city.swapped(reader, {host: response}, readings))

    def judge(self, name):
        return run_check(next(check for check in CHECKS if check.name == name), self.evidence)


@pytest.fixture
def ready(tmp_path, template, monkeypatch):
    for name in ("east", "west", "away"):
        (tmp_path / name).mkdir()
    monkeypatch.setenv("GOVCLOUD_STORE", " ".join(f"file://{tmp_path / name}" for name in ("east", "west", "away")))
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("PULUMI_CONFIG_PASSPHRASE", "of all")
    monkeypatch.setenv("LOGNAME", "zhao.min")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(secrets, "_ROUNDS", 1)
    monkeypatch.setattr(os, "fsync", lambda _: None)
    monkeypatch.setattr(replicated, "SLOW_REPLICA_GRACE_S", 60.0)
    return ReadyCloud(tmp_path, template)
