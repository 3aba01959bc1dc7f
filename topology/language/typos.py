"""Detects common YAML typos for which the parser reports the wrong line or no error at all."""

import re
from typing import NamedTuple

from govcloud.text import Text

LINES_BEFORE = 3
"""How many lines before a YAML syntax error to search for its cause, since the parser fails only at the next key."""
_KEY = r"(?:^\s*(?:- +)?|[{\[,]\s*)[A-Za-z][\w-]*"
_QUOTED = re.compile(r"""\"[^\"]*\"|'[^']*'""")
_MERGED = re.compile(r"([A-Za-z][\w-]*)\s*([:：])\s*(\S.*)")


class YamlTypo(NamedTuple):
    """A common YAML typo, with its message and fix. The first group of `pattern` matches the wrong character.

    With `here`, only the line of the syntax error is searched, not the lines before it.
    """

    pattern: re.Pattern[str]
    message: Text
    fix: Text
    here: bool = False


_COLON = Text("write a colon and a space, as in `role: active`", "请使用半角冒号加空格，如 `role: active`")
FULL_WIDTH_COLON = YamlTypo(
    re.compile(_KEY + r"\s*(：)"), Text("this key ends with a full-width colon", "此键后使用了全角冒号"), _COLON
)
MISSING_SPACE = YamlTypo(
    re.compile(_KEY + r"(:)[^\s/]"), Text("missing space after the colon", "此冒号后缺少空格"), _COLON
)
TYPOS = (
    FULL_WIDTH_COLON,
    MISSING_SPACE,
    YamlTypo(
        re.compile(r"^\s*(\t)"),
        Text("this line is indented with a tab", "此行使用制表符缩进"),
        Text("indent with spaces", "请用空格缩进"),
    ),
    YamlTypo(
        re.compile(r"^[ \t]*(\u3000)"),
        Text("this line is indented with a full-width space", "此行使用全角空格缩进"),
        Text("indent with ordinary spaces", "请用半角空格缩进"),
    ),
    YamlTypo(
        re.compile(r"^(```|~~~)"),
        Text("this line is a Markdown code fence", "此处残留有 Markdown 代码围栏"),
        Text("delete this line", "请删除此行"),
    ),
    YamlTypo(
        re.compile(r"([，、；｛｝［］])"),
        Text("full-width punctuation where YAML needs ASCII", "此处应使用半角符号"),
        Text(
            "use ASCII , { } [ ], and quote text that contains full-width punctuation",
            "请使用半角 , { } [ ]；含全角符号的文本请加引号",
        ),
        here=True,
    ),
)


def find_typo(text: str, line: int, column: int) -> tuple[int, int, YamlTypo] | None:
    """Return (line, column, typo) for a typo that explains the syntax error at a position. Positions are 1-based."""
    lines = [_QUOTED.sub(lambda quoted: "_" * len(quoted[0]), one) for one in text.splitlines()[:line]]
    for number in range(len(lines), max(len(lines) - 1 - LINES_BEFORE, 0), -1):
        for typo in TYPOS:
            found = typo.pattern.search(lines[number - 1])
            if found and (not typo.here or (number == len(lines) and found.start(1) < column)):
                return number, found.start(1) + 1, typo
    return None


def split_merged_key(key: str) -> tuple[str, str, YamlTypo] | None:
    """Split text such as `role:active`, which YAML read as one key, into (key, value, the typo that caused it)."""
    found = _MERGED.fullmatch(key)
    return (found[1], found[3], FULL_WIDTH_COLON if found[2] == "：" else MISSING_SPACE) if found else None
