"""Renders a report as one self-contained HTML page in Chinese and English, without scripts or external resources."""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Mapping
from datetime import datetime, timedelta, timezone
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined

from dr_drills.evidence.report import words
from dr_drills.evidence.report.centres import BOX_H, BOX_W, picture
from dr_drills.evidence.report.strips import LABELS, PHASE_H, WIDTH, panels
from govcloud.text import Text

BEIJING = timezone(timedelta(hours=8))
PAGES = Environment(
    loader=PackageLoader("dr_drills.evidence.report"),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
)


def render(document: Mapping[str, Any]) -> str:
    """Render a report as HTML. The output is deterministic, so that it can be verified later."""
    shown = {
        "d": document,
        "verdict": words.VERDICTS[document["verdict"]],
        "words": words,
        "style_hash": style_hash(),
        "told": _told(document),
    }
    if "restore" in document:
        return PAGES.get_template("restore.html").render(shown)
    return PAGES.get_template("report.html").render(
        shown, map=picture(document), panels=panels(document), box=(BOX_W, BOX_H), axis=(WIDTH, LABELS, PHASE_H)
    )


def style_hash(css: str | None = None) -> str:
    """Return the Content-Security-Policy hash of a style sheet; by default, of the report's own."""
    css = PAGES.get_template("style.css").render() if css is None else css
    return "sha256-" + base64.b64encode(hashlib.sha256(css.encode()).digest()).decode()


def number(value: Any, digits: int = 1) -> str:
    """Format a number for a table; None becomes a dash."""
    return "–" if value is None else f"{value:.{digits}f}" if isinstance(value, float) else str(value)


def bounds(outage: Mapping[str, Any]) -> str:
    """Format an outage's lower and upper bound; only the lower one if the service was not seen to recover."""
    low, high = outage.get("low_s"), outage.get("high_s")
    if outage.get("seconds") is None:
        return "–" if low is None else f"> {number(low, 2)} s"
    return f"{number(low, 2)} – {number(high, 2)} s"


def capitalized(text: str) -> str:
    """Capitalise the first letter and leave the rest unchanged."""
    return text[:1].upper() + text[1:]


def beijing(at: str | None) -> str:
    """Format an ISO 8601 time as Beijing time, to the second."""
    return datetime.fromisoformat(at).astimezone(BEIJING).strftime("%Y-%m-%d %H:%M:%S") if at else "–"


def scaled(step: Mapping[str, Any], width: float = 150.0) -> dict[str, float | None]:
    """Scale a step's predicted, measured and budgeted times to pixels, so that the largest equals `width`."""
    most = max((step[name] or 0.0 for name in ("predicted_s", "measured_s", "budget_s")), default=0.0) or 1.0
    return {name: None if step[name] is None else round(step[name] / most * width, 1) for name in _STEP_TIMES}


def spoken(table: Mapping[str, Text], name: Any) -> Text:
    """Return the bilingual label for a name, or the name itself if the table has none."""
    return table.get(str(name), Text(str(name), str(name)))


def _told(document: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the rule results that did not pass, failures first."""
    order = {"fail": 0, "unknown": 1}
    return sorted((r for r in document["reasons"] if r["verdict"] in order), key=lambda row: order[row["verdict"]])


_STEP_TIMES = ("predicted_s", "measured_s", "budget_s")
PAGES.filters.update(number=number, bounds=bounds, capitalized=capitalized, beijing=beijing, scaled=scaled)
PAGES.globals.update(spoken=spoken)
