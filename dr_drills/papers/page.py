"""Renders a printable drill document in one language as a self-contained A4 HTML page, without scripts."""

from __future__ import annotations

from jinja2 import Environment, PackageLoader, StrictUndefined

from dr_drills.evidence.report.page import compute_style_hash
from dr_drills.papers.paper import Paper
from govcloud.console import strip_control_characters
from govcloud.text import Text

LANGUAGES = ("zh", "en")
CHINESE_NUMERALS = "一二三四五六七八九十"
TEMPLATES = Environment(
    loader=PackageLoader("dr_drills.papers"),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
)


def render_paper_html(paper: Paper, lang: str) -> str:
    """Return a printable drill document as HTML in `lang` ("zh" or "en")."""

    def localize(text: Text | str) -> str:
        chosen = text.say(lang) if isinstance(text, Text) else text
        # A journal may hold lone surrogates, which cannot be written as UTF-8.
        return strip_control_characters(chosen).encode(errors="replace").decode()

    style = TEMPLATES.get_template("paper.css").render(
        lang=lang, is_landscape=paper.is_landscape, footer=_escape_for_css(localize(paper.footer))
    )
    return TEMPLATES.get_template("paper.html").render(
        paper=paper,
        lang=lang,
        style=style,
        style_hash=compute_style_hash(style),
        say=localize,
        type_of=lambda value: type(value).__name__,
        number_section=lambda number: f"{CHINESE_NUMERALS[number - 1]}、" if lang == "zh" else f"{number}. ",
    )


def _escape_for_css(text: str) -> str:
    """Escape all characters except letters and digits, so that text cannot break out of a CSS string or <style>."""
    return "".join(one if one.isalnum() else f"\\{ord(one):x} " for one in text)
