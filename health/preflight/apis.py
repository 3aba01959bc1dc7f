"""A read-only client for a site's OpenStack APIs; follows pagination and turns HTTP errors into GovcloudError."""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from govcloud.errors import InputInvalid, OutsideFailed
from govcloud.text import Text
from health.preflight.facts import ApiVersion
from stacks.paging import list_all_pages
from stacks.rollout.claims import find_domain_id
from stacks.sites import Connection, http_error, response_json

VERSION_SUFFIXES = {"identity": "/v3", "network": "/v2.0", "image": "/v2"}
"""The API version path to append, by service type, if the endpoint URL in Keystone's catalog does not end in it."""
NOT_FOUND, TOO_MANY_REQUESTS = 404, 429
RATE_LIMIT_RETRIES = 3
_VERSION = re.compile(r"^v?(\d+)(?:\.(\d+))?$")
_IN_PATH = re.compile(r"/v(\d+)(?:\.(\d+))?(?:/|$)")


class OpenStackReader:
    """A thread-safe, read-only client for the OpenStack services in the region and interface of a clouds.yaml entry."""

    def __init__(self, connection: Connection) -> None:
        self._connection, self._session = connection, connection.session

    def endpoint_url(self, service: str) -> str:
        """Return a service's endpoint URL without a trailing slash; empty if it is not in the catalog."""
        return str(self._connection.endpoint_for(service) or "").rstrip("/")

    def find_domain(self, name: str | None) -> str:
        """Return the id of the domain in which a deployment creates its objects; empty if no domain has the name."""
        try:
            return find_domain_id(self._connection, name)
        except InputInvalid:
            return ""

    def build_url(self, service: str, path: str) -> str:
        """Return the URL of a path in a service's API. Raises OutsideFailed if the service is not in the catalog."""
        base = self.endpoint_url(service)
        if not base:
            raise OutsideFailed(
                Text(f"the service catalog has no {service} endpoint", f"服务目录中没有 {service}"),
                code="catalog-endpoint-missing",
            )
        suffix = VERSION_SUFFIXES.get(service, "")
        return (base if base.endswith(suffix) else base + suffix) + path

    def get(self, service: str, path: str, query: Mapping[str, Any] | None = None, version: str = "") -> Any:
        """Send one GET request and return the decoded JSON response."""
        return response_json(service, self._send(service, self.build_url(service, path), query, version))

    def find(self, service: str, path: str, query: Mapping[str, Any] | None = None) -> Any:
        """Send a GET request and return the decoded JSON, or None if the object or API extension does not exist."""
        response = self._send(service, self.build_url(service, path), query)
        return None if response.status_code == NOT_FOUND else response_json(service, response)

    def list_all(
        self, service: str, path: str, key: str, query: Mapping[str, Any] | None = None, version: str = ""
    ) -> Iterator[Any]:
        """Yield all objects of a collection, following pagination."""
        return list_all_pages(lambda page_query: self.get(service, path, page_query, version), key, query)

    def list_optional(self, service: str, path: str, key: str, query: Mapping[str, Any]) -> list[Any] | None:
        """Return all objects of a collection, or None if the site lacks the API extension that provides it."""
        first = self.find(service, path, query)
        if first is None:
            return None
        pages = [first]
        return list(list_all_pages(lambda later: pages.pop() if pages else self.get(service, path, later), key, query))

    def discover_version(self, kind: str) -> ApiVersion | None:
        """Return the newest API version of a service, or None if it is not in the catalog."""
        if not (base := self.endpoint_url(kind)):
            return None
        answer = self._send(kind, base + "/", redirect=False)
        if answer.status_code >= 500 or answer.status_code == TOO_MANY_REQUESTS:
            raise http_error(kind, answer)
        try:
            versions = list(_parse_versions(answer.json()))
        except ValueError:
            versions = []
        named = _IN_PATH.search(base + "/") or _IN_PATH.search(VERSION_SUFFIXES.get(kind, "") + "/")
        return max(versions, default=ApiVersion(_version_tuple(named)), key=lambda candidate: candidate.version)

    def _send(
        self, service: str, url: str, query: Mapping[str, Any] | None = None, version: str = "", **options: Any
    ) -> Any:
        """Return the response to a GET request, which is repeated with growing pauses while a rate limit applies."""
        return self._session.get(
            url,
            params=query or {},
            headers={"OpenStack-API-Version": f"{service} {version}"} if version else {},
            raise_exc=False,
            status_code_retries=RATE_LIMIT_RETRIES,
            retriable_status_codes=[TOO_MANY_REQUESTS],
            **options,
        )


def _parse_versions(document: Any) -> Iterator[ApiVersion]:
    """Yield the API versions from a service's version discovery document, in any of its formats."""
    if not isinstance(document, Mapping):
        return
    listed = document.get("versions")
    entries = listed.get("values", ()) if isinstance(listed, Mapping) else listed or [document.get("version")]
    for entry in entries:
        if isinstance(entry, Mapping) and (major := _VERSION.match(str(entry.get("id", "")))):
            yield ApiVersion(_version_tuple(major), _version_tuple(_VERSION.match(str(entry.get("version") or ""))))


def _version_tuple(match: re.Match[str] | None) -> tuple[int, ...]:
    return tuple(int(part) for part in match.groups() if part) if match else ()
