"""Tests of the HTML of the papers."""

import re
from pathlib import Path

import pytest

from dr_drills.papers.paper import FieldTable, GridTable, NumberedList, Paper, PaperSection, StyledText, TickBoxes
from dr_drills.papers.writing import LANGUAGES, render_paper_html
from govcloud.text import Text
from tests.dr_drills.evidence.report.test_page import drawn_by_a_browser
from tests.dr_drills.papers.town import RUN, Town

MARKUP = '"; }</style><script src="x"></script>{{ 7 * 191 }}\u202e\ud800'


@pytest.mark.parametrize("lang", LANGUAGES)
def test_markup_in_any_text_is_shown_as_text(lang: str) -> None:
    """This includes the footer, which is part of the style sheet."""
    text = Text(MARKUP, MARKUP)
    cell = [text, MARKUP, StyledText(text, "note"), TickBoxes((text,))]
    blocks = [text, NumberedList([text]), FieldTable([[(text, cell)]]), GridTable([(text, 50)], [[cell], [cell, cell]])]

    page = render_paper_html(Paper(text, text, text, [StyledText(text, "fail")], [PaperSection(text, blocks)]), lang)

    assert (page.count("</style>"), page.count("<script"), page.count("\u202e")) == (1, 0, 0)
    assert "{{ 7 * 191 }}" in page.encode().decode()
    assert re.search(r'@bottom-left \{ content: "[\w\\ ]+"; font', page)


def test_each_language_has_only_its_own_words(town: Town) -> None:
    """English pages have no Chinese, and Chinese ones no half-width punctuation next to a Chinese character."""
    town.add_drill()
    town.add_test_failover()

    written = town.write()

    for name in ("plan-2026", *(f"{run}/{paper}" for run, papers in written.run_files.items() for paper in papers)):
        assert not re.findall(r"[\u3001-\u9fff\uff00-\uffef]", town.read(name))
        assert not re.findall(r".{9}[\u4e00-\u9fff][,;:.(]", town.read(name, "zh"))


@pytest.mark.slow
def test_summary_in_a_browser_prints_on_a4_pages(town: Town, tmp_path: Path) -> None:
    """A style sheet that the page's own security policy rejected would give a console message and Letter pages."""
    town.add_drill()
    page = Path(town.write(RUN).run_files[RUN]["summary"]["zh"]).read_text(encoding="utf-8")

    log, picture = drawn_by_a_browser(tmp_path, page, "--window-size=900,600")

    sizes = re.findall(rb"/MediaBox\s*\[0 0 ([\d.]+) ([\d.]+)", picture.with_name("page.pdf").read_bytes())
    assert "CONSOLE" not in log
    assert 3 <= len(sizes) <= 5
    assert {(round(float(width)), round(float(height))) for width, height in sizes} == {(595, 842)}
