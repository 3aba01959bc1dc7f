"""The Markdown comment: found again by its first line, and text from a topology stays text."""

from __future__ import annotations

import re

import pytest

from commands.comment import MAX_CHARACTERS, MAX_ROWS, escape_markdown, render_comment
from commands.formats import AnalysisResult
from commands.validate_assess import build_validation_result
from govcloud.text import Text
from tests.topology.formats.test_render import HOSTILE, NOTE, checked
from topology.diagnostics.findings import Finding


def said(*findings: Finding, subject: str = "", lang: str = "en") -> str:
    return render_comment(answer(*findings, subject=subject), lang)


def answer(*findings: Finding, subject: str = "") -> AnalysisResult:
    return build_validation_result("validate", checked(*findings), subject)


def test_comment_begins_with_the_same_hidden_line_and_the_answer() -> None:
    """Whatever was found, and in either language."""
    told = [said(), said(HOSTILE), said(HOSTILE, lang="zh")]

    assert {text.splitlines()[0] for text in told} == {"<!-- govcloud validate -->"}
    assert [text.splitlines()[2][0] for text in told] == ["✅", "❌", "❌"]


def test_hidden_line_of_a_hostile_path_is_one_comment() -> None:
    """Nothing in a name ends it early."""
    first, *_ = said(subject="a--> <img> --!>\nb").splitlines()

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
def test_text_in_a_comment_has_no_markup(text: str, shown: str) -> None:
    """It is read as it was written, and is one line."""
    assert escape_markdown(text) == shown


@pytest.mark.parametrize("text", ["@team", "#12", "!7", "https://example.org", "www.example.org", ":tada:", "a@b.org"])
def test_text_in_a_comment_calls_nobody_and_links_nowhere(text: str) -> None:
    """Code hosts look for such words after they have read the Markdown."""
    plain = escape_markdown(text).replace("\\", "")

    assert plain != text
    assert plain.replace("\N{ZERO WIDTH SPACE}", "") == text


def test_long_comment_is_cut_before_a_code_host_refuses_it() -> None:
    """Rows beyond the first are counted; details that do not fit are left out, and that is said."""
    many = said(*[HOSTILE] * (MAX_ROWS + 2))
    long = Finding("T001", HOSTILE.severity, Text("x" * 3000, "x"), HOSTILE.place)

    assert "… and 2 more rows" in many
    assert len(said(*[long] * MAX_ROWS)) < MAX_CHARACTERS + 100
    assert "too long for a comment" in said(*[long] * MAX_ROWS)
    assert "too long for a comment" not in said(NOTE)
