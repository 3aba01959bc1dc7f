"""The dashboard's web server. A request reads only what the monitor already has, and never reaches the cloud."""

import time
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

import uvicorn
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.middleware.base import BaseHTTPMiddleware, RequestResponseEndpoint
from starlette.requests import Request
from starlette.responses import HTMLResponse, PlainTextResponse, Response
from starlette.routing import Mount, Route

from commands.dashboard.access import DashboardAccess
from commands.dashboard.page import render_dashboard
from commands.dashboard.report_pages import render_verified_report
from commands.pages import load_page_templates
from govcloud.console import Console
from govcloud.text import Text

if TYPE_CHECKING:
    from operations.live.monitor import CloudMonitor

RENDER_INTERVAL_S = 0.25
POLICY = "Content-Security-Policy"
HEADERS = {
    POLICY: "default-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "Cache-Control": "no-store",
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
}
REPORT_POLICY = "sandbox; default-src 'none'; style-src 'unsafe-inline'"
"""A report needs no script and no access to this origin."""


def create_application(monitor: CloudMonitor, access: DashboardAccess, lang: str) -> Starlette:
    @lru_cache(maxsize=64)
    def render(language: str, search: str, _interval: float) -> bytes:
        return render_dashboard(monitor, language, search).encode(errors="replace")

    async def send_page(request: Request) -> Response:
        language, search = request.query_params.get("lang", lang), request.query_params.get("q", "")
        return HTMLResponse(
            render("zh" if language.lower().startswith("zh") else "en", search, time.monotonic() // RENDER_INTERVAL_S)
        )

    def send_report(request: Request) -> Response:
        run = monitor.history.value.runs.get(request.path_params["run"]) if monitor.history.value else None
        if run and run.folder:
            heads = monitor.journals.list_remote_heads(run.name)
            page, status = render_verified_report(monitor.target.workspace.cloud, run.folder, heads)
            return HTMLResponse(page.encode(errors="replace"), status, {POLICY: REPORT_POLICY})
        return PlainTextResponse("This machine has no such report. 本机没有该报告。", 404)

    async def guard(request: Request, call_next: RequestResponseEndpoint) -> Response:
        if access.admits(request.scope["path"], request.headers.get("authorization", "")):
            response = await call_next(request)
        elif not access.is_generated:
            challenge = {"WWW-Authenticate": 'Basic realm="govcloud"'}
            response = PlainTextResponse(
                "Log in with the token as the password. 请以令牌作为密码登录。", 401, challenge
            )
        else:
            response = PlainTextResponse(
                "Open the whole address that `govcloud dashboard` printed; it changes at each start. "
                "请打开 `govcloud dashboard` 输出的完整地址；该地址每次启动都会变化。",
                403,
            )
        for name, value in HEADERS.items():
            response.headers.setdefault(name, value)
        return response

    routes = [
        Route("/", send_page),
        Route("/reports/{run}", send_report),
        _build_asset_route("text/css", "style.css", "dashboard.css"),
        _build_asset_route("text/javascript", "dashboard.js"),
    ]
    return Starlette(
        routes=[Mount(access.root, routes=routes)], middleware=[Middleware(BaseHTTPMiddleware, dispatch=guard)]
    )


def _build_asset_route(media_type: str, *names: str) -> Route:
    text = "\n".join(load_page_templates().get_template(name).render() for name in names)
    return Route(f"/{names[-1]}", lambda _request: Response(text, media_type=media_type))


def serve_dashboard(console: Console, path: Path, access: DashboardAccess) -> None:
    """Serve until Ctrl-C or SIGTERM, which are the normal ways to end it."""
    from operations.live.monitor import CloudMonitor

    monitor = CloudMonitor(path)
    config = uvicorn.Config(
        create_application(monitor, access, console.lang),
        ssl_certfile=access.certificate,
        ssl_keyfile=access.key,
        log_config=None,
        access_log=False,
        lifespan="off",
        timeout_graceful_shutdown=2,
    )
    listener, url = access.listen()
    with listener, monitor.run(), suppress(KeyboardInterrupt):
        console.say(Text(f"The dashboard is at {url} (Ctrl-C stops it).", f"监控页面：{url}（按 Ctrl-C 停止）。"))
        console.print_document({"ok": True, "exit_code": 0, "url": url})
        uvicorn.Server(config).run([listener])
