"""Generates the Markdown reference of the topology language from the model and the rule tables."""

import json
from collections.abc import Iterator
from enum import Enum
from typing import Any, Literal, get_args, get_origin

from pydantic import JsonValue
from pydantic.fields import FieldInfo

from topology.formats.catalogue import RULES
from topology.language.descriptions import KEY_DESCRIPTIONS, OBJECT_DESCRIPTIONS
from topology.language.introspection import split_container_type, unwrap_type, walk_object_types
from topology.language.schema import default_of, json_schema
from topology.model.values import NAME_PATTERN, Strict

TITLE = "# The topology language 拓扑语言参考"
INTRO = """\
Generated from the model by `topology/formats/reference.py`; do not edit. 由模型自动生成，请勿手工修改。

A topology is one YAML file, or a folder of `*.yaml` files whose sections are joined (`departments/*.yaml`, a file per
department). Unknown keys are errors. Names match `^[a-z][a-z0-9-]{0,30}$`; only titles are free text. In a folder,
hidden files, the folders `images/` and `apps/`, `clouds.yaml`, `secure.yaml` and the address ledger are not read as
topology files. One run reports all errors, up to 1,000 of each kind.

拓扑是一个 YAML 文件，或一个文件夹，其中 `*.yaml` 的各部分按键合并。未知的键是错误。
名称须匹配上述模式；只有标题是自由文本。"""
KEY_TABLE_HEADER = "| key 键 | type 类型 | default 默认值 | meaning 含义 |\n| --- | --- | --- | --- |"
FINDINGS = """\
`govcloud validate` first reports errors that prevent reading the topology or allocating its addresses. If there are
none, it reviews the design (T344, T345, T347, T42, T5, T6 and T8): what could never work is an error, and what is risky
is a warning. With `--strict`, warnings also fail. To suppress a warning, list it under `accepted` with a reason and an
expiry date. T9 compares the topology with what `govcloud discover` found, and `govcloud assess` reports it too.

`govcloud validate` 先检查拓扑能否读取、地址能否规划；没有此类错误时再复核整个云
（T344、T345、T347、T42、T5、T6 和 T8）：
不可能成立的是错误，存疑的是警告。`--strict` 下警告也视为不通过；可保留的警告写入 `accepted`，并注明理由与截止日期。
T9 将拓扑与 `govcloud discover` 的发现结果比对，`govcloud assess` 也会报告。"""
RULE_TABLE_HEADER = "| id 编号 | severity 级别 | reason 理由 |\n| --- | --- | --- |"


def render_reference() -> str:
    """Return the Markdown reference page of the topology language, ending in a newline."""
    parts = [TITLE, INTRO, "## Objects 对象"]
    for name, (kind, places) in _collect_object_types().items():
        parts.append("\n".join(_render_object(name, kind, places)))
    parts += ["## Findings 检查结果", FINDINGS, "\n".join(_render_rules())]
    return "\n\n".join(parts) + "\n"


def _collect_object_types() -> dict[str, tuple[type[Strict], list[str]]]:
    found: dict[str, tuple[type[Strict], list[str]]] = {}
    for place, kind in walk_object_types():
        found.setdefault(kind.__name__, (kind, []))[1].append(place)
    return found


def _render_object(name: str, kind: type[Strict], places: list[str]) -> Iterator[str]:
    yield f"### {name}"
    yield ""
    yield " ".join(OBJECT_DESCRIPTIONS[name])
    paths = ", ".join(f"`{place}`" for place in places if place)
    if paths:
        yield ""
        yield f"At 位于：{paths}"
    yield ""
    yield KEY_TABLE_HEADER
    definition = json_schema() if name == "Cloud" else json_schema()["$defs"][name]
    for key, info in kind.model_fields.items():
        meaning = " ".join(KEY_DESCRIPTIONS[name][key])
        type_text = _format_type(info, definition["properties"][key])
        yield f"| `{key}` | {type_text} | {_format_default(info)} | {_escape_cell(meaning)} |"


def _render_rules() -> Iterator[str]:
    yield RULE_TABLE_HEADER
    for number in sorted(RULES):
        rule = RULES[number]
        yield f"| {number} | {rule.severity} | {_escape_cell(' '.join(rule.reason))} |"


def _format_default(info: FieldInfo) -> str:
    if info.is_required():
        return "required 必填"
    default = default_of(info)
    return "" if default in ({}, [], (), None, "") else f"`{json.dumps(default, ensure_ascii=False)}`"


def _format_type(info: FieldInfo, schema: dict[str, Any]) -> str:
    kind, item_type = split_container_type(info.annotation)
    item_type = unwrap_type(item_type)
    if kind:
        held_name = _format_scalar_type(item_type, _item_schema(schema))
        return f"list 列表：{held_name}" if kind == "list" else f"mapping 映射：name → {held_name}"
    return _format_scalar_type(item_type, next(iter(schema.get("anyOf", [])), schema))


def _format_scalar_type(kind: Any, schema: dict[str, Any]) -> str:
    if kind is JsonValue:
        return "any JSON value 任意 JSON 值"
    if isinstance(kind, type) and issubclass(kind, Strict):
        return f"[{kind.__name__}](#{kind.__name__.lower()})"
    is_enum = isinstance(kind, type) and issubclass(kind, Enum)
    if is_enum or get_origin(kind) is Literal:
        return _format_choices([member.value for member in kind] if is_enum else get_args(kind))
    if schema.get("examples"):
        return f"such as 例如 `{schema['examples'][0]}`"
    if schema["type"] == "string":
        pattern = schema.get("pattern", "")
        return (
            f"text 文本 `{pattern}`" if pattern not in {"", NAME_PATTERN} else "name 名称" if pattern else "text 文本"
        )
    low, high = schema.get("minimum"), schema.get("maximum")
    return f"{schema['type']} {low}..{high}" if low is not None else str(schema["type"])


def _item_schema(schema: dict[str, Any]) -> dict[str, Any]:
    """Given the JSON Schema of a list or mapping, return the JSON Schema that describes each of its values."""
    schema = next(iter(schema.get("anyOf", [])), schema)
    items = [schema["items"]] if "items" in schema else schema.get("prefixItems")
    patterns = schema.get("patternProperties") or {"": schema.get("additionalProperties")}
    found: dict[str, Any] = next(iter(items or patterns.values()))
    return found


def _format_choices(choices: Any) -> str:
    return " or ".join(f"`{choice}`" for choice in choices)


def _escape_cell(text: str) -> str:
    return text.replace("|", "\\|")


if __name__ == "__main__":
    print(render_reference(), end="")
