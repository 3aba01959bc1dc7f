"""Resolves unquoted YAML scalars, and flags those that YAML parsers interpret differently."""

import re
from typing import NamedTuple

from govcloud.text import Text

MAX_DIGITS = 18
_PLAIN = re.compile(
    r"""
    (?P<null>~|null|Null|NULL|)
    |(?P<bool>true|True|TRUE|false|False|FALSE)
    |(?P<int>[-+]?(?:0|[1-9][0-9]*)|0x[0-9a-fA-F]+)
    |(?P<float>[-+]?(?:[0-9]+\.[0-9]*|\.[0-9]+)(?:[eE][-+][0-9]+)?|[-+]?\.(?:inf|Inf|INF)|\.(?:nan|NaN|NAN))
    |(?P<merge><<)
    |(?P<word>yes|Yes|YES|no|No|NO|on|On|ON|off|Off|OFF)
    |(?P<clock>[-+]?[0-9][0-9_]*(?::[0-5]?[0-9])+(?:\.[0-9_]*)?)
    |(?P<date>[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}(?:[Tt\s].*)?)
    |(?P<number>[-+]?0[0-9_]+|[-+]?0[bo][0-9_]+|[-+]?0x[0-9a-fA-F_]+|[-+]?[0-9][0-9_]*(?:\.[0-9_]*)?(?:[eE][-+]?[0-9]+)?|=)
    """,
    re.VERBOSE,
)
_NON_STRING_INITIALS = frozenset("0123456789+-.~<=nNtTfFyYoO") | {""}
_AMBIGUITIES = {
    "word": Text("a boolean", "布尔值"),
    "clock": Text("a number in base 60", "六十进制数"),
    "date": Text("a date", "日期"),
    "number": Text("a number (octal, for example)", "数字（如八进制数）"),
    "merge": Text("a merge key", "合并键"),
}
ScalarValue = str | int | float | bool | None


class ResolvedScalar(NamedTuple):
    """The type and value of an unquoted YAML scalar. `ambiguity` is set if other YAML parsers read it differently."""

    kind: str
    value: ScalarValue
    ambiguity: Text | None = None


def resolve_scalar(text: str) -> ResolvedScalar:
    """Return the type and value of a plain (unquoted) scalar.

    Raises:
        OverflowError: a number of more than 18 digits.
    """
    if text[:1] not in _NON_STRING_INITIALS:
        return ResolvedScalar("str", text)
    match = _PLAIN.fullmatch(text)
    kind = match.lastgroup if match else None
    if kind is None:
        return ResolvedScalar("str", text)
    if kind in _AMBIGUITIES:
        return ResolvedScalar("str", text, _AMBIGUITIES[kind])
    return ResolvedScalar(kind, _convert(kind, text))


def _convert(kind: str, text: str) -> ScalarValue:
    if kind in {"int", "float"} and len(text) > MAX_DIGITS:
        raise OverflowError(text[:MAX_DIGITS])
    match kind:
        case "null":
            return None
        case "bool":
            return text.lower() == "true"
        case "int":
            return int(text, 16) if text.startswith("0x") else int(text)
        case _:
            return float(text.lower().replace(".inf", "inf").replace(".nan", "nan"))
