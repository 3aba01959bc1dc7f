"""Finds and parses clouds.yaml and secure.yaml.

openstacksdk skips a file that it cannot read and uses the next one, which may describe another cloud under the same
entry names. Its messages also quote the faulty line, which is usually the password. So the files are read here.
"""

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import lru_cache
from json import detect_encoding
from pathlib import Path
from typing import Any

import yaml

from govcloud.errors import InputInvalid
from govcloud.text import Text
from topology.language.decoding import NOT_UTF8, SAVE_AS_UTF8

KeyPath = tuple[str, ...]
INVALID_FILE_CODE = "clouds-yaml-invalid"
QUOTE_FIX = Text("put the value in single quotes, and write any ' in it twice", "请用单引号括起该值，其中的 ' 需写两次")
_STANDARD_TAG = "tag:yaml.org,2002:"
_MAX_DEPTH = 20
_BEFORE_VALUE = re.compile("^[ \u00a0\u3000]*([\\w-]+:[ \u00a0\u3000]+)?", re.MULTILINE)
_LAYOUT_FIX = Text(
    "check the indentation and the `: ` after each key, here and in the line above; put passwords in single quotes",
    "请检查本行及上一行的缩进和键后的 `: `（英文冒号加空格）；密码请用单引号括起",
)
_SPECIAL_VALUE = Text("a value has a character that is special in YAML", "某个值含有 YAML 的特殊字符")
_SYNTAX_CAUSES = (
    ("undecodable", NOT_UTF8, SAVE_AS_UTF8),
    (r"'\\t'", Text("the line has a tab", "该行含有制表符"), Text("use spaces instead", "请改用空格")),
    (
        "single document",
        Text("a second YAML document starts here", "此处开始了第二个 YAML 文档"),
        Text("list all entries under one `clouds:` key", "请把所有条目写在同一个 `clouds:` 键下"),
    ),
    ("quoted scalar", Text("a quoted value is malformed", "带引号的值格式有误"), QUOTE_FIX),
    ("cannot start any token|alias|anchor|tag|flow|block scalar|directive", _SPECIAL_VALUE, QUOTE_FIX),
)
"""Explanations of YAML syntax errors: a pattern for PyYAML's message, and the cause and fix to show instead."""
_compose = lru_cache(maxsize=3)(yaml.compose)
"""A command reads the files several times for each site. The key is their text, so an edit takes effect at once."""


@dataclass(frozen=True)
class ConfigFile:
    """A parsed clouds.yaml or secure.yaml. Every scalar is text as written, so that `password: 0123` keeps its zero.

    `lines` has the line of each key. `repeated` has the line of each key that overrides an earlier, different value.
    """

    path: Path
    data: dict[str, Any] = field(default_factory=dict, repr=False)
    lines: dict[KeyPath, int] = field(default_factory=dict, repr=False)
    repeated: dict[KeyPath, int] = field(default_factory=dict, repr=False)


def find_config_file(stem: str, variable: str = "") -> Path | None:
    """Return the config file named by the environment `variable`, else the first `stem` file in the search path.

    The search path is that of the OpenStack client.
    """
    if named := os.environ.get(variable):
        return Path(named).expanduser()
    candidates = (folder / f"{stem}{suffix}" for folder in _search_folders() for suffix in (".yaml", ".yml", ".json"))
    # A link whose target is missing counts as found: the next file in the path may describe another cloud.
    return next((path for path in candidates if os.path.lexists(path)), None)


def _search_folders() -> Iterator[Path]:
    yield Path.cwd()
    if config_home := os.environ.get("XDG_CONFIG_HOME"):
        yield Path(config_home, "openstack")
    yield Path(os.environ.get("SNAP_REAL_HOME") or "~", ".config", "openstack").expanduser()
    yield from (Path(folder, "openstack") for folder in (os.environ.get("XDG_CONFIG_DIRS") or "/etc/xdg").split(":"))
    yield Path("/etc/openstack")


def read_config_file(path: Path) -> ConfigFile:
    """Parse clouds.yaml or secure.yaml.

    Raises InputInvalid with the path, line and cause. The message never quotes the file, which contains passwords.
    """
    try:
        text = _decode(path.read_bytes())
    except OSError as error:
        raise InputInvalid(
            Text(f"cannot read the file: {error.strerror}", f"无法读取该文件：{error.strerror}"),
            code=INVALID_FILE_CODE,
            where=str(path),
            fix=Text(
                "check the path and its permissions, and OS_CLIENT_CONFIG_FILE and OS_CLIENT_SECURE_FILE if set",
                "请检查路径及其权限；如设置了 OS_CLIENT_CONFIG_FILE 或 OS_CLIENT_SECURE_FILE，也请检查",
            ),
        ) from error
    file = ConfigFile(path)
    try:
        _require_decoded_values(text)
        root = _compose(text, yaml.SafeLoader)
        data = None if root is None else _convert_node(root, (), file)
    except yaml.YAMLError as error:
        failure = _explain_syntax_error(path, text, error)
    else:
        if isinstance(data, dict | None):
            file.data.update(data or {})
            return file
        what = Text(
            "the file has no `clouds:` key; an openrc script cannot be used",
            "文件中没有 `clouds:` 键；不能使用 openrc 脚本",
        )
        fix = Text(
            "download clouds.yaml from Horizon, under API Access", "请在 Horizon 的“访问 API”页面下载 clouds.yaml"
        )
        failure = _invalid_file_error(path, 1, what, fix)
    # Raised outside the handler, so that no traceback can show PyYAML's excerpt of the file.
    raise failure


def _decode(content: bytes) -> str:
    text = content.decode(detect_encoding(content), "replace")
    # Text pasted from a web page has no-break or full-width spaces. In a value, they may be meant.
    text = _BEFORE_VALUE.sub(lambda start: re.sub("[\u00a0\u3000]", " ", start.group()), text)
    # JSON may be indented with tabs, which YAML forbids. A tab inside a JSON string is always escaped.
    return text.replace("\t", " ") if text.lstrip().startswith("{") else text


def _require_decoded_values(text: str) -> None:
    """Refuse a file with undecodable bytes, such as GBK, unless everything outside its comments is ASCII."""
    for token in yaml.scan(text, yaml.SafeLoader) if "\ufffd" in text else ():
        if isinstance(token, yaml.ScalarToken) and not token.value.isascii():
            assert isinstance(token.start_mark, yaml.Mark)
            raise yaml.MarkedYAMLError(problem="undecodable value", problem_mark=token.start_mark)


def _convert_node(node: yaml.Node, keys: KeyPath, file: ConfigFile) -> Any:
    """Return a YAML node as dicts, lists, text and None, and record the lines of its keys in `file`."""
    if not node.tag.startswith(_STANDARD_TAG) or len(keys) > _MAX_DEPTH:
        raise yaml.MarkedYAMLError(problem="unknown tag or recursive alias", problem_mark=node.start_mark)
    if isinstance(node, yaml.ScalarNode):
        return None if node.tag == f"{_STANDARD_TAG}null" else node.value
    if isinstance(node, yaml.SequenceNode):
        return [_convert_node(item, (*keys, str(index)), file) for index, item in enumerate(node.value)]
    inherited: dict[str, Any] = {}
    own: dict[str, Any] = {}
    for key_node, value_node in node.value:
        if key_node.tag == f"{_STANDARD_TAG}merge":
            for source in value_node.value if isinstance(value_node, yaml.SequenceNode) else [value_node]:
                if not isinstance(source, yaml.MappingNode) or source is node:
                    raise yaml.MarkedYAMLError(problem="merge of no mapping", problem_mark=key_node.start_mark)
                inherited = _convert_node(source, keys, file) | inherited
            continue
        if not isinstance(key_node, yaml.ScalarNode):
            raise yaml.MarkedYAMLError(problem="flow collection as a key", problem_mark=key_node.start_mark)
        # Settings may be spelled with dashes. The keys at the second level are entry names, which stay as they are.
        key = key_node.value if len(keys) < 2 else key_node.value.replace("-", "_")
        line, value = key_node.start_mark.line + 1, _convert_node(value_node, (*keys, key), file)
        if own.get(key, value) != value:
            file.repeated[*keys, key] = line
        own[key], file.lines[*keys, key] = value, line
    return inherited | own


def _explain_syntax_error(path: Path, text: str, error: yaml.YAMLError) -> InputInvalid:
    if not isinstance(error, yaml.MarkedYAMLError):
        line = text.count("\n", 0, getattr(error, "position", 0)) + 1
        what = Text("the line has a control character", "该行含有控制字符")
        return _invalid_file_error(path, line, what, Text("type the line again", "请重新输入该行"))
    message = f"{error.context} {error.problem}"
    # An unclosed quote or bracket, or a missing colon, is noticed only in a later line.
    is_noticed_later = re.search("quoted scalar|simple key|flow (mapping|sequence)", error.context or "")
    mark = error.context_mark if is_noticed_later else error.problem_mark
    what, fix = next(
        ((what, fix) for pattern, what, fix in _SYNTAX_CAUSES if re.search(pattern, message)),
        (
            Text(
                "the line is not of the form `key: value`, or is wrongly indented",
                "该行不是 `键: 值` 的形式，或缩进有误",
            ),
            _LAYOUT_FIX,
        ),
    )
    invalid = Text(f"invalid YAML: {what.en}", f"YAML 无效：{what.zh}")
    return _invalid_file_error(path, mark.line + 1 if mark else 1, invalid, fix)


def _invalid_file_error(path: Path, line: int, what: Text, fix: Text) -> InputInvalid:
    return InputInvalid(what, code=INVALID_FILE_CODE, where=f"{path}:{line}", fix=fix)
