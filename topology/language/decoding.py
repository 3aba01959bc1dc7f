"""Decodes the bytes of a topology file, and detects wrong encodings, invisible characters and merge conflicts."""

from __future__ import annotations

import codecs
import re
from itertools import islice

from govcloud.text import Text
from topology.diagnostics.findings import Finding, Place
from topology.language import text_rules

MAX_INVISIBLE_FINDINGS = 20
INVISIBLE_CHARACTERS = re.compile(
    "[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\uffff]"
)
# UTF-32 comes before UTF-16 because its little-endian BOM starts with the same bytes.
_BOMS = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
_UTF16_WITHOUT_BOM = (
    (re.compile(b"[^\\0]\\0[^\\0]\\0"), "utf-16-le"),
    (re.compile(b"\\0[^\\0]\\0[^\\0]"), "utf-16-be"),
)
_CONFLICT = re.compile("^<<<<<<< ", re.MULTILINE)
# Special spaces pasted from word processors or web pages. Each becomes one plain space, so columns stay correct.
_SPACES = re.compile("[\u00a0\u2000-\u200a\u202f\u205f]|(?<=[:,{\\[])\u3000")
_CHINESE = re.compile("[\u4e00-\u9fff]")


def detect_encoding(content: bytes) -> tuple[bytes, str]:
    """Return a file's byte order mark, which may be empty, and the encoding of the bytes after it."""
    unmarked = next((name for start, name in _UTF16_WITHOUT_BOM if start.match(content)), "utf-8")
    return next(((mark, name) for mark, name in _BOMS if content.startswith(mark)), (b"", unmarked))


def decode(file: str, content: bytes) -> tuple[str, tuple[Finding, ...]]:
    """Return a file's text and any findings: the first undecodable byte, invisible characters or a merge conflict."""
    mark, encoding = detect_encoding(content)
    body = content[len(mark) :]
    try:
        text = body.decode(encoding)
    except UnicodeDecodeError as error:
        before = body[: error.start].decode(encoding, "replace")
        return "", (text_rules.NOT_UTF8.make_finding(_place_after(file, before), (), *_describe_wrong_encoding(body)),)
    hidden = islice(INVISIBLE_CHARACTERS.finditer(text), MAX_INVISIBLE_FINDINGS)
    found = tuple(
        text_rules.INVISIBLE_CHARACTER.make_finding(
            _place_after(file, text[: one.start()]), (), *describe_invisible(one.group())
        )
        for one in hidden
    )
    conflict = _CONFLICT.search(text)
    if conflict and not found:
        what = Text("unresolved merge conflict", "此处残留有合并冲突标记")
        fix = Text("keep one of the two versions and delete the conflict markers", "请保留其中一个版本并删除标记")
        found = (text_rules.SYNTAX.make_finding(_place_after(file, text[: conflict.start()]), (), what, fix),)
    return replace_special_spaces(text), found


def replace_special_spaces(text: str) -> str:
    """Return the text as the YAML parser sees it. Every character keeps its offset."""
    return _SPACES.sub(" ", text)


def describe_invisible(character: str) -> tuple[Text, Text]:
    """Return the message and the fix for an invisible character."""
    name = f"U+{ord(character):04X}"
    what = Text(f"invisible character {name}", f"字符 {name} 不可见")
    return what, Text(
        "delete the character; a value must be one line of visible characters", "请删除；值须为单行可见文本"
    )


def _describe_wrong_encoding(content: bytes) -> tuple[Text, Text]:
    """Return the message and the fix for content that is not UTF-8, naming GBK if it looks like that."""
    fix = Text("save the file as UTF-8 in your editor", "请在编辑器中另存为 UTF-8")
    try:
        chinese = _CHINESE.search(content.decode("gb18030"))
    except UnicodeDecodeError:
        chinese = None
    if chinese:
        return Text("this file is GBK (GB 18030) text, not UTF-8", "该文件是 GBK（GB 18030）文本，而非 UTF-8"), fix
    return Text("this file is not UTF-8 text", "该文件不是 UTF-8 文本"), fix


def _place_after(file: str, before: str) -> Place:
    lines = re.split(r"\r\n|[\r\n\x85\u2028\u2029]", before)
    return Place(file, len(lines), len(lines[-1]) + 1)
