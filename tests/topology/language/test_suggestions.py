"""The nearest known word."""

from __future__ import annotations

import pytest

from topology.language import suggestions
from topology.language.suggestions import are_near_duplicates, find_closest, suggest_value


def test_nearest_of_misspelt_word_is_the_known_one() -> None:
    """Letters swapped, lost or doubled."""
    assert find_closest("opnstack", ["openstack", "role"]) == "openstack"
    assert find_closest("xyz", ["openstack", "role"]) is None


def test_choose_without_near_word_lists_at_most_twelve() -> None:
    """A long list is cut; an empty one is said to be empty."""
    assert suggest_value("zzz", [f"a{i}" for i in range(20)]).en.endswith("a11, ...")
    assert suggest_value("zzz", []).zh == "尚未定义任何一个"


def test_nearest_among_thousands_is_found_by_its_beginning_or_end() -> None:
    """A slip leaves one of the two as it was."""
    known = [f"department-{number:04d}-health" for number in range(5000)]

    assert find_closest("department-0815-helth", known) == "department-0815-health"
    assert find_closest("deprtment-0815-health", known) == "department-0815-health"


def test_nearest_among_thousands_compares_a_few(monkeypatch: pytest.MonkeyPatch) -> None:
    """A file of wrong names would otherwise take a minute."""
    compared: list[int] = []
    monkeypatch.setattr(suggestions, "get_close_matches", lambda _, words, **__: compared.append(len(words)) or [])

    find_closest("tier-numbr-1", [f"tier-number-{number}" for number in range(5000)])

    assert max(compared) <= 4 * suggestions.NEIGHBOURS


@pytest.mark.parametrize(("one", "other"), [("telecom", "telecomm"), ("grid-east", "grideast")])
def test_alike_of_one_name_spelt_twice_is_true(one: str, other: str) -> None:
    """A letter doubled, a dash lost."""
    assert are_near_duplicates(one, other)


@pytest.mark.parametrize(
    ("one", "other"),
    [("grid-east", "grid-west"), ("carrier-a", "carrier-b"), ("d1", "d2"), ("grid-north", "grid-south")],
)
def test_alike_of_counterparts_is_false(one: str, other: str) -> None:
    """East and west, a and b are meant to differ."""
    assert not are_near_duplicates(one, other)
