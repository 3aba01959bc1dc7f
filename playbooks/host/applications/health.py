"""The agent's health endpoint, and the client through which the installer and the jobs read it."""

from __future__ import annotations

import http.client
import json
import socketserver
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import asdict, dataclass, field
from http.server import BaseHTTPRequestHandler
from typing import Any

READY, STANDBY, STARTING, FAILED = "ready", "standby", "starting", "failed"
HEALTH_KEYS = ("state", "reason", "lease_holder", "jobs")
TIMEOUT_S = 3


@dataclass(frozen=True)
class Health:
    """The health of one application instance: ready, standby, starting or failed, with the reason.

    `/health` returns the fields in HEALTH_KEYS; `/status` returns all fields, for the installer. `is_held` means that
    the agent has stopped the program for an update or a restore, and `is_waiting` that a dependency is unavailable.
    """

    state: str
    reason: str = ""
    lease_holder: str | None = None
    jobs: dict[str, Any] = field(default_factory=dict)
    version: str = ""
    lease_database: str = ""
    is_held: bool = False
    is_waiting: bool = False

    @property
    def is_healthy(self) -> bool:
        return self.state in {READY, STANDBY}


class HealthServer(socketserver.ThreadingTCPServer):
    """The application agent's HTTP server, which reports the instance's health at `/health` and `/status`."""

    allow_reuse_address = daemon_threads = True
    request_queue_size = 64

    def __init__(self, address: str, port: int, describe: Callable[[], Health]) -> None:
        super().__init__((address, port), _HealthHandler)
        self.describe = describe


class _HealthHandler(BaseHTTPRequestHandler):
    server: HealthServer
    timeout = TIMEOUT_S

    def handle(self) -> None:
        with suppress(OSError):
            super().handle()

    def do_GET(self) -> None:
        health = asdict(self.server.describe())
        document = {"/health": {key: health[key] for key in HEALTH_KEYS}, "/status": health}.get(self.path)
        body = json.dumps(document).encode()
        self.send_response(404 if document is None else 200 if health["state"] == READY else 503)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        """Suppress the access log, because every DNS server checks this endpoint once a second."""


def fetch_health(address: str, port: int) -> Health | None:
    """Return an instance's state, or None if its agent does not answer."""
    try:
        with closing(http.client.HTTPConnection(address, port, timeout=TIMEOUT_S)) as connection:
            connection.request("GET", "/status")
            document = json.loads(connection.getresponse().read(1 << 16))
        # The agent of another govcloud version may know other keys.
        return Health(**{key: document[key] for key in Health.__dataclass_fields__ if key in document})
    except (OSError, http.client.HTTPException, ValueError, TypeError):
        return None
