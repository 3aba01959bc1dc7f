"""The HTTP client for probes: addresses hosts by IP, verifies TLS with the cloud's CA and times out every call."""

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
from health.probes.credentials import ProbeCredentials, create_tls_context
from health.probes.endpoints import resolve_probe_endpoint
from inventories.connections import Endpoint, forward_failure_reason
from stacks.connections import create_pool_manager

DEFAULT_PORTS = {"http": 80, "https": 443}
CA_MISSING = Text("the cloud's CA certificate is not available on this machine", "本机没有该云的 CA 证书")
CONNECTION_CLOSED_ERRORS = (ConnectionError, SSLEOFError, SSLZeroReturnError, RemoteDisconnected)
REFUSED = "Connection refused"
MAX_RESPONSE_BYTES = 4 << 20
"""Maximum number of bytes read from a response body."""


@dataclass(frozen=True)
class HttpResponse:
    """An HTTP response: status code and body."""

    status: int
    body: bytes

    def require_ok(self) -> HttpResponse:
        """Return this response. Raises NoAnswer unless its status is 200."""
        if self.status != 200:
            what = Text(f"request failed with HTTP {self.status}", f"请求失败（HTTP {self.status}）")
            raise NoAnswer(what, code="probe-http-error")
        return self

    def parse_json(self) -> Any:
        """Parse the body as JSON. Raises NoAnswer if it is not valid JSON."""
        try:
            return json.loads(self.body)
        except ValueError as error:
            raise NoAnswer(
                Text(f"the response (HTTP {self.status}) is not JSON", f"响应（HTTP {self.status}）不是 JSON"),
                code="probe-response-not-json",
            ) from error


@dataclass(frozen=True)
class RequestTimeouts:
    """The connect timeout and total timeout of one request, in seconds."""

    connect_s: float
    total_s: float


class ProbeClient:
    """An HTTP client for health probes.

    `connect_timeout` limits the TCP connect. `seconds` limits the TLS handshake and each read.
    """

    def __init__(self, keys: ProbeCredentials | None, seconds: float, connect_timeout: float | None = None) -> None:
        self.keys, self.seconds, self.connect_timeout = (
            keys,
            seconds,
            seconds if connect_timeout is None else connect_timeout,
        )
        trust = create_tls_context(keys) if keys else None
        self._pool = create_pool_manager("", seconds, num_pools=64, maxsize=4, retries=False, ssl_context=trust)
        self._limits = urllib3.Timeout(connect=self.connect_timeout, read=seconds)

    def close(self) -> None:
        """Close the idle connections. Requests that are still running continue."""
        self._pool.clear()

    def get(self, url: str) -> HttpResponse:
        """Send a GET request and return the response, whatever its status. Raises NoAnswer."""
        return self._call("GET", url, None)

    def post(self, url: str, document: Any, timeouts: RequestTimeouts | None = None) -> HttpResponse:
        """POST a JSON document and return the response, whatever its status. Raises NoAnswer, NotReached."""
        return self._call("POST", url, json.dumps(document).encode(), timeouts=timeouts)

    def send_authenticated(self, method: str, url: str, document: Any, account: tuple[str, str]) -> HttpResponse:
        """Send JSON with basic authentication and return the response, whatever its status. Raises NoAnswer."""
        auth_header = urllib3.make_headers(basic_auth=":".join(account))
        return self._call(method, url, json.dumps(document).encode(), auth_header)

    def request(
        self, method: str, url: str, body: bytes | None, headers: Mapping[str, str] | None = None
    ) -> HttpResponse:
        """Send a raw body and return the response, whatever its status. Raises NoAnswer, NotReached."""
        return self._call(method, url, body, {"Content-Type": "application/octet-stream", **(headers or {})})

    def _call(
        self,
        method: str,
        url: str,
        body: bytes | None,
        extra_headers: Mapping[str, str] | None = None,
        timeouts: RequestTimeouts | None = None,
    ) -> HttpResponse:
        if url.startswith("https:") and self.keys is None:
            raise NoAnswer(CA_MISSING, code="probe-ca-missing")
        headers = {**({"Content-Type": "application/json"} if body is not None else {}), **(extra_headers or {})}
        limits = urllib3.Timeout(timeouts.total_s, connect=timeouts.connect_s) if timeouts else self._limits
        target = parse_url(url)
        endpoint = resolve_probe_endpoint(str(target.host), target.port or DEFAULT_PORTS[str(target.scheme)])
        try:
            with self._send(method, target, endpoint, body=body, headers=headers, timeout=limits) as response:
                return HttpResponse(response.status, response.read(MAX_RESPONSE_BYTES))
        except SSLError as error:
            if endpoint.forwarded and isinstance(_root_cause(error), CONNECTION_CLOSED_ERRORS):
                raise forward_closed_error(str(target.host), endpoint) from error
            raise NoAnswer(
                Text(
                    f"the TLS connection failed: {_describe_root_cause(error)}",
                    f"TLS 连接失败：{_describe_root_cause(error)}",
                ),
                code="probe-tls-failed",
            ) from error
        except (HTTPError, OSError) as error:
            if endpoint.forwarded and isinstance(_root_cause(error), CONNECTION_CLOSED_ERRORS):
                raise forward_closed_error(str(target.host), endpoint) from error
            kind = NotReached if isinstance(error, ConnectTimeoutError) else NoAnswer
            refused = isinstance(_root_cause(error), ConnectionRefusedError)
            raise kind(
                Text(f"no answer: {_describe_root_cause(error)}", f"没有应答：{_describe_root_cause(error)}"),
                code="probe-no-response",
                is_refused=refused,
            ) from error

    def _send(self, method: str, target: Url, endpoint: Endpoint, **options: Any) -> urllib3.BaseHTTPResponse:
        """Send an HTTP request to `endpoint`, which may be a floating IP or a local SSH forward to the target host.

        The TLS certificate is always verified against the host in the URL.
        """
        options |= {"preload_content": False, "redirect": False}
        if endpoint == Endpoint(str(target.host), target.port or DEFAULT_PORTS[str(target.scheme)]):
            return self._pool.request(method, target.url, **options)
        named = {"server_hostname": target.host} if target.scheme == "https" else {}
        options["headers"] = {"Host": target.netloc, **options["headers"]}
        pool = self._pool.connection_from_host(endpoint.host, endpoint.port, target.scheme, named)
        return pool.urlopen(method, target.request_uri, **options)


def forward_closed_error(address: str, endpoint: Endpoint) -> NoAnswer:
    """Return the error for a forwarded connection that ssh closed, with the jump host's reason if it gave one."""
    reason = forward_failure_reason(address, endpoint)
    if "prohibited" in reason:
        return NoAnswer(
            Text(
                f"the jump host does not forward connections (AllowTcpForwarding, PermitOpen): {reason}",
                f"跳板机不允许端口转发（AllowTcpForwarding、PermitOpen）：{reason}",
            ),
            code="jump-forwarding-prohibited",
        )
    detail = reason or "the connection was closed"
    return NoAnswer(
        Text(f"no answer through the jump host: {detail}", f"经跳板机访问没有应答：{detail}"),
        code="forward-target-unreachable",
        is_refused=REFUSED in reason,
    )


def _describe_root_cause(error: BaseException) -> str:
    """Return the root cause of an error as one line, without the memory addresses of Python objects."""
    cause = _root_cause(error)
    text = (cause.strerror if isinstance(cause, OSError) and cause.strerror else str(cause)).partition("\n")[0]
    text = text or type(cause).__name__
    return text.rpartition(">: ")[2] if text.startswith("<") else text


def _root_cause(error: BaseException) -> BaseException:
    while error.__cause__ or error.__context__:
        error = error.__cause__ or error.__context__ or error
    return error
