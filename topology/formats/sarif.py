"""Renders findings as a SARIF 2.1.0 log, which GitHub and GitLab show as annotations on a change."""

import json
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import quote

from govcloud.text import NOTHING, Text
from topology.diagnostics.findings import Finding
from topology.diagnostics.rules import ValidationRule
from topology.formats.repository import repository_relative_path

SCHEMA = "https://json.schemastore.org/sarif-2.1.0.json"
ROOT = "%SRCROOT%"


def render_sarif(
    command: str,
    found: Sequence[Finding],
    rules: Mapping[str, ValidationRule],
    lang: str,
) -> str:
    """Return a SARIF log with one run.

    Accepted findings do not belong in it: GitHub ignores SARIF's `suppressions`, and would show them as open alerts.
    An upload replaces earlier results of the same tool and category, so each command uses its own category.
    """
    ids = sorted({finding.id for finding in found})
    results = [_build_result(finding, ids, lang) for finding in found]
    run = {
        "tool": {"driver": {"name": "govcloud", "rules": [_build_rule(id_, rules.get(id_), lang) for id_ in ids]}},
        "automationDetails": {"id": f"govcloud-{command}/"},
        "originalUriBaseIds": {ROOT: {"description": {"text": "the repository"}}},
        "columnKind": "unicodeCodePoints",
        "results": results,
    }
    return json.dumps({"$schema": SCHEMA, "version": "2.1.0", "runs": [run]}, ensure_ascii=False, indent=2)


def _build_rule(id_: str, rule: ValidationRule | None, lang: str) -> dict[str, Any]:
    """Return a SARIF rule: its description in `lang`, and its help in both languages."""
    reason = rule.reason if rule else Text(id_, id_)
    descriptor = {
        "id": id_,
        "shortDescription": {"text": reason.say(lang)},
        "help": {"text": f"{reason.en}\n\n{reason.zh}"},
    }
    return descriptor | ({"defaultConfiguration": {"level": str(rule.severity)}} if rule else {})


def _build_result(finding: Finding, ids: list[str], lang: str) -> dict[str, Any]:
    place = finding.place
    physical: dict[str, Any] = {"artifactLocation": _artifact(repository_relative_path(place.file))}
    if place.line:
        physical["region"] = {"startLine": place.line, "startColumn": max(place.column, 1)}
    location: dict[str, Any] = {"physicalLocation": physical}
    if finding.path:
        location["logicalLocations"] = [{"fullyQualifiedName": finding.path}]
    parts = [part.say(lang) for part in (finding.message, finding.fix) if part != NOTHING]
    return {
        "ruleId": finding.id,
        "ruleIndex": ids.index(finding.id),
        "level": str(finding.severity),
        # SARIF viewers render `[text](target)` as a link, so break up that syntax.
        "message": {"text": " -> ".join(parts).replace("](", "]\N{ZERO WIDTH SPACE}(")},
        "locations": [location],
    }


def _artifact(name: str) -> dict[str, str]:
    return {"uri": f"file://{quote(name)}"} if name.startswith("/") else {"uri": quote(name), "uriBaseId": ROOT}
