"""Property paths such as `metadata.tier` or `rules[0]["name"]`, as used in ignore_changes and replace_on_changes."""

import re
from collections.abc import Mapping
from typing import Any

_SEGMENT = re.compile(r"""\.?([^.\[\]"]+)|\[(\d+)\]|\["([^"]*)"\]|\[(\*)\]""")
_ABSENT = object()
PathSegment = str | int


def split_path(path: str) -> tuple[PathSegment, ...]:
    """Split a property path such as `rules[0].name` into keys and list indexes. `*` matches any key or index."""
    return tuple(
        int(position) if position else (star or quoted or key) for key, position, quoted, star in _SEGMENT.findall(path)
    )


def restore_paths(new: Mapping[str, Any], old: Mapping[str, Any], paths: tuple[str, ...]) -> dict[str, Any]:
    """Return the inputs `new` with the values at `paths` reset to those in `old`, as `ignore_changes` requires.

    If `old` has no value at a path, the value is removed.
    """
    result: Any = dict(new)
    for path in paths:
        result = _restore(result, old, split_path(path))
    kept: dict[str, Any] = result
    return kept


def _restore(new: Any, old: Any, path: tuple[PathSegment, ...]) -> Any:
    if not path:
        return old
    step, rest = path[0], path[1:]
    if step == "*":
        keys = set(_keys(new)) | set(_keys(old))
        for key in sorted(keys, key=str):
            new = _restore(new, old, (key, *rest))
        return new
    before, after = _get_child(old, step), _get_child(new, step)
    if before is _ABSENT and after is _ABSENT:
        return new
    if before is _ABSENT and rest:
        return new
    value = before if after is _ABSENT or not rest else _restore(after, before, rest)
    return _replace_child(new, step, value)


def _keys(value: Any) -> list[PathSegment]:
    if isinstance(value, dict):
        return list(value)
    return list(range(len(value))) if isinstance(value, list) else []


def _get_child(value: Any, step: PathSegment) -> Any:
    if isinstance(value, Mapping):
        return value.get(str(step), _ABSENT)
    if isinstance(value, list) and isinstance(step, int) and step < len(value):
        return value[step]
    return _ABSENT


def _replace_child(value: Any, step: PathSegment, item: Any) -> Any:
    if isinstance(value, dict):
        changed = {**value, str(step): item}
        if item is _ABSENT:
            del changed[str(step)]
        return changed
    if isinstance(value, list) and isinstance(step, int) and step < len(value) and item is not _ABSENT:
        return [*value[:step], item, *value[step + 1 :]]
    return value


def differs_at_path(new: Mapping[str, Any], old: Mapping[str, Any], path: str) -> bool:
    """Return whether the new and old inputs differ at a property path such as `metadata.tier`."""
    return restore_paths(new, old, (path,)) != new
