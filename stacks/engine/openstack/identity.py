"""Keystone tokens and endpoints, cached per account and project for the whole process."""

import os
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from stacks.connections import pool_classes
from stacks.endpoints import PROJECT_PLACEHOLDER, SERVICES, add_version_path
from stacks.engine.openstack.causes import collect_failure, explain_failure, rejected_account_error
from stacks.engine.openstack.login import LoginSettings, load_login_settings
from stacks.engine.openstack.responses import RequestNotSent
from stacks.engine.provider import ApiRejected, ResponseLost

if TYPE_CHECKING:
    from requests import PreparedRequest, Response

CONNECT_SECONDS = 5.0
"""Connect timeout. A site that exceeds it is treated as down, so its work fails fast while other sites continue."""

_LOGIN_SECONDS = 60.0
_UNAUTHORIZED = 401
_LOGIN_ATTEMPTS = 10


@dataclass(frozen=True)
class ScopedToken:
    """A Keystone token with its scope (project or domain) and service endpoints."""

    token: str
    project_id: str
    domain_id: str
    user_id: str
    endpoints: Mapping[str, str]


class KeystoneTokenCache:
    """Token cache for one account and scope at one site. Thread-safe; does no I/O until first used."""

    def __init__(self, inputs: Mapping[str, Any]) -> None:
        self._inputs, self._lock = inputs, threading.Lock()
        self._login: LoginSettings | None = None
        self._plugin: Any = None
        self._access: ScopedToken | None = None
        self._failure: tuple[float, ApiRejected | ResponseLost] | None = None

    @property
    def login(self) -> LoginSettings:
        """The login settings. The first access reads clouds.yaml."""
        if self._login is None:
            self._login = load_login_settings(self._inputs)
        return self._login

    def get_token(
        self, deadline: float, slot: Callable[[], AbstractContextManager[None]], stale: ScopedToken | None
    ) -> ScopedToken:
        """Return the cached Keystone token. Log in first if there is none, or if it is the rejected token `stale`.

        The login runs inside `slot`, which enforces the site's limit on concurrent requests.
        """
        found, requested_at = self._access, time.monotonic()
        if found is not None and found is not stale:
            return found
        with self._lock:
            if self._access is None or self._access is stale:
                self._raise_if_failed_since(requested_at)
                try:
                    with slot():
                        self._access = self._log_in(deadline)
                except (ApiRejected, ResponseLost) as error:
                    self._failure = (time.monotonic(), error)
                    raise
            return self._access

    def _raise_if_failed_since(self, requested_at: float) -> None:
        """Re-raise a login failure that occurred while this thread waited for the lock, instead of logging in again."""
        if self._failure and self._failure[0] > requested_at:
            raise self._failure[1]

    def _log_in(self, deadline: float) -> ScopedToken:
        from keystoneauth1 import exceptions, loading  # noqa: PLC0415 - a quarter second, only when a site is used

        site = site_name(self._inputs)
        try:
            if self._plugin is None:
                self._plugin = loading.get_plugin_loader(self.login.method).load_from_options(**self.login.auth)
            self._plugin.invalidate()
            session = _get_session(self.login)
            session.timeout = max(1.0, min(_LOGIN_SECONDS, deadline - time.monotonic()))
            found = self._plugin.get_access(session)
        except exceptions.HttpError as error:
            status, meaning = error.http_status or 500, explain_failure(error, site, self.login.auth_url)
            if status == _UNAUTHORIZED and not self._inputs.get("cloud"):
                meaning = rejected_account_error(
                    site, str(self._inputs.get("userName") or self._inputs.get("userId") or "-")
                )
            message = f"site {site}: identity POST /auth/tokens: HTTP {status}: {error.message}"
            raise (ApiRejected(status, message, meaning) if status < 500 else ResponseLost(message, meaning)) from error
        except (exceptions.ClientException, OSError) as error:
            url, message = self.login.auth_url, f"site {site}: cannot log in: {error}"
            if isinstance(error, (exceptions.ConnectFailure, exceptions.DiscoveryFailure)):
                message = describe_unreachable(site, "identity", url, error)
            raise RequestNotSent(message, explain_failure(error, site, url)) from error
        scope = found.project_id or "", found.domain_id or ""
        return ScopedToken(found.auth_token, *scope, found.user_id or "", self._endpoints(found))

    def _endpoints(self, found: Any) -> dict[str, str]:
        login, urls = self.login, {}
        for service, known in SERVICES.items():
            urls_of = (_catalog_url(found, name, login) for name in known.catalog_types)
            url = login.overrides.get(service) or next((url for url in urls_of if url), "")
            if url:
                urls[service] = add_version_path(service, url).replace(PROJECT_PLACEHOLDER, found.project_id or "")
        return urls


def _catalog_url(found: Any, name: str, login: LoginSettings) -> str:
    url = found.service_catalog.get_urls(service_type=name, interface=login.interface, region_name=login.region or None)
    return str(url[0]) if url else ""


def site_name(inputs: Mapping[str, Any]) -> str:
    return str(inputs.get("cloud") or inputs.get("authUrl") or "")


def describe_unreachable(site: str, service: str, url: str, error: BaseException) -> str:
    """Return the message for an API that could not be reached, with the reason that `error` gives."""
    failure = collect_failure(error, url)
    reason = f"connect timeout {CONNECT_SECONDS:g} s" if failure.is_connect_timeout else failure.placeholders["reason"]
    return f"site {site}: the {service} API at {url} is unreachable ({reason})"


_SHARED: dict[object, KeystoneTokenCache] = {}
_SESSIONS: dict[object, Any] = {}
_SHARED_LOCK = threading.Lock()


def get_token_cache(inputs: Mapping[str, Any]) -> KeystoneTokenCache:
    """Return the process-wide token cache for these provider inputs."""
    key = (os.environ.get("OS_CLIENT_CONFIG_FILE"), repr(sorted(inputs.items(), key=lambda item: item[0])))
    with _SHARED_LOCK:
        return _SHARED.setdefault(key, KeystoneTokenCache(dict(inputs)))


def _get_session(login: LoginSettings) -> Any:
    """Return a site's Keystone session. There is one per URL, because a session caches discovery results."""
    from stacks.api_session import ApiAdapter, ApiSession  # noqa: PLC0415 - as in `_log_in`

    class ShortConnect(ApiAdapter):
        def init_poolmanager(self, *args: Any, **more: Any) -> None:
            super().init_poolmanager(*args, **more)
            self.poolmanager.pool_classes_by_scheme = dict(pool_classes(_LOGIN_SECONDS))

        def send(
            self,
            request: PreparedRequest,
            stream: bool = False,  # noqa: FBT001, FBT002 - the signature of requests
            timeout: Any = None,
            verify: bool | str = True,  # noqa: FBT001, FBT002 - as above
            cert: Any = None,
            proxies: Any = None,
        ) -> Response:
            return super().send(request, stream, (CONNECT_SECONDS, timeout), verify, cert, proxies)

    key = (login.auth_url, login.verify, login.cert)
    with _SHARED_LOCK:
        if key not in _SESSIONS:
            session = ApiSession(verify=login.verify, cert=login.cert)
            session.max_attempts = _LOGIN_ATTEMPTS
            session.session.mount("http://", ShortConnect())
            session.session.mount("https://", ShortConnect())
            _SESSIONS[key] = session
        return _SESSIONS[key]
