"""Tests of the HTML assessment page: it is self-contained, escapes names and renders without errors."""

import html
import json
import re
import subprocess
import webbrowser
from pathlib import Path
from typing import Any

import pytest

import cli
from commands.assess.page import render_page
from commands.assess.run import build_assessment_report
from commands.registration import run_cli
from tests.browser import find_browser
from tests.dr_drills.evidence.report.test_page import NASTY, Elements, drawn_by_a_browser
from tests.topology.town import ROOT, write_town
from topology.load import load_cloud

QUANZHOU = ROOT / "topology" / "quanzhou.yaml"
RULER = """
<!doctype html><meta charset="utf-8"><body>{frames}<script>
onload = () => {{
  const output = [...document.querySelectorAll("iframe")].map(frame => {{
    const page = frame.contentDocument, box = page.querySelector(".matrix").parentElement;
    const cells = [...page.querySelectorAll(".matrix tbody td, .matrix tbody th")];
    box.scrollLeft = box.scrollWidth;
    const edge = box.getBoundingClientRect(), head = page.querySelector(".matrix tbody th").getBoundingClientRect();
    return {{
      wide: page.documentElement.scrollWidth,
      cut: cells.filter(cell => cell.scrollWidth > cell.clientWidth).length,
      head: head.left - edge.left,
      room: (edge.right - head.right) / 38,
    }};
  }});
  document.body.textContent = JSON.stringify(output);
}};
</script>
"""
"""Measures pages in frames; a matrix is first pushed to its end."""


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("GOVCLOUD_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    return tmp_path / "home"


def shown(path: Path, lang: str = "en") -> str:
    return render_page(build_assessment_report(load_cloud(path), "0" * 64), lang)


def test_page_loads_no_external_resources() -> None:
    """The page has no scripts, URLs or styles outside its content security policy, and all elements are closed."""
    text = shown(QUANZHOU)
    elements = Elements(text)
    names = {name for name, _ in elements.attributes}

    assert not {"script", "link", "img", "iframe", "object", "base"} & set(elements.names)
    assert not {"src", "href", "style"} & names
    assert not re.search(r"https?://|@import|url\((?!#)", text)
    assert elements.open == []


def test_page_escapes_markup_in_titles(tmp_path: Path) -> None:
    """Text from a topology is never interpreted as HTML or as a template."""
    hostile = NASTY.replace("'", "")
    path = write_town(
        tmp_path, ("{zh: 小城,", f"{{zh: '{hostile}',"), ("{role: dr,", f"{{title: {{zh: '{hostile}'}}, role: dr,")
    )
    text = shown(path, "zh")

    assert not {"script", "img"} & set(Elements(text).names)
    assert html.unescape(text).count(hostile) == 3


def test_page_highlights_unsurvived_failures_and_omits_unset_values(tmp_path: Path) -> None:
    """The map marks the city, the failure is expanded, and "None" never appears."""
    text = shown(QUANZHOU)

    assert text.count('class="city lost"') == 1
    assert re.findall(r"<details open><summary>.*?(city quanzhou)", text) == ["city quanzhou"]
    assert ">None<" not in shown(write_town(tmp_path))


def test_assess_with_open_writes_and_opens_the_page(
    home: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The page goes under GOVCLOUD_HOME unless a file is given; without a browser its path is printed."""
    opened: list[str] = []
    monkeypatch.setattr(webbrowser, "open", lambda address: bool(opened.append(address)))
    path, file = str(write_town(tmp_path)), tmp_path / "page.html"

    run_cli(cli.app, ["assess", path, "--open"])
    assert opened == [(home / "pages" / "smalltown.html").as_uri()]
    assert "no browser" in capsys.readouterr().err

    run_cli(cli.app, ["assess", path, "--output", str(file), "--lang", "zh"])
    assert '<html lang="zh">' in file.read_text(encoding="utf-8")
    assert len(opened) == 1


def test_page_renders_without_browser_errors(tmp_path: Path) -> None:
    """The content security policy blocks none of the page's own content."""
    output, picture = drawn_by_a_browser(tmp_path, shown(QUANZHOU, "zh"), "--window-size=390,1500")

    assert "CONSOLE" not in output
    assert picture.stat().st_size > 30_000


@pytest.mark.parametrize("width", [390, 1280])
def test_page_fits_the_screen_with_a_readable_matrix(tmp_path: Path, width: int) -> None:
    """Nothing overflows, and a scrolled matrix keeps its row names beside at least four columns."""
    pages = [shown(ROOT / "topology" / f"{name}.yaml", lang) for name in ("quanzhou", "ouhai") for lang in ("en", "zh")]

    for found in measure_pages(tmp_path, pages, width):
        assert found["wide"] <= width
        assert found["cut"] == 0
        assert abs(found["head"]) <= 2
        assert found["room"] >= 4


def measure_pages(folder: Path, pages: list[str], width: int) -> list[dict[str, Any]]:
    """Return the dimensions that a browser measures for the pages at this screen width."""
    browser = find_browser()
    frames = (
        f'<iframe width="{width}" height="900" style="border: 0" srcdoc="{html.escape(page)}"></iframe>'
        for page in pages
    )
    file = folder / "ruler.html"
    file.write_text(RULER.format(frames="".join(frames)), encoding="utf-8")
    plain = [browser, "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--dump-dom"]
    plain += [f"--user-data-dir={folder / 'profile'}", file.as_uri()]
    done = subprocess.run(plain, capture_output=True, text=True, timeout=120, check=True)
    found: list[dict[str, Any]] = json.loads(html.unescape(done.stdout.split("<body>")[1].split("</body>")[0]))
    return found
