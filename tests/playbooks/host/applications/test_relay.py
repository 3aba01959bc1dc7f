"""The relay between s3fs and a store that speaks TLS. The tests of the object store use it with real mounts."""

import ssl
import subprocess
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest

from playbooks.host.applications import relay


class Echo(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_PUT(self) -> None:
        body = str(self.headers["X-Name"]).encode() + self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def create_certificate(path: Path) -> Path:
    options = ("-nodes", "-subj", "/CN=store", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", path, "-out", path)
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ed25519", *options], check=True, capture_output=True, timeout=60
    )
    return path


@pytest.fixture
def client(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[HTTPConnection]:
    monkeypatch.setattr(relay, "CA_FILE", create_certificate(tmp_path / "store.pem"))
    (context := ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)).load_cert_chain(tmp_path / "store.pem")
    with ThreadingHTTPServer(("127.0.0.1", 0), Echo) as store:
        store.socket = context.wrap_socket(store.socket, server_side=True)
        Thread(target=store.serve_forever, daemon=True).start()
        (running := relay.Relay(f"https://127.0.0.1:{store.server_port}")).start()
        running.build_headers = lambda name: {"X-Name": name}
        with closing(HTTPConnection(running.url.removeprefix("http://"), timeout=60)) as connection:
            yield connection
        store.shutdown()


def test_each_upload_of_a_connection_gets_its_headers(client: HTTPConnection) -> None:
    """Content that looks like a request stays as it is."""
    for path, name, content in (("a%20b", b"a b", b"PUT /data/x HTTP/1.1\r\n\r\n" * 200_000), ("c", b"c", b"")):
        client.request("PUT", f"/data/{path}", content)
        is_same = client.getresponse().read() == name + content

        assert is_same


def test_a_store_with_another_certificate_gets_nothing(client: HTTPConnection, tmp_path: Path) -> None:
    """The CA's file is read for each connection."""
    create_certificate(tmp_path / "store.pem")
    client.request("PUT", "/data/a", b"")

    with pytest.raises(ConnectionError):
        client.getresponse()
