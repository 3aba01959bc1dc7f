"""Tests of the conversion of pydantic errors into findings."""

import json
import re
from pathlib import Path
from typing import get_args

import pytest
from pydantic_core.core_schema import ErrorType

from tests.topology.town import write_town
from topology.language.schema_errors import SCHEMA_ERROR_SPECS, SPEC_BY_ERROR_TYPE
from topology.load import read
from topology.model import Cloud

OWN_TYPES = {"duration", "network", "address", "day", "control"}


def test_error_specs_use_existing_error_types() -> None:
    """If pydantic renamed an error type, its spec would never match."""
    known = {*get_args(ErrorType), *OWN_TYPES}

    assert {spec.type for spec in SCHEMA_ERROR_SPECS} <= known
    assert len(SPEC_BY_ERROR_TYPE) == len(SCHEMA_ERROR_SPECS)


def test_error_specs_cover_the_types_of_the_model() -> None:
    """Each basic type in the model has a spec for its type error."""
    kinds = json.dumps(Cloud.__pydantic_core_schema__, default=repr)
    needed = {"int": "int_type", "float": "float_type", "str": "string_type", "bool": "bool_type", "dict": "dict_type"}

    for kind, error in needed.items():
        assert f'"type": "{kind}"' in kinds
        assert error in SPEC_BY_ERROR_TYPE


@pytest.mark.parametrize(
    ("change", "fix_pattern"),
    [
        (("openstack: east, power", "openstack: east, pover"), r"\bpower\?"),
        (("role: active", "role: activ"), r"\bactive\?"),
        (("kind: leased", "kind: string"), "government-direct, leased, dark-fibre, vpn"),
        (("title: {zh: 卫生局, en: Health}", "title: Health"), r"\{zh: .*, en: .*\}"),
        (("port: 443", 'port: "443"'), "quotes"),
        (("rto: 4h", "rto: 4"), "30s, 15m, 4h"),
        (("bandwidth_mbps: 1000", "bandwidth_mbps: 0"), "least 1$"),
        (("template: small,", "template: smal,"), r"\bsmall\?.*\btemplates"),
    ],
)
def test_schema_finding_suggests_a_fix(tmp_path: Path, change: tuple[str, str], fix_pattern: str) -> None:
    """The fix names the closest valid value, the limit or the expected format."""
    findings = read(write_town(tmp_path, change)).findings

    assert any(re.search(fix_pattern, finding.fix.en) for finding in findings)


def test_misspelt_section_is_reported_once(tmp_path: Path) -> None:
    """References into a misspelt section are not also reported as dangling."""
    findings = read(write_town(tmp_path, ("templates:", "template:"))).findings

    assert [(f.id, "templates?" in f.fix.en) for f in findings] == [("T101", True)]
