"""Tests of the generated JSON Schema."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import jsonschema
import pytest
import yaml

from tests.topology.town import TOWN, list_shipped_topologies
from topology.language.schema import json_schema

VALIDATOR = jsonschema.Draft202012Validator(json_schema())


def list_subschemas(node: Any) -> list[dict[str, Any]]:
    inner = node.values() if isinstance(node, dict) else node if isinstance(node, list) else ()
    return [*([node] if isinstance(node, dict) else []), *(part for value in inner for part in list_subschemas(value))]


def test_schema_is_a_valid_schema_of_its_dialect() -> None:
    """The schema conforms to draft 2020-12 and has an ID."""
    schema = json_schema()

    jsonschema.Draft202012Validator.check_schema(schema)
    assert schema["$schema"] == "https://json-schema.org/draft/2020-12/schema"
    assert schema["$id"] == "urn:govcloud:topology:1"


@pytest.mark.parametrize("path", list_shipped_topologies(), ids=lambda path: path.stem)
def test_shipped_topology_fits_the_schema(path: Path) -> None:
    """The schema accepts what the loader accepts."""
    VALIDATOR.validate(yaml.safe_load(path.read_text(encoding="utf-8")))


def test_schema_accepts_valid_and_rejects_invalid_data() -> None:
    """The schema refuses unknown keys and names, not only wrong types."""
    good = yaml.safe_load(TOWN)

    assert VALIDATOR.is_valid(good)
    assert not VALIDATOR.is_valid({**good, "extra": 1})
    assert not VALIDATOR.is_valid({**good, "tiers": {"Bad Name": good["tiers"]["standard"]}})


def test_schema_describes_every_property() -> None:
    """An editor can show what each key means, in both languages."""
    schema = json_schema()
    properties = [p for part in (schema, *schema["$defs"].values()) for p in part.get("properties", {}).values()]

    assert len(properties) > 90
    assert all(any("\u4e00" <= c <= "\u9fff" for c in p["description"]) for p in properties)


def test_schema_defaults_fit_their_own_schema() -> None:
    """Defaults such as 5s are written in topology syntax."""
    schema = json_schema()
    for part in list_subschemas(schema):
        if "default" in part and "description" in part:
            whole = {**part, "$defs": schema["$defs"]}
            jsonschema.Draft202012Validator(whole).validate(part["default"])

    assert schema["$defs"]["Service"]["properties"]["ttl"]["default"] == "5s"


def test_schema_text_is_deterministic() -> None:
    """The order of a set depends on the hash seed, which differs between processes."""
    argv = [sys.executable, "-m", "govcloud", "schema"]
    first, second = (subprocess.check_output(argv, env=os.environ | {"PYTHONHASHSEED": n}, timeout=60) for n in "12")

    assert first == second
    assert json.loads(first) == json_schema()
