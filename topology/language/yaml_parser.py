"""Parses YAML text into plain data, recording the position of every key and value and enforcing size limits."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any, NoReturn

import yaml

from govcloud.text import NOTHING, Text
from topology.diagnostics.findings import Finding, Place
from topology.diagnostics.rules import MAX_FINDINGS, Path, ValidationRule, format_value
from topology.language import scalars, text_rules, typos
from topology.language.decoding import INVISIBLE_CHARACTERS, decode, describe_invisible
from topology.language.introspection import empty_value_at, takes_only_text
from topology.language.positions import Mark, Marks
from topology.language.source import TopologyFile

MAX_DEPTH = 32
MAX_VALUES = 1_000_000
_TEMPLATE = re.compile(r"\{[{%#]")
_CORE = "tag:yaml.org,2002:"
_COLLECTIONS = {yaml.MappingStartEvent: "map", yaml.SequenceStartEvent: "seq"}


@dataclass(frozen=True)
class YamlDocument:
    """One YAML file parsed into plain data. `is_complete` is false if parsing stopped early."""

    file: str
    data: dict[str, Any]
    marks: Marks
    findings: tuple[Finding, ...]
    is_complete: bool
    text: str = ""

    @property
    def is_blank(self) -> bool:
        """Whether the file contains only comments."""
        return [finding.id for finding in self.findings] == [text_rules.EMPTY.id]


class _ParsingStoppedError(Exception):
    """Parsing cannot continue; the reason has been recorded as a finding."""


@dataclass
class _Frame:
    """A mapping or list that is being parsed. `size` counts its values with aliases expanded."""

    node: dict[str, Any] | list[Any]
    mark: Place
    anchor: str | None
    marks: dict[str | int, Mark] = field(default_factory=dict)
    size: int = 1
    key: str | None = None
    key_mark: Place | None = None


def parse_yaml(source: TopologyFile, section: Path = ()) -> YamlDocument:
    """Parse one file and return its data and YAML-level findings. Never raises, whatever the content.

    `section` is the place in a topology at which the file's content belongs.
    """
    text, findings = decode(source.name, source.content)
    if findings:
        return YamlDocument(source.name, {}, {}, findings, is_complete=False)
    composer = _DocumentBuilder(source.name, section)
    try:
        for event in yaml.parse(text, Loader=yaml.CSafeLoader):
            composer.handle_event(event)
        composer.finish()
    except _ParsingStoppedError:
        return composer.build_document(whole=False)
    except yaml.YAMLError as error:
        composer.record_syntax_error(error, text)
        return composer.build_document(whole=False)
    return replace(composer.build_document(whole=True), text=text)


class _DocumentBuilder:
    """Builds data from YAML parser events. It uses a stack, so deep nesting cannot hit the recursion limit."""

    def __init__(self, file: str, section: Path) -> None:
        self.file, self.section = file, section
        self.findings: list[Finding] = []
        self.marks: Marks = {}
        self.stack: list[_Frame] = []
        self.anchors: dict[str, tuple[Any, int] | None] = {}
        self.root: Any = None
        self.documents = 0
        self.pending: str | None = None
        self.handlers: dict[type[yaml.Event], Callable[[Any], None]] = {
            yaml.ScalarEvent: self._scalar,
            yaml.MappingStartEvent: self._start,
            yaml.SequenceStartEvent: self._start,
            yaml.MappingEndEvent: self._end,
            yaml.SequenceEndEvent: self._end,
            yaml.AliasEvent: self._alias,
            yaml.DocumentStartEvent: self._document,
        }

    def handle_event(self, event: yaml.Event) -> None:
        """Add one YAML parser event, such as a scalar or the start of a mapping, to the document being built."""
        handler = self.handlers.get(type(event))
        if handler:
            handler(event)

    def finish(self) -> None:
        """Check that the finished document is not empty and is a mapping."""
        start = Place(self.file, 1, 1)
        if self.root is None:
            what = Text("the file is empty", "文件为空")
            fix = Text(
                "restore or delete it, or start from `govcloud init`", "请恢复或删除它，或从 `govcloud init` 开始"
            )
            self._stop(text_rules.EMPTY, start, what, fix)
        if not isinstance(self.root, dict):
            what = Text("the top level is not a mapping of sections (`key: value` lines)", "顶层不是映射")
            fix = Text(
                "start with `cloud: NAME`, then `sites:`, `zones:` and so on",
                "请以 `cloud: 名称` 开头，再写 `sites:`、`zones:` 等",
            )
            self._stop(text_rules.NOT_MAPPING, start, what, fix)

    def record_syntax_error(self, error: yaml.YAMLError, text: str) -> None:
        """Record a YAML syntax error, with the common typo that caused it or else the parser's own message."""
        mark = getattr(error, "problem_mark", None)
        place = _to_place(self.file, mark) if mark else Place(self.file, 1, 1)
        typo = typos.find_typo(text, place.line, place.column)
        if typo:
            line, column, (_, what, fix, _) = typo
            self.findings.append(text_rules.SYNTAX.make_finding(Place(self.file, line, column), (), what, fix))
            return
        problem = str(getattr(error, "problem", None) or getattr(error, "reason", None) or error)
        if "cannot start any token" in problem:
            problem += " (a tab or a reserved character such as @ or `)"
        fix = Text(
            "indent with spaces, and quote text that contains : # { [", "请用空格缩进，含 : # { [ 的文本请加引号"
        )
        what = Text(f"invalid YAML: {problem}", f"不是合法的 YAML：{problem}")
        self.findings.append(text_rules.SYNTAX.make_finding(place, (), what, fix))

    def build_document(self, *, whole: bool) -> YamlDocument:
        """Return the parsed YAML document with its findings. Its data is empty if parsing stopped early."""
        return YamlDocument(self.file, self.root if whole else {}, self.marks, tuple(self.findings), whole)

    def _document(self, event: yaml.DocumentStartEvent) -> None:
        self.documents += 1
        if self.documents > 1:
            what = Text("a second document begins here; a topology file holds only one", "此处开始了第二份文档")
            fix = Text("remove `---`, or use a folder of files", "请删除 `---`，或改用含多个文件的文件夹")
            self._stop(text_rules.MULTIPLE_DOCUMENTS, _to_place(self.file, event.start_mark), what, fix)

    def _start(self, event: yaml.MappingStartEvent | yaml.SequenceStartEvent) -> None:
        place = _to_place(self.file, event.start_mark)
        kind = _COLLECTIONS[type(event)]
        if event.tag not in {None, "!", _CORE + kind}:
            self._reject_tag(place, event.tag)
        if len(self.stack) >= MAX_DEPTH:
            what = Text(f"nested deeper than {MAX_DEPTH} levels", f"嵌套超过 {MAX_DEPTH} 层")
            self._stop(
                text_rules.TOO_DEEP,
                place,
                what,
                Text("check the indentation; a topology needs about 8 levels", "请检查缩进；拓扑文件约需 8 层"),
            )
        if event.anchor:
            self.anchors[event.anchor] = None
        node: dict[str, Any] | list[Any] = {} if kind == "map" else []
        self.stack.append(_Frame(node, place, event.anchor))

    def _end(self, _event: yaml.MappingEndEvent | yaml.SequenceEndEvent) -> None:
        frame = self.stack.pop()
        self.marks[id(frame.node)] = frame.marks
        if frame.anchor:
            self.anchors[frame.anchor] = (frame.node, frame.size)
        self._put(frame.node, frame.mark, frame.size)

    def _alias(self, event: yaml.AliasEvent) -> None:
        place = _to_place(self.file, event.start_mark)
        known = self.anchors.get(event.anchor or "", (None, 0))
        if event.anchor not in self.anchors:
            what = Text(
                f"the alias *{event.anchor} refers to an undefined anchor", f"*{event.anchor} 引用的锚点在上文中不存在"
            )
            self._stop(
                text_rules.ANCHOR,
                place,
                what,
                Text(
                    "define the anchor with & earlier in the file, or replace the alias with the value itself",
                    "请先用 & 设置锚点，或直接写出该值",
                ),
            )
        if known is None:
            what = Text(
                f"the alias *{event.anchor} is inside the value it refers to", f"*{event.anchor} 位于其自身引用的值之内"
            )
            self._stop(
                text_rules.RECURSIVE, place, what, Text("replace the alias with the value itself", "请直接写出该值")
            )
        self._put(known[0], place, known[1])

    def _scalar(self, event: yaml.ScalarEvent) -> None:
        place = _to_place(self.file, event.start_mark)
        self.pending = event.value if self._expects_key() else None
        value = self._scalar_value(event, place)
        if isinstance(value, str):
            self._check_string(value, place)
        if event.anchor:
            self.anchors[event.anchor] = (value, 1)
        self._put(value, place, 1)
        self.pending = None

    def _scalar_value(self, event: yaml.ScalarEvent, place: Place) -> scalars.ScalarValue:
        tag = event.tag if event.tag != "!" else _CORE + "str"
        if tag is None and not event.implicit[0]:
            return str(event.value)
        if tag is not None and not tag.startswith(_CORE):
            self._reject_tag(place, tag)
            return str(event.value)
        return self._resolve_plain_scalar(event.value, tag.removeprefix(_CORE) if tag else None, place)

    def _resolve_plain_scalar(self, text: str, tag: str | None, place: Place) -> scalars.ScalarValue:
        if tag == "str":
            return text
        try:
            kind, value, ambiguity = scalars.resolve_scalar(text)
        except OverflowError:
            what = Text(f"the number is too long ({len(text)} characters)", f"数字过长（{len(text)} 个字符）")
            self._add(text_rules.NUMBER, place, what, Text("use a shorter number", "请写较短的数字"))
            return text
        if tag is not None and kind != tag:
            if tag in {"int", "float", "bool", "null"}:
                what = Text(f"{format_value(text)} is not a valid !!{tag}", f"{format_value(text)} 不是合法的 !!{tag}")
                self._add(text_rules.TAG_VALUE, place, what, Text("remove the tag", "请去掉标签"))
            else:
                self._reject_tag(place, _CORE + tag)
            return text
        is_typed = tag is None and (ambiguity or kind not in {"str", "null"})
        if is_typed and not self._expects_key() and takes_only_text((*self.section, *self._path())):
            return text
        merges = text == "<<" and self._expects_key()
        if merges:
            what = Text("merge keys (<<) are not supported", "不支持合并键（<<）")
            self._add(
                text_rules.MERGE,
                place,
                what,
                Text("replace << with the keys and values that it would merge", "请把各键直接写出"),
            )
        elif ambiguity:
            self._add(text_rules.AMBIGUOUS_SCALAR, place, *_describe_ambiguity(text, ambiguity))
        return value

    def _reject_tag(self, place: Place, tag: str) -> None:
        name = tag.replace(_CORE, "!!", 1)
        what = Text(f"the tag {format_value(name)} is not allowed", f"不允许使用标签 {format_value(name)}")
        self._add(
            text_rules.TAG,
            place,
            what,
            Text("remove the tag; a topology contains only plain data", "请去掉标签：拓扑文件只含普通数据"),
        )

    def _check_string(self, value: str, place: Place) -> None:
        hidden = INVISIBLE_CHARACTERS.search(value)
        if (
            not hidden
            and ("\n" in value or "\t" in value)
            and not self._in_container("environment", "entrypoint", "command")
        ):
            hidden = re.search(r"\n", value) or re.search(r"\t", value)
        if hidden:
            self._add(text_rules.INVISIBLE_CHARACTER, place, *describe_invisible(hidden.group()))
        if _TEMPLATE.search(value) and not self._in_title() and not self._in_container("environment"):
            what = Text("this text contains Jinja template braces", "此文本含有 Jinja 模板花括号")
            fix = Text(
                "use plain text; only titles and a container's `environment` may contain {{, {% or {#",
                "只有标题和容器的 `environment` 可含 {{、{% 或 {#：请改为普通文本",
            )
            self._add(text_rules.TEMPLATE_BRACES, place, what, fix)

    def _in_title(self) -> bool:
        path = self._path()
        return not self._expects_key() and len(path) >= 2 and path[-2] == "title" and path[-1] in {"zh", "en"}

    def _in_container(self, *keys: str) -> bool:
        """Return whether the next value is an item of one of these keys of a program's container."""
        path = tuple(self._path())
        return not self._expects_key() and path[-5:-3] == ("program", "containers") and path[-2] in keys

    def _expects_key(self) -> bool:
        frame = self.stack[-1] if self.stack else None
        return frame is not None and isinstance(frame.node, dict) and frame.key_mark is None

    def _put(self, value: Any, place: Place, size: int) -> None:
        if not self.stack:
            self.root = value
            return
        frame = self.stack[-1]
        frame.size += size
        if frame.size > MAX_VALUES:
            what = Text(f"the file has more than {MAX_VALUES:,} values", f"值多于 {MAX_VALUES:,} 个")
            self._stop(
                text_rules.TOO_MANY,
                place,
                what,
                Text("split the topology or use fewer aliases", "请拆分拓扑或减少别名"),
            )
        if isinstance(frame.node, list):
            frame.marks[len(frame.node)] = Mark(self.file, place.line, place.column, place.line, place.column)
            frame.node.append(value)
        elif frame.key_mark is None:
            frame.key_mark, frame.key = place, self._key(value, place)
        else:
            self._entry(frame, value, place)
            frame.key_mark, frame.key = None, None

    def _key(self, value: Any, place: Place) -> str | None:
        if isinstance(value, str):
            return value
        what = Text(f"the key {format_value(value)} is not a string", f"键 {format_value(value)} 不是字符串")
        self.pending = "?" if self.pending is None else self.pending
        self._add(
            text_rules.KEY, place, what, Text("put the key in quotes, or choose a name", "请给键加引号，或改用名称")
        )
        return None

    def _entry(self, frame: _Frame, value: Any, place: Place) -> None:
        key, key_mark = frame.key, frame.key_mark
        if key is None or key_mark is None:
            return
        if value is None:
            key, value = self._resolve_empty_entry(frame, key, key_mark)
        first = frame.marks.get(key)
        if first:
            path = tuple(f.key if isinstance(f.node, dict) else len(f.node) for f in self.stack)
            self._record_finding(duplicate_key_finding(tuple(p for p in path if p is not None), key_mark, first.key))
            return
        frame.marks[key] = Mark(self.file, key_mark.line, key_mark.column, place.line, place.column)
        frame.node[key] = value  # type: ignore[call-overload]  # frames with keys are mappings

    def _resolve_empty_entry(self, frame: _Frame, key: str, place: Place) -> tuple[str, Any]:
        """Return the key and value for a YAML entry that has no value.

        Such an entry is either a `key:value` typo (no space after the colon) or an empty optional section.
        """
        merged = typos.split_merged_key(key)
        if merged:
            frame.key, text, typo = merged
            self._add(text_rules.SYNTAX, place, typo.message, typo.fix)
            return frame.key, self._resolve_plain_scalar(text, None, place)
        return key, empty_value_at(self._path())

    def _path(self) -> Path:
        """Return the path of the key or value being parsed. A key that is not a string appears as `?`."""
        parts: list[str | int] = []
        for frame in self.stack:
            if isinstance(frame.node, list):
                parts.append(len(frame.node))
            elif frame.key_mark is not None:
                parts.append("?" if frame.key is None else frame.key)
            elif frame is self.stack[-1] and self.pending is not None:
                parts.append(self.pending)
        return tuple(parts)

    def _add(self, rule: ValidationRule, place: Place, message: Text, fix: Text = NOTHING) -> None:
        self._record_finding(rule.make_finding(place, self._path(), message, fix))

    def _record_finding(self, finding: Finding) -> None:
        self.findings.append(finding)
        if len(self.findings) >= MAX_FINDINGS:
            raise _ParsingStoppedError

    def _stop(self, rule: ValidationRule, place: Place, message: Text, fix: Text = NOTHING) -> NoReturn:
        self._add(rule, place, message, fix)
        raise _ParsingStoppedError


def duplicate_key_finding(path: Path, second: Place, first: Place) -> Finding:
    """Return the finding for a duplicate key, with both of its positions."""
    key = path[-1]
    what = Text(
        f"duplicate key {format_value(key)}, first defined at {first}",
        f"键 {format_value(key)} 重复；首次出现于 {first}",
    )
    fix = Text("keep one of the two definitions", "请保留其中一个")
    return text_rules.DUPLICATE.make_finding(second, path, what, fix)


def _to_place(file: str, mark: Any) -> Place:
    return Place(file, mark.line + 1, mark.column + 1)


def _describe_ambiguity(text: str, other: Text) -> tuple[Text, Text]:
    what = Text(
        f"unquoted {format_value(text)} is {other.en} in some YAML parsers and a string in others",
        f"不加引号的 {format_value(text)} 在部分 YAML 解析器中是{other.zh}，在另一些中是文本",
    )
    fix = Text(
        f'for a string, write "{text}" in quotes; otherwise write true, false or a plain decimal number',
        f'若指文本，请写成带引号的 "{text}"；否则请写 true、false 或普通十进制数',
    )
    return what, fix
