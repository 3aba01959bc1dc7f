"""Compares a report written by another govcloud version with the one that this version derives from the journal.

Versions word their sentences differently, so only the facts are compared: all data, every verdict, and the numbers
inside the sentences.
"""

from __future__ import annotations

import html
import re
from collections.abc import Iterator, Mapping
from itertools import zip_longest
from typing import Any

from dr_drills.evidence.report.words import VERDICTS

_NUMBER = re.compile(r"\d+(?:\.\d+)?")
_TRANSLATED_TEXT = re.compile(r'(<t?span class="(?:zh|en)"[^>]*>)([^<]*)')
_VERDICT_LABELS = frozenset(label for text in VERDICTS.values() for label in text)
_OLD_MAP_LAYOUT = re.compile(
    r'(?<=<rect class="city) well(?=")'
    r'|(?<=<rect class="badge") x="[\d.]+" y="[\d.]+" width="(?:84|106)"'
    r'|(?<=<text class="small badge-text inside") x="[\d.]+"'
)
"""The parts of the site map that early versions drew differently. None of them holds a fact."""


def list_different_facts(stored: Mapping[str, Any], derived: Mapping[str, Any]) -> list[str]:
    """Return the keys, such as `ledger.lost`, at which two report.json documents differ in more than wording."""
    try:
        return list(_find_differences(_extract_facts(stored), _extract_facts(derived), ()))
    except (KeyError, TypeError):
        return ["reasons or chain"]


def find_different_line(stored_html: str, derived_html: str) -> int | None:
    """Return the first line at which two HTML reports differ in markup, verdicts or numbers; None if there is none."""
    pairs = zip_longest(*(_remove_wording(page).split("\n") for page in (stored_html, derived_html)))
    return next((number for number, (stored, derived) in enumerate(pairs, 1) if stored != derived), None)


def _find_differences(stored: object, derived: object, path: tuple[str, ...]) -> Iterator[str]:
    """An absent key equals null, because later versions add keys for which older journals have no value."""
    if isinstance(stored, list) and isinstance(derived, list) and len(stored) == len(derived):
        stored, derived = dict(enumerate(stored)), dict(enumerate(derived))
    if isinstance(stored, dict) and isinstance(derived, dict):
        for key in {**derived, **stored}:
            yield from _find_differences(stored.get(key), derived.get(key), (*path, str(key)))
    elif stored != derived:
        yield ".".join(path)


def _extract_facts(report: Mapping[str, Any]) -> dict[str, Any]:
    """Return a report's facts: each generated sentence is reduced to the numbers in it. Journal text is kept."""
    reasons = [
        {**reason, "reason": None, "en": _extract_numbers(reason["en"]), "zh": _extract_numbers(reason["zh"])}
        for reason in report["reasons"]
    ]
    findings = [{**finding, "message": None} for finding in report["chain"]["findings"]]
    return {**report, "made_by": None, "reasons": reasons, "chain": {**report["chain"], "findings": findings}}


def _remove_wording(page: str) -> str:
    def keep_facts(match: re.Match[str]) -> str:
        tag, text = match.groups()
        return tag + (text if text in _VERDICT_LABELS else _extract_numbers(html.unescape(text)))

    return _TRANSLATED_TEXT.sub(keep_facts, _OLD_MAP_LAYOUT.sub("", page))


def _extract_numbers(text: str) -> str:
    return " ".join(sorted(_NUMBER.findall(text)))
