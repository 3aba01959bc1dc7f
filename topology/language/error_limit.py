"""Stops the validation of a large topology at its first errors, because collecting a million takes gigabytes."""

from contextlib import suppress
from typing import Any

from pydantic import ValidationError
from pydantic_core import ErrorDetails

from topology.diagnostics.rules import MAX_FINDINGS, Path
from topology.model import Cloud

FIRST_VALUES = 25_000
"""A topology with fewer values is validated at once."""


def find_error_flood(data: dict[str, Any]) -> list[ErrorDetails]:
    """Return the first errors of a large topology that has more than are ever reported, and otherwise none.

    Pydantic cannot stop at a number of errors, so it validates ever longer beginnings of the data.
    """
    limit = FIRST_VALUES
    while True:
        beginning, unused = _take_values(data, limit)
        if unused:
            return []
        try:
            Cloud.model_validate(beginning)
        except ValidationError as error:
            errors = [one for one in error.errors(include_url=False) if not _may_come_from_cut(one, data)]
            if len(errors) >= MAX_FINDINGS:
                return errors[:MAX_FINDINGS]
        limit *= 2


def _take_values(value: Any, limit: int) -> tuple[Any, int]:
    """Return a copy with only the first `limit` values, and how much of the limit is left."""
    if not isinstance(value, dict | list):
        return value, limit
    taken = {}
    for key, item in value.items() if isinstance(value, dict) else enumerate(value):
        if not limit:
            break
        taken[key], limit = _take_values(item, limit - 1)
    return taken if isinstance(value, dict) else list(taken.values()), limit


def _may_come_from_cut(error: ErrorDetails, data: Any) -> bool:
    return error["type"] == "too_short" or (error["type"] == "missing" and _has_path(data, error["loc"]))


def _has_path(data: Any, path: Path) -> bool:
    with suppress(LookupError, TypeError):
        for part in path:
            data = data[part]
        return True
    return False
