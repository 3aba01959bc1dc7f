"""Tests of the services that the model derives from managed applications."""

import json
from pathlib import Path

import jsonschema
import pytest
import yaml

from govcloud.text import NOTHING
from tests.topology.application_town import TOWN, build_town
from topology.diagnostics.rules import Problem, ValidationRule
from topology.language.schema import json_schema
from topology.load import read
from topology.model import Cloud

RULE = ValidationRule("T000", NOTHING)
NOTES = "departments.health.applications.notes"


def describe_managed(*needed: str) -> dict[str, object]:
    needs = {f"n{index}": {"application": f"health-{name}"} for index, name in enumerate(needed)}
    return {"template": "small", "tier": "standard", "port": 8000, "needs": needs, "program": {"units": ["a.service"]}}


@pytest.mark.parametrize("options", [{}, {"exclude_none": True}, {"exclude_unset": True}, {"exclude_defaults": True}])
def test_dumped_cloud_validates_as_the_same_cloud(options: dict[str, bool]) -> None:
    """The dump has only declared services, and satisfies the JSON Schema."""
    cloud = Cloud.model_validate(build_town())

    dumped = json.loads(cloud.model_dump_json(**options))

    assert "health-notes" in cloud.services
    assert "health-notes" not in dumped["services"]
    assert Cloud.model_validate(dumped) == cloud
    jsonschema.validate(dumped, json_schema())


def test_needed_application_comes_before_its_dependents() -> None:
    """The order also follows needs that pass through a self-managed application."""
    changes = {
        "notes.needs.p": {"application": "health-portal"},
        "portal.needs.s": {"application": "health-sso"},
        "last": describe_managed(),
        "sso": describe_managed(),
    }

    cloud = Cloud.model_validate(build_town(changes))

    assert list(cloud.services) == [*cloud.declared_services, "health-sso", "health-notes", "health-last"]


def test_long_chain_of_needs_is_ordered() -> None:
    """The chain is longer than the recursion limit, and ends in a cycle and an unknown name."""
    chain = {f"a{number}": describe_managed(f"a{number + 1}") for number in range(3300)}
    chain["a3300"] = describe_managed("a0", "unknown")

    cloud = Cloud.model_validate(build_town({"/departments.health.applications": chain}))

    assert list(cloud.of_kind("application")) == [f"health-a{number}" for number in range(3300, -1, -1)]


@pytest.mark.parametrize(
    ("given", "path", "text"),
    [
        (("health-notes",), NOTES, "notes:"),
        (("health-notes", "placement", "east"), NOTES, "notes:"),
        (("health-notes", "tier"), f"{NOTES}.tier", "standard"),
        (("health-notes", "uses", 0), f"{NOTES}.needs", "needs:"),
        (("health-notes", "openings", 0, "port"), "templates.small.openings.0.port", "443"),
        (("records", "tier"), "services.records.tier", "standard"),
    ],
)
def test_finding_of_derived_service_points_into_the_file(
    tmp_path: Path, given: tuple[str | int, ...], path: str, text: str
) -> None:
    """The finding has the path and the position of what the user wrote."""
    (tmp_path / "town.yaml").write_text(TOWN, encoding="utf-8")
    places = read(tmp_path / "town.yaml").places

    (finding,) = places.make_findings([(RULE, Problem(("services", *given), NOTHING, NOTHING))])

    assert finding.path == places.make_key_finding(RULE, ("services", *given), NOTHING).path == path
    assert TOWN.splitlines()[finding.place.line - 1][finding.place.column - 1 :].startswith(text)


def test_finding_of_template_is_not_repeated_for_its_application(tmp_path: Path) -> None:
    """A rule that examines both templates and services reports the template once."""
    (tmp_path / "town.yaml").write_text(yaml.safe_dump(build_town()), encoding="utf-8")
    paths = (("services", "health-notes", "zone"), ("templates", "small", "zone"))

    findings = read(tmp_path / "town.yaml").places.make_findings((RULE, Problem(p, NOTHING, NOTHING)) for p in paths)

    assert [finding.path for finding in findings] == ["templates.small.zone"]
