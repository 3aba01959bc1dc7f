"""Sends the OpenStack API calls of one resource operation, such as a create. All these calls share one deadline."""

import time
from collections.abc import Callable, Mapping
from typing import Any

from govcloud.errors import GovcloudError
from stacks.engine.openstack.client import OpenStackClient
from stacks.engine.openstack.quotas import explain_quota_error, parse_quota_error
from stacks.engine.openstack.responses import ApiRequest
from stacks.engine.provider import ApiRejected, ResponseLost
from stacks.paging import list_all_pages

_FIRST_PAUSE = 0.3
_LONGEST_PAUSE = 2.0
_GROWTH = 1.5
_USAGE_SECONDS = 10.0
"""Timeout for querying quota usage after a quota error."""


class OpenStackApi:
    """An OpenStack client with a deadline. Microversions are given per call; compute defaults to 2.1."""

    def __init__(self, client: OpenStackClient, seconds: float) -> None:
        self._client, self._deadline = client, time.monotonic() + seconds

    @property
    def site(self) -> str:
        return self._client.site

    @property
    def region(self) -> str:
        return self._client.region

    @property
    def project_id(self) -> str:
        """The ID of the project that the Keystone token is scoped to."""
        return self._client.get_token(self._deadline).project_id

    @property
    def domain_id(self) -> str:
        """The ID of the domain that Keystone uses when a request names none.

        This is the token's domain if the token is domain-scoped, and the default domain otherwise.

        The project of a project-scoped token may be in a different domain.
        """
        return self._client.get_token(self._deadline).domain_id or self._default_domain()

    def _default_domain(self) -> str:
        try:
            names = {domain["id"]: domain["name"] for domain in self.get("identity", "/domains")["domains"]}
        except ApiRejected:
            names = {}
        usual = "default"
        return usual if usual in names else next((i for i, name in names.items() if name.lower() == usual), usual)

    @property
    def user_id(self) -> str:
        return self._client.get_token(self._deadline).user_id

    def clock_ahead(self, service: str) -> float | None:
        """Return how many seconds an OpenStack service's clock is ahead of this machine's, or None if not yet known."""
        return self._client.clocks.get(service)

    def has_service(self, service: str) -> bool:
        """Return whether the site's catalog has the service."""
        return service in self._client.get_token(self._deadline).endpoints

    def with_min_timeout(self, seconds: float) -> OpenStackApi:
        """Return a copy of this client whose deadline is at least `seconds` away, to clean up after a timeout."""
        return OpenStackApi(self._client, max(seconds, self._deadline - time.monotonic()))

    def get(self, service: str, path: str, query: Mapping[str, Any] | None = None, version: str = "") -> Any:
        return self.send("GET", service, path, query=query, version=version)

    def list_all(
        self, service: str, path: str, key: str, query: Mapping[str, Any] | None = None, version: str = ""
    ) -> list[Any]:
        """Return the objects under `key` from all pages of a listing."""
        return list(list_all_pages(lambda page_query: self.get(service, path, page_query, version), key, query))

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
        """Send an API request and return the decoded response body, or {} if the body is empty.

        Time spent uploading a file does not count against the deadline.
        """
        headers = {"Content-Type": content_type} if content_type else {}
        if version:
            headers["OpenStack-API-Version"] = f"{'volume' if service == 'block-storage' else service} {version}"
        request, began = ApiRequest(method, service, path, query or {}, body, upload, headers), time.monotonic()
        try:
            response = self._client.call(request, self._deadline)
        except ApiRejected as refused:
            refused.meaning = self._explain_quota_error(request, refused) or refused.meaning
            raise
        if upload:
            self._deadline += time.monotonic() - began
        return response

    def _explain_quota_error(self, request: ApiRequest, refused: ApiRejected) -> GovcloudError | None:
        """Return the error for the quota that a request exceeded, or None if it was rejected for another reason."""

        def read(service: str, path: str, query: Mapping[str, str]) -> Any:
            return self._client.call(ApiRequest("GET", service, path, query), time.monotonic() + _USAGE_SECONDS)

        # Checked first, because after a failed login, asking for the project id would log in again.
        if not refused.status or not parse_quota_error(str(refused)):
            return None
        return explain_quota_error(self.site, request, str(refused), self.project_id, read)

    def get_or_none(self, service: str, path: str, query: Mapping[str, Any] | None = None, version: str = "") -> Any:
        """Send a GET request and return the decoded response body, or None for a 404."""
        try:
            return self.get(service, path, query, version)
        except ApiRejected as refused:
            if refused.status == 404:
                return None
            raise

    def delete(self, service: str, path: str, version: str = "") -> bool:
        """Delete an object and return whether it existed."""
        try:
            self.send("DELETE", service, path, version=version)
        except ApiRejected as refused:
            if refused.status == 404:
                return False
            raise
        return True

    def poll[T](self, probe: Callable[[], T | None], what: str, wait_kind: str = "") -> T:
        """Call `probe` until it returns a value other than None. Raises ResponseLost at the deadline.

        `wait_kind` labels a recurring wait. The first poll is then delayed based on the duration of earlier such waits.
        """
        began, paces = time.monotonic(), self._client.wait_times
        if wait_kind:
            time.sleep(max(0.0, min(paces.first_poll_delay(self.site, wait_kind), self._deadline - began)))
        pause, found = _FIRST_PAUSE, None
        try:
            while (found := probe()) is None and time.monotonic() + pause < self._deadline:
                time.sleep(pause)
                pause = min(_LONGEST_PAUSE, pause * _GROWTH)
        except ResponseLost:
            # A request that the deadline ended would not say what the operation was waiting for.
            if time.monotonic() < self._deadline:
                raise
        if found is None:
            raise ResponseLost(f"site {self.site}: timed out waiting for {what}")
        if wait_kind:
            paces.record(self.site, wait_kind, time.monotonic() - began)
        return found

    def retry_on_status[T](self, action: Callable[[], T], seconds: float, status: int = 409) -> T:
        """Retry `action` for up to `seconds` while it is rejected with `status`, because a dependency is not ready."""
        end = min(self._deadline, time.monotonic() + seconds)
        pause = _FIRST_PAUSE
        while True:
            try:
                return action()
            except ApiRejected as refused:
                if refused.status != status or time.monotonic() + pause >= end:
                    raise
            time.sleep(pause)
            pause = min(_LONGEST_PAUSE, pause * _GROWTH)
