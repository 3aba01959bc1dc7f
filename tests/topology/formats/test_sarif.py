"""The SARIF log: what the standard requires, at the lines of the repository."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

from jsonschema import Draft202012Validator

from govcloud.text import Text
from tests.topology.formats.test_render import HOSTILE, NOTE
from topology.formats.catalogue import RULES
from topology.formats.sarif import render_sarif


def closed(required: str, optional: str = "", **known: Any) -> dict[str, Any]:
    """Return the schema of an object with these members and no others."""
    names = (*required.split(), *optional.split())
    return {
        "type": "object",
        "properties": dict.fromkeys(names, True) | known,
        "required": required.split(),
        "additionalProperties": False,
    }


def several(schema: dict[str, Any]) -> dict[str, Any]:
    return {"type": "array", "items": schema}


COUNT = {"type": "integer", "minimum": 1}
LEVEL = {"enum": ["none", "note", "warning", "error"]}
MESSAGE = closed("text", text={"type": "string", "minLength": 1})
RULE = closed(
    "id",
    "shortDescription help defaultConfiguration",
    shortDescription=MESSAGE,
    help=MESSAGE,
    defaultConfiguration=closed("level", level=LEVEL),
)
FILE = closed("uri", "uriBaseId", uri={"type": "string", "pattern": r"^[!-~]+$"})
PHYSICAL = closed(
    "artifactLocation",
    "region",
    artifactLocation=FILE,
    region=closed("startLine startColumn", startLine=COUNT, startColumn=COUNT),
)
LOCATION = closed(
    "physicalLocation",
    "logicalLocations",
    physicalLocation=PHYSICAL,
    logicalLocations=several(closed("fullyQualifiedName")),
)
RESULT = closed(
    "message ruleId ruleIndex level",
    "locations suppressions",
    message=MESSAGE,
    level=LEVEL,
    locations=several(LOCATION),
    suppressions=several(closed("kind", "justification", kind={"enum": ["inSource", "external"]})),
)
RUN = closed(
    "tool results",
    "automationDetails originalUriBaseIds columnKind",
    tool=closed("driver", driver=closed("name", "rules", rules=several(RULE))),
    results=several(RESULT),
    automationDetails=closed("id"),
    columnKind={"enum": ["utf16CodeUnits", "unicodeCodePoints"]},
)
LOG = closed("version runs", "$schema", version={"const": "2.1.0"}, runs=several(RUN))
"""The members that SARIF 2.1.0 requires and knows, of the objects that a log of ours has."""


def log_of(*findings: Any, lang: str = "en") -> Any:
    log = json.loads(render_sarif("validate", findings, (), RULES, lang))
    Draft202012Validator(LOG).validate(log)
    return log["runs"][0]


def test_log_holds_rules_places_and_levels() -> None:
    """No region where there is no line; names of files are URIs below the root of the repository."""
    run = log_of(HOSTILE, NOTE, HOSTILE)

    assert [rule["id"] for rule in run["tool"]["driver"]["rules"]] == ["T001", "note"]
    first, second, _ = run["results"]
    assert (first["ruleId"], first["ruleIndex"], first["level"]) == ("T001", 0, "error")
    place = first["locations"][0]["physicalLocation"]
    assert place["artifactLocation"] == {"uri": "a%20b/%E6%96%87.yaml", "uriBaseId": "%SRCROOT%"}
    assert place["region"] == {"startLine": 3, "startColumn": 4}
    assert "region" not in second["locations"][0]["physicalLocation"]


def test_rule_has_help_in_both_languages_whatever_is_spoken() -> None:
    """A code host shows one page about a rule to all its readers."""
    shown = [log_of(HOSTILE, lang=lang)["tool"]["driver"]["rules"][0] for lang in ("en", "zh")]
    reason = RULES["T001"].reason

    assert [rule["shortDescription"]["text"] for rule in shown] == [reason.en, reason.zh]
    assert {rule["help"]["text"] for rule in shown} == {f"{reason.en}\n\n{reason.zh}"}


def test_message_with_a_link_in_it_is_text() -> None:
    """SARIF makes links of brackets, and a name in a topology may hold them."""
    linked = replace(HOSTILE, message=Text("see [here](https://example.org)", "见"))

    assert "](" not in log_of(linked)["results"][0]["message"]["text"]
