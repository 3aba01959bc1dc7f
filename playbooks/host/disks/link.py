"""The connection between two movers, over mutual TLS."""

from __future__ import annotations

import select
import socket
import ssl
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from tempfile import TemporaryFile

from playbooks.host.calls import Failed

PORTS = range(7400, 7432)
LISTEN_ADDRESS = ""
LINK_FAILED = "link-failed"
"""The cause when the other mover or the network failed. The other mover's error, if it has one, says more."""
CONNECT_SECONDS, SILENCE_SECONDS = 30.0, 180.0
"""The second is longer than a mover waits for its disk, so that a stalled disk is reported as such."""
MAX_HANDSHAKES = 64
PIECE_BYTES, BURST_SECONDS = 64 << 10, 0.25
RECEIVER_BUFFER_BYTES = 200 << 10


@dataclass(frozen=True)
class Tls:
    """One end's credentials, as PEM. The CA is made for one transfer, so its signature alone identifies the peer."""

    ca: str = field(repr=False)
    certificate: str = field(repr=False)
    key: str = field(repr=False)


def build_context(tls: Tls, *, is_server: bool) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if is_server else ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_REQUIRED
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.load_verify_locations(cadata=tls.ca)
    with TemporaryFile("w", dir="/dev/shm") as file:  # the library loads a key only from a path
        print(tls.certificate, tls.key, sep="\n", file=file, flush=True)
        context.load_cert_chain(f"/proc/self/fd/{file.fileno()}")
    return context


class Link:
    """A connection for one thread. `transferred` counts both directions, and so does the limit, unless it is 0."""

    def __init__(self, connection: ssl.SSLSocket, bytes_per_second: int = 0) -> None:
        self.transferred, self.bytes_per_second = 0, bytes_per_second
        self._connection, self._due = connection, time.monotonic()
        connection.settimeout(SILENCE_SECONDS)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, content: bytes) -> None:
        with _explain_failure("the connection to the other mover failed"):
            for start in range(0, len(content), PIECE_BYTES):
                self._connection.sendall(piece := content[start : start + PIECE_BYTES])
                self._count(len(piece))

    def receive(self, length: int) -> memoryview:
        content, done = memoryview(bytearray(length)), 0
        with _explain_failure("the connection to the other mover failed"):
            while done < length:
                if not (count := self._connection.recv_into(content[done:])):
                    raise Failed("the other mover ended the copy", LINK_FAILED)
                done += count
        self._count(length)
        return content

    def _count(self, length: int) -> None:
        self.transferred += length
        if self.bytes_per_second:
            now = time.monotonic()
            self._due = max(self._due, now - BURST_SECONDS) + length / self.bytes_per_second
            if self._due > now:
                time.sleep(self._due - now)


@contextmanager
def _explain_failure(what: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise Failed(f"{what}: {error}", LINK_FAILED) from error


def connect(address: str, port: int, context: ssl.SSLContext) -> ssl.SSLSocket:
    with _explain_failure(f"cannot connect to the mover at {address}, port {port}"):
        connection = socket.create_connection((address, port), CONNECT_SECONDS)
        connection.settimeout(SILENCE_SECONDS)
        return context.wrap_socket(connection)


def listen() -> socket.socket:
    for port in PORTS:
        with suppress(OSError):
            listener = socket.create_server((LISTEN_ADDRESS, port))
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, RECEIVER_BUFFER_BYTES)  # connections inherit it
            return listener
    raise Failed(f"all of the ports {PORTS[0]} to {PORTS[-1]} are in use")


def accept(listener: socket.socket, context: ssl.SSLContext) -> ssl.SSLSocket:
    """Return the first connection that authenticates. Handshakes overlap, so that a silent stranger delays nobody."""
    until, refusal = time.monotonic() + SILENCE_SECONDS, ""
    pending: list[ssl.SSLSocket] = []
    while (left := until - time.monotonic()) > 0:
        readable = select.select([listener, *pending], [], [], left)[0]
        for connection in [one for one in pending if one in readable]:
            try:
                connection.do_handshake()
            except ssl.SSLWantReadError:
                continue
            except OSError as error:
                refusal = f"; the last connection was refused: {error}"
                pending.remove(connection)
                connection.close()
            else:
                return connection
        if listener in readable:
            with suppress(OSError):
                plain = listener.accept()[0]
                plain.setblocking(False)
                pending.append(context.wrap_socket(plain, server_side=True, do_handshake_on_connect=False))
        if len(pending) > MAX_HANDSHAKES:
            pending.pop(0).close()
    raise Failed(f"the other mover did not connect within {SILENCE_SECONDS:g} s{refusal}", LINK_FAILED)
