"""API calls of one resource operation, bounded by a shared deadline."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

from govcloud.errors import GovcloudError
from stacks.engine.openstack.answers import Ask
from stacks.engine.openstack.client import Client
from stacks.engine.openstack.quotas import exceeded
from stacks.engine.provider import AnswerLost, RefusedByApi

T = TypeVar("T")

_FIRST_PAUSE = 0.3
_LONGEST_PAUSE = 2.0
_GROWTH = 1.5
_USAGE_SECONDS = 10.0
"""Timeout for querying quota usage after a quota error."""


class Api:
    """An OpenStack client with a deadline. Microversions are given per call; compute defaults to 2.1."""

    def __init__(self, client: Client, seconds: float) -> None:
        self._client, self._until = client, time.monotonic() + seconds

    @property
    def site(self) -> str:
        return self._client.site

    @property
    def region(self) -> str:
        return self._client.region

    @property
    def project_id(self) -> str:
        """The project that the token is scoped to."""
        return self._client.access(self._until).project_id

    @property
    def domain_id(self) -> str:
        """The domain Keystone uses when a request names none: a domain-scoped token's, otherwise the default domain.

        The project of a project-scoped token may be in a different domain.
        """
        return self._client.access(self._until).domain_id or self._default_domain()

    def _default_domain(self) -> str:
        try:
            names = {domain["id"]: domain["name"] for domain in self.get("identity", "/domains")["domains"]}
        except RefusedByApi:
            names = {}
        usual = "default"
        return usual if usual in names else next((i for i, name in names.items() if name.lower() == usual), usual)

    @property
    def user_id(self) -> str:
        return self._client.access(self._until).user_id

    def clock_ahead(self, service: str) -> float | None:
        """Return the seconds that the service's clock is ahead of ours, or None before a response with a Date."""
        return self._client.clocks.get(service)

    def offers(self, service: str) -> bool:
        """Return whether the site's catalog has the service."""
        return service in self._client.access(self._until).endpoints

    def within(self, seconds: float) -> Api:
        """Return a copy with at least `seconds` left, for cleaning up after the deadline has passed."""
        return Api(self._client, max(seconds, self._until - time.monotonic()))

    def get(self, service: str, path: str, query: Mapping[str, Any] | None = None, version: str = "") -> Any:
        return self.send("GET", service, path, query=query, version=version)

    def send(
        self,
        method: str,
        service: str,
        path: str,
        body: Any = None,
        *,
        query: Mapping[str, Any] | None = None,
        version: str = "",
        upload: str = "",
        content_type: str = "",
    ) -> Any:
        """Return the decoded response body, or {} if it is empty. Upload time does not count against the deadline."""
        headers = {"Content-Type": content_type} if content_type else {}
        if version:
            headers["OpenStack-API-Version"] = f"{'volume' if service == 'block-storage' else service} {version}"
        ask, began = Ask(method, service, path, query or {}, body, upload, headers), time.monotonic()
        try:
            answer = self._client.call(ask, self._until)
        except RefusedByApi as refused:
            refused.meaning = self._exceeded(ask, refused) or refused.meaning
            raise
        if upload:
            self._until += time.monotonic() - began
        return answer

    def _exceeded(self, ask: Ask, refused: RefusedByApi) -> GovcloudError | None:
        """Return the error for the quota that a request exceeded, or None if it was rejected for another reason."""

        def read(service: str, path: str, query: Mapping[str, str]) -> Any:
            return self._client.call(Ask("GET", service, path, query), time.monotonic() + _USAGE_SECONDS)

        return exceeded(self.site, ask, str(refused), self.project_id, read) if refused.status else None

    def get_or_none(self, service: str, path: str, query: Mapping[str, Any] | None = None, version: str = "") -> Any:
        """Return the decoded response body, or None for a 404."""
        try:
            return self.get(service, path, query, version)
        except RefusedByApi as refused:
            if refused.status == 404:
                return None
            raise

    def delete(self, service: str, path: str, version: str = "") -> bool:
        """Delete an object and return whether it existed."""
        try:
            self.send("DELETE", service, path, version=version)
        except RefusedByApi as refused:
            if refused.status == 404:
                return False
            raise
        return True

    def poll(self, probe: Callable[[], T | None], what: str, like: str = "") -> T:
        """Call `probe` until it returns a value other than None. Raises ResponseLost at the deadline.

        `wait_kind` labels a recurring wait: the first poll is then delayed according to how long the last one took.
        """
        began, paces = time.monotonic(), self._client.paces
        if like:
            time.sleep(max(0.0, min(paces.first_pause(self.site, like), self._until - began)))
        pause = _FIRST_PAUSE
        while (found := probe()) is None:
            if time.monotonic() + pause >= self._until:
                raise AnswerLost(f"site {self.site}: timed out waiting for {what}")
            time.sleep(pause)
            pause = min(_LONGEST_PAUSE, pause * _GROWTH)
        if like:
            paces.note(self.site, like, time.monotonic() - began)
        return found

    def insist(self, action: Callable[[], T], seconds: float, status: int = 409) -> T:
        """Retry `action` for up to `seconds` while it is rejected with `status`, because a dependency is not ready."""
        end = min(self._until, time.monotonic() + seconds)
        pause = _FIRST_PAUSE
        while True:
            try:
                return action()
            except RefusedByApi as refused:
                if refused.status != status or time.monotonic() + pause >= end:
                    raise
            time.sleep(pause)
            pause = min(_LONGEST_PAUSE, pause * _GROWTH)
