"""Suggests the closest known word for a misspelt one."""

from __future__ import annotations

from bisect import bisect
from collections.abc import Iterable
from difflib import SequenceMatcher, get_close_matches
from functools import lru_cache

from govcloud.text import Text

NEIGHBOURS = 10
"""In a long list, compare only this many words on each side of the misspelt one, in prefix and suffix order."""


def find_closest(word: object, known: Iterable[str]) -> str | None:
    """Return the known word most similar to `word`, or None if none is close."""
    wrong, words = str(word)[:100], tuple(known)
    if len(words) > 4 * NEIGHBOURS:
        forwards, backwards = _sort_both_ways(words)
        ends = (one[::-1] for one in _slice_around(wrong[::-1], backwards))
        words = tuple(dict.fromkeys((*_slice_around(wrong, forwards), *ends)))
    close = get_close_matches(wrong, words, n=1, cutoff=0.6)
    return close[0] if close else None


@lru_cache(maxsize=16)
def _sort_both_ways(words: tuple[str, ...]) -> tuple[list[str], list[str]]:
    """Return two sorted lists for finding similar words: the words as written, and the words spelt backwards."""
    return sorted(words), sorted(word[::-1] for word in words)


def _slice_around(word: str, ordered: list[str]) -> list[str]:
    place = bisect(ordered, word)
    return ordered[max(place - NEIGHBOURS, 0) : place + NEIGHBOURS]


def suggest_value(word: object, known: Iterable[str]) -> Text:
    """Return a "did you mean" hint, or else a list of up to 12 valid values."""
    words = list(known)
    close = find_closest(word, words)
    if close:
        return Text(f"did you mean {close}?", f"是否应为 {close}？")
    if not words:
        return Text("no name of this kind is defined yet", "尚未定义任何一个")
    listed = ", ".join(words[:12]) + (", ..." if len(words) > 12 else "")
    return Text(f"valid values: {listed}", f"此处可用：{listed}")


def are_near_duplicates(one: str, other: str) -> bool:
    """Return whether two names differ only in dashes, or by a typo in one word of at least five letters."""
    if one.replace("-", "") == other.replace("-", ""):
        return True
    words = [(a, b) for a, b in zip(one.split("-"), other.split("-"), strict=False) if a != b]
    if one.count("-") != other.count("-") or len(words) != 1:
        return False
    ((first, second),) = words
    long = min(len(first), len(second)) >= 5 and (first + second).isalpha()
    return long and SequenceMatcher(None, first, second).ratio() >= 0.8
