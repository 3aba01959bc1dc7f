"""The keystoneauth session for all logins and openstacksdk calls. Import this module lazily: it loads slowly."""

import hashlib
import json
import time
from typing import Any
from urllib.parse import urljoin, urlsplit

from keystoneauth1 import exceptions
from keystoneauth1.session import Session, TCPKeepAliveAdapter
from requests import Response

from stacks.connections import OutsideAdapter
from stacks.endpoints import PROJECT_PLACEHOLDER

_LOGIN_PATH = "/auth/tokens"
_FIRST_PAUSE_S, _LONGEST_PAUSE_S = 0.3, 5.0
_RETRY_S = 30.0

_rejected_logins: dict[str, Response] = {}
"""Keystone's 401 responses in this process, by a hash of the login request."""


def forget_rejected_logins() -> None:
    """Clear the cache of rejected Keystone logins, so that the same credentials can be tried again."""
    _rejected_logins.clear()


class ApiAdapter(OutsideAdapter, TCPKeepAliveAdapter):
    """Keeps keystoneauth's socket options."""


class ApiSession(Session):
    """A keystoneauth session that retries rate-limited requests and never sends its token to a redirect's host.

    Credentials that Keystone has rejected are not sent again: Keystone can lock an account after a few failed logins,
    which would block the other operators too.
    """

    max_attempts = 4
    """Attempts per request. The default is low, so that status and fencing give up soon on a site that returns 503."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**settings)
        self.session.mount("https://", ApiAdapter())
        self.session.hooks["response"].append(_confine_redirect)
        self._requested_paths: set[str] = set()

    def request(self, url: str, method: str, **options: Any) -> Response:  # type: ignore[override]  # all by keyword
        """Send a request, as `Session.request` does."""
        raise_exc = options.pop("raise_exc", True)
        if options.get("endpoint_filter"):
            url = self._make_relative(url)
        elif PROJECT_PLACEHOLDER in url:
            url = url.replace(PROJECT_PLACEHOLDER, self.get_project_id() or "")
        is_login = method == "POST" and urlsplit(url).path.endswith(_LOGIN_PATH)
        response = self._log_in(url, options) if is_login else self._send_with_retries(url, method, options, {429})
        if raise_exc and response.status_code >= 400:
            raise exceptions.from_response(response, method, url if "://" in url else response.url)
        return response

    def _make_relative(self, url: str) -> str:
        """Return an openstacksdk request's URL relative to the service's endpoint.

        openstacksdk passes an absolute URL when it follows a paging link. That is replaced by the path of the listing.
        """
        parts = urlsplit(url)
        if not parts.netloc:
            self._requested_paths.add("/" + parts.path.strip("/"))
            return url
        listings = [path for path in tuple(self._requested_paths) if parts.path.rstrip("/").endswith(path)]
        return parts._replace(scheme="", netloc="", path=max(listings, key=len, default=parts.path)).geturl()

    def _log_in(self, url: str, options: dict[str, Any]) -> Response:
        key = hashlib.sha256(json.dumps([url, options.get("json")], sort_keys=True).encode()).hexdigest()
        if key in _rejected_logins:
            return _rejected_logins[key]
        response = self._send_with_retries(url, "POST", options, {429, 503})
        if response.status_code == 401:
            _rejected_logins[key] = response
        return response

    def _send_with_retries(self, url: str, method: str, options: dict[str, Any], statuses: set[int]) -> Response:
        """Send a request, and repeat it within the session's timeout while the response has one of `statuses`."""
        deadline = time.monotonic() + min(_RETRY_S, self.timeout or _RETRY_S)
        for attempt in range(1, self.max_attempts + 1):
            response: Response = super().request(url, method, raise_exc=False, **options)
            requested = response.headers.get("Retry-After", "")
            backoff = min(_LONGEST_PAUSE_S, _FIRST_PAUSE_S * 2 ** (attempt - 1))
            pause = float(requested) if requested.isdigit() else backoff
            is_last = attempt == self.max_attempts or time.monotonic() + pause >= deadline
            if response.status_code not in statuses or is_last:
                break
            time.sleep(pause)
        return response


def _confine_redirect(response: Response, **_: Any) -> None:
    """Rewrite a redirect that changes the host or downgrades HTTPS to HTTP, so that it keeps the requested origin.

    keystoneauth would resend the token or password to the new location, and a service behind a proxy redirects to its
    own internal address.
    """
    if not response.is_redirect:
        return
    source, target = urlsplit(response.url), urlsplit(urljoin(response.url, response.headers["location"]))
    if target.hostname != source.hostname or target.scheme not in {source.scheme, "https"}:
        target = target._replace(scheme=source.scheme, netloc=source.netloc)
    response.headers["location"] = target.geturl()
