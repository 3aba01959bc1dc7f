"""Checks that every name referenced in the topology is defined in it."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import islice
from typing import Any

from govcloud.text import Text
from topology.diagnostics.findings import Finding
from topology.diagnostics.rules import MAX_FINDINGS, Path, ValidationRule, format_value
from topology.language.introspection import object_at
from topology.language.positions import Places
from topology.language.suggestions import find_closest, suggest_value
from topology.model import Cloud


@dataclass(frozen=True)
class ReferenceRule:
    """A validation rule that the names at one topology path refer to entries defined in another section.

    The names used at path `at` must be defined in section `to`, or be listed in `also`. With `keys`, the names are the
    mapping keys at that path instead of the values.
    """

    rule: ValidationRule
    at: str
    to: str
    also: tuple[str, ...] = ()
    keys: bool = False


_SINGULAR = {
    "sites": Text("site", "中心"),
    "zones": Text("zone", "网络区"),
    "images": Text("image", "镜像"),
    "templates": Text("template", "模板"),
    "owners": Text("owner", "主管单位"),
    "tiers": Text("tier", "等级"),
    "departments": Text("department", "部门"),
    "services": Text("service", "服务"),
}


def _build_reference_rule(
    number: str, at: str, to: str, also: tuple[str, ...] = (), *, keys: bool = False
) -> ReferenceRule:
    noun, zh = _SINGULAR[to]
    rest = f", or is one of {', '.join(also)}" if also else ""
    rest_zh = f"，或为 {'、'.join(also)} 之一" if also else ""
    reason = Text(f"`{at}` names an existing {noun} from `{to}`{rest}.", f"`{at}` 引用 `{to}` 中的{zh}{rest_zh}。")
    return ReferenceRule(ValidationRule(number, reason), at, to, also, keys)


_SOURCES = ("any", "department")
REFERENCES = (
    _build_reference_rule("T201", "links.*.between.*", "sites"),
    _build_reference_rule("T202", "templates.*.zone", "zones"),
    _build_reference_rule("T203", "templates.*.image", "images"),
    _build_reference_rule("T204", "templates.*.openings.*.source", "zones", _SOURCES),
    _build_reference_rule("T205", "departments.*.sites.*", "sites"),
    _build_reference_rule("T206", "departments.*.applications.*.template", "templates"),
    _build_reference_rule("T207", "departments.*.applications.*.tier", "tiers"),
    _build_reference_rule("T208", "services.*.department", "departments"),
    _build_reference_rule("T209", "services.*.placement.*", "sites", keys=True),
    _build_reference_rule("T210", "services.*.tier", "tiers"),
    _build_reference_rule("T211", "services.*.zone", "zones"),
    _build_reference_rule("T212", "services.*.image", "images"),
    _build_reference_rule("T213", "services.*.openings.*.source", "zones", _SOURCES),
    _build_reference_rule("T214", "drills.*.site", "sites"),
    _build_reference_rule("T215", "drills.*.service", "services"),
    _build_reference_rule("T216", "services.*.uses.*", "services"),
    _build_reference_rule("T217", "sites.*.external.*", "zones", keys=True),
    _build_reference_rule("T218", "sites.*.images.*", "images", keys=True),
    _build_reference_rule("T219", "departments.*.applications.*.needs.*.database", "services"),
    _build_reference_rule("T220", "departments.*.applications.*.needs.*.bucket", "services"),
    _build_reference_rule("T221", "departments.*.applications.*.needs.*.store", "services"),
    _build_reference_rule("T222", "departments.*.applications.*.dns", "services"),
    _build_reference_rule("T231", "departments.*.existing.*", "sites", keys=True),
    _build_reference_rule("T232", "departments.*.applications.*.site", "sites"),
    _build_reference_rule("T233", "departments.*.applications.*.protect.to", "sites"),
    _build_reference_rule("T234", "services.*.receivers.*.departments.*", "departments"),
    _build_reference_rule("T239", "default_image", "images"),
    _build_reference_rule("T410", "departments.*.owner", "owners"),
    _build_reference_rule("T411", "owners.*.owner", "owners"),
    _build_reference_rule("T412", "demand.*.department", "departments"),
    _build_reference_rule("T413", "demand.*.site", "sites"),
)


def find_dangling_references(data: dict[str, Any], places: Places) -> list[Finding]:
    """Return a finding for each name that the topology uses but does not define. Malformed sections are skipped."""
    found = (
        finding
        for reference in REFERENCES
        if _is_section_readable(data, reference.to)
        for finding in _find_undefined_names(reference, data, places)
    )
    return list(islice(found, MAX_FINDINGS))


def _find_undefined_names(reference: ReferenceRule, data: dict[str, Any], places: Places) -> Iterator[Finding]:
    known = [*data.get(reference.to, {}), *reference.also]
    seen = frozenset(known)
    pattern = tuple(reference.at.split("."))
    owner = object_at(pattern[:-1])
    default = owner.model_fields[pattern[-1]].default if owner else None
    # `default_image` is checked only where it is written, and then replaces every `image` that is omitted.
    if reference.to == "images" and ("default_image" in data or reference.at == "default_image"):
        default = None
    for path, value in _iter_matching_values(data, pattern, default):
        name = path[-1] if reference.keys else value
        if isinstance(name, str) and name not in seen:
            yield _build_finding(reference, path, name, known, places)


def _build_finding(reference: ReferenceRule, path: Path, name: str, known: Collection[str], places: Places) -> Finding:
    noun, zh = _SINGULAR[reference.to]
    message = Text(f"there is no {noun} {format_value(name)}", f"没有名为 {format_value(name)} 的{zh}")
    advice = suggest_value(name, known)
    fix = Text(f"{advice.en}; or define it under {reference.to}", f"{advice.zh}；或在 {reference.to} 下定义")
    return reference.rule.make_finding(places.key(path) if reference.keys else places.value(path), path, message, fix)


def _is_section_readable(data: dict[str, Any], section: str) -> bool:
    """Return whether the names defined in a topology section are known, so that references to them can be checked.

    They are not known if the section is malformed, is required but missing, or appears to be misspelt.
    """
    if section in data:
        return isinstance(data[section], dict)
    unknown_keys = [key for key in data if key not in Cloud.model_fields]
    return not Cloud.model_fields[section].is_required() and find_closest(section, unknown_keys) is None


def _iter_matching_values(
    node: Any, pattern: tuple[str, ...], default: object, path: Path = ()
) -> Iterator[tuple[Path, Any]]:
    """Yield (path, value) for each topology entry that matches a pattern such as `services.*.zone`.

    If the pattern's last key is omitted in the topology, `default` is yielded if it is a name.
    """
    if not pattern:
        yield path, node
        return
    head, rest = pattern[0], pattern[1:]
    if head == "*":
        entries = node.items() if isinstance(node, dict) else enumerate(node) if isinstance(node, list) else ()
        for key, value in entries:
            yield from _iter_matching_values(value, rest, default, (*path, key))
    elif isinstance(node, dict) and head in node:
        yield from _iter_matching_values(node[head], rest, default, (*path, head))
    elif isinstance(node, dict) and not rest and isinstance(default, str):
        yield (*path, head), default
