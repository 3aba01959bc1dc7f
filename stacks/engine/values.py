"""Property values that are secret or still unknown."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

UNKNOWN = "04da6b54-80e4-46f7-96ec-b56ff0331ba9"
SIGNATURE = "4dabf18193072939515e22adb298388d"
SECRET = "1b47061264138c4ac30d75fd1eb44270"  # noqa: S105  a public marker of Pulumi's wire format
_MASK = "[secret]"
_MIN_SECRET_MATCH_LENGTH = 8


def is_secret(value: Any) -> bool:
    return isinstance(value, dict) and value.get(SIGNATURE) == SECRET


def mark_secret(value: Any) -> Any:
    """Mark a value as secret. None and values that are already secret are returned unchanged."""
    return value if value is None or is_secret(value) else {SIGNATURE: SECRET, "value": reveal_secrets(value)}


def reveal_secrets(value: Any) -> Any:
    """Return the value without secret markers, or the same object if it has none."""
    if isinstance(value, dict):
        if value.get(SIGNATURE) == SECRET:
            return reveal_secrets(value["value"])
        changed = {key: new for key, item in value.items() if (new := reveal_secrets(item)) is not item}
        return {**value, **changed} if changed else value
    if isinstance(value, list):
        items = [reveal_secrets(item) for item in value]
        return items if any(new is not old for new, old in zip(items, value, strict=True)) else value
    return value


def mask_secrets(value: Any) -> Any:
    """Return the value with each secret replaced by `[secret]`."""
    if is_secret(value):
        return _MASK
    if isinstance(value, dict):
        return {key: mask_secrets(item) for key, item in value.items()}
    return [mask_secrets(item) for item in value] if isinstance(value, list) else value


def has_secret(value: Any) -> bool:
    if isinstance(value, dict):
        return value.get(SIGNATURE) == SECRET or any(has_secret(item) for item in value.values())
    return isinstance(value, list) and any(has_secret(item) for item in value)


def has_unknown(value: Any) -> bool:
    if isinstance(value, dict):
        return any(has_unknown(item) for item in value.values())
    if isinstance(value, list):
        return any(has_unknown(item) for item in value)
    return isinstance(value, str) and value == UNKNOWN


def escape_unknowns(value: Any) -> Any:
    """Escape each unknown value (one not yet computed in a preview) inside a nested structure.

    Otherwise the Pulumi SDK would treat the whole structure as unknown. `from_struct` reverses the escaping.
    """
    if isinstance(value, dict):
        return {key: escape_unknowns(item) for key, item in value.items()}
    if isinstance(value, list):
        return [escape_unknowns(item) for item in value]
    return f"{UNKNOWN}:foreseen" if value == UNKNOWN else value


def without_unknown(values: Mapping[str, Any], fallback: Mapping[str, Any]) -> dict[str, Any]:
    """Replace each value that is still unknown (not yet computed) by its `fallback`, or drop it if it has none."""
    kept = {key: fallback.get(key) if has_unknown(value) else value for key, value in values.items()}
    return {key: value for key, value in kept.items() if key in fallback or not has_unknown(values[key])}


def mark_secret_outputs(
    outputs: Mapping[str, Any], inputs: Mapping[str, Any], named: Mapping[str, Any] | set[str]
) -> Any:
    """Return a resource's outputs with the sensitive ones marked as secret.

    An output is sensitive if it is listed in `named`, if the input of the same name is secret, or if it contains the
    text of a secret input.
    """
    clear = frozenset(_iter_secret_strings(inputs))
    return {
        key: mark_secret(value)
        if key in named or has_secret(inputs.get(key)) or _contains_secret_text(value, clear)
        else value
        for key, value in outputs.items()
    }


def _iter_secret_strings(value: Any) -> Iterator[str]:
    if is_secret(value):
        yield from _iter_strings(value["value"])
    else:
        for item in _list_children(value):
            yield from _iter_secret_strings(item)


def _iter_strings(value: Any) -> Iterator[str]:
    if isinstance(value, str) and value:
        yield value
    for item in _list_children(value):
        yield from _iter_strings(item)


def _list_children(value: Any) -> Iterable[Any]:
    return value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()


def _contains_secret_text(value: Any, clear: frozenset[str]) -> bool:
    return bool(clear) and any(
        text in clear or any(len(word) >= _MIN_SECRET_MATCH_LENGTH and word in text for word in clear)
        for text in _iter_strings(value)
    )
