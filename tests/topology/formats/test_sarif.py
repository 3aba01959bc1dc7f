"""Tests that the SARIF log conforms to the standard and points to lines in the repository."""

import json
from dataclasses import replace
from typing import Any

from jsonschema import Draft202012Validator

from govcloud.text import Text
from tests.topology.formats.test_render import HOSTILE, NOTE
from topology.formats.catalogue import RULES
from topology.formats.sarif import render_sarif


def object_schema(required: str, optional: str = "", **known: Any) -> dict[str, Any]:
    """Return the schema of an object with these members and no others."""
    names = (*required.split(), *optional.split())
    return {
        "type": "object",
        "properties": dict.fromkeys(names, True) | known,
        "required": required.split(),
        "additionalProperties": False,
    }


def array_schema(schema: dict[str, Any]) -> dict[str, Any]:
    return {"type": "array", "items": schema}


COUNT = {"type": "integer", "minimum": 1}
LEVEL = {"enum": ["none", "note", "warning", "error"]}
MESSAGE = object_schema("text", text={"type": "string", "minLength": 1})
RULE = object_schema(
    "id",
    "shortDescription help defaultConfiguration",
    shortDescription=MESSAGE,
    help=MESSAGE,
    defaultConfiguration=object_schema("level", level=LEVEL),
)
FILE = object_schema("uri", "uriBaseId", uri={"type": "string", "pattern": r"^[!-~]+$"})
PHYSICAL = object_schema(
    "artifactLocation",
    "region",
    artifactLocation=FILE,
    region=object_schema("startLine startColumn", startLine=COUNT, startColumn=COUNT),
)
LOCATION = object_schema(
    "physicalLocation",
    "logicalLocations",
    physicalLocation=PHYSICAL,
    logicalLocations=array_schema(object_schema("fullyQualifiedName")),
)
RESULT = object_schema(
    "message ruleId ruleIndex level",
    "locations suppressions",
    message=MESSAGE,
    level=LEVEL,
    locations=array_schema(LOCATION),
    suppressions=array_schema(object_schema("kind", "justification", kind={"enum": ["inSource", "external"]})),
)
RUN = object_schema(
    "tool results",
    "automationDetails originalUriBaseIds columnKind",
    tool=object_schema("driver", driver=object_schema("name", "rules", rules=array_schema(RULE))),
    results=array_schema(RESULT),
    automationDetails=object_schema("id"),
    columnKind={"enum": ["utf16CodeUnits", "unicodeCodePoints"]},
)
LOG = object_schema("version runs", "$schema", version={"const": "2.1.0"}, runs=array_schema(RUN))
"""The required and permitted SARIF 2.1.0 members of the objects that govcloud writes."""


def render_validated_run(*findings: Any, lang: str = "en") -> Any:
    log = json.loads(render_sarif("validate", findings, RULES, lang))
    Draft202012Validator(LOG).validate(log)
    return log["runs"][0]


def test_log_contains_rules_locations_and_levels() -> None:
    """File names are URIs relative to the repository root, and a finding without a line has no region."""
    run = render_validated_run(HOSTILE, NOTE, HOSTILE)

    assert [rule["id"] for rule in run["tool"]["driver"]["rules"]] == ["T001", "note"]
    first, second, _ = run["results"]
    assert (first["ruleId"], first["ruleIndex"], first["level"]) == ("T001", 0, "error")
    location = first["locations"][0]["physicalLocation"]
    assert location["artifactLocation"] == {"uri": "a%20b/%E6%96%87.yaml", "uriBaseId": "%SRCROOT%"}
    assert location["region"] == {"startLine": 3, "startColumn": 4}
    assert "region" not in second["locations"][0]["physicalLocation"]


def test_rule_help_is_bilingual_in_either_language() -> None:
    """A code hosting service shows the same rule page to all readers."""
    rules = [render_validated_run(HOSTILE, lang=lang)["tool"]["driver"]["rules"][0] for lang in ("en", "zh")]
    reason = RULES["T001"].reason

    assert [rule["shortDescription"]["text"] for rule in rules] == [reason.en, reason.zh]
    assert {rule["help"]["text"] for rule in rules} == {f"{reason.en}\n\n{reason.zh}"}


def test_markdown_link_in_a_message_is_escaped() -> None:
    """SARIF renders brackets as links, and text from a topology may contain them."""
    linked = replace(HOSTILE, message=Text("see [here](https://example.org)", "见"))

    assert "](" not in render_validated_run(linked)["results"][0]["message"]["text"]
