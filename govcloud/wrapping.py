"""Wraps terminal output to a number of columns, and breaks commands so that they can still be pasted into a shell."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator, Sequence
from unicodedata import east_asian_width

_COMMAND = re.compile(
    r"(?:^|(?<=: )|(?<=：))(?:govcloud|openstack|ssh -F|sudo|journalctl|systemctl) "
    r"(?:'[^']*'|\"[^\"]*\"|(?![,;] )[^'\"`()，；。（])+$"
)
"""A command that is a whole line or ends one after a colon. Punctuation outside quotes shows that prose follows."""
_LEAD = re.compile(r" *(?:-> |\d+\. |\d+\.\d s  )?")
_SHELL_WORD = r"(?:'[^']*'|\"[^\"]*\"|\S)+"
_ARGUMENT = re.compile(rf"--[\w-]+ (?!-){_SHELL_WORD}|{_SHELL_WORD}")
_WIDE = "\u2e80-\u9fff\uff00-\uffef"
# Chinese may break after any character, except before closing punctuation or after an opening bracket.
_WORD = re.compile(rf" *（?(?:[^ {_WIDE}]+|[{_WIDE}])[，。；：、）？]*")
CONTINUATION = " \\"
MAX_WIDTH, MIN_COLUMN_WIDTH = 100, 10


def measure_width(text: str) -> int:
    """Return the number of terminal columns that a text takes. A Chinese character takes two."""
    return sum(2 if east_asian_width(character) in {"W", "F"} else 1 for character in text)


def wrap_text(text: str, width: int) -> str:
    """Return a text whose lines take at most `width` columns, unless they hold a single word that is longer."""
    return "\n".join(part for line in text.split("\n") for part in _wrap_line(line, width))


def fit_columns(columns: Sequence[Sequence[str]], width: int) -> list[int]:
    """Return a width for each column of cells. Sentences are wrapped first, so that names stay whole if possible."""
    lines = ["\n".join(cells).split("\n") for cells in columns]
    widths = [max(map(measure_width, column)) for column in lines]
    words = [max((measure_width(word.strip()) for word in _WORD.findall(" ".join(one))), default=0) for one in lines]
    # A column of Chinese text could otherwise shrink to one character.
    least = [max(word, MIN_COLUMN_WIDTH) for word in words]
    for _ in range(sum(widths) - width):
        widths[max(range(len(widths)), key=lambda index: (widths[index] > least[index], widths[index]))] -= 1
    return widths


def _wrap_line(line: str, width: int) -> Iterator[str]:
    if measure_width(line) <= width:
        yield line
        return
    lead = found.group() if (found := _LEAD.match(line)) else ""
    body = line[len(lead) :]
    indent = " " * (len(lead) if lead.strip() else len(lead) + 2)
    command = _COMMAND.search(body)
    if prose := body[: command.start()].rstrip() if command else body:
        yield from _wrap_prose(prose, lead, indent, width)
    if command:
        yield from _break_command(command.group(), indent if prose else lead, width)


def _wrap_prose(text: str, lead: str, indent: str, width: int) -> Iterator[str]:
    line = lead
    for word in _WORD.findall(text):
        if measure_width(line + word) <= width:
            line += word
            continue
        if line not in {lead, indent}:
            yield line
            line = indent
        line += word.lstrip()  # A word that is too long is a path or an address, which must stay whole to be copied.
    yield line


def _break_command(command: str, lead: str, width: int) -> Iterator[str]:
    """Yield the lines of a command, joined by backslashes. An option stays on one line with its value if both fit."""
    indent, limit = " " * (len(lead) + 2), width - len(CONTINUATION)
    first, *rest = _ARGUMENT.findall(command)
    line = lead + first
    for argument in rest:
        for word in [argument] if measure_width(indent + argument) <= limit else re.findall(_SHELL_WORD, argument):
            if measure_width(f"{line} {word}") <= limit:
                line += f" {word}"
                continue
            yield line + CONTINUATION
            line = indent + word
            if measure_width(line) > limit:
                # The shell joins the parts of a word only if nothing surrounds the backslash, so they have no indent.
                *parts, line = _split_word(word, limit)
                yield from (f"{part}\\" for part in parts)
    yield line


def _split_word(word: str, limit: int) -> list[str]:
    parts = [""]
    for character in "".join(shlex.split(word)):
        if measure_width(shlex.quote(parts[-1] + character)) > limit:
            parts.append("")
        parts[-1] += character
    return [shlex.quote(part) for part in parts]
