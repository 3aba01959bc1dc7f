"""The S3 client of a folder, against a local HTTPS server."""

import ssl
from datetime import UTC, datetime
from http.server import HTTPServer, SimpleHTTPRequestHandler
from threading import Thread

import pytest

from inventories.certificates import create_ca, issue_certificate
from playbooks.host.applications import bucket


def test_a_running_client_follows_a_rotation_of_the_ca(tmp_path, monkeypatch):
    """It trusts the new CA as soon as the host's file has it, and not before."""
    ca_file, server_file = tmp_path / "ca.crt", tmp_path / "server.pem"
    old, new = (create_ca("city", datetime.now(UTC)) for _ in range(2))
    pair = issue_certificate(new, "files", ["127.0.0.1"], datetime.now(UTC))
    server_file.write_text(pair.certificate + pair.key)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(server_file)
    ca_file.write_text(old.certificate)
    monkeypatch.setattr(bucket, "CA_FILE", str(ca_file))

    with HTTPServer(("127.0.0.1", 0), SimpleHTTPRequestHandler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        Thread(target=server.serve_forever, daemon=True).start()
        client = bucket.Bucket(f"https://127.0.0.1:{server.server_port}", "key", "secret")
        try:
            with pytest.raises(ssl.SSLCertVerificationError):
                client.read_head("missing", 10)
            ca_file.write_text(new.certificate)

            assert client.read_head("missing", 10).status == 404
        finally:
            client.close()
            server.shutdown()
