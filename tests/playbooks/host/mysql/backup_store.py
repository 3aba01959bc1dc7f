"""An object store for restic: MinIO, behind a proxy that adds TLS and the status page, as a deployed store's does."""

import select
import socket
import socketserver
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit

from tests.dr_drills.pretence import certified
from tests.stacks.store.places import bucket

CHUNK_BYTES = 1 << 20
"""More than a TLS record, so that no decrypted bytes stay where `select` cannot see them."""


def _forward_requests(client: ssl.SSLSocket, port: int) -> None:
    if (first := client.recv(CHUNK_BYTES)).startswith(b"GET /_status "):
        client.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        return
    with socket.create_connection(("127.0.0.1", port)) as store:
        for connection in (client, store):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        store.sendall(first)
        while True:
            for source in select.select([client, store], [], [])[0]:
                if not (chunk := source.recv(CHUNK_BYTES)):
                    return
                (store if source is client else client).sendall(chunk)


@contextmanager
def run_backup_store(folder: Path, endpoint: str) -> Iterator[None]:
    """Serve S3 at ADDRESS:PORT during the block."""
    address, port = endpoint.split(":")
    pair, context = certified(address), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    (folder / "store.pem").write_text(pair.certificate + pair.key)
    context.load_cert_chain(folder / "store.pem")

    class ProxyHandler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError), context.wrap_socket(self.request, server_side=True) as client:
                _forward_requests(client, urlsplit(minio.settings["AWS_ENDPOINT_URL"]).port)

    with socketserver.ThreadingTCPServer((address, int(port)), ProxyHandler) as proxy, bucket(folder) as minio:
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield
        finally:
            proxy.shutdown()
