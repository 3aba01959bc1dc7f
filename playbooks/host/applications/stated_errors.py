"""Recognises an error that an application reports in the JSON body of a successful HTTP response.

The application agent and the controller both use these rules, so that they agree on whether an instance is ready.
"""

from __future__ import annotations

import json
import re
from typing import Any

_CODE_KEYS = ("code", "status", "statusCode")
_ERROR_STATUS = re.compile(r"[45][0-9][0-9]")
_ERROR_CODE = re.compile(r"-[0-9]{1,20}|error|fail(ed|ure)?|down|out_of_service|unhealthy", re.IGNORECASE)


def parse_object(body: str) -> dict[str, Any]:
    """Return the JSON object in a body, or an empty one if the body is anything else."""
    try:
        document = json.loads(body, parse_constant=str)
    except (ValueError, RecursionError):
        return {}
    return document if isinstance(document, dict) else {}


def find_stated_status(document: dict[str, Any]) -> int:
    """Return the HTTP error status that a JSON object gives as its code, or 0."""
    return next((int(document[key]) for key in _CODE_KEYS if _ERROR_STATUS.fullmatch(str(document.get(key)))), 0)


def find_stated_error(document: dict[str, Any]) -> str:
    """Return the field that states an error, such as `code: 500`, or "". It never has the application's free text."""
    for pattern in (_ERROR_STATUS, _ERROR_CODE):
        for key in _CODE_KEYS:
            if pattern.fullmatch(str(document.get(key))):
                return f"{key}: {document[key]}"
    flags = [f"{key}: false" for key in ("success", "ok") if document.get(key) is False]
    flags += [key for key in ("error", "errors", "errcode") if document.get(key) not in (None, "", "0", 0, [], {})]
    return (find_own_code(document) or flags[0]) if flags else ""


def find_own_code(document: dict[str, Any]) -> str:
    """Return a numeric code other than the usual ones for success, such as `errcode: 40001`, or ""."""
    keys = (
        key for key in ("errcode", *_CODE_KEYS) if re.fullmatch(r"(?!0$|200$)-?[0-9]{1,10}", str(document.get(key)))
    )
    return next((f"{key}: {document[key]}" for key in keys), "")
