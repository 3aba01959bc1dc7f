"""The JSON Schema of the topology language, for completion and checks in editors."""

import json
from collections.abc import Iterator
from ipaddress import IPv4Network
from typing import Any

from pydantic.fields import FieldInfo
from pydantic.json_schema import GenerateJsonSchema

from topology.language.descriptions import KEY_DESCRIPTIONS, OBJECT_DESCRIPTIONS
from topology.language.introspection import walk_object_types
from topology.model import Cloud
from topology.model.values import Strict, duration, is_duration

DIALECT = "https://json-schema.org/draft/2020-12/schema"
SCHEMA_ID = "urn:govcloud:topology:1"


def json_schema() -> dict[str, Any]:
    """Return the topology's JSON Schema (draft 2020-12), with types, patterns, limits, defaults and descriptions.

    It cannot express the semantic checks: references between sections, overlapping ranges and address capacity.
    """
    schema = Cloud.model_json_schema(mode="validation", schema_generator=GenerateJsonSchema)
    definitions = schema.pop("$defs")
    for name, kind in _list_object_types():
        _add_descriptions(schema if name == "Cloud" else definitions[name], name, kind.model_fields)
    for part in (schema, *definitions.values()):
        _forbid_invalid_keys(part)
    head = {"$schema": DIALECT, "$id": SCHEMA_ID, "title": "govcloud topology"}
    return {**head, **schema, **head, "$defs": definitions}


def schema_text() -> str:
    """Return the schema as indented JSON that ends in a newline."""
    return json.dumps(json_schema(), ensure_ascii=False, indent=2) + "\n"


def default_of(info: FieldInfo) -> Any:
    """Return a field's default as a JSON value, in the notation of a topology file."""
    default = info.default
    if isinstance(default, Strict):
        return default.model_dump(mode="json", exclude_defaults=True)
    if isinstance(default, tuple):
        return list(default)
    if isinstance(default, IPv4Network):
        return str(default)
    return duration(default) if is_duration(info) else default


def _list_object_types() -> Iterator[tuple[str, Any]]:
    return iter({kind.__name__: kind for _, kind in walk_object_types()}.items())


def _add_descriptions(part: dict[str, Any], name: str, fields: dict[str, FieldInfo]) -> None:
    part["description"] = " ".join(OBJECT_DESCRIPTIONS[name])
    for key, info in fields.items():
        stated = part["properties"][key]
        stated["description"] = " ".join(KEY_DESCRIPTIONS[name][key])
        if "default" in stated:
            stated["default"] = default_of(info)


def _forbid_invalid_keys(part: Any) -> None:
    """Modify a JSON Schema so that it rejects mapping keys that are not valid names, as the topology loader does."""
    if isinstance(part, dict):
        if "patternProperties" in part:
            part["additionalProperties"] = False
        for value in part.values():
            _forbid_invalid_keys(value)
    elif isinstance(part, list):
        for value in part:
            _forbid_invalid_keys(value)
