"""The TLS settings with which a host's programs connect to the other hosts of their cloud."""

import ssl
from functools import lru_cache
from pathlib import Path

from playbooks.host.paths import TLS


def create_tls_context(folder: Path = TLS) -> ssl.SSLContext:
    """Return a client context with the cloud's CA and this host's certificate, as they are on the disk now."""
    context = ssl.create_default_context(cafile=folder / "ca.crt")
    context.load_cert_chain(folder / "host.crt", folder / "host.key")
    return context


def get_shared_tls_context(folder: Path = TLS, *, is_server: bool = False) -> ssl.SSLContext:
    """Return a context that is reused until a certificate changes, because OpenSSL is slow to load them."""
    certificates = b"".join((folder / name).read_bytes() for name in ("ca.crt", "host.crt"))
    return _build_context(folder, certificates, is_server=is_server)


@lru_cache(maxsize=2)
def _build_context(folder: Path, _certificates: bytes, *, is_server: bool) -> ssl.SSLContext:
    if not is_server:
        return create_tls_context(folder)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.num_tickets = 0  # no client resumes a session
    context.load_cert_chain(folder / "host.crt", folder / "host.key")
    return context
