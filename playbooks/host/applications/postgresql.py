"""How an application's host uses PostgreSQL."""

from __future__ import annotations

import socket
import struct
from contextlib import suppress
from urllib.parse import quote

from playbooks.host.applications.records import PostgresRecords, build_conninfo
from playbooks.host.applications.settings import CA_FILE, LOOPBACK, Need, Settings, create_unverified_context
from playbooks.host.applications.wire import TLS_HANDSHAKE, StartTls, receive_exactly

SSL_MODE = "verify-full"
SSL_REQUEST = struct.pack("!II", 8, 80877103)
GSS_REQUEST = struct.pack("!II", 8, 80877104)


def open_records(settings: Settings, need: Need, table: str) -> PostgresRecords:
    return PostgresRecords(build_conninfo(settings, need), table)


def describe_login(need: Need, password: str) -> dict[str, str]:
    location = f"{LOOPBACK}:{need.port}/{need.name}?sslmode={SSL_MODE}&sslrootcert={CA_FILE}"
    return {
        "user": need.name,
        "password": password,
        "sslmode": SSL_MODE,
        "sslrootcert": CA_FILE,
        "url": f"postgresql://{need.name}:{quote(password, safe='')}@{location}",
        "jdbc_url": f"jdbc:postgresql://{location}",
    }


def is_server_responding(connection: socket.socket) -> bool:
    connection.sendall(SSL_REQUEST)
    if (answer := connection.recv(1)) == b"S":
        # PostgreSQL would log a handshake that is abandoned.
        with suppress(OSError), create_unverified_context().wrap_socket(connection) as session:
            session.unwrap()
    return bool(answer)


def admit_client(client: socket.socket, server: socket.socket, password: str, start_tls: StartTls) -> socket.socket:  # noqa: ARG001 - the engines' interface
    if client.recv(1, socket.MSG_PEEK) == TLS_HANDSHAKE:
        return server
    while (startup := _receive_message(client)) == GSS_REQUEST:
        client.sendall(b"N")
    server.sendall(SSL_REQUEST)
    if startup == SSL_REQUEST:
        return server
    if receive_exactly(server, 1) != b"S":
        raise ConnectionError("the server offers no TLS")
    session = start_tls(server)
    session.sendall(startup)
    while (kind := receive_exactly(session, 1)) == b"v":  # the server's protocol is older than the client's
        client.sendall(kind + _receive_message(session))
    # A client without TLS gives up if the server offers to bind the login to TLS.
    body = _receive_message(session)[4:].replace(b"SCRAM-SHA-256-PLUS\0", b"")
    client.sendall(kind + struct.pack("!I", len(body) + 4) + body)
    return session


def _receive_message(connection: socket.socket) -> bytes:
    length = receive_exactly(connection, 4)
    return length + receive_exactly(connection, int.from_bytes(length, "big") - 4)
