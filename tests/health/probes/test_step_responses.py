"""Probes against web applications that use sessions, forms, other encodings, and HTTP 200 for errors."""

import gzip
import json
import zlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from email import message_from_bytes
from typing import Any
from urllib.parse import quote

import pytest

from govcloud.parallel import NoAnswer
from health.probes.http_client import MAX_RESPONSE_BYTES
from health.probes.transaction import Presence, StepRejected, TransactionProbe, WriteReceipt
from tests.health.tracker import INSTANCE, KEYS, PASSWORD, Request, Response, describe_tracker, serve_requests

PRESENT, MISSING, UNKNOWN = Presence
FORMS: dict[str, Any] = {
    "encoding": "gbk",
    "timeout": "2s",
    "login": [
        {"get": "/enter", "keep": {"csrf": "cookie:XSRF"}},
        {"post": "/enter", "headers": {"X-CSRF": "{csrf}"}, "form": {"password": "{key}"}},
    ],
    "write": [
        {"get": "/new", "keep": {"token": "html:token"}},
        {
            "post": "/cases",
            "form": {"token": "{token}", "subject": "申请 {mark}", "note": ""},
            "files": {"scan": {"name": "{mark}.txt", "content": "扫描 {mark}"}},
            "keep": {"id": "header:Location:last"},
        },
    ],
    "read": [{"get": "/cases/{id}", "contains": "申请 {mark} 扫描 {mark}"}],
}


@dataclass
class Office:
    """A form application in GBK. `expired` is its answer to a request for a case without a valid session."""

    expired: Response = (302, "", {"Location": "/login"})
    session: int = 1
    cases: dict[str, bytes] = field(default_factory=dict)

    def __call__(self, request: Request) -> Response:
        if request.path == "/enter":
            if request.method == "GET":
                return 200, "", {"Set-Cookie": "XSRF=a%3Db; Path=/"}
            is_right = (request.headers.get("X-CSRF"), request.body) == ("a=b", f"password={PASSWORD}")
            return (302, "", {"Location": "/", "Set-Cookie": f"id={self.session}"}) if is_right else (403, "", {})
        is_known = f"id={self.session}" in request.headers.get("Cookie", "")
        token = f"t&{self.session if is_known else 0}"
        if request.path == "/new":
            return 200, f"<input name=other><INPUT value='{token.replace('&', '&amp;')}' name=token>", {}
        if not is_known:
            return self.expired
        if request.method == "GET":
            return (200, self.cases[request.path], {}) if request.path in self.cases else (404, "", {})
        return self._store_case(request, token)

    def _store_case(self, request: Request, token: str) -> Response:
        head = f"Content-Type: {request.headers['Content-Type']}\r\n\r\n"
        parts = message_from_bytes((head + request.body).encode(errors="surrogateescape")).get_payload()
        form = {part.get_param("name", header="Content-Disposition"): part.get_payload(decode=True) for part in parts}
        if form["token"] != token.encode():
            return 403, "", {}
        path = f"/cases/{quote(f'案 {len(self.cases)}', encoding='gbk')}"
        self.cases[path] = b" ".join((form["subject"], form["scan"]))
        return 302, "", {"Location": f"{path};jsessionid=1"}


@pytest.fixture
def office() -> Office:
    return Office()


@pytest.fixture
def probe(office: Office) -> Iterator[TransactionProbe]:
    with serve_requests(office) as port:
        yield TransactionProbe(describe_tracker(port, FORMS), KEYS)


EXPIRED: list[Response] = [
    (302, "", {"Location": "/login?next=/cases"}),
    (303, "", {"Location": "https://sso.example/index.php?title=Special:UserLogin"}),
    (302, "", {"Location": "/portal/7"}),
    (403, "", {}),
    (404, "", {}),
    (200, "请重新登录", {"Location": "/cases/7"}),
]


@pytest.mark.parametrize("expired", EXPIRED)
def test_expired_session_neither_acknowledges_nor_loses(probe: TransactionProbe, office: Office, expired) -> None:
    """The application forgets its sessions before each operation. No write is stored twice."""
    office.expired, receipts = expired, [probe.write(INSTANCE, "m0")]
    office.session += 1
    try:
        receipts.append(probe.write(INSTANCE, "m1"))
    except NoAnswer:
        receipts.append(probe.write(INSTANCE, "m2"))

    assert len(office.cases) == 2
    assert [set(receipt.kept) for receipt in receipts] == [{"id"}] * 2
    for receipt in receipts:
        office.session += 1
        assert probe.read(INSTANCE, receipt).record is PRESENT
    office.cases.clear()
    assert probe.read(INSTANCE, receipts[0]).record is MISSING


def read_once(response: Response, **keys: str) -> Presence:
    steps = {"read": [{"get": "/", "contains": "泉州/{mark}", **keys}]}
    with serve_requests(lambda _: response, None) as port:
        probe = TransactionProbe(describe_tracker(port, steps, tls=False), KEYS)
        return probe.read(INSTANCE, WriteReceipt("m-1", {})).record


TEXT = "泉州/m-1"


@pytest.mark.parametrize(
    ("body", "headers"),
    [
        (TEXT.encode("gbk"), {"Content-Type": "text/html; charset=GB2312"}),
        (TEXT.encode("gbk"), {"Content-Type": "text/html; charset=ISO-8859-1"}),
        (b"<meta charset='big5'>" + TEXT.encode("big5"), {}),
        (TEXT.encode("utf-16"), {}),
        (json.dumps([TEXT]).replace("/", "\\/").encode("utf-8-sig"), {}),
        (b"&#27849;&#x5dde;&#47;m&#45;1", {}),
        (gzip.compress(TEXT.encode()), {"Content-Encoding": "gzip"}),
        (zlib.compress(TEXT.encode())[2:-4], {"Content-Encoding": "deflate"}),
    ],
    ids=["gbk", "wrong-label", "meta", "utf-16", "json", "entities", "gzip", "deflate"],
)
def test_response_is_decoded_as_a_browser_would(body: bytes, headers: dict[str, str]) -> None:
    """Another mark is not found in the same response."""
    assert read_once((200, body, headers)) is PRESENT
    assert read_once((200, body, headers), contains="泉州/m-2") is MISSING


@pytest.mark.parametrize(
    ("body", "headers", "keys", "expected"),
    [
        ('{"code": 500, "msg": "x"}', {}, {}, UNKNOWN),
        ('{"success": false}', {}, {}, UNKNOWN),
        ('{"jsonrpc": "2.0", "error": {"code": -32000}}', {}, {}, UNKNOWN),
        ('<form><input type="password">', {}, {}, UNKNOWN),
        ("系统繁忙", {}, {"missing": "不存在"}, UNKNOWN),
        ("x", {"Content-Encoding": "br"}, {}, UNKNOWN),
        (gzip.compress(b"x" * 999)[:-9], {"Content-Encoding": "gzip"}, {}, UNKNOWN),
        (gzip.compress(b"x" * 2 * MAX_RESPONSE_BYTES), {"Content-Encoding": "gzip"}, {}, UNKNOWN),
        ('{"code": 404}', {}, {}, MISSING),
        ('{"code": 0, "error": null, "rows": []}', {}, {}, MISSING),
        ('{"success": false, "msg": "不存在"}', {}, {"missing": "不存在"}, MISSING),
    ],
    ids=range(11),
)
def test_only_a_response_that_says_so_makes_a_record_missing(body, headers, keys, expected: Presence) -> None:
    """Every response has the status 200."""
    assert read_once((200, body, headers), **keys) is expected


@pytest.mark.parametrize(
    ("answer", "step"),
    [
        ((200, '{"code": 500, "id": 7}', {}), {"keep": {"id": "id"}}),
        ((200, "<p>invalid subject: m-1, 7</p>", {}), {"contains": "{mark}", "keep": {"id": "after:, "}}),
        ((302, "", {"Location": "/view?a=b&id=7"}), {"keep": {"id": "header:Location:query.id"}}),
    ],
)
@pytest.mark.parametrize("is_stored", [True, False])
def test_doubtful_write_is_acknowledged_only_if_it_is_read_back(answer: Response, step, *, is_stored: bool) -> None:
    """The same response can follow a write that was stored and one that was not."""
    steps = {"timeout": "2s", "write": [{"post": "/", **step}], "read": [{"get": "/{id}", "contains": "{mark}"}]}
    with serve_requests(lambda one: answer if one.path == "/" else (200, "m-1" * is_stored, {}), None) as port:
        probe = TransactionProbe(describe_tracker(port, steps, tls=False), KEYS)
        if is_stored:
            assert str(probe.write(INSTANCE, "m-1").kept["id"]) == "7"
        else:
            with pytest.raises(StepRejected):
                probe.write(INSTANCE, "m-1")
