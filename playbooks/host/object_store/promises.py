"""A replica's part in conditional changes: of two that overlap, a quorum of replicas stores at most one.

This is the first phase of Paxos, with the timestamp as the ballot. Just before a commit, the proxy asks the
replicas for a promise to store no earlier change of that name from then on, and checks its condition against the states
that they report. A change that lacks a quorum may stay on one replica, but it is older than the one that succeeded.

Promises are kept in memory, because a restart also breaks the connections of the uploads that they must stop.
"""

from __future__ import annotations

from collections import Counter, OrderedDict
from dataclasses import dataclass
from time import monotonic
from typing import Any

from swift.common.swob import HTTPConflict, HTTPServiceUnavailable, Request, Response, wsgify
from swift.common.utils import Timestamp
from swift.obj.server import ObjectController

from playbooks.host.object_store.replicas import PROMISE_HEADER, REFUSED_HEADER, RELEASE_HEADER

HOLD_SECONDS = 2
"""How long other writers wait for a promised change. Safety does not depend on it; it only avoids failed commits."""
KEEP_SECONDS = 600
"""Far longer than an object server waits for the end of an upload, or a proxy for a connection."""
BEGIN_COMMIT = "govcloud.begin_commit"
"""The key of the WSGI environment with the function that admits an upload. Replicated objects do not have it."""


@dataclass
class Promise:
    """No change before `timestamp` may be stored. `is_pending` while the change with that timestamp is expected."""

    timestamp: Timestamp
    given_at: float
    is_pending: bool = True


class Promises:
    """The filter in front of an object server, which is a single process. No check here yields to another request."""

    def __init__(self, server: Any) -> None:
        self._server, self._promises, self._commits = server, OrderedDict[str, Promise](), Counter[str]()

    @wsgify  # type: ignore[untyped-decorator]  # Swift has no type annotations
    def __call__(self, request: Request) -> Any:
        if request.method == "HEAD":
            return self._report(request)
        if request.method not in {"PUT", "DELETE"}:
            return self._server
        if self._is_overtaken(request.path, request.timestamp):
            return HTTPConflict()
        return self._change(request)

    def _report(self, request: Request) -> Response:
        """Give or release a promise if asked, and only then read the object's state."""
        if released := request.headers.get(RELEASE_HEADER):
            self._release(request.path, Timestamp(released))
        wanted = request.headers.get(PROMISE_HEADER)
        is_refused = wanted and not self._give(request.path, Timestamp(wanted))
        response = request.get_response(self._server)
        if promise := self._promises.get(request.path):
            response.headers[PROMISE_HEADER] = promise.timestamp.internal
        if is_refused:
            response.headers[REFUSED_HEADER] = "true"
        return response

    def _give(self, path: str, timestamp: Timestamp) -> bool:
        while self._promises and next(iter(self._promises.values())).given_at < monotonic() - KEEP_SECONDS:
            self._promises.popitem(last=False)
        if last := self._promises.get(path):
            is_held = last.is_pending and monotonic() < last.given_at + HOLD_SECONDS
            if is_held or timestamp <= last.timestamp:
                return False
        if path in self._commits:  # the state on disk is about to change
            return False
        self._promises[path] = Promise(timestamp, monotonic())
        self._promises.move_to_end(path)
        return True

    def _release(self, path: str, timestamp: Timestamp) -> None:
        if (promise := self._promises.get(path)) and promise.timestamp == timestamp:
            promise.is_pending = False

    def _is_overtaken(self, path: str, timestamp: Timestamp) -> bool:
        return path in self._promises and timestamp < self._promises[path].timestamp

    def _change(self, request: Request) -> Response:
        path, is_committing = request.path, False

        def begin_commit(timestamp: Timestamp) -> None:
            nonlocal is_committing
            if self._is_overtaken(path, timestamp):
                # A conflict would make the proxy repeat an upload whose content it has already read.
                raise HTTPServiceUnavailable(body=b"A later change has been promised.")
            self._commits[path] += 1
            is_committing = True
            self._release(path, timestamp)

        request.environ[BEGIN_COMMIT] = begin_commit
        try:
            if request.method == "DELETE":
                begin_commit(request.timestamp)
            return request.get_response(self._server)
        finally:
            if is_committing:
                self._commits -= Counter([path])


def accept_final_timestamps() -> None:
    """Patch Swift's object server to take an upload's timestamp from the footer that follows its content.

    With the time of its start, a restore would return a version for moments at which nobody could read it yet.
    """
    apply_footers = ObjectController._apply_extra_metadata  # noqa: SLF001 - Swift has no hook for this

    def apply_timestamp(server: Any, request: Request, metadata: dict[str, str], footers: dict[str, str]) -> None:
        apply_footers(server, request, metadata, footers)
        metadata["X-Timestamp"] = footers.get("X-Timestamp", metadata["X-Timestamp"])
        if begin_commit := request.environ.get(BEGIN_COMMIT):
            begin_commit(Timestamp(metadata["X-Timestamp"]))

    ObjectController._apply_extra_metadata = apply_timestamp  # noqa: SLF001 - as above
