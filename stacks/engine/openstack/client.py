"""HTTP client for one site and Keystone scope, with keep-alive connections, a shared token and bounded retries."""

import json
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, nullcontext, suppress
from functools import cached_property
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import urllib3
from urllib3 import exceptions

from stacks.connections import create_pool_manager, proxy_for_url, tls_settings
from stacks.engine.openstack.causes import explain_failure, missing_service_error
from stacks.engine.openstack.clocks import measure_clock_skew
from stacks.engine.openstack.identity import (
    CONNECT_SECONDS,
    KeystoneTokenCache,
    ScopedToken,
    describe_unreachable,
    site_name,
)
from stacks.engine.openstack.login import LoginSettings
from stacks.engine.openstack.responses import (
    BUSY_STATUSES,
    EXHAUSTED_ERROR_TYPES,
    ApiRequest,
    ApiResponse,
    RequestNotSent,
    get_neutron_error_type,
    make_api_error,
    parse_retry_after,
)
from stacks.engine.provider import ResponseLost

_READ_SECONDS = 120.0
"""Timeout for a response and for each chunk sent, so an upload continues as long as it makes progress."""
_UPLOAD_RESPONSE_SECONDS = 600.0
"""Timeout for the response to an upload: the service may still have to copy the data to its backend."""
_SHORTEST_TIMEOUT = 0.01
_CONNECTIONS = 64
_BUSY_TRIES = 10
_TRANSPORT_TRIES = 3
_FIRST_PAUSE = 0.3
_LONGEST_PAUSE = 5.0
_NOT_SENT = (exceptions.NewConnectionError, exceptions.ConnectTimeoutError, exceptions.SSLError, exceptions.ProxyError)

RequestCallback = Callable[[str], None]
"""Callback that is called with the site's name for each HTTP request, so that requests can be counted."""
FIRST_POLL_FRACTION = 0.7
"""The delay before the first poll, as a fraction of the time that the previous operation of this kind took.

It is below 1, so that a faster operation loses little time.
"""
MAX_FIRST_POLL_S = 6.0
"""The longest delay in seconds before the first poll, so that one slow operation does not delay later ones."""


class SiteLimiter:
    """Limits the concurrent requests to each site, across all accounts and projects that use the site's Keystone.

    `wait_times` holds how long recent operations took to finish; it is shared in the same way.
    """

    def __init__(self, limits: Mapping[str, int]) -> None:
        self._limits, self._lock = limits, threading.Lock()
        self._by_url: dict[str, tuple[str, threading.Semaphore]] | None = None
        self.wait_times = WaitTimes()

    def get_site_semaphore(
        self, identity: KeystoneTokenCache, inputs: Mapping[str, Any]
    ) -> tuple[str, threading.Semaphore]:
        """Return the site's name and the semaphore that limits concurrent requests to the site.

        An account configured by Keystone URL shares both with the clouds.yaml entry that has the same URL.
        """
        url = identity.login.auth_url
        with self._lock:
            if self._by_url is None:
                self._by_url = self._create_semaphores()
            return self._by_url.setdefault(url, (site_name(inputs), threading.Semaphore(_CONNECTIONS)))

    def _create_semaphores(self) -> dict[str, tuple[str, threading.Semaphore]]:
        found = {}
        for entry, limit in self._limits.items():
            # A missing clouds.yaml entry is reported when its site is used; it must not affect the other sites.
            with suppress(RequestNotSent):
                found[KeystoneTokenCache({"cloud": entry}).login.auth_url] = (entry, threading.Semaphore(limit))
        return found


class OpenStackClient:
    """A thread-safe HTTP client for the OpenStack APIs of one site and project.

    The first call logs in to Keystone, unless the process already has a token.

    `clocks` holds the seconds by which each service's clock was ahead of this machine's in its last response.
    """

    def __init__(
        self, inputs: Mapping[str, Any], identity: KeystoneTokenCache, limiter: SiteLimiter, counted: RequestCallback
    ) -> None:
        self._inputs, self._identity, self._limiter, self._count_request = inputs, identity, limiter, counted
        self._lock = threading.Lock()
        self._calls = 0
        self.clocks: dict[str, float] = {}

    @property
    def calls(self) -> int:
        """The number of HTTP requests sent so far, including logins."""
        return self._calls

    @property
    def wait_times(self) -> WaitTimes:
        return self._limiter.wait_times

    @property
    def region(self) -> str:
        return self._identity.login.region

    @property
    def site(self) -> str:
        return self._site_and_semaphore[0]

    def get_token(self, deadline: float, stale: ScopedToken | None = None) -> ScopedToken:
        return self._identity.get_token(deadline, lambda: self._request_slot(deadline), stale)

    def call(self, request: ApiRequest, deadline: float) -> Any:
        """Send a request by the monotonic `deadline` and return the decoded body.

        Raises RequestNotSent, ApiRejected or ResponseLost.
        """
        return self.send_with_retries(request, deadline).json()

    def send_with_retries(self, request: ApiRequest, deadline: float) -> ApiResponse:
        """Send a request and return the response. Retries a limited number of times, and only when that is safe."""
        access = self.get_token(deadline)
        renewed = False
        for attempt in range(_BUSY_TRIES):
            answer = self._send(request, access, deadline)
            if answer.status < 300:
                return answer
            if answer.status == 401 and not renewed:
                renewed, access = True, self.get_token(deadline, stale=access)
                continue
            pause = _retry_delay(answer, attempt)
            if attempt + 1 >= _max_attempts(request, answer) or time.monotonic() + pause >= deadline:
                break
            time.sleep(pause)
        raise make_api_error(self.site, request, answer)

    def _send(self, request: ApiRequest, access: ScopedToken, deadline: float) -> ApiResponse:
        """Send a request. After a connection failure, retry it only if it is safe to repeat."""
        for attempt in range(_TRANSPORT_TRIES):
            self._check_deadline(request, deadline)
            try:
                with self._request_slot(deadline):
                    sent = time.time()
                    answer = _send_http(
                        self._identity.login, request, self._url(request, access), access.token, deadline
                    )
            except exceptions.HTTPError as error:
                last = attempt == _TRANSPORT_TRIES - 1 or (
                    isinstance(error, exceptions.ConnectTimeoutError) and attempt > 0
                )
                if not request.is_repeatable or last:
                    raise self._transport_failure(request, access, error) from error
            else:
                self._read_clock(request.service, answer, sent)
                return answer
            time.sleep(_FIRST_PAUSE * (attempt + 1))
        raise AssertionError("the last attempt returns or raises")

    def _read_clock(self, service: str, answer: ApiResponse, sent: float) -> None:
        seconds = measure_clock_skew(answer.headers, sent, time.time())
        if seconds is not None:
            self.clocks[service] = seconds

    def _check_deadline(self, request: ApiRequest, deadline: float) -> None:
        if time.monotonic() < deadline:
            return
        message = (
            f"site {self.site}: {request.service} {request.method} {request.path} was not sent: the operation timed out"
        )
        raise ResponseLost(message) if request.is_repeatable else RequestNotSent(message)

    def _transport_failure(
        self, request: ApiRequest, access: ScopedToken, error: exceptions.HTTPError
    ) -> RequestNotSent | ResponseLost:
        if isinstance(error, _NOT_SENT):
            url = access.endpoints[request.service]
            return RequestNotSent(
                describe_unreachable(self.site, request.service, url, error), explain_failure(error, self.site, url)
            )
        return ResponseLost(
            f"site {self.site}: {request.service} {request.method} {request.path}:"
            f" the connection was lost before the response ({type(error).__name__})"
        )

    def _url(self, request: ApiRequest, access: ScopedToken) -> str:
        try:
            base = access.endpoints[request.service]
        except KeyError:
            login = self._identity.login
            meaning = missing_service_error(self.site, request.service, login.region, login.interface)
            raise RequestNotSent(f"site {self.site}: its catalog has no {request.service} service", meaning) from None
        return f"{base}{request.path}?{urlencode(request.query, doseq=True)}" if request.query else base + request.path

    @cached_property
    def _site_and_semaphore(self) -> tuple[str, threading.Semaphore]:
        return self._limiter.get_site_semaphore(self._identity, self._inputs)

    @contextmanager
    def _request_slot(self, deadline: float) -> Iterator[None]:
        """Wait until the site's concurrency limit allows another request, and count that request."""
        site, semaphore = self._site_and_semaphore
        if not semaphore.acquire(timeout=max(0.0, deadline - time.monotonic())):
            raise RequestNotSent(f"site {site}: timed out waiting to send a request: too many are in progress")
        try:
            with self._lock:
                self._calls += 1
            self._count_request(site)
            yield
        finally:
            semaphore.release()


def _send_http(login: LoginSettings, request: ApiRequest, url: str, token: str, deadline: float) -> ApiResponse:
    left = max(_SHORTEST_TIMEOUT, min(_READ_SECONDS, deadline - time.monotonic()))
    headers = {"X-Auth-Token": token, "Accept": "application/json", **request.headers}
    if not request.upload:
        headers.setdefault("Content-Type", "application/json")
    body = None if request.body is None else json.dumps(request.body, separators=(",", ":")).encode()
    with Path(request.upload).open("rb") if request.upload else nullcontext(body) as sent:
        response = _get_pool(login, proxy_for_url(url)).request(
            request.method,
            url,
            body=sent,
            headers=headers,
            retries=False,
            redirect=False,
            timeout=urllib3.Timeout(
                connect=min(CONNECT_SECONDS, left), read=_UPLOAD_RESPONSE_SECONDS if request.upload else left
            ),
        )
    return ApiResponse(response.status, {key.lower(): value for key, value in response.headers.items()}, response.data)


def _max_attempts(request: ApiRequest, answer: ApiResponse) -> int:
    """Return the maximum number of attempts for a request that got this response.

    If Neutron itself answers a write with 503, the write may be partly done. It is not retried here: the caller must
    first check whether the object exists.
    """
    kind = get_neutron_error_type(answer)
    if kind in EXHAUSTED_ERROR_TYPES or (kind and not request.is_repeatable):
        return 1
    if answer.status in BUSY_STATUSES:
        return _BUSY_TRIES
    return _TRANSPORT_TRIES if answer.status >= 500 and request.is_repeatable else 1


def _retry_delay(answer: ApiResponse, attempt: int) -> float:
    requested = parse_retry_after(answer, time.time())
    return min(_LONGEST_PAUSE, _FIRST_PAUSE * 2**attempt) if requested is None else requested


_POOLS: dict[object, urllib3.PoolManager] = {}
_POOLS_LOCK = threading.Lock()


def _get_pool(login: LoginSettings, proxy: str) -> urllib3.PoolManager:
    """Return the process-wide connection pool for these TLS settings and proxy. All scopes of a site share it."""
    key = (login.verify, login.cert, proxy)
    with _POOLS_LOCK:
        if key not in _POOLS:
            cert, private_key = login.cert or (None, None)
            settings = tls_settings(login.verify) | {"cert_file": cert, "key_file": private_key}
            _POOLS[key] = create_pool_manager(proxy, _READ_SECONDS, maxsize=_CONNECTIONS, **settings)
        return _POOLS[key]


class WaitTimes:
    """How many seconds each kind of operation last took to finish at each site. Thread-safe."""

    def __init__(self) -> None:
        self._lock, self._last = threading.Lock(), dict[tuple[str, str], float]()

    def first_poll_delay(self, site: str, kind: str) -> float:
        """Return the seconds to sleep before the first poll, or 0 if this kind of wait has no history."""
        with self._lock:
            return min(MAX_FIRST_POLL_S, FIRST_POLL_FRACTION * self._last.get((site, kind), 0.0))

    def record(self, site: str, kind: str, seconds: float) -> None:
        with self._lock:
            self._last[site, kind] = seconds
