"""Verifies that a change took effect, because OpenStack accepts some requests without applying them."""

from collections.abc import Mapping
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from stacks.engine.provider import ApiRejected

Differences = Mapping[str, tuple[Any, Any]]
"""The settings that a change did not apply: (requested value, actual value), by the API's name for the setting."""
_UNPROCESSABLE = 422


def find_differences(requested: Mapping[str, Any], actual: Mapping[str, Any]) -> Differences:
    """Return the settings whose actual value differs from the requested one.

    Values are compared as strings, because services sometimes return numbers as text. A setting that the service omits
    is ignored.
    """
    return {
        key: (value, actual[key])
        for key, value in requested.items()
        if value is not None and actual.get(key) is not None and str(actual[key]) != str(value)
    }


def not_applied_error(site: str, name: str, differences: Differences, reason: str, fix: Text) -> ApiRejected:
    """Return the error for a change that OpenStack accepted for the object `name` but did not apply.

    `reason` is the explanation that the service gave, if any.
    """
    rows = sorted(differences.items())
    english = ", ".join(f"{key} is {actual} instead of {wanted}" for key, (wanted, actual) in rows)
    chinese = "，".join(f"{key} 为 {actual} 而非 {wanted}" for key, (wanted, actual) in rows)
    what = Text(
        f"the site accepted the request for {name} but did not apply it: {english} ({reason or 'no reason given'})",
        f"该数据中心接受了对 {name} 的请求，但未生效：{chinese}（{reason or '未给出原因'}）",
    )
    meaning = OutsideFailed(what, code="change-not-applied", where=site, fix=fix)
    return ApiRejected(_UNPROCESSABLE, f"site {site}: {what.en}", meaning)
