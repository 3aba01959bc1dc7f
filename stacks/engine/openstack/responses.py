"""OpenStack API requests and responses, and the classification of failures as rejected, lost or never sent."""

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from email.utils import parsedate_to_datetime
from typing import Any

from govcloud.errors import GovcloudError
from stacks.engine.openstack.causes import HttpStatusError, explain_failure
from stacks.engine.provider import ApiRejected, ResponseLost

BUSY_STATUSES = frozenset({429, 503})
"""HTTP statuses of an overloaded API. The request was normally not processed, so even a write may be retried."""
EXHAUSTED_ERROR_TYPES = frozenset({"NoNetworkAvailable", "NoNetworkFoundInMaximumAllowedAttempts"})
"""Neutron error types with status 503 that retrying cannot fix."""

_HIDDEN = "***"
_SECRET_KEYS = frozenset({"password", "original_password", "adminPass", "private_key", "secret"})
_LONGEST_MESSAGE = 500


class RequestNotSent(ApiRejected):
    """The request was never sent, usually because no connection could be made, so nothing was changed."""

    def __init__(self, message: str, meaning: GovcloudError | None = None) -> None:
        super().__init__(0, message, meaning)


@dataclass(frozen=True)
class ApiRequest:
    """One API request. `body` is sent as JSON; `upload` is the path of a file to send instead."""

    method: str
    service: str
    path: str
    query: Mapping[str, Any] = field(default_factory=dict)
    body: Any = None
    upload: str = ""
    headers: Mapping[str, str] = field(default_factory=dict)

    @property
    def is_repeatable(self) -> bool:
        return self.method in {"GET", "HEAD"}


@dataclass(frozen=True)
class ApiResponse:
    """One response; header names are in lower case."""

    status: int
    headers: Mapping[str, str]
    data: bytes

    def json(self) -> Any:
        """Return the decoded body, or {} if it is empty or not JSON."""
        return _decode_json(self.data)


def make_api_error(site: str, request: ApiRequest, response: ApiResponse) -> ApiRejected | ResponseLost:
    """Return the exception for a status of 400 or above. Its message gives the site, service, request and reason."""
    why, kind = (
        extract_error_message(response.data, _iter_secrets(request.body)) or "no reason given",
        get_neutron_error_type(response),
    )
    message = f"site {site}: {request.service} {request.method} {request.path}: HTTP {response.status}: {why}"
    meaning = explain_failure(HttpStatusError(response.status, why, kind), site)
    if response.status < 500 or response.status == 501 or kind in EXHAUSTED_ERROR_TYPES:
        return ApiRejected(response.status, message, meaning)
    return ResponseLost(message, meaning, busy=response.status in BUSY_STATUSES)


def get_neutron_error_type(response: ApiResponse) -> str:
    """Return the NeutronError type of a 5xx response, or "" if there is none."""
    body = response.json() if response.status >= 500 else {}
    error = body.get("NeutronError") if isinstance(body, Mapping) else None
    return str(error.get("type") or "") if isinstance(error, Mapping) else ""


def parse_retry_after(response: ApiResponse, now: float) -> float | None:
    """Return the Retry-After delay in seconds, or None if there is none. `now` is the Unix time."""
    header = response.headers.get("retry-after", "")
    if header.isdigit():
        return float(header)
    try:
        return max(0.0, parsedate_to_datetime(header).timestamp() - now)
    except TypeError, ValueError:
        return None


def extract_error_message(data: bytes, secrets: Iterable[str] = ()) -> str:
    """Return the error message of a response body on one line with `secrets` redacted, or "" if there is none."""
    text = _find_message(_decode_json(data)) or data[:_LONGEST_MESSAGE].decode("utf-8", "replace")
    for secret in secrets:
        text = text.replace(secret, _HIDDEN)
    return " ".join(text.split())[:_LONGEST_MESSAGE]


def _decode_json(data: bytes) -> Any:
    try:
        return json.loads(data) if data else {}
    except ValueError:
        return {}


def _find_message(value: Any) -> str:
    """Return the first string under a `message` key. Each service nests it under a different name."""
    if not isinstance(value, Mapping):
        return ""
    message = value.get("message")
    if isinstance(message, str):
        return message
    return next((text for item in value.values() if (text := _find_message(item))), "")


def _iter_secrets(body: Any) -> Iterator[str]:
    if isinstance(body, Mapping):
        for key, value in body.items():
            if key in _SECRET_KEYS and isinstance(value, str) and value:
                yield value
            else:
                yield from _iter_secrets(value)
    elif isinstance(body, list):
        for item in body:
            yield from _iter_secrets(item)
