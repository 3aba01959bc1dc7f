"""Local HTTP(S) and DNS servers with scripted responses, and the test CA that signs their certificates."""

import json
import socket
import ssl
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any

import dns.flags
import dns.message
import dns.rrset

from health.probes.credentials import ProbeCredentials, memory_file
from inventories.certificates import CertificatePair, create_ca, issue_certificate

NOW = datetime.now(UTC)
AUTHORITY = create_ca("testcity", NOW)
OPERATOR = issue_certificate(AUTHORITY, "operator", ("operator",), NOW)
KEYS = ProbeCredentials(AUTHORITY.certificate, OPERATOR.certificate, OPERATOR.key)
Answer = tuple[int, Any]
"""An HTTP status with a JSON document or a text body."""
Handle = Callable[[str, str, Any], Answer]
"""Returns the response to a request, given its method, path and parsed JSON body."""


@contextmanager
def serving(
    handle: Handle,
    pair: CertificatePair | None = None,
    *,
    client: bool = False,
    address: str = "127.0.0.1",
    port: int = 0,
) -> Iterator[int]:
    """Serve HTTP on a port (0 picks a free one), over TLS if `pair` is given; `client` requires mutual TLS."""

    class Handler(BaseHTTPRequestHandler):
        def _answer(self) -> None:
            length = int(self.headers.get("Content-Length") or 0)
            body = json.loads(self.rfile.read(length)) if length else None
            status, content = handle(self.command, self.path, body)
            data = content.encode() if isinstance(content, str) else json.dumps(content).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

        do_GET = do_POST = do_PATCH = do_DELETE = _answer  # noqa: N815 - the names that the library calls

        def log_message(self, *_: object) -> None: ...

    class Quiet(ThreadingHTTPServer):
        daemon_threads = True

        def handle_error(self, *_: object) -> None:
            """Ignore errors: tests expect a client that distrusts the certificate to disconnect."""

    server = Quiet((address, port), Handler)
    if pair:
        server.socket = _wrap_in_tls(server.socket, pair, client=client)
    thread = Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True)
    thread.start()
    try:
        yield server.server_address[1]
    finally:
        server.shutdown()
        server.server_close()
        thread.join()


@contextmanager
def unreachable(address: str = "127.0.0.1", port: int = 0) -> Iterator[int]:
    """Yield a port on which connection attempts time out, as they do for an unreachable site."""
    with ExitStack() as sockets:
        listener = sockets.enter_context(socket.socket())
        listener.bind((address, port))
        listener.listen(0)
        for _ in range(3):
            queued = sockets.enter_context(socket.socket())
            queued.setblocking(False)
            queued.connect_ex(listener.getsockname())
        yield listener.getsockname()[1]


def certified(*names: str, below: CertificatePair = AUTHORITY) -> CertificatePair:
    """Return a certificate for these names or addresses."""
    return issue_certificate(below, names[0], names, NOW)


@contextmanager
def answering(
    addresses: dict[str, list[str]], ttl: int = 5, *, deaf: int = 0, address: str = "127.0.0.1", port: int = 0
) -> Iterator[int]:
    """Serve DNS on a port (0 picks a free one), dropping the first `deaf` queries."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as listener:
        listener.bind((address, port))
        listener.settimeout(0.05)
        ended = False

        def serve() -> None:
            received = 0
            while not ended:
                try:
                    data, caller = listener.recvfrom(4096)
                except TimeoutError:
                    continue
                received += 1
                if received > deaf:
                    listener.sendto(_build_dns_reply(dns.message.from_wire(data), addresses, ttl), caller)

        thread = Thread(target=serve, daemon=True)
        thread.start()
        try:
            yield listener.getsockname()[1]
        finally:
            ended = True
            thread.join()


def _build_dns_reply(question: dns.message.Message, addresses: dict[str, list[str]], ttl: int) -> bytes:
    name = question.question[0].name
    reply = dns.message.make_response(question)
    known = addresses.get(name.to_text().rstrip("."))
    if known is None:
        reply.set_rcode(dns.rcode.NXDOMAIN)
    elif known:
        reply.answer.append(dns.rrset.from_text_list(name, ttl, "IN", "A", known))
    return reply.to_wire()


def _wrap_in_tls(plain: socket.socket, pair: CertificatePair, *, client: bool) -> socket.socket:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with memory_file(pair.certificate + "\n" + pair.key) as path:
        context.load_cert_chain(path)
    if client:
        context.load_verify_locations(cadata=AUTHORITY.certificate)
        context.verify_mode = ssl.CERT_REQUIRED
    return context.wrap_socket(plain, server_side=True, do_handshake_on_connect=False)
