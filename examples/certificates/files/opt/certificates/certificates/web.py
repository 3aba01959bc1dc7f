"""The HTTP handlers of the pages and the JSON API. Only /health is served without TLS."""

from __future__ import annotations

import asyncio
import json
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from mimetypes import guess_type
from typing import Any
from urllib.parse import parse_qsl

from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.requests import Request
from starlette.responses import HTMLResponse, JSONResponse, PlainTextResponse, RedirectResponse, Response
from starlette.routing import Route
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from certificates.applications import Application, Refused, read_application, read_number
from certificates.pages import (
    PAGES,
    choose_language,
    receipt_fields,
    receipt_page,
    start_page,
    state_fields,
    states_page,
)
from certificates.readiness import Readiness
from certificates.scans import Scans, ScansUnavailable, scan_name
from certificates.settings import Settings
from certificates.store import Indeterminate, IsClientWaiting, KeyTaken, Store, Unavailable
from certificates.uploads import is_upload, read_upload
from certificates.words import REFUSALS, Language

MAX_BODY_BYTES = 16 * 1024
MAX_CONCURRENT_REQUESTS = 512
"""The limit of concurrent requests per client address; a whole office may share one address."""
BODY_SECONDS = 10.0
"""The timeout for reading a request body, so that slow clients cannot use up the connections."""
HEADERS = {
    b"content-security-policy": (
        b"default-src 'none'; style-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
    ),
    b"x-content-type-options": b"nosniff",
    b"referrer-policy": b"no-referrer",
    b"cache-control": b"no-store",
    b"strict-transport-security": b"max-age=31536000",
}
RETRY_AFTER = {"Retry-After": "1"}


class Guard:
    """Middleware that serves only /health without TLS, limits concurrent requests and adds security headers."""

    def __init__(self, app: ASGIApp, site: str) -> None:
        self.app = app
        self.headers = [*HEADERS.items(), (b"x-site", site.encode())]
        self.unfinished = Counter[str]()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                message["headers"] = [*message.get("headers", []), *self.headers]
            await send(message)

        plain = scope["type"] == "http" and scope["scheme"] != "https" and scope["path"] != "/health"
        answer = PlainTextResponse("this port answers /health only\n", HTTPStatus.NOT_FOUND) if plain else self.app
        client = (scope.get("client") or [""])[0]
        if self.unfinished[client] >= MAX_CONCURRENT_REQUESTS:
            answer = PlainTextResponse(
                "too many open requests 未完成的请求过多\n", HTTPStatus.TOO_MANY_REQUESTS, RETRY_AFTER
            )
        self.unfinished[client] += 1
        try:
            await answer(scope, receive, send_with_headers)
        finally:
            self.unfinished[client] -= 1
            if not self.unfinished[client]:
                del self.unfinished[client]


class BehindProxy:
    """ASGI middleware for an instance behind the local TLS proxy: takes the client's address from `X-Real-IP`."""

    def __init__(self, app: ASGIApp) -> None:
        self.app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "http":
            client = dict(scope["headers"]).get(b"x-real-ip", b"").decode("latin-1")
            scope = {**scope, "scheme": "https", "client": (client, 0)}
        await self.app(scope, receive, send)


async def read_body(request: Request) -> bytes:
    """Return the request body. Raises Refused if it exceeds MAX_BODY_BYTES or takes longer than BODY_SECONDS."""
    body = b""
    try:
        async with asyncio.timeout(BODY_SECONDS):
            async for chunk in request.stream():
                body += chunk
                if len(body) > MAX_BODY_BYTES:
                    raise Refused(("size",))
    except TimeoutError as late:
        raise Refused(("body",)) from late
    return body


async def read_form(request: Request) -> dict[str, str]:
    try:
        return dict(parse_qsl((await read_body(request)).decode(), max_num_fields=20))
    except ValueError as wrong:
        raise Refused(("body",)) from wrong


async def read_json(request: Request) -> Mapping[str, Any]:
    try:
        fields = json.loads(await read_body(request))
    except (ValueError, RecursionError) as wrong:
        raise Refused(("body",)) from wrong
    if not isinstance(fields, dict):
        raise Refused(("body",))
    return fields


def watch_client(request: Request) -> IsClientWaiting:
    """Return a callback that says whether the client is still connected."""

    async def waits() -> bool:
        return not await request.is_disconnected()

    return waits


def read_key(request: Request) -> str:
    """Return the request's idempotency key, which proves that the client submitted the certificate application."""
    return request.headers.get("idempotency-key") or request.query_params.get("key", "")


def language_of(request: Request) -> Language:
    return choose_language(request.query_params.get("lang", ""), request.headers.get("accept-language", ""))


def error_response(status: HTTPStatus, *fields: str, **more: str) -> JSONResponse:
    """Return a JSON error response with one {field, zh, en} per problem; a 503 has a Retry-After header."""
    rows = [{"field": field, "zh": REFUSALS[field].zh, "en": REFUSALS[field].en} for field in fields]
    headers = RETRY_AFTER if status == HTTPStatus.SERVICE_UNAVAILABLE else None
    return JSONResponse({"error": fields[0], "problems": rows} | more, status, headers)


def status_of(refused: Refused) -> HTTPStatus:
    return HTTPStatus.REQUEST_ENTITY_TOO_LARGE if "scan_size" in refused.fields else HTTPStatus.UNPROCESSABLE_ENTITY


class Service:
    """The HTTP request handlers of the certificate service, for its pages and its JSON API."""

    def __init__(self, store: Store, readiness: Readiness, settings: Settings, scans: Scans | None) -> None:
        self.store, self.readiness, self.settings = store, readiness, settings
        self.scans, self.start_page = scans, partial(start_page, scans=scans is not None)

    async def with_scan(self, application: Application, scan: bytes | None) -> Application:
        """Upload the scanned document, if any, and return the application with a reference to it.

        The scan is stored first, so that no receipt refers to a missing scan. Raises Refused or ScansUnavailable.
        """
        if scan is None:
            return application
        if self.scans is None:
            raise Refused(("no_scans",))
        name = await asyncio.to_thread(scan_name, scan)
        await self.scans.put(name, scan)
        return replace(application, scan=name)

    async def scan(self, request: Request) -> Response:
        number = read_number(request.path_params["number"])
        receipt = await self.store.find(number, watch_client(request)) if number else None
        if not receipt or not receipt.shows_scan_to(read_key(request)):
            return error_response(HTTPStatus.NOT_FOUND, "scan_missing")
        if self.scans is None:
            raise ScansUnavailable
        name = f"{receipt.number}.{receipt.scan.rpartition('.')[2]}"
        headers = {"Content-Disposition": f'attachment; filename="{name}"'}
        return Response(await self.scans.get(receipt.scan), headers=headers, media_type=guess_type(name)[0])

    async def health(self, request: Request) -> Response:
        state, primary = self.readiness.state(time.monotonic()), self.readiness.primary
        fields: dict[str, object] = {"state": state, "site": self.settings.site, "host": self.settings.host}
        if primary and state == "ready":
            inside = request.scope["scheme"] != "https"  # the public port does not reveal internal addresses
            fields |= {"primary": primary.address if inside else None, "schema": primary.step}
        return JSONResponse(fields, HTTPStatus.OK if state == "ready" else HTTPStatus.SERVICE_UNAVAILABLE)

    async def receive(self, request: Request) -> Response:
        key = ""
        try:
            fields, scan = await read_upload(request) if is_upload(request) else (await read_json(request), None)
            application = read_application(fields, request.headers.get("idempotency-key", ""))
            key = application.key
            receipt = await self.store.receive(await self.with_scan(application, scan), watch_client(request))
        except Refused as refused:
            return error_response(status_of(refused), *refused.fields)
        except KeyTaken:
            return error_response(HTTPStatus.CONFLICT, "taken", key=key)
        except Indeterminate:
            return error_response(HTTPStatus.SERVICE_UNAVAILABLE, "indeterminate", key=key)
        status = HTTPStatus.OK if receipt.repeated else HTTPStatus.CREATED
        where = {"Location": f"/api/receipts/{receipt.number}"}
        return JSONResponse(receipt_fields(receipt, self.settings.site) | {"key": key}, status, where)

    async def find(self, request: Request) -> Response:
        number = read_number(request.path_params["number"])
        receipt = await self.store.find(number, watch_client(request)) if number else None
        if not receipt:
            return error_response(HTTPStatus.NOT_FOUND, "missing")
        confirmed = {"key": receipt.key} if receipt.has_key(read_key(request)) else {}
        return JSONResponse(receipt_fields(receipt, self.settings.site) | confirmed)

    async def states(self, request: Request) -> Response:
        counts = await self.store.count(watch_client(request))
        return JSONResponse({"states": state_fields(counts), "answered_by": self.settings.site})

    async def start(self, request: Request) -> Response:
        return HTMLResponse(self.start_page(language_of(request)))

    async def send_form(self, request: Request) -> Response:
        language = language_of(request)
        fields: dict[str, str] = {}
        try:
            fields, scan = await read_upload(request) if is_upload(request) else (await read_form(request), None)
            receipt = await self.store.receive(
                await self.with_scan(read_application(fields), scan), watch_client(request)
            )
        except Refused as refused:
            return HTMLResponse(self.start_page(language, fields, refused.fields), status_of(refused))
        except ScansUnavailable:
            page = self.start_page(language, fields, ["scans_unavailable"])
            return HTMLResponse(page, HTTPStatus.SERVICE_UNAVAILABLE, RETRY_AFTER)
        except KeyTaken:
            return HTMLResponse(self.start_page(language, fields, ["taken"]), HTTPStatus.CONFLICT)
        except Unavailable:
            return HTMLResponse(
                self.start_page(language, fields, notice="busy"), HTTPStatus.SERVICE_UNAVAILABLE, RETRY_AFTER
            )
        key = f"&key={receipt.key}" if receipt.scan else ""
        return RedirectResponse(f"/receipts/{receipt.number}?lang={language}{key}", HTTPStatus.SEE_OTHER)

    async def show(self, request: Request) -> Response:
        language = language_of(request)
        requested = request.path_params.get("number") or request.query_params.get("number", "")
        number = read_number(requested)
        receipt = await self.store.find(number, watch_client(request)) if number else None
        if not receipt:
            return HTMLResponse(
                self.start_page(language, {"number": requested}, notice="missing"), HTTPStatus.NOT_FOUND
            )
        return HTMLResponse(receipt_page(language, receipt, request.query_params.get("key", "")))

    async def show_states(self, request: Request) -> Response:
        return HTMLResponse(states_page(language_of(request), await self.store.count(watch_client(request))))

    async def style(self, _: Request) -> Response:
        return Response(PAGES.get_template("style.css").render(), media_type="text/css")


async def handle_unavailable(request: Request, _: Exception) -> Response:
    if request.url.path.startswith("/api/"):
        return error_response(HTTPStatus.SERVICE_UNAVAILABLE, "unavailable")
    page = start_page(language_of(request), notice="later")
    return HTMLResponse(page, HTTPStatus.SERVICE_UNAVAILABLE, RETRY_AFTER)


async def handle_scans_unavailable(_: Request, __: Exception) -> Response:
    return error_response(HTTPStatus.SERVICE_UNAVAILABLE, "scans_unavailable")


def build_app(store: Store, readiness: Readiness, settings: Settings, scans: Scans | None = None) -> Starlette:
    service = Service(store, readiness, settings, scans)
    routes: list[tuple[str, Callable[[Request], Awaitable[Response]], str]] = [
        ("/health", service.health, "GET"),
        ("/api/applications", service.receive, "POST"),
        ("/api/receipts/{number}", service.find, "GET"),
        ("/api/receipts/{number}/scan", service.scan, "GET"),
        ("/api/states", service.states, "GET"),
        ("/", service.start, "GET"),
        ("/applications", service.send_form, "POST"),
        ("/receipts", service.show, "GET"),
        ("/receipts/{number}", service.show, "GET"),
        ("/states", service.show_states, "GET"),
        ("/style.css", service.style, "GET"),
    ]
    proxy = [] if settings.certificate else [Middleware(BehindProxy)]
    return Starlette(
        routes=[Route(path, handler, methods=[method]) for path, handler, method in routes],
        middleware=[*proxy, Middleware(Guard, site=settings.site)],
        exception_handlers={Unavailable: handle_unavailable, ScansUnavailable: handle_scans_unavailable},
    )
