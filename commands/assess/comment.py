"""Renders a result as a Markdown pull request comment: summary, changes, then collapsed details."""

import re
from collections.abc import Iterable, Iterator
from html import escape
from itertools import groupby
from typing import TYPE_CHECKING

from govcloud.console import Cell, Table
from govcloud.text import Text

if TYPE_CHECKING:
    from commands.assess.analysis_result import AnalysisResult

MAX_ROWS = 50
MAX_CHARACTERS = 32_000
"""Maximum length of the Markdown output: half of GitHub's limit, as `assess` and `validate` may share a comment."""
_SIGNS = {0: "✅", 6: "❔"}
_CAUTION = "⚠️"
"""The pull request comment's icon for a change that passes but has warnings or acknowledged consequences."""
_DETAILS = Text("Details", "详情")
_TOO_LONG = Text("The details are too long for a comment.", "详情过长，未列入评论。")
_MARKDOWN_SPECIALS = re.compile(r"([\\`*_\[\]|~$#])")
_BLOCK_START = re.compile(r"^(\d*)([-+=.])")
# Positions in plain text where GitHub or GitLab would create a mention, reference, emoji or link.
_AUTOLINK_POSITIONS = re.compile(
    r"(?<=[@%~])(?=\w)|(?<=[#!$&])(?=\d)|(?<=:)(?=//|(?:100|1234|[a-z+-][\w+-]*):)|(?<=www)(?=\.)", re.IGNORECASE
)


def render_comment(answer: AnalysisResult, lang: str) -> str:
    """Return the Markdown of a pull request comment.

    The first line is a hidden marker that stays the same between runs, so a CI pipeline can find its earlier comment.
    """
    sign = _CAUTION if answer.headline and not answer.exit_code else _SIGNS.get(answer.exit_code, "❌")
    opening = [answer.headline] if answer.headline else [message.what for message in answer.messages[:1]]
    first, *others = opening + list(answer.summary)
    head = [build_marker(answer), f"{sign} **{escape_markdown(first.say(lang))}**", *_render_blocks(others, lang)]
    head += [render_table(table, lang) for table in answer.changed if table.rows]
    inside = "\n\n".join(_render_blocks(answer.details, lang))
    folded = f"<details><summary>{_DETAILS.say(lang)}</summary>\n\n{inside}\n\n</details>" if inside else ""
    whole = "\n\n".join(filter(None, [*head, folded]))
    return whole if len(whole) <= MAX_CHARACTERS else _truncate("\n\n".join(head), lang)


def build_marker(answer: AnalysisResult) -> str:
    """Return the hidden HTML comment by which CI recognises its pull request comment. Names in it are escaped."""
    name = " ".join(f"govcloud {answer.command} {answer.subject}".split())
    return f"<!-- {escape(name).replace('--', '-&#45;')} -->"


def escape_markdown(text: str) -> str:
    """Return `text` on one line, escaped so that Markdown renders it literally and triggers no @-mentions."""
    quiet = _AUTOLINK_POSITIONS.sub("\N{ZERO WIDTH SPACE}", " ".join(text.split()))
    return _BLOCK_START.sub(r"\1\\\2", _MARKDOWN_SPECIALS.sub(r"\\\1", escape(quiet, quote=False)))


def render_table(table: Table, lang: str) -> str:
    """Return a Markdown table of at most MAX_ROWS rows, followed by the number of omitted rows."""
    lines = [_render_row(table.columns, lang), "|---" * len(table.columns) + "|"]
    lines += [_render_row(row, lang) for row in table.rows[:MAX_ROWS]]
    if (left := len(table.rows) - MAX_ROWS) > 0:
        lines += ["", Text(f"… and {left} more rows", f"……另有 {left} 行").say(lang)]
    return "\n".join(lines)


def _render_row(cells: Iterable[Cell], lang: str) -> str:
    texts = (escape_markdown(cell if isinstance(cell, str) else cell.say(lang)) for cell in cells)
    return f"| {' | '.join(texts)} |"


def _render_blocks(parts: Iterable[Text | Table], lang: str) -> Iterator[str]:
    """Yield Markdown blocks. Consecutive lines form one list, in which indented lines are nested."""
    for is_table, some in groupby(parts, lambda part: isinstance(part, Table)):
        if is_table:
            yield from (render_table(part, lang) for part in some if isinstance(part, Table) and part.rows)
        else:
            yield "\n".join(_render_item(part.say(lang)) for part in some if isinstance(part, Text))


def _render_item(line: str) -> str:
    return f"{'  ' if line.startswith(' ') else ''}- {escape_markdown(line)}"


def _truncate(text: str, lang: str) -> str:
    """Cut an overlong pull request comment at a line boundary, and append a note that the details were omitted."""
    fits = text[:MAX_CHARACTERS].rpartition("\n")[0] if len(text) > MAX_CHARACTERS else text
    return f"{fits}\n\n{_TOO_LONG.say(lang)}"
