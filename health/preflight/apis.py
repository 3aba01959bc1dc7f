"""A read-only client for a site's OpenStack APIs; follows pagination and turns HTTP errors into GovcloudError."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from health.preflight.facts import ApiVersion
from stacks.rollout.sites import Connection, http_error, response_json

VERSION_SUFFIXES = {"identity": "/v3", "network": "/v2.0", "image": "/v2"}
"""The API version path to append, by service type, if the endpoint URL in Keystone's catalog does not end in it."""
MAX_PAGES = 200
_VERSION = re.compile(r"^v?(\d+)(?:\.(\d+))?$")
_IN_PATH = re.compile(r"/v(\d+)(?:\.(\d+))?(?:/|$)")


class OpenStackReader:
    """A thread-safe, read-only client for the OpenStack services in the region and interface of a clouds.yaml entry."""

    def __init__(self, connection: Connection) -> None:
        self._connection, self._session = connection, connection.session

    def endpoint_url(self, service: str) -> str:
        """Return a service's endpoint URL without a trailing slash; empty if it is not in the catalog."""
        return str(self._connection.endpoint_for(service) or "").rstrip("/")

    def get(self, service: str, path: str, query: Mapping[str, Any] | None = None, version: str = "") -> Any:
        """Send one GET request and return the decoded JSON response."""
        base = self.endpoint_url(service)
        if not base:
            raise OutsideFailed(
                Text(f"the service catalog has no {service} endpoint", f"服务目录中没有 {service}"),
                code="catalog-endpoint-missing",
            )
        suffix = VERSION_SUFFIXES.get(service, "")
        return self._get_url(service, (base if base.endswith(suffix) else base + suffix) + path, query, version)

    def list_all(
        self, service: str, path: str, key: str, query: Mapping[str, Any] | None = None, version: str = ""
    ) -> Iterator[Any]:
        """Yield all objects of a collection, following pagination."""
        page = self.get(service, path, query, version)
        for _ in range(MAX_PAGES):
            yield from page[key]
            next_url = _next_page_url(page, key)
            if not next_url:
                return
            if next_url.startswith("/"):  # Glance returns a path, not a URL
                next_url = re.sub(r"/v2$", "", self.endpoint_url(service)) + next_url
            page = self._get_url(service, next_url, version=version)

    def discover_version(self, kind: str) -> ApiVersion | None:
        """Return the newest API version of a service, or None if it is not in the catalog."""
        if not (base := self.endpoint_url(kind)):
            return None
        answer = self._session.get(base + "/", raise_exc=False, redirect=False)
        if answer.status_code >= 500:
            raise http_error(kind, answer)
        try:
            versions = list(_parse_versions(answer.json()))
        except ValueError:
            versions = []
        named = _IN_PATH.search(base + "/") or _IN_PATH.search(VERSION_SUFFIXES.get(kind, "") + "/")
        return max(versions, default=ApiVersion(_version_tuple(named)), key=lambda candidate: candidate.version)

    def _get_url(self, service: str, url: str, query: Mapping[str, Any] | None = None, version: str = "") -> Any:
        headers = {"OpenStack-API-Version": f"{service} {version}"} if version else {}
        return response_json(service, self._session.get(url, params=query or {}, headers=headers, raise_exc=False))


def _next_page_url(page: Mapping[str, Any], key: str) -> str:
    """Return the URL of the next page, in whichever format the service uses; empty on the last page."""
    links = [link["href"] for link in page.get(f"{key}_links") or () if link["rel"] == "next"]
    return str(links[0] if links else (page.get("links") or {}).get("next") or page.get("next") or "")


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
