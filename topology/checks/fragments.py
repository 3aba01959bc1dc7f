"""Detects input that is not exactly one topology: several clouds in a folder, or only part of a topology."""

import re
from collections.abc import Collection, Iterator, Sequence
from itertools import chain, islice
from pathlib import Path

from govcloud.text import Text
from topology.checks.references import REFERENCES
from topology.diagnostics.findings import Finding, Place
from topology.language.source import printable_path, read_head
from topology.language.text_rules import FRAGMENT, MULTIPLE_CLOUDS
from topology.language.yaml_parser import YamlDocument
from topology.model import Cloud

REQUIRED_SECTIONS = frozenset(name for name, info in Cloud.model_fields.items() if info.is_required())
MAX_PARENT_FOLDERS, MAX_SCANNED_FILES = 3, 100
_CLOUD_KEY = re.compile(rb"^cloud\s*:", re.MULTILINE)


def find_extra_clouds(documents: Sequence[YamlDocument]) -> Iterator[Finding]:
    """Yield an error for each additional file in a topology folder that defines a separate cloud."""
    clouds = [document for document in documents if {"cloud", "sites"} <= document.data.keys()]
    for other in clouds[1:]:
        message = Text(
            f"this file describes a cloud of its own, as does {clouds[0].file}",
            f"该文件与 {clouds[0].file} 各自描述一个云",
        )
        fix = Text(
            "pass one of the files, or give each cloud its own folder", "请指定其中一个文件，或为每个云单独建立文件夹"
        )
        yield MULTIPLE_CLOUDS.make_finding(other.marks[id(other.data)]["cloud"].key, ("cloud",), message, fix)


def is_fragment(data: Collection[str]) -> bool:
    """Return whether the input looks like only one part of a multi-file topology, such as a `departments` file.

    Such a part has only valid top-level keys, but none of the required ones (`cloud`, `sites`, `zones`).
    """
    return bool(data) and not REQUIRED_SECTIONS & set(data) and set(data) <= set(Cloud.model_fields)


def fragment_finding(path: Path, data: Collection[str]) -> Finding:
    """Return the error for input that is only part of a topology, suggesting the enclosing folder if one is found."""
    sections = ", ".join(data)
    message = Text(
        f"this is only part of a topology: it has {sections} but lacks {', '.join(sorted(REQUIRED_SECTIONS))}",
        f"这是拓扑的一部分：只含 {sections}，缺少 {'、'.join(sorted(REQUIRED_SECTIONS))}",
    )
    topology_folder = next(
        (folder for folder in islice(path.absolute().parents, MAX_PARENT_FOLDERS) if _has_cloud(folder)), None
    )
    where = f": {printable_path(topology_folder)}" if topology_folder else ""
    fix = Text(f"pass the topology folder that this file belongs to{where}", f"请指定其所属的文件夹{where}")
    return FRAGMENT.make_finding(Place(printable_path(path), 1, 1), (), message, fix)


def suggest_folder(path: Path, data: Collection[str], findings: Sequence[Finding]) -> list[Finding]:
    """Replace undefined-name errors with a hint to pass the whole folder, if a nearby file has the missing section."""
    away = {reference.rule.id: reference.to for reference in REFERENCES if reference.to not in data}
    missing = [finding for finding in findings if finding.id in away]
    if not missing or not path.is_file():
        return list(findings)
    folder, section = path.absolute().parent, away[missing[0].id]
    holds = re.compile(rb"^%b\s*:" % section.encode(), re.MULTILINE)
    near = islice(chain(folder.glob("*.yaml"), folder.glob("*/*.yaml")), MAX_SCANNED_FILES)
    rest = next(
        (file for file in near if (head := read_head(file)) and holds.search(head) and not _CLOUD_KEY.search(head)),
        None,
    )
    if rest is None:
        return list(findings)
    message = Text(
        f"this is only part of a topology: its {section} are in {printable_path(rest)}",
        f"这是拓扑的一部分：{section} 位于 {printable_path(rest)}",
    )
    fix = Text(f"pass the folder: {printable_path(folder)}", f"请指定其所在的文件夹：{printable_path(folder)}")
    hint = FRAGMENT.make_finding(Place(printable_path(path), 1, 1), (), message, fix)
    return [hint, *(finding for finding in findings if finding.id not in away)]


def _has_cloud(folder: Path) -> bool:
    """Return whether a file directly in `folder` has a top-level `cloud` key."""
    return any(_CLOUD_KEY.search(read_head(file)) for file in islice(folder.glob("*.yaml"), MAX_SCANNED_FILES))
