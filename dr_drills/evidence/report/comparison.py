"""Compares a report written by another govcloud version with the one that this version derives from the journal.

Versions word their sentences differently, so only the facts are compared: all data, every verdict, and the numbers
inside the sentences.
"""

from __future__ import annotations

import html
import re
from collections.abc import Mapping
from typing import Any

from dr_drills.evidence.report.words import VERDICTS

_NUMBER = re.compile(r"\d+(?:\.\d+)?")
_TRANSLATED_TEXT = re.compile(r'(<t?span class="(?:zh|en)"[^>]*>)([^<]*)')
_VERDICT_LABELS = frozenset(label for text in VERDICTS.values() for label in text)


def has_same_facts(stored: Mapping[str, Any], derived: Mapping[str, Any]) -> bool:
    """Return whether two report.json documents match apart from their wording. A malformed document never matches."""
    try:
        return _extract_facts(stored) == _extract_facts(derived)
    except (KeyError, TypeError):
        return False


def shows_same_facts(stored_html: str, derived_html: str) -> bool:
    """Return whether two HTML reports match apart from their wording: the same markup, verdicts and numbers."""
    return _remove_wording(stored_html) == _remove_wording(derived_html)


def _extract_facts(report: Mapping[str, Any]) -> dict[str, Any]:
    """Return a report's facts: each generated sentence is reduced to the numbers in it. Journal text is kept."""
    reasons = [
        {**reason, "reason": None, "en": _list_numbers(reason["en"]), "zh": _list_numbers(reason["zh"])}
        for reason in report["reasons"]
    ]
    findings = [{**finding, "message": None} for finding in report["chain"]["findings"]]
    return {**report, "made_by": None, "reasons": reasons, "chain": {**report["chain"], "findings": findings}}


def _remove_wording(page: str) -> str:
    def keep_facts(match: re.Match[str]) -> str:
        tag, text = match.groups()
        return tag + (text if text in _VERDICT_LABELS else " ".join(_list_numbers(html.unescape(text))))

    return _TRANSLATED_TEXT.sub(keep_facts, page)


def _list_numbers(text: str) -> list[str]:
    return sorted(_NUMBER.findall(text))
