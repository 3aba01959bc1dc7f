"""Keeps the cloud's CA in a Java key store, because MySQL's Java driver reads no PEM file."""

from __future__ import annotations

import re
import struct
from base64 import b64decode
from hashlib import sha1

from playbooks.host.applications.settings import CA_FILE, HostPaths
from playbooks.host.files import replace_file

TRUST_STORE, PASSWORD = "/etc/govcloud/ca.jks", "changeit"
"""The store has nothing secret, but its format requires a password. This is Java's usual one."""
CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----(.*?)-----END", re.DOTALL)
MAGIC, VERSION, TRUSTED_CERTIFICATE, CHECKSUM_SALT = 0xFEEDFEED, 2, 2, b"Mighty Aphrodite"


def build_trust_store(pem: str) -> bytes:
    """Return a store in the JKS format with every certificate of a PEM text. During a CA rotation, there are two."""
    certificates = [b64decode(one) for one in CERTIFICATE.findall(pem)]
    store = struct.pack(">III", MAGIC, VERSION, len(certificates))
    for number, certificate in enumerate(certificates):
        alias = f"govcloud-{number}".encode()
        store += struct.pack(">IH", TRUSTED_CERTIFICATE, len(alias)) + alias
        store += struct.pack(">QH5sI", 0, 5, b"X.509", len(certificate)) + certificate
    return store + sha1(PASSWORD.encode("utf-16-be") + CHECKSUM_SALT + store, usedforsecurity=False).digest()


def update_trust_store(paths: HostPaths) -> None:
    """The driver reads the store for each new connection, so a program needs no restart."""
    path, store = paths.locate(TRUST_STORE), build_trust_store(paths.locate(CA_FILE).read_text(encoding="utf-8"))
    if not path.exists() or path.read_bytes() != store:
        replace_file(path, store)
