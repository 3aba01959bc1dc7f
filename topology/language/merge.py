"""Merges the files of a topology folder by joining top-level sections of the same name."""

from collections.abc import Sequence
from typing import Any

from topology.diagnostics.findings import Finding
from topology.language.positions import Marks, Places
from topology.language.text_places import TextPlaces
from topology.language.yaml_parser import YamlDocument, duplicate_key_finding


def merge_documents(name: str, documents: Sequence[YamlDocument]) -> tuple[dict[str, Any], Places, list[Finding]]:
    """Return the merged data, its source positions, and the findings of all files.

    Mappings and lists under the same top-level key are joined; a key that two files define is a finding.
    """
    findings = [finding for document in documents for finding in document.findings]
    texts = {document.file: document.text for document in documents}
    if len(documents) == 1:
        only = documents[0]
        return only.data, TextPlaces(only.file, only.data, only.marks, texts), findings
    joiner = _DocumentMerger()
    for document in documents:
        findings += joiner.add(document)
    return joiner.root, TextPlaces(name, joiner.root, joiner.marks, texts), findings


class _DocumentMerger:
    """Merges the YAML files of a topology folder into one mapping.

    A section is copied before it is extended, so a value shared through a YAML alias never changes.
    """

    def __init__(self) -> None:
        self.root: dict[str, Any] = {}
        self.marks: Marks = {id(self.root): {}}
        self.copied: set[str] = set()

    def add(self, document: YamlDocument) -> list[Finding]:
        """Merge one YAML file into the topology; return an error for each key that an earlier file already defined."""
        self.marks.update(document.marks)
        top = self.marks[id(self.root)]
        findings: list[Finding] = []
        for key, value in document.data.items():
            mark = document.marks[id(document.data)][key]
            if key not in self.root:
                self.root[key], top[key] = value, mark
            elif isinstance(value, dict | list) and type(value) is type(self.root[key]):
                findings += self._join(key, value)
            else:
                findings.append(duplicate_key_finding((key,), mark.key, top[key].key))
        return findings

    def _join(self, key: str, value: dict[str, Any] | list[Any]) -> list[Finding]:
        if key not in self.copied:
            before = self.root[key]
            self.root[key] = before.copy()
            self.marks[id(self.root[key])] = dict(self.marks[id(before)])
            self.copied.add(key)
        section, marks, new = self.root[key], self.marks[id(self.root[key])], self.marks[id(value)]
        if isinstance(value, list):
            marks.update({len(section) + int(index): mark for index, mark in new.items()})
            section.extend(value)
            return []
        twice = [name for name in value if name in section]
        findings = [duplicate_key_finding((key, name), new[name].key, marks[name].key) for name in twice]
        section.update({name: entry for name, entry in value.items() if name not in section})
        marks.update({name: mark for name, mark in new.items() if name not in marks})
        return findings
