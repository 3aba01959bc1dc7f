"""Renames departments and applications in topology data, as an operator does in the file."""

import json
from pathlib import Path
from typing import Any

from tests.topology.application_town import build_town


def rename_entry(section: dict[str, Any], old: str, new: str, *, is_declared: bool = True) -> None:
    """Change a key in place. An entry that was renamed before keeps its `renamed_from`."""
    if is_declared:
        section[old].setdefault("renamed_from", old)
    entries = list(section.items())
    section.clear()
    section.update({new if name == old else name: entry for name, entry in entries})


def rename_department(data: dict[str, Any], old: str, new: str, *, is_declared: bool = True) -> None:
    """Rename a department, also in the services that it owns."""
    rename_entry(data["departments"], old, new, is_declared=is_declared)
    for service in data.get("services", {}).values():
        if service["department"] == old:
            service["department"] = new


def build_renamed_town(changes: dict[str, Any] | None = None) -> dict[str, Any]:
    """Return the changed application town with `cloud` as `platform`, `health` as `care` and `notes` as `memos`."""
    data = build_town(changes)
    rename_entry(data["departments"]["health"]["applications"], "notes", "memos")
    rename_department(data, "health", "care")
    rename_department(data, "cloud", "platform")
    return data


def write_topology(folder: Path, data: dict[str, Any]) -> Path:
    path = folder / "town.yaml"
    path.write_text(json.dumps(data, indent=1), encoding="utf-8")
    return path
