"""Compose's variables: their interpolation, and the files that define them.

The operator's own environment is never used, because a vendor's file could copy its passwords into the topology.
"""

import io
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from json import detect_encoding
from pathlib import Path
from typing import NamedTuple

from dotenv.parser import parse_stream

from govcloud.text import Text
from topology.diagnostics.findings import Place
from topology.editing.compose.report import Origin
from topology.language.decoding import NOT_UTF8, SAVE_AS_UTF8
from topology.language.source import printable_path

MAX_FILE_BYTES = 1 << 20
MAX_VALUE_LENGTH = 100_000
_REFERENCE = re.compile(r"\$(?:\$|(?P<bare>[A-Za-z_]\w*)|\{(?P<name>[A-Za-z_]\w*)?(?P<test>:?[-?+])?)", re.ASCII)
_BRACE = re.compile(r"[{}]")
_QUOTE = re.compile(r"[^=]*=[ \t]*(['\"]?)")
_SET_IN_ENV = Text(
    "set it in the file .env beside the compose file; the shell's variables are not used",
    "请在 compose 文件旁的 .env 中设置；不会使用当前 shell 的变量",
)


class Setting(NamedTuple):
    """The value of an environment variable, and where it is written."""

    value: str
    origin: Origin


@dataclass(frozen=True)
class Variables:
    """The values that `$NAME` can refer to. `has_file` says whether the project has a `.env`."""

    values: Mapping[str, str]
    has_file: bool = True

    def interpolate(self, text: str, origin: Origin) -> str:
        """Return a text with its variables replaced. A fault is reported at `origin`."""
        result, position = "", 0
        while len(result) <= MAX_VALUE_LENGTH and (found := _REFERENCE.search(text, position)):
            result, position = result + text[position : found.start()], found.end()
            if found[0] == "$$":
                result += "$"
            elif found["bare"]:
                result += self._resolve(found["bare"], "", "", origin)
            elif found["name"] and (end := _find_closing_brace(text, position)) and (found["test"] or end == position):
                result += self._resolve(found["name"], found["test"] or "", text[position:end], origin)
                position = end + 1
            else:
                what = Text("a ${...} in this value is malformed", "此值中的 ${...} 格式有误")
                fix = Text(
                    "write ${NAME} or ${NAME:-default}, and $$ for a $",
                    "请写 ${名称} 或 ${名称:-默认值}，$ 本身写作 $$",
                )
                origin.refuse(what, fix)
                return ""
        if len(result) > MAX_VALUE_LENGTH:
            what = Text("this value is too long once its variables are replaced", "替换变量后，此值过长")
            origin.refuse(what, Text("put the text in a file, and mount that", "请将内容写入文件后挂载"))
            return ""
        return result + text[position:]

    def _resolve(self, name: str, test: str, word: str, origin: Origin) -> str:
        value = self.values.get(name)
        is_set = bool(value) if test.startswith(":") else value is not None
        if test.endswith("+"):
            return self.interpolate(word, origin) if is_set else ""
        if is_set:
            return value or ""
        if test.endswith("-"):
            return self.interpolate(word, origin)
        if not self.has_file:
            what = Text(f"{name} has no value, because there is no .env", f"没有 .env 文件，因此 {name} 没有值")
            origin.refuse(what, _SET_IN_ENV)
        elif test:
            origin.refuse(Text(f"the required variable {name} has no value", f"必填变量 {name} 没有值"), _SET_IN_ENV)
        else:
            origin.warn(Text(f"{name} is not set, so it is empty", f"{name} 未设置，按空值处理"))
        return ""


def _find_closing_brace(text: str, start: int) -> int:
    depth = 1
    for brace in _BRACE.finditer(text, start):
        depth += 1 if brace[0] == "{" else -1
        if not depth:
            return brace.start()
    return 0


def read_text(file: Path, origin: Origin) -> str | None:
    """Return a file's text with Unix line ends, or report at `origin` why it is unusable."""
    name = printable_path(file)
    try:
        if not file.is_file():
            what = Text(f"the file {name} is missing", f"缺少文件 {name}")
            origin.refuse(
                what, Text("ask the vendor for it, or create it from their example", "请向供应商索取，或按其示例创建")
            )
        elif file.stat().st_size > MAX_FILE_BYTES:
            what = Text(f"{name} is larger than 1 MiB", f"{name} 超过 1 MiB")
            origin.refuse(what, Text("check that it is the right file", "请确认文件是否正确"))
        else:
            content = file.read_bytes()
            return re.sub(r"\r\n?", "\n", content.decode(detect_encoding(content)))
    except UnicodeDecodeError:
        replace(origin, place=Place(name)).refuse(NOT_UTF8, SAVE_AS_UTF8)
    except OSError as error:
        what = Text(f"{name} cannot be read: {error.strerror}", f"无法读取 {name}：{error.strerror}")
        origin.refuse(what, Text("check the file's permissions", "请检查文件的权限"))
    return None


def require_inside(folder: Path, name: str, origin: Origin) -> Path | None:
    """Return a path that a compose file names, unless it is outside that file's folder."""
    if "\0" not in name and (folder / name).resolve().is_relative_to(folder.resolve()):
        return folder / name
    what = Text(f"{name} is outside the compose file's folder", f"{name} 不在 compose 文件所在的文件夹之内")
    origin.refuse(what, Text("copy it into that folder, and name the copy", "请将其复制到该文件夹中，并改用副本"))
    return None


def read_env_file(
    file: Path, origin: Origin, project: Variables, earlier: Mapping[str, Setting], *, is_raw: bool = False
) -> dict[str, Setting]:
    """Return the `earlier` settings with a file's added. Its values can refer to both, and to the project's."""
    settings, text = dict(earlier), read_text(file, origin) or ""
    known = {name: setting.value for name, setting in earlier.items()} | dict(project.values)
    for line, name, written, quote in _list_raw_lines(text) if is_raw else _list_bindings(text):
        at = Origin(origin.report, (), Place(printable_path(file), line, 1))
        if not name:
            what = Text("this line does not define a variable", "此行不是变量定义")
            at.refuse(what, Text("write NAME=VALUE, and close any quotes", "请写作 名称=值，并补全引号"))
            continue
        value = project.values.get(name) if written is None else written
        if written and quote != "'":
            value = Variables(known).interpolate(written.replace("\\$", "$$") if quote else written, at)
        if value is not None:
            settings[name] = Setting(value, replace(at, path=(name,)))
            known[name] = project.values.get(name, value)
    return settings


def _list_bindings(text: str) -> Iterator[tuple[int, str | None, str | None, str]]:
    """Yield the line, name, value and quote of each definition. A malformed one has no name."""
    for name, value, (source, line), is_malformed in parse_stream(io.StringIO(text)):
        if name or is_malformed:
            quote = _QUOTE.match(source)
            yield line + source.removesuffix(source.lstrip()).count("\n"), name, value, quote[1] if quote else ""


def _list_raw_lines(text: str) -> Iterator[tuple[int, str | None, str | None, str]]:
    for number, line in enumerate(map(str.lstrip, text.split("\n")), 1):
        if line and not line.startswith("#"):
            name, equals, value = line.partition("=")
            yield number, name, value if equals else None, "'"
