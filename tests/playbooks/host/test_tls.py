"""The TLS contexts that the agents reuse."""

import ssl
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

import pytest

from inventories.certificates import create_ca, issue_certificate
from playbooks.host.tls import get_shared_tls_context


def renew_certificates(folder: Path) -> bytes:
    ca = create_ca("city", now := datetime.now(UTC))
    pair = issue_certificate(ca, "db", ["db"], now)
    for name, text in {"ca.crt": ca.certificate, "host.crt": pair.certificate, "host.key": pair.key}.items():
        (folder / name).write_text(text)
    return ssl.PEM_cert_to_DER_cert(pair.certificate)


def get_contexts(folder: Path) -> list[ssl.SSLContext]:
    return [get_shared_tls_context(folder, is_server=side) for side in (False, True)]


def read_served_certificate(client: ssl.SSLContext, server: ssl.SSLContext) -> bytes | None:
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = client.wrap_bio(down, up, server_hostname="db"), server.wrap_bio(up, down, server_side=True)
    for end in ends * 2:
        with suppress(ssl.SSLWantReadError):
            end.do_handshake()
    return ends[0].getpeercert(binary_form=True)


def test_contexts_are_reused_until_the_certificates_are_renewed(tmp_path: Path) -> None:
    """The replaced CA is no longer trusted."""
    first, old = renew_certificates(tmp_path), get_contexts(tmp_path)
    assert (read_served_certificate(*old), get_contexts(tmp_path)) == (first, old)

    second, new = renew_certificates(tmp_path), get_contexts(tmp_path)

    assert read_served_certificate(*new) == second
    with pytest.raises(ssl.SSLCertVerificationError):
        read_served_certificate(new[0], old[1])
