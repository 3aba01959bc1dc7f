"""Interprets the response to a probe step: extracts values (`keep`), and recognises errors and login pages."""

from __future__ import annotations

import html
import json
import re
from collections.abc import Mapping
from contextlib import suppress
from html.parser import HTMLParser
from urllib.parse import parse_qsl, unquote_to_bytes, urlsplit

from pydantic import JsonValue

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.step_values import StepResponse, format_value
from topology.model.applications import ProbeStep

MAX_KEPT_CHARACTERS = 8192
MAX_COOKIES = 50
LOGGED_OUT_STATUSES = frozenset({401, 403, 419, 440})
"""Frameworks answer 403 or 419 if the CSRF token belongs to an expired session, and IIS answers 440."""
_COOKIE = re.compile(r"\s*([!#-'*+.0-9A-Z^-z|~-]{1,256})=([ -:<-~]{0,4096})(?:;|$)")
_COOKIE_DELETED = re.compile(r"; *(max-age=(0|-\d+) *(;|$)|expires=[^;]{0,20}1970)", re.IGNORECASE)
_LOGIN_URL = re.compile(r"(^|[/=:])(user)?(log[-_]?[io]n|sign[-_]?in)([/.?&;#]|$)", re.IGNORECASE)
_PASSWORD_FIELD = re.compile(r"""\stype ?= ?["']?password\b""", re.IGNORECASE)
_JSON_ESCAPES = re.compile(r"(?:\\u[0-9a-fA-F]{4}|\\/)+")
_WORD = re.compile(r"""[^\s"'<>&;,)\]}]*""")
_TAG = re.compile(r"<(?:input|meta)\s[^<>]{0,10000}>", re.IGNORECASE)


def update_cookies(cookies: dict[str, str], response: StepResponse) -> None:
    for header in response.list_headers("Set-Cookie"):
        if found := _COOKIE.match(header):
            cookies.pop(found[1], None)
            if found[2] and len(cookies) < MAX_COOKIES and not _COOKIE_DELETED.search(header):
                cookies[found[1]] = found[2]


def has_text(response: StepResponse, wanted: str) -> bool:
    """Return whether a response has a text, also if JSON or HTML escapes some of its characters."""
    text = response.text
    if wanted in text or wanted in _JSON_ESCAPES.sub(lambda found: str(json.loads(f'"{found[0]}"')), text):
        return True
    try:
        return wanted in html.unescape(text)
    except ValueError:  # a character reference with thousands of digits
        return False


def is_logged_out(response: StepResponse) -> bool:
    """Return whether the application refused a request for lack of a session, so that it can be sent again."""
    redirects = response.list_headers("Location") if response.status // 100 == 3 else ()
    return response.status in LOGGED_OUT_STATUSES or any(map(_LOGIN_URL.search, redirects))


def read_stated_error(response: StepResponse) -> int:
    """Return the status of an error that the body of a successful response states, 500 if it gives none, or else 0.

    This recognises login forms and the usual JSON envelopes. A record can have such fields too, so the result only
    ever makes a response doubtful.
    """
    try:
        document = _parse_json(response.text)
    except NoAnswer:
        return 401 if _PASSWORD_FIELD.search(response.text) else 0
    if not isinstance(document, dict):
        return 0
    codes = [str(document.get(key)) for key in ("code", "status", "statusCode")]
    if status := next((code for code in codes if re.fullmatch(r"[45][0-9][0-9]", code)), ""):
        return int(status)
    has_failed = (
        any(document.get(key) is False for key in ("success", "ok"))
        or any(document.get(key) not in (None, "", "0", 0, [], {}) for key in ("error", "errors", "errcode"))
        or any(re.fullmatch(r"-[0-9]+|error|fail(ed|ure)?", code) for code in codes)
    )
    return 500 if has_failed else 0


def proves_write(step: ProbeStep, response: StepResponse) -> bool:
    """Return whether an accepted response shows that a write was stored. A page or a redirect could be an error."""
    if step.sql or step.command:
        return True
    is_checked = step.contains or any(":" not in place and place != "body" for place in step.keep.values())
    is_data = response.status // 100 == 2 and response.text.lstrip().startswith(("{", "["))
    return (response.status in {201, 204} or bool(is_checked and is_data)) and not read_stated_error(response)


def extract_value(response: StepResponse, place: str, cookies: Mapping[str, str], encoding: str) -> JsonValue:
    """Extract a value from a response, or return None if it is absent. Raises NoAnswer.

    `place` is the location given in the step's `keep`, and `encoding` that of percent-encoded values.
    """
    value: JsonValue
    kind, _, name = place.partition(":")
    if kind == "header" and name:
        header, _, part = name.partition(":")
        value = _read_url_part(next(iter(response.list_headers(header)), ""), part, encoding)
    elif kind == "cookie" and name:
        value = _unquote(cookies.get(name, "").strip('"'), encoding)
    elif response.body is None:
        return None
    elif kind == "html" and name:
        value = _find_field(response.body, name)
    elif kind == "after" and name:
        value = _WORD.findall(response.body.partition(name)[2][: MAX_KEPT_CHARACTERS + 1])[0]
    else:
        value = response.body.strip() if place == "body" else _follow_path(_parse_json(response.body), place)
    if len(format_value(value)) > MAX_KEPT_CHARACTERS:
        raise NoAnswer(
            Text(
                f"the value at {place} is longer than {MAX_KEPT_CHARACTERS} characters",
                f"{place} 处的值超过 {MAX_KEPT_CHARACTERS} 个字符",
            ),
            code="probe-response-too-large",
        )
    return None if value == "" else value


def _read_url_part(header: str, part: str, encoding: str) -> str:
    if not part:
        return header
    try:
        url = urlsplit(header)
    except ValueError:
        return ""
    if part == "last":
        # Java servers append the session to a path, after a semicolon.
        return _unquote(url.path.partition(";")[0].rstrip("/").rpartition("/")[2], encoding)
    value = dict(parse_qsl(url.query, encoding="latin-1")).get(part.removeprefix("query."), "")
    return _unquote(value.replace("%", "%25"), encoding)


def _unquote(text: str, encoding: str) -> str:
    """Decode a percent-encoded part of a header, whose bytes http.client has read as Latin-1."""
    try:
        return unquote_to_bytes(text.encode("latin-1")).decode(encoding)
    except UnicodeError:
        what = Text(
            f"a value in a header is not {encoding}; set `probe.encoding`",
            f"响应头中的值不是 {encoding} 编码；请设置 `probe.encoding`",
        )
        raise NoAnswer(what, code="probe-response-unreadable") from None


class _FieldParser(HTMLParser):
    """Collects the first value of each named <input> and <meta> element."""

    def __init__(self) -> None:
        super().__init__()
        self.fields: dict[str | None, str] = {}

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        found = dict(attrs)
        value = found.get("content" if tag == "meta" else "value")
        self.fields.setdefault(found.get("name") or found.get("id"), value or "")


def _find_field(page: str, name: str) -> str:
    # Single tags are parsed, because the parser's time grows with the square of a malformed page's length.
    parser = _FieldParser()
    for tag in (tag for tag in _TAG.findall(page) if name in tag):
        with suppress(ValueError):
            parser.feed(tag)
        parser.reset()
    return parser.fields.get(name, "")


def _parse_json(body: str) -> JsonValue:
    try:
        document: JsonValue = json.loads(body, parse_constant=str)
    except (ValueError, RecursionError):
        raise NoAnswer(Text("the response is not JSON", "响应不是 JSON"), code="probe-response-not-json") from None
    return document


def _follow_path(document: JsonValue, path: str) -> JsonValue:
    for part in path.split("."):
        if isinstance(document, dict):
            document = document.get(part)
        elif isinstance(document, list) and part.isdecimal() and int(part) < len(document):
            document = document[int(part)]
        else:
            return None
    return document
