"""Writes modified copies of the Quanzhou topology, on which the design review is tested."""

import copy
import json
import shutil
from pathlib import Path
from typing import Any

import yaml

from tests.topology.town import BAD, ROOT

QUANZHOU_DATA: dict[str, Any] = yaml.safe_load((ROOT / "topology" / "quanzhou.yaml").read_text(encoding="utf-8"))
# With this section, most changes to a schedule or an application would also trigger the rules that rehearsals.yaml tests.
del QUANZHOU_DATA["rehearsals"]
# Likewise, most changes to a site or a link would also trigger the rules that whole-servers.yaml tests.
for _department in QUANZHOU_DATA["departments"].values():
    for _application in _department["applications"].values():
        _application.pop("protect", None)


def load_cases(name: str) -> list[dict[str, Any]]:
    """Return the test cases of a file in tests/bad/changes."""
    text = (BAD / "changes" / f"{name}.yaml").read_bytes()
    table: list[dict[str, Any]] = yaml.load(text, yaml.CSafeLoader)
    return table


def write_quanzhou(folder: Path, changes: dict[str, Any]) -> Path:
    """Write the modified topology, its images and its program files into a folder. None deletes a value; `+` appends to a list."""
    data = copy.deepcopy(QUANZHOU_DATA)
    apply_changes(data, changes)
    for name in ("images", "apps"):
        shutil.copytree(ROOT / "topology" / name, folder / name, dirs_exist_ok=True)
    target = folder / "quanzhou.yaml"
    target.write_text(json.dumps(data, ensure_ascii=False, indent=1), encoding="utf-8")
    return target


def apply_changes(data: dict[str, Any], changes: dict[str, Any]) -> None:
    """Set the values at the given dotted paths of a topology."""
    # List items are deleted from the end, so that the indexes of the remaining changes stay valid.
    for path, value in sorted(changes.items(), key=lambda change: _sort_key(*change)):
        _apply_change(data, path.split("."), value)


def _sort_key(path: str, value: Any) -> tuple[bool, list[str]]:
    """Sort assignments before deletions, and higher list indexes first."""
    return value is None, [str(100 - int(part)) if part.isdigit() else part for part in path.split(".")]


def _apply_change(node: Any, keys: list[str], value: Any) -> None:
    *parents, last = keys
    for part in parents:
        node = node[int(part)] if isinstance(node, list) else node.setdefault(part, {})
    if last == "+":
        node.append(value)
    elif value is None:
        del node[int(last) if isinstance(node, list) else last]
    else:
        node[int(last) if isinstance(node, list) else last] = value
