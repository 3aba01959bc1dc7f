"""Converts pydantic validation errors into findings, and builds a partial cloud without the invalid entries."""

import copy
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, Literal

from pydantic import ValidationError
from pydantic_core import ErrorDetails

from govcloud.errors import TopologyInvalid
from govcloud.text import Text
from topology.diagnostics.findings import Finding
from topology.diagnostics.rules import MAX_FINDINGS, Path, ValidationRule, format_value
from topology.diagnostics.secrets import HIDDEN, is_secret_name
from topology.language.alternatives import SECRET_ADVICE, suggest_alternative
from topology.language.error_limit import find_error_flood
from topology.language.introspection import object_at
from topology.language.positions import Places
from topology.language.suggestions import find_closest, suggest_value
from topology.language.text_rules import INVISIBLE_CHARACTER
from topology.language.value_formats import FORMAT_HINTS
from topology.model import Cloud
from topology.model.applications import Application
from topology.model.values import NAME_PATTERN

_KEY_SYNONYMS = {
    "json": "json_body", "expect": "contains", "has": "contains", "checksum": "sha256", "dest": "to",
    "limit": "timeout", "cron": "schedule", "requires": "needs", "health": "ready", "path": "folder", "db": "database",
    "memory": "ram_gb", "memory_gb": "ram_gb", "cpu": "vcpus", "cores": "vcpus", "replicas": "count", "type": "kind",
    "ports": "openings", "ingress": "openings", "ntp": "time_servers", "bastion": "jump", "lat": "latitude",
    "lon": "longitude", "lng": "longitude", "depends_on": "uses", "subnet": "cidr", "from": "source",
}  # fmt: skip
"""Key names from other tools, mapped to the equivalent topology key, for "did you mean" hints."""
_SECRET_PLACES = frozenset({"command", "query", "headers", "form", "debconf", "webhook", "url", "evidence", "keys"})
MAX_ROUNDS = 4


@dataclass(frozen=True)
class ParsedCloud:
    """The result of model validation. `cloud` is set if valid; `partial` omits invalid entries, for later checks."""

    cloud: Cloud | None
    partial: Cloud | None
    findings: list[Finding]


@dataclass(frozen=True)
class FieldError:
    """One pydantic validation error, with its path in the topology."""

    path: Path
    value: Any
    context: dict[str, Any]
    message: str

    @property
    def name(self) -> str:
        """The name of the invalid key, or of the list that has the invalid item."""
        return next((part for part in reversed(self.path) if isinstance(part, str)), "")

    @property
    def shown(self) -> str:
        """The invalid value formatted for a message, or `***` if its key may hold a secret."""
        is_hidden = is_secret_name(self.name) or not _SECRET_PLACES.isdisjoint(self.path[-2:])
        return HIDDEN if is_hidden else format_value(self.value)


@dataclass(frozen=True)
class SchemaErrorSpec:
    """How to report one pydantic error type: its rule, message and fix, and whether to point at key or value."""

    type: str
    rule: ValidationRule
    message: Callable[[FieldError], Text]
    fix: Callable[[FieldError], Text]
    at: Literal["key", "value"] = "value"


def parse_cloud(data: dict[str, Any], places: Places) -> ParsedCloud:
    """Validate parsed YAML against the pydantic topology model; return the cloud, or findings for the errors."""
    if flood := find_error_flood(data):
        return ParsedCloud(None, None, [_to_finding(one, places) for one in flood])
    try:
        cloud = Cloud.model_validate(data)
    except ValidationError as error:
        errors = [one for one in error.errors(include_url=False) if not _is_follow_up_error(one)]
        return ParsedCloud(
            None,
            salvage_cloud(data, [e["loc"] for e in errors]),
            [_to_finding(e, places) for e in errors[:MAX_FINDINGS]],
        )
    return ParsedCloud(cloud, cloud, [])


def parse_application(data: dict[str, Any], places: Places) -> Application:
    """Validate a file that holds only one application. Raises TopologyInvalid with all its errors."""
    try:
        return Application.model_validate(data)
    except ValidationError as error:
        errors = [one for one in error.errors(include_url=False) if not _is_follow_up_error(one)]
        parent = ("departments", "*", "applications", "*")
        raise TopologyInvalid([_to_finding(one, places, parent) for one in errors[:MAX_FINDINGS]]) from None


def _is_follow_up_error(error: ErrorDetails) -> bool:
    """Return whether a "list too short" error occurred only because pydantic does not count invalid items."""
    return error["type"] == "too_short" and len(error["input"]) >= error["ctx"]["min_length"]


def _to_finding(error: ErrorDetails, places: Places, parent: Path = ()) -> Finding:
    """Convert a pydantic error to a finding. `parent` is the topology path of the data that was validated."""
    spec = SPEC_BY_ERROR_TYPE.get(error["type"], SPEC_BY_ERROR_TYPE["value_error"])
    path, at = error["loc"], spec.at
    if path and path[-1] == "[key]":
        path, at = path[:-1], "key"
    problem = FieldError((*parent, *path), error["input"], error.get("ctx", {}), error["msg"])
    place = places.key(path) if at == "key" else places.value(path)
    return spec.rule.make_finding(place, path, spec.message(problem), spec.fix(problem))


def _known_keys(path: Path) -> list[str]:
    found = object_at(path)
    return list(found.model_fields) if found else []


def _expected_message(en: str, zh: str) -> Callable[[FieldError], Text]:
    """Return a builder of "expected X, got Y" messages."""

    def message(error: FieldError) -> Text:
        if error.value is None:
            return Text(f"expected {en}, but the value is empty", f"应为{zh}，而此处为空")
        return Text(f"expected {en}, got {error.shown}", f"应为{zh}，而非 {error.shown}")

    return message


def _fixed_text(en: str, zh: str) -> Callable[[FieldError], Text]:
    return lambda _: Text(en, zh)


def _limit_message(en: str, zh: str, key: str) -> Callable[[FieldError], Text]:
    return lambda error: Text(
        f"{error.shown} is {en} {error.context[key]}",
        f"{error.shown} {zh} {error.context[key]}",
    )


def _pattern_message(error: FieldError) -> Text:
    if error.context["pattern"] == NAME_PATTERN:
        return Text(f"{error.shown} is not a valid name", f"{error.shown} 不是合法的名称")
    if error.context["pattern"] in FORMAT_HINTS:
        return Text(f"{error.shown} has the wrong format", f"{error.shown} 的格式不正确")
    return Text(
        f"{error.shown} has characters that are not allowed in {error.name}",
        f"{error.shown} 含有 {error.name} 不允许的字符",
    )


def _pattern_fix(error: FieldError) -> Text:
    if error.context["pattern"] == NAME_PATTERN:
        return Text(
            "a name starts with a-z, continues with a-z, 0-9 and -, and has at most 31 characters",
            "名称以 a-z 开头，后接 a-z、0-9 和 -，最长 31 个字符",
        )
    pattern = error.context["pattern"]
    return FORMAT_HINTS.get(pattern) or Text(f"the value must match {pattern}", f"须匹配 {pattern}")


def _unknown_key_fix(error: FieldError) -> Text:
    known = _known_keys(error.path[:-1])
    if is_secret_name(error.name) and not find_closest(error.name, known):
        return SECRET_ADVICE
    synonym = _KEY_SYNONYMS.get(error.name)
    return suggest_value(synonym if synonym in known else error.name, known)


def _list_fix(error: FieldError) -> Text:
    if error.name in {"command", "query"}:
        return Text(
            "write the program and each argument as list items: [/usr/bin/tool, --flag]",
            "请将程序及各参数分别写成列表项：[/usr/bin/tool, --flag]",
        )
    return Text("write [a, b], or one `- item` per line", "请写 [a, b]，或每行一个 `- 条目`")


def _map_fix(error: FieldError) -> Text:
    keys = _known_keys(error.path)
    if error.name == "title":
        return Text("write {zh: 标题, en: title}", "请写成 {zh: 标题, en: title}")
    if keys:
        listed = ", ".join(keys[:8])
        return Text(f"write keys and values: {listed}", f"请写键和值：{listed}")
    return Text("write `name: ...` entries below the key", "请在该键下写 `名称: ...` 条目")


def _choices(error: FieldError) -> list[str]:
    return [word.strip("'") for word in str(error.context["expected"]).replace(" or ", ", ").split(", ")]


def _choice_fix(error: FieldError) -> Text:
    section = str(error.path[-3]) if len(error.path) > 2 else ""
    return suggest_alternative(section, error.name, error.value) or suggest_value(error.value, _choices(error))


def _error_spec(
    kind: str,
    number: str,
    reason: Text,
    message: Callable[[FieldError], Text],
    fix: Callable[[FieldError], Text],
    at: Literal["key", "value"] = "value",
) -> SchemaErrorSpec:
    return SchemaErrorSpec(kind, ValidationRule(number, reason), message, fix, at)


_TYPES = Text("A value must have the type that its key requires.", "值的类型须符合其键的要求。")
_LIMITS = Text("A number must be within the range that its key allows.", "数字不得超出其键的范围。")
_LENGTHS = Text(
    "A list or mapping must have a number of entries that its key allows.", "列表或映射的条目数须在允许范围内。"
)
_TITLES = Text(
    "A title has 1 to 200 characters, and a probe's `sql` or `body` has 1 to 10,000.",
    "标题为 1 至 200 个字符；探针的 `sql` 与 `body` 为 1 至 10,000 个字符。",
)
_QUOTES = ("write the value without quotes, as a plain number", "请不加引号，直接写数字")

SCHEMA_ERROR_SPECS = (
    _error_spec(
        "extra_forbidden",
        "T101",
        Text(
            "Unknown keys are errors, so that a typo is not silently ignored.",
            "未知的键视为错误，以免拼写错误被静默忽略。",
        ),
        lambda error: Text(f"unknown key {format_value(error.name)}", f"此处没有名为 {format_value(error.name)} 的键"),
        _unknown_key_fix,
        "key",
    ),
    _error_spec(
        "missing",
        "T102",
        Text("A key without a safe default is required.", "没有安全默认值的键必须填写。"),
        lambda error: Text(f"{error.name} is missing", f"缺少 {error.name}"),
        lambda error: Text(f"add `{error.name}: ...` here", f"请在此处添加 `{error.name}: ...`"),
        "key",
    ),
    _error_spec("int_type", "T103", _TYPES, _expected_message("a whole number", "整数"), _fixed_text(*_QUOTES)),
    _error_spec("float_type", "T104", _TYPES, _expected_message("a number", "数字"), _fixed_text(*_QUOTES)),
    _error_spec(
        "string_type",
        "T105",
        _TYPES,
        _expected_message("text", "文本"),
        _fixed_text("write text, in quotes if necessary", "请写文本，必要时加引号"),
    ),
    _error_spec(
        "bool_type",
        "T106",
        _TYPES,
        _expected_message("true or false", "true 或 false"),
        _fixed_text("write true or false", "请写 true 或 false"),
    ),
    _error_spec("dict_type", "T107", _TYPES, _expected_message("a mapping", "映射"), _map_fix),
    _error_spec("model_type", "T107", _TYPES, _expected_message("a mapping", "映射"), _map_fix),
    _error_spec(
        "tuple_type",
        "T108",
        _TYPES,
        _expected_message("a list", "列表"),
        _list_fix,
    ),
    _error_spec(
        "string_pattern_mismatch",
        "T109",
        Text(
            "Names are used in host names and commands, so only a few characters are allowed.",
            "名称会用于机器名与命令，因此字符集很小。",
        ),
        _pattern_message,
        _pattern_fix,
    ),
    _error_spec(
        "greater_than_equal",
        "T110",
        _LIMITS,
        _limit_message("less than", "小于", "ge"),
        lambda error: Text(
            f"write a number of at least {error.context['ge']}", f"请填写不小于 {error.context['ge']} 的数"
        ),
    ),
    _error_spec(
        "less_than_equal",
        "T111",
        _LIMITS,
        _limit_message("more than", "大于", "le"),
        lambda error: Text(
            f"write a number of at most {error.context['le']}", f"请填写不大于 {error.context['le']} 的数"
        ),
    ),
    _error_spec(
        "literal_error",
        "T112",
        Text("Some keys accept only a fixed set of values.", "有些键只接受固定的几个值。"),
        lambda error: Text(
            f"{error.shown} is not a valid value for {error.name}",
            f"{error.shown} 不是 {error.name} 的可选值",
        ),
        _choice_fix,
    ),
    _error_spec(
        "enum",
        "T112",
        Text("Some keys accept only a fixed set of values.", "有些键只接受固定的几个值。"),
        lambda error: Text(
            f"{error.shown} is not a valid value for {error.name}",
            f"{error.shown} 不是 {error.name} 的可选值",
        ),
        _choice_fix,
    ),
    _error_spec(
        "too_short",
        "T113",
        _LENGTHS,
        lambda error: Text(f"{error.name} has too few entries", f"{error.name} 的条目太少"),
        lambda error: Text(f"the minimum is {error.context['min_length']}", f"至少 {error.context['min_length']} 个"),
    ),
    _error_spec(
        "too_long",
        "T114",
        _LENGTHS,
        lambda error: Text(f"{error.name} has too many entries", f"{error.name} 的条目太多"),
        lambda error: Text(f"the maximum is {error.context['max_length']}", f"至多 {error.context['max_length']} 个"),
    ),
    _error_spec(
        "string_too_short",
        "T115",
        _TITLES,
        _fixed_text("the text is empty", "文本为空"),
        _fixed_text("write the text, or leave the key out", "请填写文本，或省略该键"),
    ),
    _error_spec(
        "string_too_long",
        "T116",
        _TITLES,
        lambda error: Text(
            f"the text is too long: {len(error.value)} characters", f"文本过长：{len(error.value)} 个字符"
        ),
        lambda error: Text(f"the maximum is {error.context['max_length']}", f"至多 {error.context['max_length']} 个"),
    ),
    _error_spec(
        "duration",
        "T117",
        Text("A duration must have a unit.", "时长须带单位。"),
        _expected_message("a duration", "时长"),
        _fixed_text("write a number with a unit: 30s, 15m, 4h or 7d", "请写数字加单位：30s、15m、4h 或 7d"),
    ),
    _error_spec(
        "network",
        "T118",
        Text("A network must have a prefix length and no host bits set.", "网段须带前缀长度且无主机位。"),
        _expected_message("an IPv4 network", "IPv4 网段"),
        _fixed_text(
            "write the first address and the prefix length: 10.64.0.0/12", "请写首地址与前缀长度：10.64.0.0/12"
        ),
    ),
    _error_spec(
        "address",
        "T120",
        Text("An address must be a single IPv4 address without a prefix length.", "地址指单个主机，不带前缀长度。"),
        _expected_message("an IPv4 address", "IPv4 地址"),
        _fixed_text("write four numbers, such as 192.0.2.10", "请写四段数字，如 192.0.2.10"),
    ),
    _error_spec(
        "day",
        "T121",
        Text("A date must have the form YYYY-MM-DD.", "日期的格式须为 YYYY-MM-DD。"),
        _expected_message("a date", "日期"),
        _fixed_text('write the date in quotes, such as "2027-06-30"', '请加引号书写，如 "2027-06-30"'),
    ),
    _error_spec(
        "value_error",
        "T119",
        Text("A value must satisfy all other constraints of the topology model.", "值须满足拓扑模型的其他约束。"),
        lambda error: Text(
            f"{error.shown} is invalid: {error.message}",
            f"{error.shown} 不被接受：{error.message}",
        ),
        _fixed_text("see the language reference", "请参阅语言参考"),
    ),
    SchemaErrorSpec(
        "control",
        INVISIBLE_CHARACTER,
        _fixed_text("the text contains an invisible character", "含有不可见字符"),
        _fixed_text("delete the invisible character", "请删除"),
    ),
)
SPEC_BY_ERROR_TYPE = {row.type: row for row in SCHEMA_ERROR_SPECS}


def salvage_cloud(data: dict[str, Any], invalid: Iterable[Path]) -> Cloud | None:
    """Return the cloud without its invalid entries, so that later checks can still run; None if that fails too."""
    rest = copy.deepcopy(data)
    for _ in range(MAX_ROUNDS):
        _drop_entries(rest, invalid)
        try:
            return Cloud.model_validate(rest)
        except ValidationError as error:
            invalid = [e["loc"] for e in error.errors(include_url=False)]
    return None


def _drop_entries(data: dict[str, Any], invalid: Iterable[Path]) -> None:
    """Remove from the topology data the entry, such as a site or an application, that contains each invalid path.

    Entries are removed last first, so that list indexes stay valid.
    """
    entries = {_enclosing_entry(path) for path in invalid}
    for entry in sorted(entries, key=lambda path: [str(part).rjust(12) for part in path], reverse=True):
        _remove(data, entry)


def _enclosing_entry(path: Path) -> Path:
    if path and path[-1] == "[key]":
        return path[:-1]
    return path[:4] if path[:1] == ("departments",) and path[2:3] == ("applications",) else path[:2]


def _remove(data: Any, path: Path) -> None:
    if not path:
        return
    for part in path[:-1]:
        try:
            data = data[part]
        except KeyError, IndexError, TypeError:
            return
    if isinstance(data, dict):
        data.pop(path[-1], None)
    elif isinstance(data, list) and isinstance(path[-1], int) and path[-1] < len(data):
        del data[path[-1]]
