"""Review rules that find secrets in a topology's values, comments and program files, without quoting them."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from itertools import takewhile
from pathlib import PurePosixPath
from typing import Any

from govcloud.text import Text
from topology.diagnostics.findings import Place
from topology.diagnostics.review_rule import FileProblem
from topology.diagnostics.rules import Path, Problem
from topology.diagnostics.secrets import SecretSpan, find_secrets, has_secret, is_secret_name, looks_like_secret_alone
from topology.language.text_places import TextPlaces
from topology.review.context import ReviewContext, warning_rule
from topology.review.program_lines import ProgramLine, ProgramSetting, ProgramText

_ACCEPTABLE_KEY = re.compile(r"[a-z0-9_.-]+")
"""Matches the keys that an `accepted` entry's path can contain. A finding under another key moves to its parent."""
_COMMENT = re.compile(r"(?:^|[ \t])#(.*)")
_FIELD_SECTIONS = frozenset({"headers", "form", "json_body", "parameters", "environment"})
_APPLICATION_FIX = Text(
    "change the secret, because Git keeps it; declare needs: {NAME: {secret: given}}, set it with `govcloud app "
    "secret`, and write {NAME} in a probe or {{ NAME }} in a *.j2 file",
    "该密钥已留在 Git 历史中，请更换；声明 needs: {名称: {secret: given}}，用 `govcloud app secret` 设置，"
    "并在探针中写 {名称}，或在 *.j2 文件中写 {{ 名称 }}",
)
_OTHER_FIX = Text(
    "remove the secret and change it, because Git keeps it; let the program that needs it read a protected file",
    "请删除该密钥并更换，因为它已留在 Git 历史中；需要它的程序应从受保护的文件读取",
)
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
_CODE_SUFFIXES = frozenset({".py", ".rb", ".js", ".ts", ".php", ".java", ".go", ".lua", ".pl"})
_CODE_INTERPRETER = re.compile(r"#!.*\b(?:python|ruby|node|php|perl|lua)")
_QUOTED = re.compile(r"""(["'`])(?:\\.|(?!\1)[^\\])*(?:\1|$)|(?:^|\s)(?:#|//).*""")
"""Matches a string or a comment."""
_IDENTIFIER = re.compile(r"[A-Za-z_]\w*")
MIN_SECRET_LENGTH = 4


def _list_texts(node: Any, path: Path = ()) -> Iterator[tuple[Path, str]]:
    """Yield (path, text) for each string in the topology, with commands joined and named fields as `NAME=VALUE`."""
    if isinstance(node, dict):
        for key, value in node.items():
            yield from _list_texts(value, (*path, key))
    elif isinstance(node, list) and path[-1] in {"command", "query"}:
        yield path, " ".join(map(str, node))
    elif isinstance(node, list):
        for index, value in enumerate(node):
            yield from _list_texts(value, (*path, index))
    elif not _FIELD_SECTIONS.isdisjoint(path[2:-1]) and (isinstance(node, str) or is_secret_name(str(path[-1]))):
        yield path, f"{path[-1]}={node}"
    elif isinstance(node, str):
        yield path, node


def _find_secrets_in_values(context: ReviewContext) -> Iterator[Problem]:
    message = Text(
        "this value appears to contain a password, token or key, which every reader of the topology can see",
        "此值疑似含有密码、令牌或密钥，任何能读取拓扑的人都可看到",
    )
    reported: set[Path] = set()
    for path, text in _list_texts(context.places.data or {}):
        if has_secret(text, is_prose=path[-1] in {"zh", "en"}):
            acceptable = tuple(takewhile(lambda key: _ACCEPTABLE_KEY.fullmatch(str(key)), path))
            if acceptable not in reported:
                reported.add(acceptable)
                yield Problem(
                    acceptable, message, _OTHER_FIX if {"probe", "program"}.isdisjoint(path) else _APPLICATION_FIX
                )


def _find_secrets_in_comments(context: ReviewContext) -> Iterator[FileProblem]:
    message = Text("this comment appears to contain a password, token or key", "此注释疑似含有密码、令牌或密钥")
    places = context.places
    if not isinstance(places, TextPlaces):
        return
    for file, text in places.texts.items():
        for number, line in enumerate(text.split("\n"), 1):
            if "#" in line and (comment := _COMMENT.search(line)) and has_secret(comment[1], is_prose=True):
                place = Place(file, number, comment.start(1))
                yield FileProblem(places.find_entry_before(place), message, _OTHER_FIX, place)


def _find_secrets_in_files(context: ReviewContext) -> Iterator[FileProblem]:
    for line in (line for text in context.program_texts.values() for line in list_lines_with_secrets(text)):
        message = Text(
            f"{line.installed_as} appears to contain a password, token or key",
            f"{line.installed_as} 疑似含有密码、令牌或密钥",
        )
        yield FileProblem(line.path, message, _APPLICATION_FIX, line.place)


SECRET_REVIEWS = (
    warning_rule(
        "T821",
        "No value holds a password, token or key: topology files and command lines are readable by others.",
        "任何值都不得含有密码、令牌或密钥：拓扑文件不保密，命令行参数对本机所有用户可见。",
        _find_secrets_in_values,
    ),
    warning_rule(
        "T822",
        "No comment holds a password, token or key: Git keeps comments too.",
        "注释中不得含有密码、令牌或密钥：注释同样会留在 Git 历史中。",
        _find_secrets_in_comments,
    ),
    warning_rule(
        "T823",
        "A program's files get their secrets from `needs`, because they are stored in Git with the topology.",
        "程序文件与拓扑一同存放在 Git 中，其密钥应来自 `needs`。",
        _find_secrets_in_files,
    ),
)


def list_lines_with_secrets(text: ProgramText) -> Iterator[ProgramLine]:
    """Yield the lines that appear to hold a password, token or key, in file order."""
    found = {one.line for one in text.settings if _is_secret_setting(text, one)} | set(_list_secret_files(text))
    names = _count_names_in_code(text)
    for line in text.lines:
        # A default value and a constant expression are as readable as any other text.
        literal = _SHELL_DEFAULT.sub(r"\1", _JINJA_LITERAL.sub(r"\1", line.text))
        versions = dict.fromkeys((line.text, literal))
        is_secret = any(
            not _is_variable(one, span, names.get(line.installed_as, {}))
            for one in versions
            for span in find_secrets(one, is_prose=line.is_comment)
        )
        if is_secret or line in found or _PASSWORD_HASH.search(line.text):
            yield line


def _count_names_in_code(text: ProgramText) -> dict[str, Counter[str]]:
    """Count the identifiers of each file in a language whose texts need quotes, which excludes the shell."""
    scripts = {one.installed_as for one in text.lines if one.place.line == 1 and _CODE_INTERPRETER.match(one.text)}
    return {
        path: Counter(name for line in lines for name in _IDENTIFIER.findall(_QUOTED.sub(" ", line.text)))
        for path, lines in text.files.items()
        if path in scripts or lines[0].suffix in _CODE_SUFFIXES
    }


def _is_variable(code: str, span: SecretSpan, names: Mapping[str, int]) -> bool:
    """Return whether a match is an unquoted name that its file uses elsewhere too, as it must to define a variable.

    A name that occurs only once may be a password in a string of several lines.
    """
    name = _IDENTIFIER.match(code, span.start)
    if not name or names.get(name[0], 0) < 2 or looks_like_secret_alone(name[0]):
        return False
    return not any(quoted.start() <= span.start < quoted.end() for quoted in _QUOTED.finditer(code))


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
