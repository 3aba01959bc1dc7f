"""Tests of how existing and copied servers are reviewed, assessed and seen by the other users of applications."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from commands.assess.tables import assess_tables
from govcloud.text import NOTHING
from inventories.derive import derive_inventory
from inventories.hosts import build_host_registry
from stacks.shards import plan_shards
from tests.topology.changes import load_cases, write_quanzhou
from tests.topology.estate_town import (
    ARCHIVE,
    CLINIC,
    DECLARED_SERVERS,
    ESTATE_TOWN,
    REGISTRY,
    make_server_id,
    write_estate_town,
)
from topology.addressing.ledger import load_address_plan
from topology.assess.assessment import assess_cloud
from topology.assess.summary import summarize_assessment
from topology.derived.production_faults import list_uncut_applications
from topology.derived.protection import ProtectionState, list_protection
from topology.formats.assessment_report import AssessmentReport
from topology.load import load_cloud
from topology.review.context import ReviewContext
from topology.review.whole_servers import WHOLE_SERVER_REVIEWS
from topology.validate import validate

ROUTED = {
    "services.names": {"kind": "dns", "department": "schools", "placement": {"east": 1, "west": 1}},
    f"{CLINIC}.port": 8080,
    f"{CLINIC}.probe": {"ready": "/"},
}
SECOND_ACTIVE_SITE = {
    "sites.north": ESTATE_TOWN["sites"]["west"] | {"role": "active", "city": "home", "openstack": "north"},
    "sites.north.images": {"debian-12": "debian"},
    "links": [
        ESTATE_TOWN["links"][0] | {"between": pair.split()} for pair in ("east west", "north west", "east north")
    ],
}


def assess_loss(folder: Path, part: str, *changes: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """Return each affected application's outcome after the loss of a site or city, or of one `host` of its own."""
    document = AssessmentReport(assess_cloud(load_cloud(write_estate_town(folder, *changes)))).document()
    members = {one["name"]: one["members"] for one in document["subjects"]}
    rows = [row for row in document["failures"] if any(one.get("name", one["kind"]) == part for one in row["parts"])]
    return {name: one for row in rows for one in row["outcomes"] for name in members[one["subject"]]}


def summarize(outcome: dict[str, Any]) -> tuple[str, str, str]:
    return outcome["survival"], "all" if outcome["volume_lost"] else outcome["loss"], outcome["grade_if_verified"]


def test_cloud_with_only_existing_servers_has_no_findings(tmp_path: Path) -> None:
    """A department may even have an existing project at every site."""
    everywhere = {
        "departments.roads": {"quota": {"vcpus": 1, "ram_gb": 1, "disk_gb": 1}, "existing": {"east": "b", "west": "c"}}
    }

    assert validate([write_estate_town(tmp_path, everywhere)]).findings == []


@pytest.mark.parametrize("case", load_cases("whole-servers"), ids=lambda case: case["rule"])
def test_review_rule_triggers_only_beyond_its_limit(case: dict[str, Any], tmp_path: Path) -> None:
    def review(changes: dict[str, Any]) -> set[str]:
        context = ReviewContext(load_cloud(write_estate_town(tmp_path, DECLARED_SERVERS, ROUTED, changes)))
        return {one.rule.id for one in WHOLE_SERVER_REVIEWS for _ in one.run(context)}

    assert (review(case["fails"]), review(case["passes"])) == ({case["rule"]}, set())


def test_site_loss_fails_over_copied_servers_and_loses_the_others(tmp_path: Path) -> None:
    outcomes = assess_loss(tmp_path, "east")

    assert summarize(outcomes["health-registry"]) == ("person", "unsent", "person")
    assert (outcomes["health-registry"]["grade"], outcomes["health-registry"]["serves"]) == ("unknown", ["west"])
    assert summarize(outcomes["health-archive"]) == ("not", "all", "down")
    assert assess_loss(tmp_path, "west") == {}


def test_capacity_for_existing_servers_is_unknown(tmp_path: Path) -> None:
    def judge(*changes: dict[str, Any]) -> set[bool | None]:
        assessment = assess_cloud(load_cloud(write_estate_town(tmp_path, DECLARED_SERVERS, *changes)))
        return {one.fits for one in assessment.spare_capacity.values()}

    assert judge() == {None}
    assert judge({"sites.west.capacity.vcpus": 1}) == {False, None}
    assert judge({"departments.health": None}) == {True}


def test_one_existing_server_does_not_stand_in_for_another(tmp_path: Path) -> None:
    assert assess_loss(tmp_path, "host")["health-registry"]["survival"] == "person"
    assert assess_loss(tmp_path, "host", {f"{REGISTRY}.protect": None})["health-registry"]["survival"] == "not"


def test_copies_in_the_lost_city_are_lost_too(tmp_path: Path) -> None:
    assert summarize(assess_loss(tmp_path, "home", {"sites.west.city": "home"})["health-registry"]) == (
        "not",
        "all",
        "down",
    )


@pytest.mark.parametrize(("data", "survival"), [({}, "person"), ({f"{CLINIC}.data": "none"}, "itself")])
def test_second_active_site_does_not_replace_lost_disks(tmp_path: Path, data: dict[str, Any], survival: str) -> None:
    assert (
        assess_loss(tmp_path, "east", DECLARED_SERVERS, SECOND_ACTIVE_SITE, data)["schools-clinic"]["survival"]
        == survival
    )


def test_copied_servers_depend_on_what_they_need(tmp_path: Path) -> None:
    """They start after it, cannot start without it, and cannot have a shorter RPO."""
    needs = {f"{REGISTRY}.needs": {"old": {"application": "health-archive"}}}
    copied = {f"{ARCHIVE}.protect": {"to": "west"}}
    hourly = {"tiers.hourly": {"rto": "4h", "rpo": "1h", "gbt20988": 4}, f"{ARCHIVE}.tier": "hourly"}

    both = assess_loss(tmp_path, "east", needs, copied)

    assert both["health-registry"]["seconds"] == 2 * both["health-archive"]["seconds"] > 0
    assert both["health-registry"]["grade_if_verified"] == "person"
    assert assess_loss(tmp_path, "east", needs)["health-registry"]["grade"] == "down"
    assert assess_loss(tmp_path, "east", needs, copied, hourly)["health-registry"]["grade"] == "broken"


def test_only_a_test_boot_makes_copied_servers_protected(tmp_path: Path) -> None:
    """Neither a probe nor `data: none` protects existing servers, and a test does nothing for one without copies."""
    stateless = {
        f"{path}.{key}": value
        for path in (REGISTRY, ARCHIVE)
        for key, value in (("data", "none"), ("port", 80), ("probe", {"ready": "/"}))
    }
    cloud = load_cloud(write_estate_town(tmp_path, stateless))

    assert [one.state for one in list_protection(cloud)] == ["unverified", "unprotected"]
    observed = dict.fromkeys(("health-registry", "health-archive"), (ProtectionState.PROTECTED, NOTHING, NOTHING))
    assert [one.state for one in list_protection(cloud, observed)] == ["protected", "unprotected"]


def test_existing_servers_change_no_other_stack_or_host(tmp_path: Path) -> None:
    """They get no DNS record, probe target or ingress rule, and a drill names them as servers that it cannot cut off."""
    department = {"quota": {"vcpus": 1, "ram_gb": 1, "disk_gb": 1}}
    legacy = {"tier": "standard", "servers": [make_server_id(1)], "port": 80, "probe": {"ready": "/"}}

    def derive(name: str, extra: dict[str, Any]) -> tuple[Any, dict[str, str], Any]:
        cloud = load_cloud(path := write_quanzhou(tmp_path / name, {"departments.old": department | extra}))
        addresses = load_address_plan(cloud, path)
        digests = {one.stack: one.digest for one in plan_shards(cloud, addresses, dict.fromkeys(cloud.images, ""))}
        return cloud, digests, derive_inventory(build_host_registry(cloud, addresses), None).variables

    _, before, variables = derive("before", {})
    cloud, after, same = derive("after", {"existing": {"anxi": "a1"}, "applications": {"legacy": legacy}})

    assert same == variables
    assert dict(before.items() ^ after.items()).keys() == {"quanzhou.anxi.old"}
    assert ["old-legacy" in list_uncut_applications(cloud, site) for site in ("anxi", "donghai")] == [True, False]


def write_large_estate(folder: Path, departments: int) -> Path:
    """Write 15 applications of 2 servers for each department. Most are copied, and every fifth needs its neighbour."""
    owners = {}
    for index in range(departments):
        applications: dict[str, Any] = {}
        for number in range(15):
            servers = [make_server_id(index * 100 + number * 2 + offset) for offset in (0, 1)]
            entry = applications[f"a{number}"] = {"tier": "standard", "servers": servers, "port": 80}
            entry |= {"protect": {"to": "west"}} if number % 3 else {}
            entry |= {"needs": {"back": {"application": f"d{index}-a{number - 1}"}}} if number % 5 == 4 else {}
        quota = {"vcpus": 16, "ram_gb": 32, "disk_gb": 500}
        owners[f"d{index}"] = {"quota": quota, "existing": {"east": f"p{index}"}, "applications": applications}
    return write_estate_town(folder, {"departments": owners})


def validate_and_assess(path: Path) -> None:
    assert validate([path]).findings == []
    report = AssessmentReport(assess_cloud(load_cloud(path)))
    assert list(summarize_assessment(report.assessment))
    assert list(assess_tables(report))


def test_work_is_linear_in_existing_servers(tmp_path: Path) -> None:
    """Each further three departments take the same number of calls, which unlike a time is the same on any machine."""

    def count_calls(departments: int) -> int:
        path, calls = write_large_estate(tmp_path, departments), iter(range(10**9))
        sys.setprofile(lambda *_: next(calls))
        try:
            validate_and_assess(path)
        finally:
            sys.setprofile(None)
        return next(calls)

    validate_and_assess(write_large_estate(tmp_path, 1))  # fills the caches
    small, medium, large = map(count_calls, (1, 4, 7))

    assert large - medium < 1.02 * (medium - small)


@pytest.mark.bench
def test_ten_times_the_servers_take_at_most_twelve_times_as_long(tmp_path: Path) -> None:
    """The time is the CPU time of both commands, including their start-up."""

    def measure(departments: int) -> float:
        path, start = write_large_estate(tmp_path, departments), sum(os.times()[2:4])
        commands = ([sys.executable, "-m", "govcloud", name, path] for name in ("validate", "assess"))
        codes = [subprocess.run(argv, capture_output=True, timeout=300, check=False).returncode for argv in commands]
        assert codes == [0, 1]  # some servers have no copy
        return sum(os.times()[2:4]) - start

    _, small, large = map(measure, (1, 10, 100))

    print(f"validate and assess: {small:.2f} s for 300 servers, {large:.2f} s for 3,000")
    assert large <= 12 * small
