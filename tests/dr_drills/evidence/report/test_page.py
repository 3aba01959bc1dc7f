"""Tests that the HTML report is self-contained, escapes all input, and renders in a browser and in print."""

import html
import re
import subprocess
from dataclasses import replace
from html.parser import HTMLParser
from pathlib import Path
from typing import Any

import pytest

from dr_drills.evidence import phases
from dr_drills.evidence.journal.event import EventKind
from dr_drills.evidence.report import words
from dr_drills.evidence.report.assemble import build_drill_report
from dr_drills.evidence.report.page import compute_style_hash, render_report_html
from dr_drills.evidence.report.words import PHASES
from dr_drills.workloads.attempts import ClientKind
from tests.browser import find_browser
from tests.dr_drills.evidence.report import incidents
from tests.dr_drills.evidence.report.runs import FAULT, SITES, attempts, measured, site_lost, without

NASTY = "</style><script>alert(1)</script><img src=x onerror=alert(1)>\"'{{ 7*7 }}"


class Elements(HTMLParser):
    """An HTML parser that collects element names and attributes and checks that tags are balanced."""

    def __init__(self, render_page: str) -> None:
        super().__init__()
        self.names: list[str] = []
        self.attributes: list[tuple[str, str | None]] = []
        self.open: list[str] = []
        self.feed(render_page)
        self.close()

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.names.append(tag)
        self.attributes += attrs
        if tag not in {"meta", "input", "br"}:
            self.open.append(tag)

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.names.append(tag)
        self.attributes += attrs

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag


def render_page(events: Any = None, tried: Any = None) -> str:
    return render_report_html(
        build_drill_report(events or site_lost(), (), attempts() if tried is None else tried, ["anxi", "changle"])
    )


def test_page_loads_no_external_resources() -> None:
    """It has no scripts, links or images, and only the style that its security policy names."""
    shown = render_page()
    elements = Elements(shown)
    names = {name for name, _ in elements.attributes}

    assert not {"script", "link", "img", "iframe", "object", "base"} & set(elements.names)
    assert not {"src", "href", "style", "xlink:href"} & names
    assert not [name for name in names if name.startswith("on")]
    assert not re.search(r"https?://|@import|url\((?!#)", shown)
    assert f"default-src 'none'; style-src '{compute_style_hash()}'" in html.unescape(shown)
    assert elements.open == []


def test_markup_in_names_is_shown_as_text() -> None:
    """Text from a topology or a journal is never treated as HTML or as a template."""
    sites = {**SITES, "donghai": {**SITES["donghai"], "title": {"zh": NASTY, "en": NASTY}, "city": NASTY}}
    facts: dict[str, Any] = dict.fromkeys(("operator", "host", "cloud", "scenario", "level"), NASTY)
    shown = render_page(site_lost(sites=sites, title={"zh": NASTY, "en": NASTY}, versions={NASTY: NASTY}, **facts))

    assert not {"script", "img"} & set(Elements(shown).names)
    assert NASTY in html.unescape(shown)


def test_page_shows_the_facts_of_the_run() -> None:
    """It has the verdict, people, digests, outage bounds, write counts and journal head."""
    document = build_drill_report(site_lost(), (), attempts(), ["anxi", "changle"])
    shown = render_report_html(document)

    for fact in (
        "通过",
        "PASS",
        "lin.wei",
        "chen.jing",
        document["topology_sha256"],
        document["plan_sha256"],
        document["chain"]["head"]["digest"],
        "24.00 – 24.20 s",
        "731",
        "anxi, changle",
        "Patroni 4.1.5",
        "22.4 s",
        "20.7 s",
        "60.0 s",
    ):
        assert fact in shown


def test_page_of_a_failed_run_shows_the_reasons_first() -> None:
    """The failed rules precede the figures, and no unknown value is shown as a number."""
    bad = site_lost({"whole": {**measured()["whole"], "seconds": None, "high_s": None}})
    shown = render_page(without(bad, EventKind.HEALED, EventKind.RUN_ENDED))

    assert "FAIL" in shown
    assert shown.index("观测期内服务未恢复") < shown.index('class="cards"')
    assert "&gt; 24.00 s" in shown
    assert "None" not in shown


@pytest.mark.parametrize("count", [0, 1, 12])
def test_page_of_an_incomplete_run_renders_without_a_pass(count: int) -> None:
    """Any prefix of the journal can be rendered."""
    shown = render_page(site_lost()[:count] or without(site_lost(), *EventKind), ())

    assert "PASS" not in shown.split("</h1>")[1].split("</header>")[0]


@pytest.mark.parametrize(
    ("target", "lost", "slow"),
    [
        ({"kind": "site", "name": "donghai"}, 3, 0),
        ({"kind": "link", "name": "donghai-anxi-unicom"}, 1, 0),
        ({"kind": "carrier", "name": "telecom"}, 2, 0),
        ({"kind": "host", "name": "citizen-db-donghai-1"}, 0, 0),
    ],
)
def test_site_map_marks_the_links_that_failed(target: dict[str, str], lost: int, slow: int) -> None:
    """A site fault marks the site's links, a carrier fault the carrier's, and a host fault none."""
    events = [e if "fault" not in e.data else _with_target(e, target) for e in site_lost()]
    shown = render_page(tuple(events))

    assert shown.count('class="line lost"') == lost
    assert shown.count('class="line well"') == 4 - lost
    assert shown.count('class="line slow"') == slow


def test_every_event_kind_and_client_kind_has_a_label() -> None:
    """The page would otherwise show the raw id."""
    assert set(words.KINDS) == set(EventKind)
    assert set(words.CLIENTS) == set(ClientKind)


@pytest.mark.slow
def test_every_phase_has_a_name_and_a_colour_on_the_page() -> None:
    """A phase without a style would be drawn black."""
    style = html.unescape(render_report_html(build_drill_report(site_lost(), (), attempts())))

    assert list(PHASES) == [phase.id for phase in phases.PHASES]
    assert [name for name in PHASES if not re.search(rf"\.{name}\b[^{{}}]*{{ fill: #", style)] == []


def test_page_in_a_browser_has_no_errors_and_prints(tmp_path: Path) -> None:
    """Chromium renders it without console messages and prints it on a few pages."""
    log, picture = drawn_by_a_browser(tmp_path, render_page(), "--window-size=1120,2600")
    pdf = picture.with_name("page.pdf").read_bytes()

    assert "CONSOLE" not in log
    assert picture.stat().st_size > 50_000
    assert 2 <= len(re.findall(rb"/Type\s*/Page\b", pdf)) <= 8


def drawn_by_a_browser(folder: Path, text: str, size: str) -> tuple[str, Path]:
    """Return the browser's log and its screenshot of a page; page.pdf is written next to the screenshot."""
    browser = find_browser()
    file = folder / "report.html"
    file.write_text(text, encoding="utf-8")
    argv = [browser, "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]
    argv += [f"--user-data-dir={folder / 'profile'}", "--enable-logging=stderr", size]
    log = ""
    for wanted in (f"--screenshot={folder / 'page.png'}", f"--print-to-pdf={folder / 'page.pdf'}"):
        done = subprocess.run([*argv, wanted, file.as_uri()], capture_output=True, text=True, timeout=120, check=True)
        log += done.stderr
    return log, folder / "page.png"


def _with_target(event: Any, target: dict[str, str]) -> Any:
    return replace(event, data={**event.data, **FAULT, "target": target})


@pytest.mark.parametrize("count", [3, None])
def test_incident_page_has_one_time_zone_and_never_says_drill(count: int | None) -> None:
    """That holds for its sentences, decisions and event log, whether or not the run has ended."""
    document = build_drill_report(incidents.build_failover()[:count])
    shown = render_report_html({**document, "time_zone": "Asia/Shanghai"})

    assert set(re.findall(r"UTC[+\d:]*", shown)) == {"UTC+08:00"}
    assert set(re.findall(r"(?<![\d:])(\d\d):\d\d:\d\d", shown)) == {"09", "10"}
    assert not re.search("演练|`", shown)
