"""Tests of the Markdown review comment: its marker line and the escaping of topology text."""

import re

import pytest

from commands.assess.analysis_result import AnalysisResult
from commands.assess.comment import MAX_CHARACTERS, MAX_ROWS, escape_markdown, render_comment
from commands.assess.results import build_validation_result
from govcloud.text import Text
from tests.topology.formats.test_render import HOSTILE, NOTE, checked
from topology.diagnostics.findings import Finding


def comment_for(*findings: Finding, subject: str = "", lang: str = "en") -> str:
    return render_comment(answer(*findings, subject=subject), lang)


def answer(*findings: Finding, subject: str = "") -> AnalysisResult:
    return build_validation_result("validate", checked(*findings), subject)


def test_comment_starts_with_marker_and_summary() -> None:
    """The marker line is the same for every result and language."""
    comments = [comment_for(), comment_for(HOSTILE), comment_for(HOSTILE, lang="zh")]

    assert {text.splitlines()[0] for text in comments} == {"<!-- govcloud validate -->"}
    assert [text.splitlines()[2][0] for text in comments] == ["✅", "❌", "❌"]


def test_marker_with_special_path_stays_one_html_comment() -> None:
    """No characters in a path can close the marker early."""
    first, *_ = comment_for(subject="a--> <img> --!>\nb").splitlines()

    assert re.fullmatch(r"<!-- (?:(?!--)[^<>])+ -->", first)


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("a | b\nc", r"a \| b c"),
        ("<img src=x> &amp;", r"&lt;img src=x&gt; &amp;amp;"),
        ("[x](y) `z` *b* _c_", r"\[x\](y) \`z\` \*b\* \_c\_"),
        ("1. one", r"1\. one"),
        ("- one", r"\- one"),
        ("clouds/city.yaml:12:3", "clouds/city.yaml:12:3"),
    ],
)
def test_comment_text_escapes_markup(text: str, shown: str) -> None:
    """Text is shown literally and on one line."""
    assert escape_markdown(text) == shown


@pytest.mark.parametrize("text", ["@team", "#12", "!7", "https://example.org", "www.example.org", ":tada:", "a@b.org"])
def test_comment_text_creates_no_mentions_or_links(text: str) -> None:
    """Code hosts detect mentions and links after rendering the Markdown, so escaping is not enough."""
    plain = escape_markdown(text).replace("\\", "")

    assert plain != text
    assert plain.replace("\N{ZERO WIDTH SPACE}", "") == text


def test_long_comment_is_truncated_to_the_size_limit() -> None:
    """Extra rows are counted, and details that do not fit are omitted with a notice."""
    many = comment_for(*[HOSTILE] * (MAX_ROWS + 2))
    long = Finding("T001", HOSTILE.severity, Text("x" * 3000, "x"), HOSTILE.place)

    assert "… and 2 more rows" in many
    assert len(comment_for(*[long] * MAX_ROWS)) < MAX_CHARACTERS + 100
    assert "too long for a comment" in comment_for(*[long] * MAX_ROWS)
    assert "too long for a comment" not in comment_for(NOTE)
