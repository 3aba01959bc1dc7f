"""Tests of `renamed_from`: what keeps the first name, and where people see the new one."""

import json
from datetime import UTC, date, datetime
from pathlib import Path
from typing import Any

import pytest

from inventories.credentials import refresh_secrets
from inventories.derive import derive_inventory
from operations.maintenance.migrate import find_source_database
from playbooks.controller.application_data import list_declared_data
from stacks.names import department_shard, parse_department, stack_name
from tests.inventories import application_clouds, clouds
from tests.stacks import small
from tests.topology.application_town import build_town
from tests.topology.renamed_town import build_renamed_town, rename_department, rename_entry, write_topology
from topology.assess.comparison import list_drills_to_repeat
from topology.derived.applications import find_application
from topology.load import load_cloud, read
from topology.model import Cloud
from topology.validate import validate

MEMOS = "departments.care.applications.memos"


def build_renamed_city(*, is_declared: bool) -> dict[str, Any]:
    """Return a cloud with every kind of service and need, after renaming both departments and both applications."""
    data = application_clouds.topology()
    applications = data["departments"]["roads"]["applications"]
    applications["portal"]["needs"]["tracker"]["application"] = "transport-tickets"
    rename_entry(applications, "tracker", "tickets", is_declared=is_declared)
    rename_entry(applications, "portal", "web", is_declared=is_declared)
    rename_department(data, "roads", "transport", is_declared=is_declared)
    rename_department(data, "data", "digital", is_declared=is_declared)
    return data


def derive_deployed_facts(data: dict[str, Any]) -> dict[str, Any]:
    cloud, addresses = small.planned(data)
    inventory = derive_inventory(clouds.hosts(data))
    return {
        "ledger": addresses.ledger,
        "stacks": {shard.stack: shard.digest for shard in small.shards(data)},
        "variables": inventory.variables,
        "groups": inventory.groups,
        "data": list(list_declared_data(cloud)),
    }


@pytest.mark.parametrize("is_declared", [True, False])
def test_only_a_declared_rename_keeps_all_that_is_deployed(*, is_declared: bool) -> None:
    """The hosts' variables hold the DNS names, etcd keys, databases and buckets."""
    before = derive_deployed_facts(application_clouds.topology())
    after = derive_deployed_facts(build_renamed_city(is_declared=is_declared))
    assert {part: before[part] == after[part] for part in before} == dict.fromkeys(before, is_declared)


@pytest.mark.parametrize("is_declared", [True, False])
def test_only_a_declared_rename_keeps_secrets_and_certificates(*, is_declared: bool) -> None:
    """Nothing is generated or issued again."""
    now = datetime.now(UTC)
    before = refresh_secrets(application_clouds.hosts(), None, now)
    after = refresh_secrets(clouds.hosts(build_renamed_city(is_declared=is_declared)), before, now)
    assert (after.passwords == before.passwords, after.hosts == before.hosts) == (is_declared, is_declared)


def test_renamed_cloud_is_dumped_as_it_was_written(tmp_path: Path) -> None:
    """Programs that save a loaded cloud get a valid topology with the current names."""
    needs = {"portal.needs.notes": {"application": "care-memos"}}
    cloud = load_cloud(write_topology(tmp_path, build_renamed_town(needs)))
    dumped = json.loads(cloud.model_dump_json(exclude_none=True))

    assert list(cloud.departments) == ["cloud", "health"]
    assert cloud.departments["health"].applications["portal"].needed_applications == ("health-notes",)
    assert list(dumped["departments"]["care"]["applications"]) == ["memos", "portal"]
    assert load_cloud(write_topology(tmp_path, dumped)) == cloud
    assert Cloud.model_validate(cloud).current_names.departments == {"cloud": "platform", "health": "care"}


def test_renaming_back_with_the_key_left_in_is_no_rename(tmp_path: Path) -> None:
    """`renamed_from` may repeat the entry's own name."""
    data = build_town({"/departments.health.renamed_from": "health", "notes.renamed_from": "notes"})
    assert not load_cloud(write_topology(tmp_path, data)).current_names


@pytest.mark.parametrize("name", ["care-memos", "health-notes"])
def test_application_is_found_by_either_name(name: str) -> None:
    """Without a title, people see the current name."""
    cloud = Cloud.model_validate(build_renamed_town())
    application = find_application(cloud, name)

    assert application
    assert (application.name, application.title.en) == ("health-notes", "care-memos")
    assert application.build_dns_name(cloud) == "notes.health.smalltown.internal"
    assert find_source_database(cloud, name) == ("records", "health_notes_db", f"{MEMOS}.needs.db")


def test_rename_does_not_require_new_drills() -> None:
    """The measured results still hold."""
    before, after = Cloud.model_validate(build_town()), Cloud.model_validate(build_renamed_town())
    assert list(list_drills_to_repeat(before, after, ["site-network-loss"])) == []


@pytest.mark.parametrize(
    ("changes", "path"),
    [
        ({"notes.domain": "a.smalltown.internal"}, f"{MEMOS}.domain"),
        ({"notes.program.files": "apps/missing"}, f"{MEMOS}.program.files"),
        ({"notes.tier": "gold"}, f"{MEMOS}.tier"),
        ({"notes.port": "many"}, f"{MEMOS}.port"),
    ],
    ids=["check", "program", "reference", "schema"],
)
def test_finding_points_at_the_renamed_entry(tmp_path: Path, changes: dict[str, Any], path: str) -> None:
    """Every layer of validation reports the written path, and a line within the entry."""
    file = write_topology(tmp_path, build_renamed_town(changes))
    lines = [line.strip() for line in file.read_text(encoding="utf-8").splitlines()]

    (finding, *_) = read(file, with_programs=True).findings

    assert finding.path == path
    assert lines.index('"memos": {') < finding.place.line <= lines.index('"portal": {')


def test_path_of_a_derived_service_leads_to_the_renamed_application(tmp_path: Path) -> None:
    """Checks know a managed application as a service of its permanent name."""
    places = read(write_topology(tmp_path, build_renamed_town())).places
    assert ".".join(places.resolve_path(("services", "health-notes", "tier"))) == f"{MEMOS}.tier"


@pytest.mark.parametrize("department", ["health", "care"])
def test_acceptance_matches_under_either_name(tmp_path: Path, department: str) -> None:
    """Entries from before the rename need no edit."""
    closed = {"/templates.small.openings": []}
    today, data = date(2027, 1, 1), build_renamed_town(closed)
    findings = validate([write_topology(tmp_path, data)], today=today).findings
    warning = next(one for one in findings if one.severity == "warning" and one.path.startswith(MEMOS))
    at = warning.path if department == "care" else warning.path.replace("care", "health").replace("memos", "notes")
    data["accepted"] = [{"finding": warning.id, "at": at, "reason": {"en": "known"}, "until": "2027-06-30"}]

    checked = validate([write_topology(tmp_path, data)], today=today)

    assert [one.finding.path for one in checked.accepted] == [warning.path]
    assert len(checked.findings) == len(findings) - 1


@pytest.mark.parametrize("department", ["roads", "foundation", "dept"])
def test_department_is_parsed_from_its_stack_name(department: str) -> None:
    """A department may have the name of the shared stack."""
    assert parse_department(stack_name("city", "east", department_shard(department))) == department
    assert parse_department(stack_name("city", "east", "foundation")) is None
