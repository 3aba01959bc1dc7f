"""Renders the HTML pages, in Chinese or English, and the JSON form of receipts."""

from __future__ import annotations

import secrets
from collections.abc import Mapping, Sequence
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined

from certificates.applications import BEIJING, Receipt, mask_name
from certificates.words import KINDS, PAGE, REFUSALS, STATES, Language

LANGUAGES: tuple[Language, ...] = ("zh", "en")
PAGES = Environment(
    loader=PackageLoader("certificates"),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
)


def choose_language(requested: str, accepted: str) -> Language:
    """Return the requested language, else the first supported one in Accept-Language, else Chinese."""
    wanted = [requested, *(part.split(";")[0].strip() for part in accepted.split(","))]
    supported = {
        word.lower(): language
        for language in LANGUAGES
        for word in (language, f"{language}-cn", f"{language}-us", f"{language}-gb")
    }
    return next((supported[word.lower()] for word in wanted if word.lower() in supported), "zh")


def page(name: str, language: Language, **values: Any) -> str:
    """Return the HTML of `templates/<name>.html`."""
    words = {key: text.say(language) for key, text in PAGE.items()}
    return PAGES.get_template(f"{name}.html").render(words=words, language=language, **values)


def start_page(
    language: Language,
    fields: Mapping[str, str] | None = None,
    refused: Sequence[str] = (),
    notice: str = "",
    *,
    scans: bool = False,
) -> str:
    """Return the HTML of the home page, which has the form for applying for a certificate.

    `fields` pre-fills the form. `refused` and `notice` are the keys of the validation errors and the notice to show.
    `scans` adds the file upload. The form has an idempotency key, so submitting it twice creates only one application.
    """
    filled = {"kind": "", "applicant": "", "contact": "", "key": secrets.token_urlsafe(18), "number": ""} | dict(
        fields or {}
    )
    if "key" in refused or "taken" in refused:
        filled["key"] = secrets.token_urlsafe(18)
    kinds = [(kind, text.say(language)) for kind, text in KINDS.items()]
    problems = [(field, REFUSALS[field].say(language)) for field in refused]
    return page(
        "start",
        language,
        kinds=kinds,
        scans=scans,
        fields=filled,
        problems=problems,
        notice=PAGE[notice].say(language) if notice else "",
    )


def receipt_page(language: Language, receipt: Receipt, key: str = "") -> str:
    rows = {
        "number": receipt.number,
        "kind": KINDS[receipt.kind].say(language),
        "applicant": mask_name(receipt.applicant),
        "state": STATES[receipt.state].say(language),
        "site": receipt.site,
        "time": receipt.time.astimezone(BEIJING).strftime("%Y-%m-%d %H:%M:%S %z"),
    }
    return page("receipt", language, rows=rows, key=key if receipt.shows_scan_to(key) else "")


def states_page(language: Language, counts: Mapping[str, int]) -> str:
    return page("states", language, rows=[(text.say(language), counts.get(state, 0)) for state, text in STATES.items()])


def receipt_fields(receipt: Receipt, answered_by: str) -> dict[str, object]:
    """Return the receipt for JSON: where it was received (`site`) and which site answers now (`answered_by`)."""
    return {
        "receipt": receipt.number,
        "kind": receipt.kind,
        "applicant": mask_name(receipt.applicant),
        "state": receipt.state,
        "site": receipt.site,
        "time": receipt.time.astimezone(BEIJING).isoformat(),
        "repeated": receipt.repeated,
        "answered_by": answered_by,
        **({"scan": f"/api/receipts/{receipt.number}/scan"} if receipt.scan else {}),
    }


def state_fields(counts: Mapping[str, int]) -> list[dict[str, object]]:
    return [
        {"state": state, "zh": text.zh, "en": text.en, "count": counts.get(state, 0)} for state, text in STATES.items()
    ]
