"""What the modules that speak a server's wire protocol have in common."""

from __future__ import annotations

import socket
from collections.abc import Callable

TLS_HANDSHAKE = b"\x16"
"""The first byte that a TLS client sends."""
MAX_LOGIN_BYTES = 1 << 17
StartTls = Callable[[socket.socket], socket.socket]
"""Starts TLS on a connection to a server, and verifies the server's certificate."""


def receive_exactly(connection: socket.socket, size: int) -> bytes:
    """Return the next `size` bytes of a login. Raises OSError if the connection ends, or the size is absurd."""
    if not 0 <= size <= MAX_LOGIN_BYTES:
        raise ConnectionError("the message has an invalid length")
    data = b""
    while len(data) < size:
        if not (chunk := connection.recv(size - len(data))):
            raise ConnectionError("the connection was closed")
        data += chunk
    return data
