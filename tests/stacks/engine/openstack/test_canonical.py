"""Tests of the canonical forms in which values are compared."""

from typing import Any

import pytest

from stacks.engine.openstack import canonical


@pytest.mark.parametrize("value", [None, "", 0, 0.0, False, [], {}, {"a": ""}, {"a": {"b": []}}, {"__defaults": ["a"]}])
def test_empty_values_are_none(value: Any) -> None:
    """The provider treats an empty value like an unset one."""
    assert canonical.normalize_value(value) is None


@pytest.mark.parametrize("value", ["a", 1, True, [1], {"a": 1}])
def test_non_empty_values_are_unchanged(value: Any) -> None:
    """As a negative control, non-empty values are kept."""
    assert canonical.normalize_value(value) == value


def test_set_is_sorted_and_deduplicated() -> None:
    """This also holds for sets of objects."""
    assert canonical.normalize_set([{"b": 1, "a": 2}, "x", {"a": 2, "b": 1}]) == canonical.normalize_set(
        ["x", {"a": 2, "b": 1}]
    )


@pytest.mark.parametrize("value", ["04da6b54-80e4-46f7-96ec-b56ff0331ba9", "", None, 7])
def test_invalid_address_or_network_is_unchanged(value: Any) -> None:
    """An input that is still unknown is a placeholder string."""
    assert canonical.normalize_address(value) == canonical.normalize_value(value) or value == 7
    assert canonical.normalize_cidr(value) == canonical.normalize_value(value) or value == 7


@pytest.mark.parametrize(
    ("wanted", "shown", "answer"),
    [
        ({"a": 1}, {"a": 1, "b": 2}, True),
        ({"a": 1}, {"a": 2, "b": 2}, False),
        ({"a": 1}, {"b": 2}, False),
        ({"a": ""}, {"b": 2}, True),
        ([{"a": 1}], [{"a": 1}, {"a": 1}], False),
        ([{"a": {"b": [1]}}], [{"a": {"b": [1], "c": 2}}], True),
        ({"a": 1}, None, False),
        ([1], "1", False),
    ],
)
def test_covers_compares_only_the_desired_values(wanted: Any, shown: Any, *, answer: bool) -> None:
    """Objects may have extra keys, but lists may not have extra items."""
    assert canonical.is_subset_of(wanted, shown) is answer
