"""Tests of the rules that compare a topology with its estate file, and of the addresses that it reserves."""

import copy
import json
from datetime import date
from pathlib import Path
from typing import Any

import pytest

import cli
from commands.registration import run_cli
from tests.topology.changes import apply_changes
from tests.topology.estate_town import ARCHIVE, ESTATE_TOWN, REGISTRY, make_server_id
from topology.addressing.ledger import ledger_path, load_address_plan, write_ledger
from topology.derived.estate import estate_path
from topology.load import load_cloud
from topology.review.estate import ESTATE_RULE_IDS
from topology.validate import validate

NOW, PROJECT = "2027-01-05T00:00:00Z", "a" * 32
DB, WEB, OLD, STRAY = (f"east.servers.{make_server_id(number)}" for number in (1, 2, 3, 4))
SERVER = {"name": "s", "project": PROJECT, "status": "ACTIVE", "flavor": "small"}
ESTATE = {
    "east": {
        "read_at": NOW,
        "flavors": {"small": {"vcpus": 2, "ram_mb": 4096, "disk_gb": 20}},
        "servers": {make_server_id(n): SERVER | {"host": f"h{n}", "volumes": [f"v{n}"]} for n in (1, 2, 3)},
        "volumes": {f"v{n}": {"name": "", "project": PROJECT, "size_gb": 40} for n in (1, 2, 3, 4)},
        "backups": {"v3": NOW},
    },
    "west": {"read_at": NOW},
}
POWER = {"sites.east.power": ["grid-east"], "sites.west.power": ["grid-west"]}
NO_CEPH = {"sites.east.ceph": None}
Changes = dict[str, Any]


def write_town(folder: Path, changes: Changes, found: Changes) -> Path:
    town, estate, path = copy.deepcopy(ESTATE_TOWN), copy.deepcopy(ESTATE), folder / "town.yaml"
    apply_changes(town, POWER | changes)
    apply_changes(estate, found)
    path.write_text(json.dumps(town))
    estate_path(path).write_text(json.dumps({"format": 1, "sites": estate}))
    return path


def make_subnet(cidr: object) -> dict[str, str]:
    return {"project": PROJECT, "network": "n", "cidr": str(cidr)}


CASES: list[tuple[str, Changes, Changes]] = [
    ("", {}, {}),
    ("T951", {"sites.east.city": "unknown"}, {}),
    ("T951", {"sites.east.power": []}, {}),
    ("T951", {"sites.west.role": "active"}, {}),
    ("T951", {"tiers.unknown": ESTATE_TOWN["tiers"]["standard"], f"{ARCHIVE}.tier": "unknown"}, {}),
    ("T952", {}, {f"{DB}.flavor": "deleted"}),
    ("T952", {}, {DB: None, "east.backups": {}, "east.unknown": {"servers": "403", "backups": "403"}}),
    ("T953", {}, {DB: None}),
    ("T953", {}, {f"{DB}.project": "b" * 32}),
    ("T954", {}, {STRAY: SERVER}),
    ("", {}, {STRAY: SERVER, f"{DB}.replaced_by": make_server_id(4)}),
    ("T954", {}, {STRAY: SERVER | {"project": "b" * 32}, f"{DB}.replaced_by": make_server_id(4)}),
    ("T955", {}, {f"{DB}.local_root": True, f"{DB}.volumes": []}),
    ("T956", {}, {"east.volumes.v1.encrypted": True}),
    ("T956", {}, {"east.volumes.v3.shared": True}),
    ("T956", {}, {"east.flavors.small.ephemeral_gb": 1}),
    ("T957", {}, {f"{DB}.volumes": ["v1", "v4"]}),
    ("", {f"{REGISTRY}.protect.consistency": "pause"}, {f"{DB}.volumes": ["v1", "v4"]}),
    ("T958", {}, {f"{OLD}.volumes": ["v3", "v4"]}),
    ("T958", {}, {"east.backups.v3": "2027-01-02T23:00:00Z"}),
    ("", {}, {"east.backups.v3": "2027-01-03T01:00:00Z"}),
    ("T959", {}, {f"{WEB}.host": "h1"}),
    ("T960", {}, {"east.subnets.s": make_subnet("10.0.0.0/8")}),
    ("", {}, {"east.subnets.s": make_subnet("10.64.0.0/13")}),
    ("T961", {"sites.west.capacity": {"vcpus": 5, "ram_gb": 12, "disk_tb": 1}}, {}),
    ("", {"sites.west.capacity": {"vcpus": 6, "ram_gb": 12, "disk_tb": 1}}, {}),
    ("T961", {"sites.west.capacity": {"vcpus": 6, "ram_gb": 12, "disk_tb": 1}}, {"east.volumes.v1.size_gb": 433}),
    ("T955 T962", {}, {f"{DB}.local_root": True, f"{DB}.volumes": [], "east.flavors.small.disk_gb": 30}),
    ("T962", NO_CEPH, {"east.volumes.v1.size_gb": 44}),
    ("", NO_CEPH, {"east.volumes.v1.size_gb": 43}),
    ("", {}, {"east.volumes.v1.size_gb": 4000}),
]


@pytest.mark.parametrize(("rule", "changes", "found"), CASES)
def test_rule_reports_its_own_case_and_no_other(rule: str, changes: Changes, found: Changes, tmp_path: Path) -> None:
    checked = validate([write_town(tmp_path, changes, found)])

    assert {one.id for one in checked.findings} & ESTATE_RULE_IDS == {*rule.split()}
    assert checked.protection  # the review ran


def test_every_estate_rule_has_a_case() -> None:
    assert {one for rule, _, _ in CASES for one in rule.split()} == ESTATE_RULE_IDS


def test_servers_without_an_estate_file_are_reported_as_unchecked(tmp_path: Path) -> None:
    path = write_town(tmp_path, {}, {})
    checked = validate([path])
    estate_path(path).unlink()

    assert len(validate([path]).unseen) == len(checked.unseen) + 1


def test_assess_shows_a_finding_unless_it_is_accepted(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    until = f"{date.today().year + 1}-01-01"  # noqa: DTZ011 - as the command does
    accepted = {"accepted": [{"finding": "T959", "at": REGISTRY, "reason": {"en": "Licence."}, "until": until}]}
    outputs = []
    for changes in ({}, accepted):
        run_cli(cli.app, ["assess", str(write_town(tmp_path, changes, {f"{WEB}.host": "h1"}))])
        outputs.append(capsys.readouterr().out)

    assert ["T959" in output for output in outputs] == [True, False]


def test_new_addresses_avoid_existing_subnets(tmp_path: Path) -> None:
    """A site moves to a free block. If no block is free, the department still gets a free subnet."""

    def plan(*ranges: object) -> Any:
        path = write_town(tmp_path, {}, {"east.subnets": {str(one): make_subnet(one) for one in ranges}})
        return load_address_plan(load_cloud(path), path)

    usual = plan()
    taken = usual.subnet("extranet", "east", "health")
    crowded = plan(*(f"10.{block + part}.{taken[0].packed[2]}.0/24" for block in range(64, 80, 2) for part in (0, 1)))

    assert not plan(taken).site_block("extranet", "east").overlaps(taken)
    assert crowded.ledger.sites == usual.ledger.sites
    assert not crowded.subnet("extranet", "east", "health").overlaps(taken)


def test_recorded_addresses_need_no_readable_estate_file(tmp_path: Path) -> None:
    path = write_town(tmp_path, {}, {})
    recorded = load_address_plan(load_cloud(path), path).ledger
    write_ledger(ledger_path(path), recorded)
    estate_path(path).write_text("<<<<<<< HEAD")

    assert load_address_plan(load_cloud(path), path).ledger == recorded
