"""Interprets the response to a probe step: extracts values (`keep`), and recognises errors and login pages."""

import html
import json
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from html.parser import HTMLParser
from urllib.parse import parse_qsl, unquote_to_bytes, urlsplit

from pydantic import JsonValue

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.step_values import StepResponse, format_value
from playbooks.host.applications.stated_errors import find_own_code, find_stated_error, find_stated_status, parse_object
from topology.model.applications import ProbeStep

MAX_KEPT_CHARACTERS = 8192
MAX_COOKIES = 50
LOGGED_OUT_STATUSES = frozenset({401, 403, 419, 440})
"""Frameworks answer 403 or 419 if the CSRF token belongs to an expired session, and IIS answers 440."""
_MESSAGE_KEYS = frozenset({"msg", "message", "error", "detail", "path", "instance"})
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
    return find_stated_status(document) or (500 if find_stated_error(document) else 0)


def remove_quoted_path(response: StepResponse) -> StepResponse:
    """Return a response without any error message that quotes a path, where a mark would look like the record."""
    document = parse_object(response.text)
    quoting = {key for key in _MESSAGE_KEYS if isinstance(document.get(key), str) and "/" in document[key]}
    if not quoting or "id" in document or not find_stated_status(document):
        return response
    text = json.dumps({key: value for key, value in document.items() if key not in quoting})
    return replace(response, text=text, body=text)


def apply_stated_refusal(step: ProbeStep, response: StepResponse, mark: str) -> StepResponse:
    """Give an HTTP 200 response the status in its body, if that status means that there is no session.

    A stored record can have a `code` of 403 too, and must not be written again. A response therefore stays as it is if
    it has an ID, the mark, or anything that the step expects.
    """
    status = find_stated_status(parse_object(response.text)) if step.is_http and response.status == 200 else 0
    if status not in LOGGED_OUT_STATUSES:
        return response
    rest = remove_quoted_path(response)
    document = parse_object(rest.text)
    has_value = any(_follow_path(document, place) not in (None, "") for place in ("id", *step.keep.values()))
    if has_value or any(has_text(rest, text) for text in (mark, step.contains, step.missing) if text):
        return response
    return replace(response, status=status, is_status_stated=True)


def is_failed_login(step: ProbeStep, response: StepResponse) -> bool:
    """Return whether the last login step failed, although it expects nothing that would show this."""
    return step.is_http and not (step.contains or step.keep) and bool(find_stated_error(parse_object(response.text)))


def find_unready_reason(path: str, response: StepResponse) -> Text | None:
    """Return why the response to `probe.ready` is a failure, or None. A login page counts as ready."""
    if response.status // 100 == 2 and not find_stated_error(parse_object(response.text)):
        return None
    reason = Text(f"{path} answered HTTP {response.status}", f"{path} 返回 HTTP {response.status}")
    return add_stated_code(reason, response)


def describe_status(response: StepResponse) -> Text:
    status = 200 if response.is_status_stated else response.status
    return Text(f"the application answered HTTP {status}", f"应用返回 HTTP {status}")


def add_stated_code(reason: Text, response: StepResponse) -> Text:
    """Add the error code in a response's body to a message, if it has one."""
    document = parse_object(response.text)
    code = find_stated_error(document) or (find_own_code(document) if _MESSAGE_KEYS & document.keys() else "")
    return Text(f"{reason.en} (the body has `{code}`)", f"{reason.zh}（响应体含 `{code}`）") if code else reason


def proves_write(step: ProbeStep, response: StepResponse) -> bool:
    """Return whether an accepted response shows that a write was stored. A page or a redirect could be an error."""
    if not step.is_http:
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
    except ValueError, RecursionError:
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
