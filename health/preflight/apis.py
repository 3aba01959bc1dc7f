"""A read-only client for a site's OpenStack APIs; follows pagination and turns HTTP errors into GovcloudError."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from health.preflight.facts import Service
from stacks.rollout.sites import Connection, answered, refusal

VERSIONED = {"identity": "/v3", "network": "/v2.0", "image": "/v2"}
"""The version suffix that a service's catalog endpoint may lack."""
MOST_PAGES = 200
_VERSION = re.compile(r"^v?(\d+)(?:\.(\d+))?$")
_IN_PATH = re.compile(r"/v(\d+)(?:\.(\d+))?(?:/|$)")


class Apis:
    """A thread-safe, read-only client for the OpenStack services in the region and interface of a clouds.yaml entry."""

    def __init__(self, connection: Connection) -> None:
        self._connection, self._session = connection, connection.session

    def address(self, service: str) -> str:
        """Return a service's endpoint URL without a trailing slash; empty if it is not in the catalog."""
        return str(self._connection.endpoint_for(service) or "").rstrip("/")

    def get(self, service: str, path: str, query: Mapping[str, Any] | None = None, version: str = "") -> Any:
        """Send one GET request and return the decoded JSON response."""
        base = self.address(service)
        if not base:
            raise OutsideFailed(
                Text(f"the service catalog has no {service} endpoint", f"服务目录中没有 {service}"),
                code="catalog-endpoint-missing",
            )
        suffix = VERSIONED.get(service, "")
        return self._ask(service, (base if base.endswith(suffix) else base + suffix) + path, query, version)

    def listed(
        self, service: str, path: str, key: str, query: Mapping[str, Any] | None = None, version: str = ""
    ) -> Iterator[Any]:
        """Yield all objects of a collection, following pagination."""
        page = self.get(service, path, query, version)
        for _ in range(MOST_PAGES):
            yield from page[key]
            following = _next(page, key)
            if not following:
                return
            if following.startswith("/"):  # Glance returns a path, not a URL
                following = re.sub(r"/v2$", "", self.address(service)) + following
            page = self._ask(service, following, version=version)

    def service(self, kind: str) -> Service | None:
        """Return the newest API version of a service, or None if it is not in the catalog."""
        if not (base := self.address(kind)):
            return None
        answer = self._session.get(base + "/", raise_exc=False, redirect=False)
        if answer.status_code >= 500:
            raise refusal(kind, answer)
        try:
            told = list(_versions(answer.json()))
        except ValueError:
            told = []
        named = _IN_PATH.search(base + "/") or _IN_PATH.search(VERSIONED.get(kind, "") + "/")
        return max(told, default=Service(_numbers(named)), key=lambda one: one.version)

    def _ask(self, service: str, url: str, query: Mapping[str, Any] | None = None, version: str = "") -> Any:
        headers = {"OpenStack-API-Version": f"{service} {version}"} if version else {}
        return answered(service, self._session.get(url, params=query or {}, headers=headers, raise_exc=False))


def _next(page: Mapping[str, Any], key: str) -> str:
    """Return the URL of the next page, in whichever format the service uses; empty on the last page."""
    links = [link["href"] for link in page.get(f"{key}_links") or () if link["rel"] == "next"]
    return str(links[0] if links else (page.get("links") or {}).get("next") or page.get("next") or "")


def _versions(document: Any) -> Iterator[Service]:
    """Yield the API versions from a service's version discovery document, in any of its formats."""
    if not isinstance(document, Mapping):
        return
    listed = document.get("versions")
    rows = listed.get("values", ()) if isinstance(listed, Mapping) else listed or [document.get("version")]
    for row in rows:
        if isinstance(row, Mapping) and (major := _VERSION.match(str(row.get("id", "")))):
            yield Service(_numbers(major), _numbers(_VERSION.match(str(row.get("version") or ""))))


def _numbers(found: re.Match[str] | None) -> tuple[int, ...]:
    return tuple(int(part) for part in found.groups() if part) if found else ()
