"""Compares a report written by another govcloud version with the one that this version derives from the journal.

Versions differ in wording and markup, so only the facts are compared: all data, every verdict, and the numbers inside
the sentences.
"""

from __future__ import annotations

import html
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any

from dr_drills.evidence.report.page import render_report_html
from dr_drills.evidence.report.words import VERDICTS
from govcloud.times import parse_time_zone

_NUMBER = re.compile(r"\d+(?:\.\d+)?")
_TIME = re.compile(r"(?:(\d{4}-\d\d-\d\d)[ T])?(\d\d:\d\d:\d\d)(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)?")
_WORD = re.compile(r"\w+(?:\.\w+)*")
_TRANSLATED_TEXT = re.compile(r'<span class="(?:zh|en)"[^>]*>(.*?)</span>', re.DOTALL)
_LAYOUT = re.compile(r"<(style|svg|nav|h2)\b.*?</\1>", re.DOTALL)
_TAG = re.compile(r"<[^>]*>")
_VERDICT_LABELS = frozenset(label for text in VERDICTS.values() for label in text)
_EARLIER_ZONES = ("UTC", "UTC+08:00")
"""The time zones of the pages whose run recorded none."""


def list_different_facts(stored: Mapping[str, Any], derived: Mapping[str, Any]) -> list[str]:
    """Return the keys, such as `ledger.lost`, at which two report.json documents differ in more than wording."""
    try:
        return list(_find_differences(_extract_facts(stored), _extract_facts(derived), ()))
    except (KeyError, TypeError):
        return ["reasons or chain"]


def list_unsupported_facts(page: str, document: Mapping[str, Any]) -> list[str]:
    """Return the verdicts, figures, times and names that a page shows more often than the report's data account for."""
    supported: Counter[str] = Counter()
    for zone in [document["time_zone"]] if "time_zone" in document else _EARLIER_ZONES:
        supported |= _count_facts(render_report_html(document, parse_time_zone(zone)))
    return list(_count_facts(page) - supported)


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


def _count_facts(page: str) -> Counter[str]:
    def keep_facts(found: re.Match[str]) -> str:
        return f" {found[1] if found[1] in _VERDICT_LABELS else _extract_numbers(html.unescape(found[1]))} "

    page = _LAYOUT.sub(" ", page)
    times = [" ".join(parts).strip() for parts in _TIME.findall(page)]
    text = _TAG.sub(" ", _TRANSLATED_TEXT.sub(keep_facts, _TIME.sub(" ", page)))
    return Counter([*times, *_WORD.findall(html.unescape(text))])


def _extract_numbers(text: str) -> str:
    return " ".join(sorted(_NUMBER.findall(text)))
