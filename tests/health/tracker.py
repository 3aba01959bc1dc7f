"""A small issue tracker with sessions and attachments, served over HTTPS, and the probe that describes it."""

import json
import ssl
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any
from urllib.parse import parse_qs, urlsplit

from govcloud.text import Text
from health.probes.credentials import memory_file
from inventories.applications import ApplicationInstance, DeployedApplication
from inventories.certificates import CertificatePair
from tests.dr_drills import pretence
from topology.model.applications import Probe

DNS_NAME = "tracker.roads.testcity.internal"
PASSWORD = "a-password-of-the-probe"
KEYS = replace(pretence.KEYS, passwords={"application/key": PASSWORD})
CERTIFICATE = pretence.certified(DNS_NAME)
INSTANCE = ApplicationInstance("roads-tracker-a-1", "a", "127.0.0.1", active=True)
PROBE: dict[str, Any] = {
    "ready": "/ready",
    "headers": {"Authorization": "Bearer {token}"},
    "login": [{"post": "/login", "form": {"password": "{key}"}, "keep": {"token": "token"}}],
    "write": [
        {"post": "/files", "body": "{mark}", "keep": {"file": "header:Location:last"}},
        {"post": "/issues", "json_body": {"subject": "{mark}"}, "keep": {"id": "issues.0.id"}},
    ],
    "read": [
        {"get": "/issues/{id}", "contains": "{mark}"},
        {"get": "/files/{file}", "contains": "{mark}", "counts": "file"},
    ],
    "cleanup": [{"delete": "/issues/{id}"}, {"delete": "/files/{file}"}],
}


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    headers: dict[str, str]
    body: str
    server_name: str = ""
    has_certificate: bool = False


Response = tuple[int, str | bytes, dict[str, str]]


@dataclass
class Tracker:
    """The tracker's data. `overrides` replaces the response to the requests whose method and path start with a key."""

    stored: dict[str, str] = field(default_factory=dict)
    overrides: dict[str, Response] = field(default_factory=dict)
    requests: list[Request] = field(default_factory=list)
    token: str = "the-first-session-token"

    def __call__(self, request: Request) -> Response:
        self.requests.append(request)
        line, path = f"{request.method} {request.path}", urlsplit(request.path).path
        if override := next((one for start, one in self.overrides.items() if line.startswith(start)), None):
            return override
        if path in {"/ready", "/search"}:
            return 200, f"results for {request.path}", {}
        if path == "/login":
            status = 200 if parse_qs(request.body)["password"] == [PASSWORD] else 403
            return status, json.dumps({"token": self.token}), {"Set-Cookie": "session=abc; Path=/; HttpOnly"}
        if (request.headers.get("Authorization"), request.headers.get("Cookie")) != (
            f"Bearer {self.token}",
            "session=abc",
        ):
            return 401, "", {}
        return self._serve_data(request, path)

    def _serve_data(self, request: Request, path: str) -> Response:
        if request.method == "POST":
            number = id(request)  # unique, because `requests` keeps the object alive
            self.stored[f"{path}/{number}"] = request.body
            return 201, json.dumps({"issues": [{"id": number}]}), {"Location": f"https://{DNS_NAME}{path}/{number}"}
        found = self.stored.pop(path, None) if request.method == "DELETE" else self.stored.get(path)
        return (404, "", {}) if found is None else (200, found, {})


@contextmanager
def serve_requests(
    handle: Callable[[Request], Response],
    pair: CertificatePair | None = CERTIFICATE,
    address: str = "127.0.0.1",
    port: int = 0,
) -> Iterator[int]:
    """Serve on a port and yield it. Over TLS, the server asks for a client certificate but does not require one."""

    class Handler(BaseHTTPRequestHandler):
        def _answer(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length") or 0)).decode(errors="surrogateescape")
            name, client = getattr(self.connection, "requested_name", ""), pair and self.connection.getpeercert()
            status, text, headers = handle(
                Request(self.command, self.path, dict(self.headers), body, name, bool(client))
            )
            content = text if isinstance(text, bytes) else text.encode()
            self.send_response(status)
            for header in {"Content-Length": str(len(content)), **headers}.items():
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(content)

        do_GET = do_HEAD = do_POST = do_DELETE = _answer  # noqa: N815 - the names that the library calls

        def log_message(self, *_: object) -> None: ...

    class QuietServer(ThreadingHTTPServer):
        request_queue_size = 64

        def handle_error(self, *_: object) -> None:
            """Ignore errors: tests expect the client to disconnect from a response that it refuses."""

    with QuietServer((address, port), Handler) as server:
        if pair:
            server.socket = _create_server_context(pair).wrap_socket(server.socket, server_side=True)
        Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def _create_server_context(pair: CertificatePair) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_verify_locations(cadata=KEYS.ca_certificate)
    context.verify_mode = ssl.CERT_OPTIONAL
    context.sni_callback = lambda connection, name, _: setattr(connection, "requested_name", name)
    with memory_file(pair.certificate + "\n" + pair.key) as path:
        context.load_cert_chain(path)
    return context


def describe_tracker(port: int | None, probe: dict[str, Any], **changes: Any) -> DeployedApplication:
    """Return a managed application with one instance at 127.0.0.1."""
    application = DeployedApplication(
        name="roads-tracker",
        title=Text("Tracker", "工单"),
        tier="standard",
        is_managed=True,
        is_single_instance=False,
        dns_service="dns",
        dns_name=DNS_NAME if port else "",
        port=port,
        tls=True,
        user="tracker",
        instances=(INSTANCE,),
        databases={},
        secret_names={"key": "application/key", "unset": "application/unset"},
        services=(),
        probe=Probe.model_validate(probe),
    )
    return replace(application, **changes)
