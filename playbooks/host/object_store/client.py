"""A client for programs on a server of the object store. It runs Swift's proxy in this process, so it needs no key."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from typing import Any
from urllib.parse import quote

from swift.common.ring import Ring
from swift.common.swob import HTTPException, Request, Response
from swift.common.utils import FileLikeIter, drain_and_close, readconf
from swift.proxy.server import Application

from playbooks.host.object_store.folders import Folders
from playbooks.host.object_store.history import RESTORING, UNUSED, History
from playbooks.host.object_store.replicas import Answer, Row, find_newest, list_merged, read_clocks
from playbooks.host.object_store.settings import CONFIGURATION, load_settings

CLOCK_AGREEMENT_SECONDS = 300


class StoreFailed(Exception):
    """The object store did not do what was asked. The controller chooses its message by `code`."""

    def __init__(self, code: str, detail: str) -> None:
        super().__init__(detail)
        self.code = code


def read_row_time(row: Row) -> float:
    """Return the Unix time at which an entry of a listing was written."""
    return datetime.fromisoformat(row["last_modified"]).replace(tzinfo=UTC).timestamp()


class StoreClient:
    """Reaches all replicas, or with `is_site_only` only this site's. Paths are ACCOUNT/BUCKET/NAME."""

    def __init__(self, *, is_site_only: bool = False) -> None:
        file = CONFIGURATION / ("site-proxy.conf" if is_site_only else "proxy.conf")
        self._proxy = Application(readconf(str(file), "app:proxy-server") | {"log_level": "CRITICAL"})
        # Swift would share the first object ring that it loads among all proxies of a process.
        ring = Ring(self._proxy.swift_dir, ring_name="object")
        self._proxy.get_object_ring = lambda _policy: ring
        self._pipeline = Folders(History(self._proxy))
        replica = load_settings().own.replica
        self._peers = [node for node in ring.devs if node["region"] != replica]
        self._confirmed_boot_time = 0.0 if self._peers else time.time() - time.monotonic()

    def require_confirmed_clock(self) -> None:
        """Raise StoreFailed unless a server of another replica has the same time.

        While none answers, as after a DR takeover, it is enough that the clock has not jumped since one last agreed.
        """
        clocks = read_clocks(self._peers) or [self._confirmed_boot_time + time.monotonic()]
        if all(abs(clock - time.time()) > CLOCK_AGREEMENT_SECONDS for clock in clocks):
            raise StoreFailed("unavailable", "no other server confirms this server's clock")
        self._confirmed_boot_time = time.time() - time.monotonic()

    def send(
        self,
        method: str,
        path: str,
        headers: Mapping[str, Any] | None = None,
        body: Any = None,
        *,
        allowed: tuple[int, ...] = (),
        has_limits: bool = False,
        is_unused: bool = False,
    ) -> Response:
        """Return the response to a request; `body` yields its bytes. Raises StoreFailed for an error not `allowed`."""
        # The content type of a multipart object has a parameter that Swift accepts only from itself.
        environment = {RESTORING: not has_limits, UNUSED: is_unused, "swift.content_type_overridden": True}
        request = Request.blank(quote(f"/v1/{path}"), environment, headers, method=method)
        if body is not None:
            request.environ["wsgi.input"] = FileLikeIter(body)
        response = request.get_response(self._pipeline)
        if method != "GET" or not response.is_success:
            drain_and_close(response)
        if not response.is_success and response.status_int not in allowed:
            code = "history-full" if response.status_int == 403 else "unavailable"
            raise StoreFailed(code, f"{method} {path}: {response.status}")
        return response

    def find_newest(self, path: str) -> Answer:
        """Return an object's state according to a quorum of its replicas. Raises StoreFailed."""
        try:
            return find_newest(self._proxy, *path.split("/", 2))
        except HTTPException as error:
            raise StoreFailed("unavailable", f"HEAD {path}: {error.status}") from error

    def list_rows(self, account: str, container: str | None = None, prefix: str = "") -> Iterator[Row]:
        """Yield the objects of a bucket, or the buckets of an account, page by page. Raises StoreFailed."""
        marker = ""
        try:
            while page := list_merged(self._proxy, account, container, {"marker": marker, "prefix": prefix}):
                yield from page
                marker = page[-1]["name"]
        except HTTPException as error:
            raise StoreFailed("unavailable", f"GET {account}/{container or ''}: {error.status}") from error
