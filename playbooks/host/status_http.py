"""The HTTP handler with which an agent reports its status, and the request with which another host reads it."""

from __future__ import annotations

import http.client
import json
from collections.abc import Callable
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler

from playbooks.host.tls import get_shared_tls_context

REQUEST_TIMEOUT_S = 10


def create_status_handler(describe: Callable[[str], tuple[int, object]]) -> type[BaseHTTPRequestHandler]:
    """Return a handler that answers with the status code and the JSON document that `describe` gives for a path."""

    class StatusHandler(BaseHTTPRequestHandler):
        timeout = REQUEST_TIMEOUT_S

        def do_GET(self) -> None:
            code, document = describe(self.path)
            body = json.dumps(document).encode()
            self.send_response(code)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            """Log nothing, because the status is polled."""

    return StatusHandler


def fetch_status(endpoint: str, path: str, timeout: float) -> bytes | None:
    """Return the body that ADDRESS:PORT serves over TLS, or None unless it answers with 200."""
    connection = http.client.HTTPSConnection(endpoint, timeout=timeout, context=get_shared_tls_context())
    with closing(connection), suppress(OSError, http.client.HTTPException):
        connection.request("GET", path)
        if (response := connection.getresponse()).status == http.client.OK:
            return response.read()
    return None
