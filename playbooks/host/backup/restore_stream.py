"""Streams the parts of a dump from a repository host to a primary, compressed and over mutual TLS.

The repository host decides what the parts are. The primary can only name one by its token, so it runs nothing there and
reads no other database.
"""

from __future__ import annotations

import ctypes
import errno
import fcntl
import os
import select
import signal
import socket
import ssl
import struct
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import cache
from threading import Thread
from typing import Any

from playbooks.host.backup.restore_process import Stalled, StallTimer, start
from playbooks.host.calls import Failed
from playbooks.host.paths import TLS
from playbooks.host.tls import create_tls_context

PORTS = range(8433, 8437)
"""One for each transfer that a repository host serves at a time."""
CHUNK_BYTES = 1 << 20
HEARTBEAT_SECONDS, TIMEOUT_SECONDS = 5, 60
FRAME = struct.Struct("!cI")
DATA, ERROR, END = b"D", b"E", b"."


@dataclass(frozen=True)
class OfferedDump:
    """Where a repository host serves the parts of a dump, and the token of each.

    A table or a sample is one `script`, around which the SQL `before` and `after` runs. A database is an `archive`
    without its large `objects` and its large tables. `slices` has the statement that loads each part of those, and
    `text_slices` the part and statement to use if the binary one is rejected. `views` are the materialized ones.
    """

    host: str
    address: str
    port: int = 0
    needs_superuser: bool = False
    script: str = ""
    before: str = ""
    after: str = ""
    archive: str = ""
    objects: str = ""
    slices: dict[str, str] = field(default_factory=dict)
    text_slices: dict[str, tuple[str, str]] = field(default_factory=dict)
    views: list[str] = field(default_factory=list)


@cache
def _load_zstd() -> ctypes.CDLL:
    """Load the library that pgBackRest uses. Python's zlib would be slower than the database."""
    library = ctypes.CDLL("libzstd.so.1")
    buffers: list[Any] = [ctypes.c_char_p, ctypes.c_size_t] * 2
    library.ZSTD_compress.argtypes, library.ZSTD_decompress.argtypes = [*buffers, ctypes.c_int], buffers
    library.ZSTD_compress.restype = library.ZSTD_decompress.restype = ctypes.c_ssize_t
    return library


class ChunkCodec:
    """Compresses or expands the chunks of one stream."""

    def __init__(self) -> None:
        self._buffer = ctypes.create_string_buffer(2 * CHUNK_BYTES)

    def compress(self, data: bytes) -> bytes:
        return self._read_buffer(_load_zstd().ZSTD_compress(self._buffer, len(self._buffer), data, len(data), 1))

    def expand(self, data: bytes) -> bytes:
        return self._read_buffer(_load_zstd().ZSTD_decompress(self._buffer, len(self._buffer), data, len(data)))

    def _read_buffer(self, size: int) -> bytes:
        if size < 0:
            raise Failed(f"zstd failed with error {-size}")
        return ctypes.string_at(self._buffer, size)


class PartServer:
    """Sends the output of the command in `parts` to the host `peer`, when that presents the command's token."""

    def __init__(self, peer: str, parts: Mapping[str, Sequence[str]]) -> None:
        self._peer, self._parts, self._running = peer, dict(parts), set[int]()
        self._context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=TLS / "ca.crt")
        self._context.load_cert_chain(TLS / "host.crt", TLS / "host.key")
        self._context.verify_mode = ssl.CERT_REQUIRED

    @contextmanager
    def serve(self, listener: socket.socket) -> Iterator[None]:
        """Answer connections during the block, and then end the commands that still run."""

        def accept() -> None:
            with suppress(OSError):  # the listener was closed
                while True:
                    Thread(target=self._answer, args=listener.accept()[:1], daemon=True).start()

        Thread(target=accept, daemon=True).start()
        try:
            yield
        finally:
            for group in list(self._running):
                _kill_group(group)

    def _answer(self, plain: socket.socket) -> None:
        plain.settimeout(TIMEOUT_SECONDS)
        with suppress(OSError), plain, self._context.wrap_socket(plain, server_side=True) as connection:
            token = connection.recv(100).decode(errors="replace")
            is_peer = (("commonName", self._peer),) in (connection.getpeercert() or {}).get("subject", ())
            if not is_peer or not (argv := self._parts.pop(token, None)):
                _send_frame(connection, ERROR, b"this part of the dump is not offered to this host")
                return
            connection.settimeout(None)  # the primary reads nothing while it builds an index
            self._send_output(connection, argv)
            connection.recv(1)  # the kernel gives up on the unsent data of a closed socket

    def _send_output(self, connection: socket.socket, argv: Sequence[str]) -> None:
        codec = ChunkCodec()
        with tempfile.TemporaryFile() as errors, start(argv, stderr=errors, process_group=0) as process:
            self._running.add(process.pid)
            try:
                for chunk in _read_output(process):
                    _send_frame(connection, DATA, codec.compress(chunk))
                process.wait()
            finally:
                self._running.remove(process.pid)
                _kill_group(process.pid)
            errors.seek(0)
            _send_frame(connection, ERROR if process.returncode else END, errors.read()[-2000:])


def _read_output(process: subprocess.Popen[str]) -> Iterator[bytes]:
    """Yield a program's output in large chunks, and an empty one at intervals while it writes nothing."""
    assert process.stdout
    with suppress(PermissionError):
        fcntl.fcntl(process.stdout, fcntl.F_SETPIPE_SZ, CHUNK_BYTES)
    capacity = fcntl.fcntl(process.stdout, fcntl.F_GETPIPE_SZ)
    while True:
        if not select.select([process.stdout], [], [], HEARTBEAT_SECONDS)[0]:
            yield b""
        elif chunk := os.read(process.stdout.fileno(), CHUNK_BYTES):
            yield chunk
            if len(chunk) < capacity // 4:
                time.sleep(0.003)  # psql writes 4 kB at a time, and each frame has a fixed cost
        else:
            return


def _kill_group(group: int) -> None:
    with suppress(ProcessLookupError):
        os.killpg(group, signal.SIGKILL)


def _send_frame(connection: socket.socket, kind: bytes, body: bytes) -> None:
    connection.sendall(FRAME.pack(kind, len(body)) + body)


def open_listener(address: str) -> socket.socket:
    """Listen on the first of the transfer ports that is or becomes free."""
    timer = StallTimer()
    while not timer.has_stalled(None):
        for port in PORTS:
            try:
                return socket.create_server((address, port))
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise
        time.sleep(1)
    raise Failed(f"other restores are using the ports {PORTS[0]} to {PORTS[-1]}")


@contextmanager
def _connect(source: OfferedDump) -> Iterator[ssl.SSLSocket]:
    try:
        with (
            socket.create_connection((source.address, source.port), TIMEOUT_SECONDS) as plain,
            create_tls_context().wrap_socket(plain, server_hostname=source.host) as connection,
        ):
            yield connection
    except OSError as error:
        where = f"{source.host}, TCP port {source.port}"
        raise Failed(f"the primary cannot read from {where}: {error}; --from selects another repository") from error


def fetch_part(source: OfferedDump, token: str) -> Iterator[bytes]:
    """Yield the non-empty chunks of a part. Raises Failed unless it is complete."""
    codec, timer, received = ChunkCodec(), StallTimer(), 0
    with _connect(source) as connection, connection.makefile("rb") as stream:
        connection.sendall(token.encode())
        while len(head := stream.read(FRAME.size)) == FRAME.size:
            kind, size = FRAME.unpack(head)
            if len(body := stream.read(min(size, 2 * CHUNK_BYTES))) < size:
                break
            if kind == END:
                return
            if kind == ERROR:
                raise Failed(f"{source.host}: {body.decode(errors='replace').strip()}")
            if chunk := codec.expand(body):
                yield chunk
            if timer.has_stalled(received := received + len(chunk)):
                raise Stalled(f"the dump on {source.host} makes no progress")
    raise Failed("the transfer of the dump was cut short")
