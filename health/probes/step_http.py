"""Sends one HTTP request to a department's application, which the controller does not trust.

Unlike `ProbeClient`, this client never presents the operator's certificate, limits the total time of a request, and
keeps the application's bytes out of its error messages. Each request has its own connection, so it is always known
whether the request was sent.
"""

import io
import socket
import ssl
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from http.client import HTTPException, HTTPResponse
from typing import Any, cast

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.endpoints import resolve_probe_endpoint
from health.probes.http_client import MAX_RESPONSE_BYTES, RequestTimeouts, forward_closed_error
from health.probes.step_decoding import decode_body, response_too_large_error
from health.probes.step_values import StepResponse
from inventories.connections import is_forwarded

RESERVED_HEADERS = frozenset({"host", "connection", "content-length", "transfer-encoding", "accept-encoding"})
"""Headers that decide where a request goes and how it is framed. A probe cannot set them."""


@dataclass(frozen=True)
class HttpTarget:
    """The address and port to connect to. `name` is sent as Host and SNI; `tls` is None for plain HTTP."""

    address: str
    port: int
    name: str
    tls: ssl.SSLContext | None = None

    @property
    def host_header(self) -> str:
        return self.name if self.port == (443 if self.tls else 80) else f"{self.name}:{self.port}"


@dataclass(frozen=True)
class HttpRequest:
    """An HTTP request whose path and headers are already safe to send."""

    method: str
    path: str = field(repr=False)
    headers: Mapping[str, str] = field(default_factory=dict, repr=False)
    body: bytes | None = field(default=None, repr=False)


class _DeadlineReader(io.RawIOBase):
    """A socket reader with an overall deadline, unlike a socket timeout, which restarts with every byte received."""

    def __init__(self, connection: socket.socket, deadline: float) -> None:
        self._connection, self._deadline = connection, deadline

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        _limit_to_deadline(self._connection, self._deadline)
        return self._connection.recv_into(buffer)

    def makefile(self, _mode: str) -> io.BufferedReader:
        """Return the buffered stream; this is all that HTTPResponse needs of a socket."""
        return io.BufferedReader(self)


def create_application_tls_context(ca_certificate: str) -> ssl.SSLContext:
    """Return a TLS context that trusts only the cloud's CA and has no client certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if ca_certificate:
        context.load_verify_locations(cadata=ca_certificate)
    return context


def open_tcp_connection(address: str, port: int, timeout_s: float) -> socket.socket:
    """Connect to a host's port, through its jump host or floating IP if it has one. Raises NotReached."""
    endpoint = resolve_probe_endpoint(address, port)
    try:
        return socket.create_connection((endpoint.host, endpoint.port), timeout_s)
    except OSError as error:
        raise _no_response_error(NotReached, error) from None


def send_request(target: HttpTarget, request: HttpRequest, timeouts: RequestTimeouts) -> StepResponse:
    """Send a request and return the response, whatever its status. Redirects are not followed.

    Raises NotReached if the request was not sent, and NoAnswer if there is no complete response in time.
    """
    deadline = time.monotonic() + timeouts.total_s
    with open_connection_to(target, timeouts) as connection:
        try:
            _limit_to_deadline(connection, deadline)
            connection.sendall(_encode_request(target, request))
            return _read_response(connection, request.method, deadline)
        except OSError as error:
            raise _describe_broken_connection(NoAnswer, target, error) from None
        except HTTPException, ValueError:
            raise _incomplete_response_error() from None


def open_connection_to(target: HttpTarget, timeouts: RequestTimeouts) -> socket.socket:
    """Connect to a target and complete the TLS handshake, if it uses TLS. Raises NotReached."""
    deadline = time.monotonic() + timeouts.total_s
    connection = open_tcp_connection(target.address, target.port, min(timeouts.connect_s, timeouts.total_s))
    if target.tls is None:
        return connection
    with connection:  # a successful wrap_socket detaches it, so this closes it only after a failure
        try:
            _limit_to_deadline(connection, deadline)
            return target.tls.wrap_socket(connection, server_hostname=target.name)
        except ssl.SSLCertVerificationError as error:
            raise NotReached(
                Text(
                    f"the certificate is not valid for {target.name} under the trusted CA: {error.verify_message}",
                    f"该证书不是受信任的 CA 为 {target.name} 签发的有效证书：{error.verify_message}",
                ),
                code="probe-tls-failed",
            ) from None
        except OSError as error:
            raise _describe_broken_connection(NotReached, target, error) from None


def _limit_to_deadline(connection: socket.socket, deadline: float) -> None:
    remaining_s = deadline - time.monotonic()
    if remaining_s <= 0:
        raise TimeoutError
    connection.settimeout(remaining_s)


def _encode_request(target: HttpTarget, request: HttpRequest) -> bytes:
    headers = {"Host": target.host_header, "Connection": "close", "Accept-Encoding": "identity"}
    headers |= {name: value for name, value in request.headers.items() if name.lower() not in RESERVED_HEADERS}
    if request.body is not None or request.method in {"POST", "PUT", "PATCH"}:
        headers["Content-Length"] = str(len(request.body or b""))
    lines = (f"{request.method} {request.path} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()))
    return "\r\n".join((*lines, "", "")).encode() + (request.body or b"")


def _read_response(connection: socket.socket, method: str, deadline: float) -> StepResponse:
    with HTTPResponse(cast("socket.socket", _DeadlineReader(connection, deadline)), method=method) as response:
        response.begin()
        body = bytearray()
        while part := response.read1(1 << 16):
            body += part
            if len(body) > MAX_RESPONSE_BYTES:
                raise response_too_large_error()
        if response.length:  # the connection ended before Content-Length was reached
            raise _incomplete_response_error()
        text = decode_body(bytes(body), *(response.getheader(f"Content-{key}", "") for key in ("Type", "Encoding")))
        return StepResponse(response.status, text, text, tuple(response.getheaders()))


def _incomplete_response_error() -> NoAnswer:
    return NoAnswer(
        Text("the response is incomplete or is not HTTP", "响应不完整或不是 HTTP 响应"), code="probe-no-response"
    )


def _describe_broken_connection(kind: type[NoAnswer], target: HttpTarget, error: OSError) -> NoAnswer:
    if not is_forwarded(target.address) or isinstance(error, TimeoutError):
        return _no_response_error(kind, error)
    try:
        closed = forward_closed_error(target.address, resolve_probe_endpoint(target.address, target.port))
    except NotReached as lost:  # the jump host is gone now, which does not mean that the request was not sent
        closed = lost
    return kind(closed.what, code=closed.code, is_refused=closed.is_refused)


def _no_response_error(kind: type[NoAnswer], error: OSError) -> NoAnswer:
    detail = "timed out" if isinstance(error, TimeoutError) else error.strerror or "the connection was closed"
    return kind(
        Text(f"no answer: {detail}", f"没有应答：{detail}"),
        code="probe-no-response",
        is_refused=isinstance(error, ConnectionRefusedError),
    )
