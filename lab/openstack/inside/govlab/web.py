"""Serves one WSGI application on a site's address."""

from __future__ import annotations

import gc
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

import waitress

from govlab.tokens import CACHE_KEY, TokenCache

if TYPE_CHECKING:
    from govlab.zygote import ServiceProcessSpec

THREADS = 8
COLLECT_AFTER = 50_000  # objects; the default of 700 walks the young heap many times in one ORM query
SWITCH_S = 0.05  # by default every waiting thread wakes 200 times a second to request the GIL


def tune_interpreter() -> None:
    """Tune the interpreter for serving: freeze loaded objects, collect garbage rarely and switch threads rarely."""
    sys.setswitchinterval(SWITCH_S)
    gc.collect()
    gc.freeze()
    gc.set_threshold(COLLECT_AFTER, 20, 50)
    gc.enable()


def serve(application: Any, spec: ServiceProcessSpec) -> None:
    """Serve the WSGI application on the address and port given in `spec` until the process is killed."""
    cache = TokenCache(Path(spec.lock).parent / "tokens")

    def with_cache(environ: dict[str, Any], start_response: Any) -> Any:
        environ[CACHE_KEY] = cache
        return application(environ, start_response)

    tune_interpreter()
    waitress.serve(
        with_cache,
        host=spec.address,
        port=spec.port,
        threads=THREADS,
        ident="govlab",
        channel_timeout=300,
        connection_limit=500,
        max_request_body_size=1 << 34,
        clear_untrusted_proxy_headers=False,
    )
