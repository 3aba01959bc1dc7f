"""Renders a report as one self-contained HTML page in Chinese and English, without scripts or external resources."""

import base64
import hashlib
import re
from collections.abc import Mapping
from datetime import datetime, tzinfo
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined

from dr_drills.evidence.report import incident_text, words
from dr_drills.evidence.report.bounds import summarize_outages
from dr_drills.evidence.report.site_map import BOX_H, BOX_W, build_site_map
from dr_drills.evidence.report.timeline import LABEL_COLUMN_WIDTH, PHASE_H, WIDTH, build_timeline_panels
from dr_drills.evidence.report.whole_servers import list_sections
from govcloud.text import Text
from govcloud.times import format_offset, format_time, localize_times, parse_time_zone

TEMPLATES = Environment(
    loader=PackageLoader("dr_drills.evidence.report"),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
)


def render_report_html(document: Mapping[str, Any], zone: tzinfo | None = None, notice: Text | None = None) -> str:
    """Render a report as HTML, by default in the time zone that its run recorded. The output is deterministic."""
    zone = zone or parse_time_zone(document.get("time_zone"))
    context = {
        "d": document,
        "verdict": words.VERDICTS[document["verdict"]],
        "words": words,
        "sentences": incident_text,
        "style_hash": compute_style_hash(),
        "told": _list_rules_not_passed(document),
        "notice": notice,
        "local": lambda at: datetime.fromisoformat(at).astimezone(zone),
    }
    if "restore" in document:
        page = TEMPLATES.get_template("restore.html").render(context)
    elif "whole_servers" in document:
        page = TEMPLATES.get_template("whole_servers.html").render(context, sections=list(list_sections(document)))
    else:
        page = TEMPLATES.get_template("report.html").render(
            context,
            headline=summarize_outages if "longest_outage" in document else dict,
            map=build_site_map(document),
            panels=build_timeline_panels(document),
            box=(BOX_W, BOX_H),
            axis=(WIDTH, LABEL_COLUMN_WIDTH, PHASE_H),
        )
    return localize_times(page, lambda: zone)


def compute_style_hash(css: str | None = None) -> str:
    """Return the Content-Security-Policy hash of a style sheet; by default, of the report's own."""
    css = TEMPLATES.get_template("style.css").render() if css is None else css
    return "sha256-" + base64.b64encode(hashlib.sha256(css.encode()).digest()).decode()


def format_number(value: Any, digits: int = 1) -> str:
    """Format a number for a table; None becomes a dash."""
    return "–" if value is None else f"{value:.{digits}f}" if isinstance(value, float) else str(value)


def format_bounds(outage: Mapping[str, Any]) -> str:
    """Format an outage's lower and upper bound; only the lower one if the service was not seen to recover."""
    low, high = outage.get("low_s"), outage.get("high_s")
    if outage.get("seconds") is None:
        return "–" if low is None else f"> {format_number(low, 2)} s"
    return f"{format_number(low, 2)} – {format_number(high, 2)} s"


def capitalize_first(text: str) -> str:
    """Capitalise the first letter and leave the rest unchanged."""
    return text[:1].upper() + text[1:]


def split_commands(text: object) -> list[str]:
    """Split a sentence so that every second part is one that it has between backticks."""
    return re.split(r"`([^`]+)`", str(text))


def scale_step_times(step: Mapping[str, Any], width: float = 150.0) -> dict[str, float | None]:
    """Scale a step's predicted, measured and budgeted times to pixels, so that the largest equals `width`."""
    most = max((step[name] or 0.0 for name in ("predicted_s", "measured_s", "budget_s")), default=0.0) or 1.0
    return {name: None if step[name] is None else round(step[name] / most * width, 1) for name in _STEP_TIMES}


def get_label(table: Mapping[str, Text], name: Any) -> Text:
    """Return the bilingual label for a name, or the name itself if the table has none."""
    return table.get(str(name), Text(str(name), str(name)))


def _list_rules_not_passed(document: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the rule results that did not pass, failures first."""
    order = {"fail": 0, "unknown": 1}
    return sorted(
        (r for r in document["reasons"] if r["verdict"] in order), key=lambda reason: order[reason["verdict"]]
    )


_STEP_TIMES = ("predicted_s", "measured_s", "budget_s")
TEMPLATES.filters.update(
    number=format_number,
    bounds=format_bounds,
    capitalized=capitalize_first,
    time=lambda at: format_time(at) if at else "–",
    offset=format_offset,
    split_commands=split_commands,
    scaled=scale_step_times,
)
TEMPLATES.globals.update(spoken=get_label)
