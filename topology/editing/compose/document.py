"""Reads the YAML of a compose file. Values are interpolated when they are used, and keep their lines."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path

import yaml

from govcloud.text import Text
from topology.diagnostics.findings import Place
from topology.editing.compose.report import ImportReport, Origin
from topology.editing.compose.variables import Variables, read_env_file, read_text, require_inside
from topology.language.source import printable_path

_TAG = "tag:yaml.org,2002:"
_Pairs = dict[str, tuple[yaml.Node, yaml.Node]]
MERGE_FIRST = Text(
    "merge the files with `docker compose config`, and import its output",
    "请先用 `docker compose config` 合并，再导入其输出",
)
_SEE_SPECIFICATION = Text("correct it as the Compose specification describes", "请按 Compose 规范修正")


@dataclass(frozen=True)
class Entry(Origin):
    """A value in a compose file. One that is missing, or has the wrong type and was refused for it, acts as empty."""

    node: yaml.Node | None
    variables: Variables = field(repr=False)

    def __bool__(self) -> bool:
        return self.node is not None and self.node.tag != f"{_TAG}null"

    @property
    def is_mapping(self) -> bool:
        return isinstance(self.node, yaml.MappingNode)

    @property
    def is_list(self) -> bool:
        return isinstance(self.node, yaml.SequenceNode)

    def get(self, key: str) -> Entry:
        return self.read_mapping().get(key, replace(self, path=(*self.path, key), node=None))

    def read_mapping(self) -> dict[str, Entry]:
        if not self._require(yaml.MappingNode, Text("a mapping", "映射")):
            return {}
        return {name: self._enter(name, key, value) for name, (key, value) in self._merge(self.node, {}).items()}

    def read_list(self) -> list[Entry]:
        nodes = self.node.value if self.node and self._require(yaml.SequenceNode, Text("a list", "列表")) else ()
        return [self._enter(index, node, node) for index, node in enumerate(nodes)]

    def read_text(self) -> str:
        is_text = self._require(yaml.ScalarNode, Text("a single value", "单个值"))
        return self.variables.interpolate(self.node.value, self) if self.node and is_text else ""

    def refuse_other_keys(self, known: Iterable[str]) -> None:
        """Refuse each key of this mapping that is neither known nor an extension."""
        for key, entry in self.read_mapping().items():
            if key not in known and not key.startswith("x-"):
                fix = Text("remove it if the application works without it", "若应用不依赖此键，请将其删除")
                entry.refuse(
                    Text(f"govcloud has no equivalent of `{key}`", f"govcloud 没有与 `{key}` 对应的功能"),
                    MERGE_FIRST if key in {"include", "extends"} else fix,
                )

    def refuse_syntax(self) -> None:
        self.refuse(Text("this value is malformed", "此值格式有误"), _SEE_SPECIFICATION)

    def _require(self, kind: type[yaml.Node], noun: Text) -> bool:
        if self.node is not None and not self.node.tag.startswith(_TAG):
            self.refuse(Text("this YAML tag is not supported", "不支持此 YAML 标签"), MERGE_FIRST)
        elif self and not isinstance(self.node, kind):
            self.refuse(Text(f"this must be {noun.en}", f"此处须为{noun.zh}"), _SEE_SPECIFICATION)
        else:
            return bool(self)
        return False

    def _enter(self, part: str | int, key: yaml.Node, value: yaml.Node) -> Entry:
        place = Place(self.place.file, key.start_mark.line + 1, key.start_mark.column + 1)
        return replace(self, path=(*self.path, part), place=place, node=value)

    def _merge(self, node: yaml.Node | None, merged: dict[int, _Pairs]) -> _Pairs:
        """Return a mapping's pairs with those of `<<`. `merged` keeps cycles and repeated aliases from multiplying."""
        if not isinstance(node, yaml.MappingNode):
            self.refuse_syntax()
            return {}
        if id(node) not in merged:
            merged[id(node)], own, inherited = {}, _Pairs(), _Pairs()
            for key, value in node.value:
                if key.tag == f"{_TAG}merge":
                    for source in value.value if isinstance(value, yaml.SequenceNode) else [value]:
                        inherited = self._merge(source, merged) | inherited
                elif not isinstance(key, yaml.ScalarNode):
                    self._enter("?", key, value).refuse_syntax()
                elif own.setdefault(key.value, (key, value))[0] is not key:
                    what = Text("this key occurs twice", "此键出现了两次")
                    self._enter(key.value, key, value).refuse(what, Text("keep only one", "请只保留一个"))
            merged[id(node)] = inherited | own
        return merged[id(node)]


def read_document(file: Path, report: ImportReport) -> Entry:
    """Return the top of a compose file, with the variables of the `.env` beside it."""
    top = Entry(report, (), Place(printable_path(file)), None, Variables({}, has_file=False))
    if (file.parent / ".env").exists() and (env := require_inside(file.parent, ".env", top)):
        settings = read_env_file(env, top, Variables({}), {})
        top = replace(top, variables=Variables({name: setting.value for name, setting in settings.items()}))
    try:
        return replace(top, node=yaml.compose(read_text(file, top) or "", yaml.SafeLoader))
    except yaml.YAMLError as error:
        # The parser's own message quotes the line, which may hold a password.
        mark = getattr(error, "problem_mark", None)
        place = Place(top.place.file, mark.line + 1, mark.column + 1) if mark else top.place
        fix = Text("check the indentation, quotes and anchors here", "请检查此处的缩进、引号和锚点")
        replace(top, place=place).refuse(Text("this is not valid YAML", "此处不是合法的 YAML"), fix)
        return top
