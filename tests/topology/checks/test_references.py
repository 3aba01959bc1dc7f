"""Tests of references to names that are defined elsewhere in a topology."""

from pathlib import Path

import pytest

from tests.topology.town import write_town
from topology.checks.references import REFERENCES, ReferenceRule
from topology.language.introspection import object_at, split_container_type, unwrap_type
from topology.load import read
from topology.model import Cloud


@pytest.mark.parametrize("reference", REFERENCES, ids=lambda reference: reference.rule.id)
def test_reference_rule_path_exists_in_the_model(reference: ReferenceRule) -> None:
    """A rule whose path is not in the model would never report anything."""
    parts = [part for part in reference.at.split(".") if part != "*"]
    owner_path = reference.at.removesuffix(".*").split(".")[:-1]
    owner = object_at(tuple(0 if part == "*" else part for part in owner_path))

    assert owner is not None
    assert parts[-1] in owner.model_fields
    assert reference.to in Cloud.model_fields
    kind, _ = split_container_type(unwrap_type(owner.model_fields[parts[-1]].annotation))
    assert bool(kind) == reference.at.endswith(".*")


def test_ingress_source_keywords_are_not_zone_references(tmp_path: Path) -> None:
    """`any` and `department` are valid sources although they are not zones."""
    for keyword in ("any", "department"):
        assert read(write_town(tmp_path, ("source: extranet", f"source: {keyword}"))).findings == ()


def test_reference_into_an_invalid_section_is_not_reported(tmp_path: Path) -> None:
    """If `zones` is not a mapping, it is unknown which zones exist."""
    zones = "zones:\n  extranet: {cidr: 10.64.0.0/12, subnet_prefix: 27}\n  edge: {cidr: 172.20.0.0/16, kind: edge}\n"

    assert {f.id for f in read(write_town(tmp_path, (zones, "zones: 5\n"))).findings} == {"T107"}
