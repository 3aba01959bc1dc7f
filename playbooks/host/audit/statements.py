"""Removes the values from SQL text, and keeps its keywords and names.

Strings, numbers and PostgreSQL's function bodies become `?`, and comments are dropped. Where the end of a string
depends on a session's settings or character set, all the remaining text is dropped.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

MAX_LENGTH = 2000
CUT = "..."
_LETTER = r"A-Za-z_\x80-\U0010ffff"
_COMMON = rf"""
    | (?P<space> [ \t\r\n\f\v]++ )
    | (?P<number> \.?[0-9](?:[eE][+-]|[\w.])*+ )
    | (?P<word> [{_LETTER}][{_LETTER}0-9$]*+ )
    | (?P<unknown> ['"`] | /\* )
    | (?P<other> . )
"""
# A quote after an odd number of backslashes ends a plain string in some sessions, and not in others.
_SINGLE, _DOUBLE = r"'(?:[^'\\]++|\\[^']|'')*+'", r'"(?:[^"\\]++|\\[^"]|"")*+"'
POSTGRESQL = re.compile(
    rf"""
    (?P<value> [eE]'(?:[^'\\]++|\\.|'')*+' | {_SINGLE}
        | (?P<tag>\$(?:[{_LETTER}][{_LETTER}0-9]*+)?\$).*?(?:(?P=tag)|\Z) )
    | (?P<name> "[^"]*+" )
    | (?P<comment> --[^\r\n]*+ )
    | (?P<nested> /\* )
    | (?P<end> ; )
    {_COMMON}""",
    re.VERBOSE | re.DOTALL,
)
MYSQL = re.compile(
    rf"""
    (?P<name> `[^`]*+` | '[\w.-]*+'@'[\w.%:/-]*+' )
    | (?P<value> {_SINGLE} | {_DOUBLE} )
    | (?P<comment> /\*![0-9]*+ | /\*.*?\*/ | \*/(?!\*) | (?:\#|--(?=[\x00-\x20\x7f]))[^\n]*+ )
    {_COMMON}""",
    re.VERBOSE | re.DOTALL,
)
_COMMENT_MARK = re.compile(r"/\*|\*/")


def redact_statements(text: str, dialect: re.Pattern[str]) -> Iterator[str]:
    """Yield each statement of a text without its values, on one line. MySQL's text is always one statement."""
    statement = ""
    for kind, token in _split_tokens(text, dialect):
        if kind == "end":
            yield _shorten(statement)
            statement = ""
        elif len(statement) > MAX_LENGTH:
            continue
        elif kind in {"space", "comment", "nested"}:
            statement += " " if statement and statement[-1] != " " else ""
        else:
            statement += "?" if kind in {"value", "number"} else token
    yield _shorten(statement)


def _split_tokens(text: str, dialect: re.Pattern[str]) -> Iterator[tuple[str | None, str]]:
    position = 0
    while found := dialect.match(text, position):
        if found.lastgroup == "unknown":
            yield "other", CUT
            return
        yield found.lastgroup, found[0]
        position = _skip_comment(text, position) if found.lastgroup == "nested" else found.end()


def _skip_comment(text: str, position: int) -> int:
    depth = 0
    for mark in _COMMENT_MARK.finditer(text, position):
        if not (depth := depth + (1 if mark[0] == "/*" else -1)):
            return mark.end()
    return len(text)


def _shorten(statement: str) -> str:
    return statement[:MAX_LENGTH] + CUT if len(statement) > MAX_LENGTH else statement.strip()
