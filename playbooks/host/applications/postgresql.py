"""How an application's host uses PostgreSQL."""

from __future__ import annotations

import socket
import struct
from contextlib import suppress
from urllib.parse import quote

from playbooks.host.applications.records import PostgresRecords, build_conninfo
from playbooks.host.applications.settings import CA_FILE, LOOPBACK, Need, Settings, create_unverified_context

SSL_MODE = "verify-full"
SSL_REQUEST = struct.pack("!II", 8, 80877103)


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
