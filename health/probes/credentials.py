"""The CA that probes trust, and the credentials they authenticate with."""

import ssl
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import lru_cache
from tempfile import TemporaryFile
from typing import TYPE_CHECKING, Self

if TYPE_CHECKING:
    from inventories.operator_credentials import OperatorCredentials


@dataclass(frozen=True)
class ProbeCredentials:
    """The credentials for probes: CA certificate, operator certificate and key (PEM, may be empty), and passwords."""

    ca_certificate: str = field(repr=False)
    certificate: str = field(default="", repr=False)
    key: str = field(default="", repr=False)
    passwords: Mapping[str, str] = field(default_factory=dict, repr=False)
    other_passwords: Mapping[str, str] = field(default_factory=dict, repr=False)

    @classmethod
    def from_operator_keys(cls, operator: OperatorCredentials) -> Self:
        """Build the probe credentials from the operator's CA bundle, client certificate and passwords."""
        return cls(
            operator.authority,
            operator.operator.certificate,
            operator.operator.key,
            operator.passwords,
            operator.other_passwords,
        )

    def passwords_of(self, account: str) -> tuple[str, ...]:
        """Return the passwords to try for an account; after an interrupted rotation, a host may have either of two."""
        current, other = self.passwords.get(account, ""), self.other_passwords.get(account)
        return (current, other) if other else (current,)


def create_tls_context(keys: ProbeCredentials) -> ssl.SSLContext:
    """Return the shared TLS context that trusts only the cloud's CA and presents the operator's certificate."""
    return _build_tls_context(keys.ca_certificate, keys.certificate, keys.key)


@lru_cache(maxsize=4)  # a command makes a client for each kind of probe, and some for each poll
def _build_tls_context(ca_certificate: str, certificate: str, key: str) -> ssl.SSLContext:
    tls = ssl.create_default_context(cadata=ca_certificate)
    if certificate:
        with memory_file(certificate + "\n" + key) as path:
            tls.load_cert_chain(path)
    return tls


@contextmanager
def memory_file(text: str) -> Iterator[str]:
    """Yield the path of a nameless file in memory that holds a text; nothing is written to disk."""
    with TemporaryFile(buffering=0, dir="/dev/shm") as file:  # portable builds of Python lack os.memfd_create
        file.write(text.encode())
        yield f"/proc/self/fd/{file.fileno()}"
