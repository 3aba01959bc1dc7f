"""Carries the login of a MySQL client without TLS to a server that requires it.

The client proves its own password. When the server has not cached the account, it asks for the password itself, which a
client without TLS would not send. Only if the client's proof matches is the password then sent in its place.
"""

from __future__ import annotations

import socket
import struct
from hashlib import sha256

from playbooks.host.applications.wire import StartTls, receive_exactly

CLIENT_SSL = 0x800
SSL_REQUEST_BYTES, NONCE_BYTES = 32, 20
OK, SWITCH_METHOD, ERROR = b"\x00", b"\xfe", b"\xff"
PROOF_ACCEPTED, PASSWORD_WANTED = b"\x01\x03", b"\x01\x04"
ACCESS_DENIED = ERROR + struct.pack("<H", 1045) + b"#28000Access denied: the password is not that of this database"


class _PacketStream:
    """One side of a login. Each side numbers its packets, and the server's has more of them."""

    def __init__(self, connection: socket.socket) -> None:
        self.connection, self._number = connection, 0

    def read(self) -> bytes:
        header = receive_exactly(self.connection, 4)
        self._number = header[3] + 1
        return receive_exactly(self.connection, int.from_bytes(header[:3], "little"))

    def write(self, packet: bytes) -> None:
        self.connection.sendall(len(packet).to_bytes(3, "little") + bytes([self._number % 256]) + packet)
        self._number += 1


def admit_client(client: socket.socket, server: socket.socket, password: str, start_tls: StartTls) -> socket.socket:
    near, far = _PacketStream(client), _PacketStream(server)
    near.write(greeting := far.read())
    reply = near.read()
    if (flags := int.from_bytes(reply[:2], "little")) & CLIENT_SSL:
        far.write(reply)
        return server
    reply = (flags | CLIENT_SSL).to_bytes(2, "little") + reply[2:]
    far.write(reply[:SSL_REQUEST_BYTES])
    far.connection = start_tls(server)
    far.write(reply)
    # The nonce is in two parts, after the server's version and the connection's ID.
    fields = greeting.partition(b"\0")[2]
    nonce = fields[4:12] + fields[31:43]
    while True:
        packet = far.read()
        if packet == PASSWORD_WANTED and _compute_proof(password, nonce) not in reply:
            near.write(ACCESS_DENIED)
            raise ConnectionError("the client's password is wrong")
        if packet == PASSWORD_WANTED:
            far.write(password.encode() + b"\0")
            if (packet := far.read()).startswith(OK):
                near.write(PROOF_ACCEPTED)
        near.write(packet)
        if packet.startswith((OK, ERROR)):
            return far.connection
        if packet.startswith(SWITCH_METHOD):
            nonce = packet.partition(b"\0")[2][:NONCE_BYTES]
        if packet != PROOF_ACCEPTED:
            far.write(reply := near.read())


def _compute_proof(password: str, nonce: bytes) -> bytes:
    """Return what a client of caching_sha2_password sends if it has this password."""
    hashed = sha256(password.encode()).digest()
    return bytes(a ^ b for a, b in zip(hashed, sha256(sha256(hashed).digest() + nonce).digest(), strict=True))
