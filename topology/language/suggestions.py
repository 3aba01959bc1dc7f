"""Suggests the closest known word for a misspelt one."""

import re
from bisect import bisect
from collections.abc import Iterable
from difflib import SequenceMatcher, get_close_matches
from functools import lru_cache

from govcloud.text import Text

NEIGHBOURS = 10
"""How many sorted neighbours on each side of a misspelt word are compared with it when the word list is long."""
_CANDIDATES, _SHORT_WORD, _LETTERS_PER_SLIP = 3, 3, 6
_SEPARATOR = re.compile(r"[-_/. ]")


def find_closest(word: object, known: Iterable[str]) -> str | None:
    """Return the known word that `word` misspells or abbreviates, or None. Similar letters alone do not count."""
    wrong, words = str(word)[:100], tuple(known)
    if len(words) > 4 * NEIGHBOURS:
        forwards, backwards = _sort_both_ways(words)
        ends = (one[::-1] for one in _slice_around(wrong[::-1], backwards))
        words = tuple(dict.fromkeys((*_slice_around(wrong, forwards), *ends)))
    by_lower_case = {one.lower(): one for one in words}
    similar = get_close_matches(wrong.lower(), list(by_lower_case), n=_CANDIDATES, cutoff=0.5)
    plausible = (one for one in similar if _is_typo(wrong.lower(), one) or _is_part(wrong.lower(), one))
    return by_lower_case.get(next(plausible, ""))


def _is_typo(wrong: str, right: str) -> bool:
    """Return whether two words differ by only a few typing errors.

    Words of up to three letters and equal length count only if they have the same letters.
    """
    shorter = min(len(wrong), len(right))
    if shorter <= _SHORT_WORD and len(wrong) == len(right):
        return sorted(wrong) == sorted(right)
    return _count_edits(wrong, right) <= 1 + shorter // _LETTERS_PER_SLIP


def _is_part(wrong: str, right: str) -> bool:
    """Return whether one word is an abbreviation or a part of the other, such as `ram` for `ram_gb`."""
    short, long = sorted((wrong, right), key=len)
    has_parts = set(_SEPARATOR.split(short)) <= set(_SEPARATOR.split(long))
    return has_parts or (len(short) >= _SHORT_WORD and (long.startswith(short) or long[1:].startswith(short)))


def _count_edits(one: str, other: str) -> int:
    """Return how many insertions, deletions, replacements and swaps of neighbours turn one word into the other."""
    rows = [list(range(len(other) + 1))]
    for i, letter in enumerate(one, 1):
        row = [i]
        for j, counterpart in enumerate(other, 1):
            best = min(rows[-1][j] + 1, row[-1] + 1, rows[-1][j - 1] + (letter != counterpart))
            is_swap = i > 1 and j > 1 and (letter, one[i - 2]) == (other[j - 2], counterpart)
            row.append(min(best, rows[-2][j - 2] + 1) if is_swap else best)
        rows.append(row)
    return rows[-1][-1]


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
