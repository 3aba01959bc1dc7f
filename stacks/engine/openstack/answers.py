"""OpenStack API requests and responses, and the classification of failures as rejected, lost or never sent."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from email.utils import parsedate_to_datetime
from typing import Any

from govcloud.errors import GovcloudError
from stacks.engine.openstack.causes import Answered, cause
from stacks.engine.provider import AnswerLost, RefusedByApi

BUSY = frozenset({429, 503})
"""Statuses meaning that the API did not process the request, so any method may be retried unless it says otherwise."""
EXHAUSTED = frozenset({"NoNetworkAvailable", "NoNetworkFoundInMaximumAllowedAttempts"})
"""Neutron error types with status 503 that retrying cannot fix."""

_HIDDEN = "***"
_SECRET_KEYS = frozenset({"password", "original_password", "adminPass", "private_key", "secret"})
_LONGEST_MESSAGE = 500


class NotReached(RefusedByApi):
    """The request was never sent, usually because no connection could be made, so nothing was changed."""

    def __init__(self, message: str, meaning: GovcloudError | None = None) -> None:
        super().__init__(0, message, meaning)


@dataclass(frozen=True)
class Ask:
    """One API request. `body` is sent as JSON; `upload` is the path of a file to send instead."""

    method: str
    service: str
    path: str
    query: Mapping[str, Any] = field(default_factory=dict)
    body: Any = None
    upload: str = ""
    headers: Mapping[str, str] = field(default_factory=dict)

    @property
    def repeatable(self) -> bool:
        return self.method in {"GET", "HEAD"}


@dataclass(frozen=True)
class Answer:
    """One response; header names are in lower case."""

    status: int
    headers: Mapping[str, str]
    data: bytes

    def json(self) -> Any:
        """Return the decoded body, or {} if it is empty or not JSON."""
        return _decoded(self.data)


def failure(site: str, ask: Ask, answer: Answer) -> RefusedByApi | AnswerLost:
    """Return the exception for a status of 400 or above. Its message gives the site, service, request and reason."""
    why, kind = reason(answer.data, _secrets(ask.body)) or "no reason given", neutron_kind(answer)
    told = f"site {site}: {ask.service} {ask.method} {ask.path}: HTTP {answer.status}: {why}"
    meaning = cause(Answered(answer.status, why, kind), site)
    if answer.status < 500 or answer.status == 501 or kind in EXHAUSTED:
        return RefusedByApi(answer.status, told, meaning)
    return AnswerLost(told, meaning, busy=answer.status in BUSY)


def neutron_kind(answer: Answer) -> str:
    """Return the NeutronError type of a 5xx response, or "" if there is none."""
    body = answer.json() if answer.status >= 500 else {}
    told = body.get("NeutronError") if isinstance(body, Mapping) else None
    return str(told.get("type") or "") if isinstance(told, Mapping) else ""


def retry_after(answer: Answer, now: float) -> float | None:
    """Return the Retry-After delay in seconds, or None if there is none. `now` is the Unix time."""
    told = answer.headers.get("retry-after", "")
    if told.isdigit():
        return float(told)
    try:
        return max(0.0, parsedate_to_datetime(told).timestamp() - now)
    except (TypeError, ValueError):
        return None


def reason(data: bytes, secrets: Iterable[str] = ()) -> str:
    """Return the error message of a response body on one line with `secrets` redacted, or "" if there is none."""
    text = _message(_decoded(data)) or data[:_LONGEST_MESSAGE].decode("utf-8", "replace")
    for secret in secrets:
        text = text.replace(secret, _HIDDEN)
    return " ".join(text.split())[:_LONGEST_MESSAGE]


def _decoded(data: bytes) -> Any:
    try:
        return json.loads(data) if data else {}
    except ValueError:
        return {}


def _message(value: Any) -> str:
    """Return the first string under a `message` key. Each service nests it under a different name."""
    if not isinstance(value, Mapping):
        return ""
    told = value.get("message")
    if isinstance(told, str):
        return told
    return next((text for item in value.values() if (text := _message(item))), "")


def _secrets(body: Any) -> Iterator[str]:
    if isinstance(body, Mapping):
        for key, value in body.items():
            if key in _SECRET_KEYS and isinstance(value, str) and value:
                yield value
            else:
                yield from _secrets(value)
    elif isinstance(body, list):
        for item in body:
            yield from _secrets(item)
