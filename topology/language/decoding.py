"""Decodes the bytes of a topology file, and detects wrong encodings, invisible characters and merge conflicts."""

import re
from itertools import islice
from json import detect_encoding

from govcloud.text import Text
from topology.diagnostics.findings import Finding, Place
from topology.language import text_rules

NOT_UTF8 = Text("this file is not UTF-8 text; it may be GBK (ANSI)", "该文件不是 UTF-8 文本，可能是 GBK（ANSI）编码")
SAVE_AS_UTF8 = Text("save the file as UTF-8 in your editor", "请在编辑器中另存为 UTF-8")
MAX_INVISIBLE_FINDINGS = 20
INVISIBLE_CHARACTERS = re.compile(
    "[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff\ufff9-\uffff]"
)
_CONFLICT = re.compile("^<<<<<<< ", re.MULTILINE)
# Special spaces pasted from word processors or web pages. Each becomes one plain space, so columns stay correct.
_SPACES = re.compile("[\u00a0\u2000-\u200a\u202f\u205f]|(?<=[:,{\\[])\u3000")


def decode(file: str, content: bytes) -> tuple[str, tuple[Finding, ...]]:
    """Return a file's text and any findings: the first undecodable byte, invisible characters or a merge conflict."""
    # YAML and JSON have the same rule: UTF-8, unless a byte order mark or leading null bytes mean UTF-16 or UTF-32.
    encoding = detect_encoding(content)
    try:
        text = content.decode(encoding)
    except UnicodeDecodeError as error:
        place = _place_after(file, error.object[: error.start].decode(encoding, "replace"))
        return "", (text_rules.NOT_UTF8.make_finding(place, (), NOT_UTF8, SAVE_AS_UTF8),)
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


def _place_after(file: str, before: str) -> Place:
    lines = re.split(r"\r\n|[\r\n\x85\u2028\u2029]", before)
    return Place(file, len(lines), len(lines[-1]) + 1)
