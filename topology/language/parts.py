"""Files that are not one topology: several clouds in a folder, or a part of a cloud without the rest."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from itertools import chain, islice
from pathlib import Path

from govcloud.text import Text
from topology.checks.references import REFERENCES
from topology.diagnostics.findings import Finding, Place
from topology.language.compose import Composed
from topology.language.source import printable
from topology.language.text_rules import CLOUDS, PART
from topology.model import Cloud

NEEDED = frozenset(name for name, info in Cloud.model_fields.items() if info.is_required())
FOLDERS_UP, FILES, HEAD = 3, 100, 65_536
_NAMED = re.compile(rb"^cloud\s*:", re.MULTILINE)


def second_clouds(documents: Sequence[Composed]) -> Iterator[Finding]:
    """Yield a finding for each file after the first that describes a cloud of its own."""
    clouds = [document for document in documents if {"cloud", "sites"} <= document.data.keys()]
    for other in clouds[1:]:
        message = Text(
            f"this file describes a cloud of its own, as does {clouds[0].file}",
            f"该文件与 {clouds[0].file} 各自描述一个云",
        )
        fix = Text("name one of the files, or give each cloud a folder", "请指定其中一个文件，或为每个云单独建立文件夹")
        yield CLOUDS.found(other.marks[id(other.data)]["cloud"].key, ("cloud",), message, fix)


def is_part(data: Collection[str]) -> bool:
    """Tell whether the top level holds sections of a cloud, but nothing that makes one."""
    return bool(data) and not NEEDED & set(data) and set(data) <= set(Cloud.model_fields)


def part(path: Path, data: Collection[str]) -> Finding:
    """Return the finding that a file or folder is a part, with the folder of the rest where one is near."""
    held = ", ".join(data)
    message = Text(
        f"this is a part of a topology: it holds {held}, not {', '.join(sorted(NEEDED))}",
        f"这是拓扑的一部分：只含 {held}，缺少 {'、'.join(sorted(NEEDED))}",
    )
    home = next((folder for folder in islice(path.absolute().parents, FOLDERS_UP) if _has_cloud(folder)), None)
    where = f": {printable(home)}" if home else ""
    fix = Text(f"name the folder that it belongs to{where}", f"请指定其所属的文件夹{where}")
    return PART.found(Place(printable(path), 1, 1), (), message, fix)


def gathered(path: Path, data: Collection[str], findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings; where a file beside this one has a section that is missing here, the folder is named."""
    away = {row.rule.id: row.to for row in REFERENCES if row.to not in data}
    missing = [finding for finding in findings if finding.id in away]
    if not missing or not path.is_file():
        return list(findings)
    folder, section = path.absolute().parent, away[missing[0].id]
    holds = re.compile(rb"^%b\s*:" % section.encode(), re.MULTILINE)
    near = islice(chain(folder.glob("*.yaml"), folder.glob("*/*.yaml")), FILES)
    rest = next(
        (file for file in near if (head := _head(file)) and holds.search(head) and not _NAMED.search(head)), None
    )
    if rest is None:
        return list(findings)
    message = Text(
        f"this is a part of a topology: its {section} are in {printable(rest)}",
        f"这是拓扑的一部分：{section} 位于 {printable(rest)}",
    )
    fix = Text(f"name the folder: {printable(folder)}", f"请指定其所在的文件夹：{printable(folder)}")
    told = PART.found(Place(printable(path), 1, 1), (), message, fix)
    return [told, *(finding for finding in findings if finding.id not in away)]


def _has_cloud(folder: Path) -> bool:
    """Tell whether a file directly in a folder names a cloud."""
    return any(_NAMED.search(_head(file)) for file in islice(folder.glob("*.yaml"), FILES))


def _head(file: Path) -> bytes:
    """Return how a file begins, nothing of one that cannot be read."""
    try:
        if not file.is_file():  # a pipe would be waited for
            return b""
        with file.open("rb") as stream:
            return stream.read(HEAD)
    except OSError:
        return b""
