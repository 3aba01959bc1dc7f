"""Queries a site's Neutron as the administrator, reusing the token until it expires."""

import http.client
import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from govcloud.errors import OutsideFailed
from govcloud.text import Text
from lab.services import PORTS

RESPONSE_TIMEOUT_S = 15.0


class NeutronClient:
    """A Neutron client that connects from the calling thread's network namespace.

    It therefore also works inside a site whose outside links are cut.
    """

    def __init__(self, address: str, passwords: Path) -> None:
        self._address = address
        self._passwords = passwords
        self._token = ""

    def list_objects(
        self, resource: str, filters: Mapping[str, Sequence[str]], fields: Sequence[str]
    ) -> list[dict[str, Any]]:
        """Return the objects of a Neutron collection. Raises OutsideFailed for an error response."""
        query = urlencode([*((key, value) for key, row in filters.items() for value in row), *_fields(fields)])
        path = f"/v2.0/{resource}?{query}"
        status, body, _ = self._call("neutron", "GET", path, {"X-Auth-Token": self._token or self._login()})
        if status == http.client.UNAUTHORIZED:
            status, body, _ = self._call("neutron", "GET", path, {"X-Auth-Token": self._login()})
        rows: list[dict[str, Any]] = _parse_response("neutron", status, body)[resource.replace("-", "_")]
        return rows

    def _login(self) -> str:
        domain = {"id": "default"}
        user = {"name": "admin", "domain": domain, "password": json.loads(self._passwords.read_text())["admin"]}
        scope = {"project": {"name": "admin", "domain": domain}}
        credentials = {"auth": {"identity": {"methods": ["password"], "password": {"user": user}}, "scope": scope}}
        headers = {"Content-Type": "application/json"}
        status, body, heads = self._call("keystone", "POST", "/v3/auth/tokens", headers, json.dumps(credentials))
        _parse_response("keystone", status, body)
        self._token = heads["X-Subject-Token"] or ""
        return self._token

    def _call(
        self, service: str, method: str, path: str, headers: Mapping[str, str], body: str | None = None
    ) -> tuple[int, bytes, http.client.HTTPMessage]:
        connection = http.client.HTTPConnection(self._address, PORTS[service], timeout=RESPONSE_TIMEOUT_S)
        try:
            connection.request(method, path, body, dict(headers))
            response = connection.getresponse()
            return response.status, response.read(), response.headers
        finally:
            connection.close()


def _fields(fields: Sequence[str]) -> list[tuple[str, str]]:
    return [("fields", field) for field in fields]


def _parse_response(service: str, status: int, body: bytes) -> dict[str, Any]:
    if status >= http.client.BAD_REQUEST:
        detail = body.decode(errors="replace")[:300]
        raise OutsideFailed(
            Text(
                f"the network agent's API request failed with HTTP {status}: {detail}",
                f"网络代理的 API 请求失败，HTTP {status}：{detail}",
            ),
            code="lab-edge-query-failed",
            where=service,
        )
    document: dict[str, Any] = json.loads(body)
    return document
