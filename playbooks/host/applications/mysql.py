"""How an application's host uses MySQL. Every such host imports this module, even one without PyMySQL."""

from __future__ import annotations

import socket
from typing import TYPE_CHECKING
from urllib.parse import quote

from playbooks.host.applications import mysql_login
from playbooks.host.applications.settings import CA_FILE, LOOPBACK, Need, Settings
from playbooks.host.applications.trust_store import PASSWORD, TRUST_STORE

if TYPE_CHECKING:
    from playbooks.host.applications.mysql_records import MysqlRecords

SSL_MODE = "VERIFY_IDENTITY"
admit_client = mysql_login.admit_client


def open_records(settings: Settings, need: Need, table: str) -> MysqlRecords:
    from playbooks.host.applications.mysql_records import MysqlRecords  # noqa: PLC0415 - other hosts lack its driver

    return MysqlRecords(need, settings.secrets[need.key], table)


def describe_login(need: Need, password: str) -> dict[str, str]:
    location = f"{LOOPBACK}:{need.port}/{need.name}"
    store = f"trustCertificateKeyStoreUrl=file:{TRUST_STORE}&trustCertificateKeyStorePassword={PASSWORD}"
    return {
        "user": need.user,
        "password": password,
        "sslmode": SSL_MODE,
        "sslrootcert": CA_FILE,
        "url": f"mysql://{need.user}:{quote(password, safe='')}@{location}?ssl-mode={SSL_MODE}&ssl-ca={CA_FILE}",
        "jdbc_url": f"jdbc:mysql://{location}?sslMode={SSL_MODE}&{store}",
    }


def is_server_responding(connection: socket.socket) -> bool:
    return bool(connection.recv(1024))  # The server speaks first.
