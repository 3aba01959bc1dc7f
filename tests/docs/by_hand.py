"""Parses the manual recovery runbook, and maps each diagnosis of the planner to the sections that resolve it."""

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING

from tests.repository.sources import ROOT

if TYPE_CHECKING:
    from pathlib import Path

PAGE = ROOT / "docs/runbooks/manual-recovery.md"
CHINESE_PAGE = ROOT / "docs" / "zh" / "manual-recovery.md"
HEADING = re.compile(r"^## (.+)$", re.MULTILINE)
BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.MULTILINE | re.DOTALL)
SITE_VARIABLE = re.compile(r"\b(a|b|dr)=([a-z0-9-]+)")
SETUP = "Set up the shell"
INSPECT = "Inspect the cluster"
SITE_LOST = "One active site is lost"
NEWEST_LOST = "The newest server is down"
SURVIVOR = "Only one active site is left"
TAKE_BACK = "Rejoin the other two sites"
CITY_LOST = "Both active sites are lost"
CITY_BACK = "Rebuild the active sites from the DR site"
TO_CITY = "Fail back from the DR site"
TO_DR = "Planned switchover to the DR site"
DR_LOST = "The DR site is lost while the active sites follow it"
STOPPED = "Start databases when no site took over"
SECTIONS_BY_DIAGNOSIS: Mapping[str, tuple[str, ...]] = {
    "nobody-answers": (INSPECT,),
    "dr-leads": (CITY_BACK, TO_CITY),
    "dr-without-entrance": (CITY_LOST,),
    "dr-leads-alone": (CITY_BACK,),
    "survivor-stopped-half-way": (SURVIVOR,),
    "survivor-leads": (TAKE_BACK,),
    "survivor-alone": (TAKE_BACK,),
    "take-over-left": (STOPPED,),
    "without-copy": (SITE_LOST, "A standby does not start"),
    "site-lost": (SITE_LOST,),
    "dr-lost": (STOPPED,),
    "well": ("Planned switchover", TO_DR),
    "city-stepped-down": (DR_LOST,),
    "newest-lost": (NEWEST_LOST,),
    "nobody-leads": (STOPPED, "etcd is out of space"),
    "city-lost": (CITY_LOST,),
    "city-waits": (STOPPED,),
    "primary-lost": (SITE_LOST,),
    "majority-lost": (SURVIVOR,),
}


def blocks(page: Path = PAGE) -> dict[str, tuple[str, ...]]:
    """Return the shell blocks of each section, by heading."""
    _, *parts = HEADING.split(page.read_text(encoding="utf-8"))
    return {heading: tuple(BLOCK.findall(text)) for heading, text in zip(parts[::2], parts[1::2], strict=True)}


def begun(sites: Mapping[str, str]) -> str:
    """Return the runbook's shell setup, with the given site names in place of the example's."""
    variables, *functions = blocks()[SETUP]
    return "".join((SITE_VARIABLE.sub(lambda match: f"{match[1]}={sites[match[1]]}", variables), *functions))


def link_section(section: str, page: Path) -> str:
    """Return a link within `page` to the section with this English heading. Translations keep the sections' order."""
    heading = dict(zip(blocks(), blocks(page), strict=True))[section]
    anchor = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
    return f"[{heading}](#{anchor})"
