"""Tests of the "did you mean" suggestions for misspelt names."""

from pathlib import Path

import pytest

from tests.topology.prefecture import review_prefecture
from topology.language import suggestions
from topology.language.suggestions import are_near_duplicates, find_closest, suggest_value


def test_misspelt_word_matches_the_closest_known_word() -> None:
    """An unrelated word has no match."""
    assert find_closest("opnstack", ["openstack", "role"]) == "openstack"
    assert find_closest("xyz", ["openstack", "role"]) is None


def test_suggestion_without_a_match_lists_at_most_twelve_values() -> None:
    """A long list is truncated, and an empty list gets its own message."""
    assert suggest_value("zzz", [f"a{i}" for i in range(20)]).en.endswith("a11, ...")
    assert suggest_value("zzz", []).zh == "尚未定义任何一个"


def test_closest_among_thousands_is_found_by_prefix_or_suffix() -> None:
    """A single typo leaves either the prefix or the suffix intact."""
    known = [f"department-{number:04d}-health" for number in range(5000)]

    assert find_closest("department-0815-helth", known) == "department-0815-health"
    assert find_closest("deprtment-0815-health", known) == "department-0815-health"


def test_closest_among_thousands_compares_few_candidates(monkeypatch: pytest.MonkeyPatch) -> None:
    """Comparing all candidates would take a minute for a file with many wrong names."""
    compared: list[int] = []
    monkeypatch.setattr(suggestions, "get_close_matches", lambda _, words, **__: compared.append(len(words)) or [])

    find_closest("tier-numbr-1", [f"tier-number-{number}" for number in range(5000)])

    assert max(compared) <= 4 * suggestions.NEIGHBOURS


@pytest.mark.parametrize(("one", "other"), [("telecom", "telecomm"), ("grid-east", "grideast")])
def test_two_spellings_of_one_name_are_near_duplicates(one: str, other: str) -> None:
    """The names differ by a doubled letter or a missing dash."""
    assert are_near_duplicates(one, other)


@pytest.mark.parametrize(
    ("one", "other"),
    [("grid-east", "grid-west"), ("carrier-a", "carrier-b"), ("d1", "d2"), ("grid-north", "grid-south")],
)
def test_counterpart_names_are_not_near_duplicates(one: str, other: str) -> None:
    """Pairs such as east and west, or a and b, differ on purpose."""
    assert not are_near_duplicates(one, other)


@pytest.mark.parametrize(
    ("wrong", "right"),
    [("dsn", "dns"), ("DNS", "dns"), ("apps", "app"), ("postgres", "postgresql"), ("ectd", "etcd"), ("ram", "ram_gb")],
)
def test_slip_or_abbreviation_finds_the_intended_word(wrong: str, right: str) -> None:
    """Swapped letters count even in short words."""
    assert find_closest(wrong, ["app", "dns", "etcd", "postgresql", "ram_gb"]) == right


@pytest.mark.parametrize(
    ("word", "known"),
    [("nfs", "dns"), ("dfs", "dns"), ("rpo", "rto"), ("west", "east"), ("south", "north"), ("registry", "repository")],
)
def test_different_word_with_similar_letters_is_not_suggested(word: str, known: str) -> None:
    """Following such a suggestion would give a valid topology with another meaning."""
    assert find_closest(word, [known]) is None


@pytest.mark.parametrize(
    ("path", "value", "pointer"),
    [
        ("services.files.kind", "nfs", "folder: PATH"),
        ("services.files.kind", "Oracle-19", "kind: postgresql"),
        ("services.files.kind", "oracle", "kind: postgresql"),
        ("services.files.kind", "kafka", "application"),
        ("services.files.kind", "minio", "kind: object-store"),
        ("sites.far.role", "inactive", "role: dr"),
        ("links.0.kind", "mpls", "kind: leased"),
        ("services.records.sync", "async", "sync: none"),
        ("templates.web.flavor.memory", 4, "ram_gb"),
        ("sites.east.password", "x", "clouds.yaml"),
    ],
)
def test_known_product_or_term_points_to_its_counterpart(
    path: str, value: object, pointer: str, tmp_path: Path
) -> None:
    """The fix names what the language offers instead."""
    (finding,) = (one for one in review_prefecture(tmp_path, {path: value}) if one.path == path)

    assert pointer in finding.fix.en
