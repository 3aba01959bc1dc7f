"""The HTTP client for probes: addresses hosts by IP, verifies TLS with the cloud's CA and times out every call."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from http.client import RemoteDisconnected
from ssl import SSLEOFError, SSLZeroReturnError
from typing import Any

import urllib3
from urllib3.exceptions import ConnectTimeoutError, HTTPError, SSLError
from urllib3.util import Url, parse_url

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.ends import end_of
from health.probes.trust import Keys, context
from inventories.dialling import End, refusal
from stacks.connections import manager

PORTS = {"http": 80, "https": 443}
UNTRUSTED = Text("the cloud's CA certificate is not available on this machine", "本机没有该云的 CA 证书")
GONE = (ConnectionError, SSLEOFError, SSLZeroReturnError, RemoteDisconnected)
REFUSED = "Connection refused"
LARGEST = 4 << 20
"""Maximum number of bytes read from a response body."""


@dataclass(frozen=True)
class Page:
    """An HTTP response: status code and body."""

    status: int
    body: bytes

    def document(self) -> Any:
        """Parse the body as JSON. Raises NoAnswer if it is not valid JSON."""
        try:
            return json.loads(self.body)
        except ValueError as error:
            raise NoAnswer(
                Text(f"the response (HTTP {self.status}) is not JSON", f"响应（HTTP {self.status}）不是 JSON"),
                code="probe-response-not-json",
            ) from error


@dataclass(frozen=True)
class Patience:
    """The connect timeout and total timeout of one request, in seconds."""

    reach_s: float
    total_s: float


class Web:
    """An HTTP client for probes. `connect_timeout` limits connecting; `seconds` the TLS handshake and each read."""

    def __init__(self, keys: Keys | None, seconds: float, reach: float | None = None) -> None:
        self.keys, self.seconds, self.reach = keys, seconds, seconds if reach is None else reach
        trust = context(keys) if keys else None
        self._pool = manager("", seconds, num_pools=64, maxsize=4, retries=False, ssl_context=trust)
        self._limits = urllib3.Timeout(connect=self.reach, read=seconds)

    def get(self, url: str) -> Page:
        """Send a GET request and return the response, whatever its status. Raises NoAnswer."""
        return self._call("GET", url, None)

    def post(self, url: str, document: Any, patience: Patience | None = None) -> Page:
        """POST a JSON document and return the response, whatever its status. Raises NoAnswer, NotReached."""
        return self._call("POST", url, json.dumps(document).encode(), patience=patience)

    def send(self, method: str, url: str, document: Any, account: tuple[str, str]) -> Page:
        """Send JSON with basic authentication and return the response, whatever its status. Raises NoAnswer."""
        proof = urllib3.make_headers(basic_auth=":".join(account))
        return self._call(method, url, json.dumps(document).encode(), proof)

    def request(self, method: str, url: str, body: bytes | None, headers: Mapping[str, str] | None = None) -> Page:
        """Send a raw body and return the response, whatever its status. Raises NoAnswer, NotReached."""
        return self._call(method, url, body, {"Content-Type": "application/octet-stream", **(headers or {})})

    def _call(
        self,
        method: str,
        url: str,
        body: bytes | None,
        more: Mapping[str, str] | None = None,
        patience: Patience | None = None,
    ) -> Page:
        if url.startswith("https:") and self.keys is None:
            raise NoAnswer(UNTRUSTED, code="probe-ca-missing")
        headers = {**({"Content-Type": "application/json"} if body is not None else {}), **(more or {})}
        limits = urllib3.Timeout(patience.total_s, connect=patience.reach_s) if patience else self._limits
        target = parse_url(url)
        end = end_of(str(target.host), target.port or PORTS[str(target.scheme)])
        try:
            with self._send(method, target, end, body=body, headers=headers, timeout=limits) as answer:
                return Page(answer.status, answer.read(LARGEST))
        except SSLError as error:
            if end.forwarded and isinstance(_cause(error), GONE):
                raise unanswered(str(target.host), end) from error
            raise NoAnswer(
                Text(f"the TLS connection failed: {_first(error)}", f"TLS 连接失败：{_first(error)}"),
                code="probe-tls-failed",
            ) from error
        except (HTTPError, OSError) as error:
            if end.forwarded and isinstance(_cause(error), GONE):
                raise unanswered(str(target.host), end) from error
            kind = NotReached if isinstance(error, ConnectTimeoutError) else NoAnswer
            shut = isinstance(_cause(error), ConnectionRefusedError)
            raise kind(
                Text(f"no answer: {_first(error)}", f"没有应答：{_first(error)}"), code="probe-no-response", shut=shut
            ) from error

    def _send(self, method: str, target: Url, end: End, **words: Any) -> urllib3.BaseHTTPResponse:
        """Send a request to the host's endpoint, which may be a forward; the certificate must match the host itself."""
        words |= {"preload_content": False, "redirect": False}
        if end == End(str(target.host), target.port or PORTS[str(target.scheme)]):
            return self._pool.request(method, target.url, **words)
        named = {"server_hostname": target.host} if target.scheme == "https" else {}
        words["headers"] = {"Host": target.netloc, **words["headers"]}
        pool = self._pool.connection_from_host(end.host, end.port, target.scheme, named)
        return pool.urlopen(method, target.request_uri, **words)


def unanswered(address: str, end: End) -> NoAnswer:
    """Return the error for a forwarded connection that ssh closed, with the jump host's reason if it gave one."""
    reason = refusal(address, end)
    if "prohibited" in reason:
        return NoAnswer(
            Text(
                f"the jump host does not forward connections (AllowTcpForwarding, PermitOpen): {reason}",
                f"跳板机不允许端口转发（AllowTcpForwarding、PermitOpen）：{reason}",
            ),
            code="jump-forwarding-prohibited",
        )
    said = reason or "the connection was closed"
    return NoAnswer(
        Text(f"no answer through the jump host: {said}", f"经跳板机访问没有应答：{said}"),
        code="forward-target-unreachable",
        shut=REFUSED in reason,
    )


def _first(error: BaseException) -> str:
    """Return the root cause of an error as one line, without the memory addresses of Python objects."""
    cause = _cause(error)
    text = (cause.strerror if isinstance(cause, OSError) and cause.strerror else str(cause)).partition("\n")[0]
    text = text or type(cause).__name__
    return text.rpartition(">: ")[2] if text.startswith("<") else text


def _cause(error: BaseException) -> BaseException:
    while error.__cause__ or error.__context__:
        error = error.__cause__ or error.__context__ or error
    return error
