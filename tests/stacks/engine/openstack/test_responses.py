"""Tests of how API responses are classified and reported."""

import json
from email.utils import formatdate
from typing import Any

import pytest

from stacks.engine.openstack.responses import ApiRequest, ApiResponse, make_api_error, parse_retry_after
from stacks.engine.provider import ApiRejected, ResponseLost

ASK = ApiRequest("POST", "compute", "/servers", body={"server": {"adminPass": "topsecret1"}})


def answer(status: int, body: Any, **headers: str) -> ApiResponse:
    return ApiResponse(status, headers, json.dumps(body).encode())


@pytest.mark.parametrize(
    "body",
    [
        {"error": {"code": 409, "message": "it is taken", "title": "Conflict"}},
        {"NeutronError": {"type": "InUse", "message": "it is taken", "detail": ""}},
        {"badRequest": {"code": 400, "message": "it is taken"}},
        {"message": "it is taken"},
    ],
)
def test_error_message_of_each_service_is_extracted(body: Any) -> None:
    """Each service wraps its message differently."""
    assert str(make_api_error("donghai", ASK, answer(409, body))) == (
        "site donghai: compute POST /servers: HTTP 409: it is taken"
    )


def test_non_json_response_is_shown_verbatim() -> None:
    """Proxies respond with HTML, and a long page is truncated."""
    shown = str(make_api_error("donghai", ASK, ApiResponse(502, {}, b"<html>\n  Bad Gateway" + b"x" * 5000)))
    assert "<html> Bad Gateway" in shown
    assert len(shown) < 700


def test_secret_of_the_request_is_hidden() -> None:
    """A secret is hidden at any depth of the body."""
    shown = str(make_api_error("donghai", ASK, answer(400, {"message": "adminPass topsecret1 is weak"})))
    assert "topsecret1" not in shown
    assert "is weak" in shown


@pytest.mark.parametrize(
    ("status", "expected"),
    [(400, ApiRejected), (429, ApiRejected), (501, ApiRejected), (500, ResponseLost), (503, ResponseLost)],
)
def test_status_decides_between_refused_and_lost(status: int, expected: type) -> None:
    """A request with a 5xx response may have been carried out, except with 501."""
    assert type(make_api_error("s", ASK, answer(status, {}))) is expected


def test_retry_after_takes_seconds_and_dates() -> None:
    """Both forms in the HTTP standard are parsed."""
    assert parse_retry_after(ApiResponse(429, {"retry-after": "7"}, b""), 0) == 7
    assert (
        parse_retry_after(ApiResponse(429, {"retry-after": formatdate(1_800_000_030, usegmt=True)}, b""), 1_800_000_000)
        == 30
    )
    assert (
        parse_retry_after(ApiResponse(429, {"retry-after": formatdate(1_700_000_000, usegmt=True)}, b""), 1_800_000_000)
        == 0
    )
    assert parse_retry_after(ApiResponse(429, {"retry-after": "soon"}, b""), 0) is None
    assert parse_retry_after(ApiResponse(429, {}, b""), 0) is None
