"""The TLS settings with which a host's programs connect to the other hosts of their cloud."""

import ssl
from pathlib import Path

from playbooks.host.paths import TLS


def create_tls_context(folder: Path = TLS) -> ssl.SSLContext:
    """Return a client context with the cloud's CA and this host's certificate, as they are on the disk now."""
    context = ssl.create_default_context(cafile=folder / "ca.crt")
    context.load_cert_chain(folder / "host.crt", folder / "host.key")
    return context
