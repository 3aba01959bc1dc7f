"""Splits a stream of MySQL's SQL into statements, and a statement into tokens. Both keep the bytes of the file."""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from itertools import chain
from typing import NamedTuple

MAX_STATEMENT_BYTES = 128 << 20
"""Group Replication could not commit a much larger row anyway."""
READ_BYTES, LOOKAHEAD_BYTES = 8 << 20, 32
DOUBLE_BYTES = {
    **dict.fromkeys(("gbk", "gb18030"), (rb"\x81-\xfe", rb"\x40-\x7e\x80-\xfe")),
    **dict.fromkeys(("sjis", "cp932"), (rb"\x81-\x9f\xe0-\xfc", rb"\x40-\x7e\x80-\xfc")),
    "big5": (rb"\xa1-\xf9", rb"\x40-\x7e\xa1-\xfe"),
}
"""The first and second bytes of the encodings in which a second byte can look like a backslash or a backtick."""
_EXECUTED = rb"!(?:(?:[0-7]\d{4}|80[0-4]\d\d)(?!\d)|(?!\d))"  # a version comment whose content MySQL 8.4 runs
_COMMENT = rb"\#[^\n]*+|--(?=[\x00-\x20]|\Z)[^\n]*+|/\*(?!%b).*?\*/" % _EXECUTED
_BETWEEN = re.compile(
    rb"\s*+(?:\xef\xbb\xbf|Enter password: |(?i:delimiter)[ \t]+(?P<delimiter>[!-~]{1,16})[^\n]*+"
    rb"|(?P<use>(?i:use)[ \t]+(?:[\w-]+|`[\w-]+`))[ \t\r]*\n"  # this command of the client needs no delimiter
    rb"|(?P<comment>(?:--|(?:mysqldump|mariadb-dump)(?:\.exe)?: |Warning: )[^\n]*+|%b)|(?P<statement>))" % _COMMENT,
    re.DOTALL,
)
_SIMPLE = re.compile(rb"(?:DROP|SET|USE|INSERT|CALL)\s", re.IGNORECASE)


class Dialect(NamedTuple):
    """The session's settings that decide where a quoted text ends."""

    charset: str = "utf8mb4"
    has_escapes: bool = True
    has_ansi_quotes: bool = False

    @classmethod
    def from_session(cls, charset: str, sql_mode: str) -> Dialect:
        return cls(charset, "NO_BACKSLASH_ESCAPES" not in sql_mode, "ANSI_QUOTES" in sql_mode)

    def decode(self, text: bytes) -> str:
        is_known = self.charset in DOUBLE_BYTES or self.charset in {"gb2312", "latin1"}
        return text.decode(self.charset if is_known else "utf-8", "replace")


class Statement(NamedTuple):
    """A statement without its delimiter, or a comment between two statements."""

    text: bytes
    line: int
    is_comment: bool = False


class Token(NamedTuple):
    """A keyword, name, literal or sign. `word` is its text in capitals, or only its quote if it has one.

    `depth` counts the parentheses around it. A parenthesis is outside itself.
    """

    word: str
    start: int
    end: int
    depth: int


def _repeat(*choices: bytes) -> bytes:
    # Without the last choice, Python before 3.11.5 continues from the middle of a choice that failed.
    return rb"(?:%b|(?!))*+" % b"|".join(choices)


def _build_parts(dialect: Dialect) -> tuple[bytes, list[bytes], list[bytes]]:
    """Return the first bytes of double-byte characters, the pattern of these characters, and those of quoted texts."""
    first, second = DOUBLE_BYTES.get(dialect.charset, (b"", b""))
    pairs, quoted = [b"[%b][%b]?+" % (first, second)] if first else [], []
    escapes = {b"'": dialect.has_escapes, b'"': dialect.has_escapes and not dialect.has_ansi_quotes, b"`": False}
    for quote, has_escapes in escapes.items():
        plain = b"[^%b%b%b]*+" % (quote, first, rb"\\" * has_escapes)
        special = [*[rb"\\."] * has_escapes, quote * 2, *pairs]
        quoted.append(quote + plain + _repeat(*(one + plain for one in special)) + quote)
    return first, pairs, quoted


@lru_cache(maxsize=32)
def _compile_statement(dialect: Dialect, *delimiters: bytes) -> re.Pattern[bytes]:
    first, pairs, quoted = _build_parts(dialect)
    end, starts = b"|".join(map(re.escape, delimiters)), b"".join(re.escape(one[:1]) for one in delimiters)
    plain = rb"[^'\"`#/\-%b%b]*+" % (starts, first)
    other = rb"(?!%b)(?:%b|/\*%b|(?!/\*)[^'\"`])" % (end, _COMMENT, _EXECUTED)
    return re.compile(plain + _repeat(*(one + plain for one in (*quoted, *pairs, other))) + b"(%b)?" % end, re.DOTALL)


@lru_cache(maxsize=32)
def _compile_token(dialect: Dialect) -> re.Pattern[bytes]:
    _, pairs, quoted = _build_parts(dialect)
    letter = rb"[\w$\x80-\xff]"
    word = b"(?=%b)%b" % (letter, _repeat(*pairs, letter)) if pairs else letter + b"++"
    return re.compile(rb"%b|/\*%b|\*/(?!\*)|(%b)|(%b|\S)" % (_COMMENT, _EXECUTED, b"|".join(quoted), word), re.DOTALL)


def read_tokens(text: bytes, dialect: Dialect) -> Iterator[Token]:
    """Yield the tokens that the server runs, which include those in version comments."""
    depth = 0
    for found in _compile_token(dialect).finditer(text):
        if found.lastindex:
            start, end = found.span()
            word = chr(text[start]) if found.lastindex == 1 else found[2][:80].upper().decode("latin1")
            depth -= word == ")"
            yield Token(word, start, end, depth)
            depth += word == "("


class StatementReader:
    """Iterates over a file's statements. The caller sets `dialect` after a statement that changes it.

    It stops at a statement that has no end or is too long, and leaves that in `rest`. Bad UTF-16 raises UnicodeError.
    """

    def __init__(self, chunks: Iterable[bytes]) -> None:
        self.dialect, self.is_utf16, self.line, self.rest = Dialect(), False, 1, b""
        self._chunks = self._convert_utf16(iter(chunks))

    def __iter__(self) -> Iterator[Statement]:
        buffer, position, delimiter, is_last = b"", 0, b";", False
        while True:
            found = between = _BETWEEN.match(buffer, position)
            assert between
            if is_statement := between.lastgroup == "statement":
                # MySQL's client would send `DROP ...; CREATE ... $$` as one text, and the server would split it.
                also = (b";",) if delimiter != b";" and _SIMPLE.match(buffer, between.end()) else ()
                found = _compile_statement(self.dialect, delimiter, *also).match(buffer, between.end())
            assert found
            is_open = (is_statement and not found[1]) or (not is_last and found.end() + LOOKAHEAD_BYTES > len(buffer))
            if is_open and not is_last and len(buffer) - position <= MAX_STATEMENT_BYTES:
                (buffer, is_last), position = self._extend(buffer[position:]), 0
                continue
            start = between.start(between.lastgroup or 0)
            self.line += buffer.count(b"\n", position, start)
            if is_open:
                self.rest = buffer[start if is_last else position :]
                return
            if is_statement and found.start(1) > start:
                yield Statement(buffer[start : found.start(1)], self.line)
            elif text := between["comment"] or between["use"]:
                yield Statement(text, self.line, is_comment=not between["use"])
            delimiter, position = (between["delimiter"] or b"").strip(b"'\"`") or delimiter, found.end()
            self.line += buffer.count(b"\n", start, position)

    def _extend(self, rest: bytes) -> tuple[bytes, bool]:
        """Return a longer buffer, and whether it reaches the file's end. Doubling keeps the repeated scans linear."""
        parts, wanted = [rest], min(max(READ_BYTES, len(rest)), MAX_STATEMENT_BYTES - len(rest))
        for chunk in self._chunks:
            parts.append(chunk)
            if (wanted := wanted - len(chunk)) < 0:
                break
        return b"".join(parts), wanted >= 0

    def _convert_utf16(self, chunks: Iterator[bytes]) -> Iterator[bytes]:
        head = b""
        while len(head) < 2 and (chunk := next(chunks, None)) is not None:
            head += chunk
        self.is_utf16, whole = head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)), chain([head], chunks)
        yield from map(str.encode, codecs.iterdecode(whole, "utf-16")) if self.is_utf16 else whole
