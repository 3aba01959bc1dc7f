"""The page for the day without the tool: its sections, the commands in them, and which of them leads out of what."""

from __future__ import annotations

import re
from collections.abc import Mapping

from tests.house.sources import ROOT

PAGE = ROOT / "docs" / "manual-recovery.md"
HEADING = re.compile(r"^## (.+)$", re.MULTILINE)
BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.MULTILINE | re.DOTALL)
BEGIN = "Begin here"
NAME = re.compile(r"\b(a|b|dr)=([a-z0-9-]+)")
SITE_LOST = "One site of the city is lost"
SURVIVOR = "Only one site of the city is left"
TAKE_BACK = "The other two sites are back"
CITY_LOST = "The whole city is lost"
CITY_BACK = "The city is back"
TO_CITY = "From the DR site to the city"
TO_DR = "From the city to the DR site"
STOPPED = "Databases are stopped, and nobody took over"
WAYS: Mapping[str, tuple[str, ...]] = {
    "nobody-answers": ("Look",),
    "dr-leads": (CITY_BACK, TO_CITY),
    "dr-without-entrance": (CITY_LOST,),
    "dr-leads-alone": (CITY_BACK,),
    "survivor-stopped-half-way": (SURVIVOR,),
    "survivor-leads": (TAKE_BACK,),
    "survivor-alone": (TAKE_BACK,),
    "take-over-left": (STOPPED,),
    "without-copy": (SITE_LOST, "A copy does not start"),
    "site-lost": (SITE_LOST,),
    "dr-lost": (STOPPED,),
    "well": ("Planned switchover", TO_DR),
    "nobody-leads": (STOPPED, "The store has no space"),
    "city-lost": (CITY_LOST,),
    "city-waits": (STOPPED,),
    "primary-lost": (SITE_LOST,),
    "majority-lost": (SURVIVOR,),
}
"""By what is the matter, as the planner tells it, the sections that lead out."""


def english(heading: str) -> str:
    """Return a heading up to its Chinese words."""
    return re.split(r" (?=[^\x00-\x7f])", heading)[0]


def headings() -> dict[str, str]:
    """Return the headings of the page by their English words."""
    return {english(found): found for found in HEADING.findall(PAGE.read_text(encoding="utf-8"))}


def blocks() -> dict[str, tuple[str, ...]]:
    """Return the shell blocks of each section."""
    _, *parts = HEADING.split(PAGE.read_text(encoding="utf-8"))
    return {english(head): tuple(BLOCK.findall(text)) for head, text in zip(parts[::2], parts[1::2], strict=True)}


def begun(names: Mapping[str, str]) -> str:
    """Return what the page has the reader type first, with other names in place of its own."""
    first, *functions = blocks()[BEGIN]
    return "".join((NAME.sub(lambda found: f"{found[1]}={names[found[1]]}", first), *functions))


def link(section: str) -> str:
    """Return a link to a section of the page."""
    slug = re.sub(r"[^\w\- ]", "", headings()[section].lower()).replace(" ", "-")
    return f"[{section}](#{slug})"
