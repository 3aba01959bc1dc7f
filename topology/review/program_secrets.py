"""Finds secrets in a program's files, taking the file type and its syntax into account."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import PurePosixPath

from topology.diagnostics.secrets import has_secret
from topology.review.program_lines import ProgramLine, ProgramSetting, ProgramText

_JINJA_LITERAL = re.compile(
    r"""\{\{-? ?(?:[\w.]{1,80} ?(?:\| ?(?:default|d)\(|or ))?["']([^"']{1,200})["'][^}]{0,100}\}\}"""
)
_SHELL_DEFAULT = re.compile(r"\$\{[A-Za-z_][\w.]{0,80}:-?([^}?$]{1,200})\}")
_SECRET_KEY = re.compile(
    r"(?:(?<!no)pass(?:word|wd|phrase)|secret|salt|pepper"
    r"|(?:api|app|access|secret|master|private|sign|signing|encrypt|encryption|aes|sm4|hmac|jwt)[_.-]?key)$"
)
_NOT_A_SECRET = re.compile(
    r"\{[{%\w]|\$[{(]|<%|^(?:\$\w+$|%\(|%\w+%$|@\w+@$|!\w+$|[*&]\w+$|\.{0,2}/|<|\[|[*x]+$|\w+\(|(?:file|env|vault|classpath):)"
    r"|^(?:true|false|none|null|required|optional|generated|prompt|enabled|disabled|password)$|[^!-~]",
    re.IGNORECASE,
)
_PASSWORD_HASH = re.compile(r"\$(?:2[aby]|[156y]|apr1|argon2\w{1,2})\$[\w./$=,+]{20}|SCRAM-SHA-256\$\d")
_SECRET_FILE = re.compile(r"secret|passw|token|(?<![a-z])key(?![a-z])")
_PGPASS_ENTRY = re.compile(r"(?:[^:]{1,200}:){4}(?!.*\{\{).+")
_SINGLE_VALUE = re.compile(r"[^\s=:{]{6,500}={0,2}")
MIN_SECRET_LENGTH = 4


def list_lines_with_secrets(text: ProgramText) -> Iterator[ProgramLine]:
    """Yield the lines that appear to hold a password, token or key, in file order."""
    found = {one.line for one in text.settings if _is_secret_setting(text, one)} | set(_list_secret_files(text))
    for line in text.lines:
        # A default value and a constant expression are as readable as any other text.
        literal = _SHELL_DEFAULT.sub(r"\1", _JINJA_LITERAL.sub(r"\1", line.text))
        versions = dict.fromkeys((line.text, literal))
        is_secret = any(has_secret(one, is_prose=line.is_comment) for one in versions)
        if is_secret or line in found or _PASSWORD_HASH.search(line.text):
            yield line


def _is_secret_setting(text: ProgramText, setting: ProgramSetting) -> bool:
    if not (setting.is_assignment and _SECRET_KEY.search(setting.name)) or _NOT_A_SECRET.search(setting.value):
        return False
    line, value = setting.line, setting.value
    if len(value) < MIN_SECRET_LENGTH:
        return False
    if text.is_source_code(line):
        is_quoted = any(f"{quote}{value}" in line.text for quote in "\"'")
        return is_quoted and setting.key.isupper() and not value.isupper()
    # More words after the value make it a sentence, as in a translation.
    return not re.search(rf"{re.escape(value)} [A-Za-z]+(?![\w=])", line.text)


def _list_secret_files(text: ProgramText) -> Iterator[ProgramLine]:
    """Yield the lines of password and key files, such as `.pgpass`, that are recognisable only by their file name."""
    for path, lines in text.files.items():
        name = PurePosixPath(path).name.lower()
        if "pgpass" in name:
            yield from (line for line in lines if _PGPASS_ENTRY.fullmatch(line.text))
        elif len(lines) == 1 and _SECRET_FILE.search(name) and "pub" not in name and not text.is_source_code(lines[0]):
            yield from (line for line in lines if _SINGLE_VALUE.fullmatch(_JINJA_LITERAL.sub(r"\1", line.text)))
