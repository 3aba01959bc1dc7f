"""urllib3 pools with separate connect and idle timeouts, using the same proxies and CAs as `requests`."""

import os
import socket
import ssl
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

import urllib3
from requests.adapters import HTTPAdapter
from requests.utils import DEFAULT_CA_BUNDLE_PATH, get_environ_proxies, select_proxy
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.connectionpool import HTTPConnectionPool, HTTPSConnectionPool
from urllib3.util import create_urllib3_context


def create_outside_context(*, is_verified: bool = True) -> ssl.SSLContext:
    """Return a TLS context for a server whose certificate govcloud has not issued. It trusts no CA yet.

    It omits Python's strict checks of the certificates' form. Private CAs often leave out key identifiers or key usage,
    and curl and Pulumi's provider accept that. The chain, the dates and the name are still verified.
    """
    required = ssl.CERT_REQUIRED if is_verified else ssl.CERT_NONE
    return create_urllib3_context(cert_reqs=required, verify_flags=ssl.VERIFY_X509_PARTIAL_CHAIN)


class OutsideAdapter(HTTPAdapter):
    """Makes `requests` use `create_outside_context`, with one context for each set of CAs and client certificate."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        self._contexts: dict[object, ssl.SSLContext] = {}

    def build_connection_pool_key_attributes(self, request: Any, verify: Any, cert: Any = None) -> Any:
        host, settings = super().build_connection_pool_key_attributes(request, verify, cert)
        if (key := (verify, str(cert))) not in self._contexts:
            self._contexts[key] = create_outside_context(is_verified=bool(verify))
        return host, {**settings, "ssl_context": self._contexts[key]}


@cache
def pool_classes(idle_timeout: float) -> Mapping[str, type[HTTPConnectionPool]]:
    """Return urllib3 pool classes with separate connect and idle timeouts, for `pool_classes_by_scheme`.

    A request's connect timeout then limits only the TCP connect. The TLS handshake and each send may take
    `idle_timeout` seconds, so a large upload continues for as long as it makes progress.
    """

    class Plain(HTTPConnection):
        def _new_conn(self) -> socket.socket:
            sock = super()._new_conn()
            sock.settimeout(idle_timeout)
            return sock

        def request(self, *args: Any, **more: Any) -> None:
            if self.sock is not None:  # urllib3 would apply the connect timeout to sends on an open connection
                self.timeout = idle_timeout
            super().request(*args, **more)

    class Secured(Plain, HTTPSConnection):
        pass

    class PlainPool(HTTPConnectionPool):
        ConnectionCls = Plain

    class SecuredPool(HTTPSConnectionPool):
        ConnectionCls = Secured

    return {"http": PlainPool, "https": SecuredPool}


def create_pool_manager(proxy: str, idle_timeout: float, **settings: Any) -> urllib3.PoolManager:
    """Return a urllib3 pool manager with separate connect and idle timeouts. An empty `proxy` means no proxy."""
    manager: urllib3.PoolManager
    if proxy:
        account = urlsplit(proxy).netloc.rpartition("@")[0]
        headers = urllib3.make_headers(proxy_basic_auth=unquote(account)) if account else None
        manager = urllib3.ProxyManager(proxy, proxy_headers=headers, **settings)
    else:
        manager = urllib3.PoolManager(**settings)
    manager.pool_classes_by_scheme = dict(pool_classes(idle_timeout))
    return manager


def tls_settings(verify: bool | str) -> dict[str, Any]:  # noqa: FBT001 - same signature as in requests
    """Return the pool settings that verify certificates as `requests` does for the same `verify` value."""
    context = create_outside_context(is_verified=bool(verify))
    if not verify:
        return {"ssl_context": context, "cert_reqs": "CERT_NONE"}
    named = (
        verify if isinstance(verify, str) else os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE")
    )
    bundle = named or DEFAULT_CA_BUNDLE_PATH
    return {
        "ssl_context": context,
        "cert_reqs": "CERT_REQUIRED",
        "ca_cert_dir" if Path(bundle).is_dir() else "ca_certs": bundle,
    }


def proxy_for_url(url: str) -> str:
    """Return the proxy that the environment configures for a URL, or "" if there is none."""
    proxy = select_proxy(url, get_environ_proxies(url)) or ""
    return proxy if not proxy or "://" in proxy else f"http://{proxy}"


def redact_url(url: str) -> str:
    """Return a URL without its user name and password."""
    parts = urlsplit(url)
    return parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl()
