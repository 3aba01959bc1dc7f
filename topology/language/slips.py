"""Slips that YAML takes for something else, so that its own message names another line or nothing at all."""

from __future__ import annotations

import re
from typing import NamedTuple

from govcloud.text import Text

LINES_BEFORE = 3
"""A key without its colon is refused where the next one begins; comments may stand between."""
_KEY = r"(?:^\s*(?:- +)?|[{\[,]\s*)[A-Za-z][\w-]*"
_QUOTED = re.compile(r"""\"[^\"]*\"|'[^']*'""")
_MERGED = re.compile(r"([A-Za-z][\w-]*)\s*([:：])\s*(\S.*)")


class Slip(NamedTuple):
    """`pattern` finds it in a line, its first group is the place; `here` only in the line that YAML names."""

    pattern: re.Pattern[str]
    message: Text
    fix: Text
    here: bool = False


_COLON = Text("write a colon and a space, as in `role: active`", "请使用半角冒号加空格，如 `role: active`")
WIDE = Slip(re.compile(_KEY + r"\s*(：)"), Text("a full-width colon ends this key", "此键后使用了全角冒号"), _COLON)
TIGHT = Slip(re.compile(_KEY + r"(:)[^\s/]"), Text("no space follows this colon", "此冒号后缺少空格"), _COLON)
SLIPS = (
    WIDE,
    TIGHT,
    Slip(
        re.compile(r"^\s*(\t)"),
        Text("a tab indents this line", "此行使用制表符缩进"),
        Text("indent with spaces", "请用空格缩进"),
    ),
    Slip(
        re.compile(r"^[ \t]*(\u3000)"),
        Text("a full-width space indents this line", "此行使用全角空格缩进"),
        Text("indent with ordinary spaces", "请用半角空格缩进"),
    ),
    Slip(
        re.compile(r"^(```|~~~)"),
        Text("a fence of Markdown is left here", "此处残留有 Markdown 代码围栏"),
        Text("delete this line", "请删除此行"),
    ),
    Slip(
        re.compile(r"([，、；｛｝［］])"),
        Text("a full-width sign stands where YAML needs its own", "此处应使用半角符号"),
        Text(
            "write , { } [ ] half-width, and put text with such signs in quotes",
            "请使用半角 , { } [ ]；含全角符号的文本请加引号",
        ),
        here=True,
    ),
)


def explain(text: str, line: int, column: int) -> tuple[int, int, Slip] | None:
    """Return the line, the column and the slip that explains a syntax error found at a place; all count from 1."""
    lines = [_QUOTED.sub(lambda quoted: "_" * len(quoted[0]), one) for one in text.splitlines()[:line]]
    for number in range(len(lines), max(len(lines) - 1 - LINES_BEFORE, 0), -1):
        for slip in SLIPS:
            found = slip.pattern.search(lines[number - 1])
            if found and (not slip.here or (number == len(lines) and found.start(1) < column)):
                return number, found.start(1) + 1, slip
    return None


def part(key: str) -> tuple[str, str, Slip] | None:
    """Return name, value and slip of a key of a flow mapping that holds both: `{role:active}`."""
    found = _MERGED.fullmatch(key)
    return (found[1], found[3], WIDE if found[2] == "：" else TIGHT) if found else None
