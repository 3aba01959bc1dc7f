"""Canonical forms of property values. Two values are equivalent if their canonical forms are equal."""

import ipaddress
import json
from collections.abc import Mapping
from typing import Any


def normalize_value(value: Any) -> Any:
    """Return a property value in comparable form: without internal `__` keys and empty entries, or None if empty."""
    if isinstance(value, Mapping):
        kept = {key: normalize_value(item) for key, item in value.items() if not key.startswith("__")}
        return {key: item for key, item in kept.items() if item is not None} or None
    if isinstance(value, list | tuple):
        return [normalize_value(item) for item in value] or None
    return None if value in {"", 0} else value


def normalize_set(value: Any) -> Any:
    """Return a list sorted and without duplicates, for properties that the provider treats as sets."""
    found = {json.dumps(item, sort_keys=True): item for item in normalize_value(value) or []}
    return [item for _, item in sorted(found.items())] or None


def normalize_address(value: Any) -> Any:
    """Return an IP address in its shortest form. Any other value is passed to `normalize_value`."""
    try:
        return str(ipaddress.ip_address(value))
    except ValueError:
        return normalize_value(value)


def normalize_cidr(value: Any) -> Any:
    """Return a CIDR with its host bits cleared. Any other value is passed to `normalize_value`."""
    try:
        return str(ipaddress.ip_network(value, strict=False))
    except ValueError, TypeError:
        return normalize_value(value)


def normalize_addresses(value: Any) -> Any:
    """Return a list of addresses, each in its shortest form, in the order given."""
    return [normalize_address(item) for item in value or []] or None


def normalize_case(value: Any) -> Any:
    """Return a string in lower case, for case-insensitive properties."""
    return normalize_value(value.lower() if isinstance(value, str) else value)


def is_subset_of(wanted: Any, actual: Any) -> bool:
    """Return whether `actual` contains everything in `wanted`. Extra keys in `actual` are ignored."""
    if isinstance(wanted, Mapping):
        has = isinstance(actual, Mapping)
        return has and all(
            is_subset_of(value, actual.get(key)) for key, value in wanted.items() if normalize_value(value) is not None
        )
    if isinstance(wanted, list):
        same_length = isinstance(actual, list) and len(wanted) == len(actual)
        return same_length and all(is_subset_of(item, other) for item, other in zip(wanted, actual, strict=True))
    return bool(normalize_value(wanted) == normalize_value(actual))
