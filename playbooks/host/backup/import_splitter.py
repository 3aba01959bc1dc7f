"""Splits a psql script into statements, comments, backslash commands and COPY data, without changing a byte."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from functools import cache
from typing import Literal, NamedTuple, cast

PieceKind = Literal["space", "comment", "command", "statement", "copy", "rows", "end-of-rows"]
MAX_STATEMENT_BYTES = 64 << 20
COPY_END = b"\n\\.\n"
# In these encodings, the second byte of a character can be a backslash.
DOUBLE_BYTES = {
    **dict.fromkeys((b"GBK", b"GB18030", b"BIG5", b"UHC", b"JOHAB"), rb"[\x81-\xfe][\x30-\xfe]|"),
    **dict.fromkeys((b"SJIS", b"SHIFT_JIS_2004"), rb"[\x81-\x9f\xe0-\xfc][\x40-\xfc]|"),
}
_BETWEEN = re.compile(rb"(?P<space>\s+)|(?P<comment>--[^\r\n]*[\r\n])|(?P<command>\\.*\n)")
_COMMENT_MARK = re.compile(rb"/\*|\*/")
_SETTING = re.compile(rb"SET\s+(client_encoding|standard_conforming_strings)\s*(?:=|TO)\s*'?([\w-]+)", re.IGNORECASE)
_COPY = re.compile(rb"COPY\s.*\sFROM\s+stdin;", re.IGNORECASE | re.DOTALL)


class DumpObstacle(Exception):
    """A reason why a dump cannot be loaded. The controller has a text for each code; line 0 means the whole file."""

    def __init__(self, code: str, line: int = 0, detail: str = "") -> None:
        super().__init__(code, line, detail)


class ScriptPiece(NamedTuple):
    """A part of a script, and its first line. The `rows` after a `copy` have one line break for each row."""

    kind: PieceKind
    line: int
    text: bytes


@cache
def _compile_tokens(double: bytes, *, escapes: bool, nests: bool) -> re.Pattern[bytes]:
    """Return the pattern of one token. Unless the statement can nest others, a run of plain tokens counts as one."""
    letter = rb"(?:%b[A-Za-z_\x80-\xff])" % double
    plain = rb"""(?![eE]')%b(?:[\w$]+|%b){0,99}|"[^"]*"|[\s\d,.]+|[^-/$'";\\eE]|-(?!-)|/(?!\*)""" % (letter, letter)
    return re.compile(
        rb"(?P<plain>(?:%b%b){1,%d})|(?P<end>;)|(?P<escaped>[eE]%b')|(?P<dollar>\$(?:%b(?:\d|%b){0,99})?\$)|\$"
        rb"|(?P<comment>/\*)|--[^\r\n]*|(?P<command>\\\S{0,20})"
        % (b"" if escapes else rb"'[^']*'|", plain, 1 if nests else 500, b"?" if escapes else b"", letter, letter)
    )


class ScriptSplitter:
    """Reads a script in blocks with arbitrary boundaries, and holds no more than a block and a statement."""

    def __init__(self, blocks: Iterable[bytes]) -> None:
        self._blocks = iter(blocks)
        self._buffer, self._start, self.line = b"", 0, 1
        self._escapes = False
        self.encoding = b"UTF8"

    def split(self) -> Iterator[ScriptPiece]:
        """Yield the pieces of a script that ends with a line break. Raises DumpObstacle."""
        while self._start < len(self._buffer) or self._read_more():
            if between := _BETWEEN.match(self._buffer, self._start):
                yield self._take(cast("PieceKind", between.lastgroup), between.end())
            elif not (end := self._find_piece_end()):
                if not self._read_more():
                    raise DumpObstacle("truncated", self.line)
            elif self._buffer.startswith(b"/*", self._start):
                yield self._take("comment", end)
            elif _COPY.fullmatch(self._buffer, self._start, end):
                yield self._take("copy", end)
                yield from self._split_rows()
            else:
                if setting := _SETTING.match(self._buffer, self._start, end):
                    if setting[1].lower() == b"client_encoding":
                        self.encoding = setting[2].upper()
                    else:
                        self._escapes = setting[2].lower() == b"off"
                yield self._take("statement", end)

    def _take(self, kind: PieceKind, end: int) -> ScriptPiece:
        piece = ScriptPiece(kind, self.line, self._buffer[self._start : end])
        if (zero := piece.text.find(0)) >= 0:  # psql would drop the rest of the line
            raise DumpObstacle("zero-byte", self.line + piece.text.count(b"\n", 0, zero))
        self._start, self.line = end, self.line + piece.text.count(b"\n")
        return piece

    def _read_more(self) -> bool:
        """Double the unsplit rest, so that a long statement is scanned only a few times. Return False at the end."""
        parts, added = [rest := self._buffer[self._start :]], 0
        if len(rest) > MAX_STATEMENT_BYTES:
            raise DumpObstacle("long-statement", self.line)
        for block in self._blocks:
            parts.append(block)
            if (added := added + len(block)) > min(len(rest), MAX_STATEMENT_BYTES - len(rest)):
                break
        self._buffer, self._start = b"".join(parts), 0
        return added > 0

    def _split_rows(self) -> Iterator[ScriptPiece]:
        while (end := self._buffer.find(COPY_END, self._start)) < 0:
            yield self._take("rows", max(self._start, len(self._buffer) - len(COPY_END)))
            if not self._read_more():
                raise DumpObstacle("truncated", self.line)
        yield self._take("rows", end)
        yield self._take("end-of-rows", end + len(COPY_END))

    def _find_piece_end(self) -> int:
        """Return where the next statement or block comment ends, or 0 if that is beyond the buffer."""
        buffer, at, double = self._buffer, self._start, DOUBLE_BYTES.get(self.encoding, b"")
        if buffer.startswith((b"/*", b"\\"), at):
            return self._find_comment_end(at + 2) if buffer.startswith(b"/*", at) else 0
        # A rule has statements in parentheses, and a function has them between BEGIN ATOMIC and END.
        nests, parentheses, blocks, previous = buffer[at : at + 6].upper() == b"CREATE", 0, 0, b""
        tokens = _compile_tokens(double, escapes=self._escapes, nests=nests)
        while token := tokens.match(buffer, at):
            kind, at = token.lastgroup, token.end()
            if kind == "plain" and nests and (word := token[0].strip().upper()):
                parentheses += (word == b"(") - (word == b")")
                blocks += (word == b"CASE") - (word == b"END") if blocks else (previous, word) == (b"BEGIN", b"ATOMIC")
                previous = word
            elif kind == "end" and parentheses <= 0 and not blocks:
                return at
            elif kind == "escaped":
                marks = re.compile(rb"(?s)%b\\(?:%b.)|''|(')" % (double, double)).finditer(buffer, at)
                at = next((mark.end() for mark in marks if mark[1]), 0)
            elif kind == "dollar":
                at = 0 if (found := buffer.find(token[0], at)) < 0 else found + len(token[0])
            elif kind == "comment":
                at = self._find_comment_end(at)
            elif kind == "command":
                line = self.line + buffer.count(b"\n", self._start, at)
                raise DumpObstacle("command", line, token[0].decode(errors="replace"))
            if not at:
                break
        return 0

    def _find_comment_end(self, at: int) -> int:
        depth = 1
        for mark in _COMMENT_MARK.finditer(self._buffer, at):
            if not (depth := depth + (1 if mark[0] == b"/*" else -1)):
                return mark.end()
        return 0
