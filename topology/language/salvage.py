"""Builds a partial cloud without its invalid entries, so that one run can also report the errors of later checks."""

from __future__ import annotations

import copy
from collections.abc import Iterable
from typing import Any

from pydantic import ValidationError

from topology.diagnostics.rules import Path
from topology.model import Cloud

MAX_ROUNDS = 4


def salvage_cloud(data: dict[str, Any], invalid: Iterable[Path]) -> Cloud | None:
    """Return the cloud without its invalid entries, so that later checks can still run; None if that fails too."""
    rest = copy.deepcopy(data)
    for _ in range(MAX_ROUNDS):
        _drop_entries(rest, invalid)
        try:
            return Cloud.model_validate(rest)
        except ValidationError as error:
            invalid = [e["loc"] for e in error.errors(include_url=False)]
    return None


def _drop_entries(data: dict[str, Any], invalid: Iterable[Path]) -> None:
    """Remove from the topology data the entry, such as a site or an application, that contains each invalid path.

    Entries are removed last first, so that list indexes stay valid.
    """
    entries = {_enclosing_entry(path) for path in invalid}
    for entry in sorted(entries, key=lambda path: [str(part).rjust(12) for part in path], reverse=True):
        _remove(data, entry)


def _enclosing_entry(path: Path) -> Path:
    if path and path[-1] == "[key]":
        return path[:-1]
    return path[:4] if path[:1] == ("departments",) and path[2:3] == ("applications",) else path[:2]


def _remove(data: Any, path: Path) -> None:
    if not path:
        return
    for part in path[:-1]:
        try:
            data = data[part]
        except (KeyError, IndexError, TypeError):
            return
    if isinstance(data, dict):
        data.pop(path[-1], None)
    elif isinstance(data, list) and isinstance(path[-1], int) and path[-1] < len(data):
        del data[path[-1]]
