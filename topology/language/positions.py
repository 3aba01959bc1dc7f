"""The source position of each key and value of a topology."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, NamedTuple

from govcloud.text import NOTHING, Text
from topology.diagnostics.findings import Finding, Place
from topology.diagnostics.rules import Path, Problem, ValidationRule
from topology.model.renames import CurrentNames, collect_current_names

_TEMPLATE_KEYS = frozenset({"zone", "flavor", "image", "volume_gb", "openings"})
"""The keys that the service of a managed application takes from the application's template."""
_APPLICATION_KEYS = frozenset({"tier", "title"})


class Mark(NamedTuple):
    """The line and column (from 1) of a YAML key and of its value. For a list item, both are the item's position."""

    file: str
    key_line: int
    key_column: int
    line: int
    column: int

    @property
    def key(self) -> Place:
        return Place(self.file, self.key_line, self.key_column)

    @property
    def value(self) -> Place:
        return Place(self.file, self.line, self.column)


Marks = dict[int, dict[str | int, Mark]]


@dataclass(frozen=True)
class Places:
    """Maps topology paths to their file, line and column. `marks` is keyed by the id() of each container in `data`."""

    file: str
    data: Any = None
    marks: Mapping[int, Mapping[str | int, Mark]] = field(default_factory=dict)

    def key(self, path: Path) -> Place:
        """Return the position of the key at `path`, or else of its nearest existing parent."""
        found, _ = self._find(path)
        return found.key if found else Place(self.file, 1, 1)

    def value(self, path: Path) -> Place:
        """Return the position of the value at `path`, or of its key if the value is a mapping or list."""
        found, node = self._find(path)
        if found is None:
            return Place(self.file, 1, 1)
        return found.key if isinstance(node, (dict, list)) else found.value

    def resolve_path(self, path: Path) -> Path:
        """Return the path at which a value is written in the topology.

        A renamed department or application gets its current name. No file contains `services.NAME` of a managed
        application, so a path below it leads to the application or to its template.
        """
        if len(path) < 2 or path[0] != "services" or path[1] not in self._managed_applications:
            return self._current_names.translate_path(path)
        (application, template), rest = self._managed_applications[path[1]], path[2:]
        key = rest[0] if rest else None
        if key in _TEMPLATE_KEYS:
            return ("templates", template, *rest)
        if key in _APPLICATION_KEYS:
            return (*application, *rest)
        return (*application, "needs") if key == "uses" else application

    def use_current_names(self, finding: Finding) -> Finding:
        """Return a finding whose path uses the current names of renamed departments and applications."""
        path = self._current_names.translate_path(tuple(finding.path.split(".")))
        return replace(finding, path=".".join(map(str, path)))

    def make_key_finding(self, rule: ValidationRule, path: Path, message: Text, fix: Text = NOTHING) -> Finding:
        """Return a finding of `rule`, located at the file position of the YAML key at `path`."""
        return rule.make_finding(self.key(path), self.resolve_path(path), message, fix)

    def make_findings(self, problems: Iterable[tuple[ValidationRule, Problem]]) -> list[Finding]:
        """Convert rule violations to findings, each located at the file position of the offending value.

        A problem in the service derived from a managed application is dropped if the same rule also reports the value's
        source, such as the application's template.
        """
        listed = list(problems)
        reported = {(rule.id, self._current_names.translate_path(problem.path)) for rule, problem in listed}
        findings = []
        for rule, (given, message, fix) in listed:
            path = self.resolve_path(given)
            if path == self._current_names.translate_path(given) or (rule.id, path) not in reported:
                findings.append(rule.make_finding(self.value(path), path, message, fix))
        return list(dict.fromkeys(findings)) if self._managed_applications else findings

    @cached_property
    def _current_names(self) -> CurrentNames:
        departments = _get_section(self.data, "departments")
        return collect_current_names(
            _read_renamed_from(departments),
            {name: _read_renamed_from(_get_section(owner, "applications")) for name, owner in departments.items()},
        )

    @cached_property
    def _managed_applications(self) -> dict[str | int, tuple[Path, str]]:
        """The path and the template of each application with a program, by the name of its derived service."""
        declared = _get_section(self.data, "services")
        return {
            name: (("departments", department, "applications", key), str(entry.get("template")))
            for department, owner in _get_section(self.data, "departments").items()
            for key, entry in _get_section(owner, "applications").items()
            if _get_section(entry, "program")
            and (name := self._current_names.reverse.translate_application(f"{department}-{key}")) not in declared
        }

    def _find(self, path: Path) -> tuple[Mark | None, Any]:
        node, found = self.data, None
        for part in self.resolve_path(path):
            mark = self.marks.get(id(node), {}).get(part)
            if mark is None:
                # A missing entry is reported at its parent's key.
                return found, {}
            node, found = node[part], mark
        return found, node


def _read_renamed_from(section: dict[str, Any]) -> dict[str, str | None]:
    """Return the `renamed_from` of each entry in a section of unvalidated data."""
    values = {name: one.get("renamed_from") if isinstance(one, dict) else None for name, one in section.items()}
    return {str(name): value if isinstance(value, str) else None for name, value in values.items()}


def _get_section(node: Any, key: str) -> dict[str, Any]:
    """Return the mapping under a key of unvalidated data, or an empty one."""
    section = node.get(key) if isinstance(node, dict) else None
    return section if isinstance(section, dict) else {}
