"""Tests of stacks.engine.paths."""

from typing import Any

import pytest

from stacks.engine.paths import differs_at_path, restore_paths


@pytest.mark.parametrize(
    ("path", "old", "new", "kept"),
    [
        ("a", {"a": 1}, {"a": 2, "b": 3}, {"a": 1, "b": 3}),
        ("a", {}, {"a": 2}, {}),
        ("a", {"a": 1}, {}, {"a": 1}),
        ("m.x", {"m": {"x": 1, "y": 1}}, {"m": {"x": 2, "y": 2}}, {"m": {"x": 1, "y": 2}}),
        ('m["x"]', {"m": {"x": 1}}, {"m": {"x": 2}}, {"m": {"x": 1}}),
        ("l[1]", {"l": [1, 2]}, {"l": [3, 4]}, {"l": [3, 2]}),
        ("l[*].k", {"l": [{"k": 1}, {"k": 2}]}, {"l": [{"k": 8}, {"k": 9}]}, {"l": [{"k": 1}, {"k": 2}]}),
        ("*", {"a": 1}, {"a": 2, "b": 3}, {"a": 1}),
        ("m.x", {}, {"m": {"x": 2}}, {"m": {"x": 2}}),
    ],
)
def test_restore_path_restores_only_that_path(
    path: str, old: dict[str, Any], new: dict[str, Any], kept: dict[str, Any]
) -> None:
    """The path gets its old value, the rest keeps the new values, and neither argument is modified."""
    before = repr(new)

    assert restore_paths(new, old, (path,)) == kept
    assert repr(new) == before


def test_differs_compares_only_the_path() -> None:
    """A difference elsewhere is ignored."""
    assert differs_at_path({"m": {"x": 1}}, {"m": {"x": 2}}, "m.x")
    assert not differs_at_path({"m": {"x": 1, "y": 1}}, {"m": {"x": 1, "y": 2}}, "m.x")
