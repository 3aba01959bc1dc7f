"""Reads from several replicas at once, because the nearest one may have missed a write that was acknowledged."""

from __future__ import annotations

import json
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from statistics import median
from typing import Any
from urllib.parse import quote, urlencode

from eventlet import GreenPool, Timeout
from eventlet.green.http.client import HTTPException
from swift.common.bufferedhttp import BufferedHTTPConnection
from swift.common.header_key_dict import HeaderKeyDict
from swift.common.swob import HTTPServiceUnavailable
from swift.common.utils import GreenAsyncPile, Timestamp, quorum_size

from playbooks.host.object_store.rings import RINGS

SETTLED = RINGS / "settled"
"""The replicator touches this file while every server is in sync, and none accepts writes with a single replica."""
SETTLED_SECONDS = 10
EXTRA_WAIT_SECONDS = 0.5
"""How long a read waits for the remaining replicas after a quorum has answered, as Swift does for a write."""
ANSWER_SECONDS = 10
LISTING_LIMIT = 10_000
MAX_IDLE_CONNECTIONS = 16
CLOCK_HEADER = "X-Backend-Clock"
"""The Unix time at which an object server answered, by its own clock."""
CLOCK_TOLERANCE_SECONDS = 0.1
PROMISE_HEADER, RELEASE_HEADER, REFUSED_HEADER = "X-Backend-Promise", "X-Backend-Release", "X-Backend-Promise-Refused"
"""A lookup asks for a promise, or releases one, by its timestamp. An answer names the latest one. See promises.py."""
NO_TIMESTAMP = Timestamp(0)
_IDLE: dict[str, list[BufferedHTTPConnection]] = {}

Row = dict[str, Any]
"""An entry of a Swift listing in JSON format."""


@dataclass(frozen=True)
class Answer:
    """A replica's answer. A 404 for a deleted object carries the time of the deletion.

    `clock_correction` is the seconds to add to this server's clock if most replicas contradict it. `promised` is
    the latest timestamp that any replica has promised, and `is_refused` says that one refused the promise asked for.
    """

    exists: bool
    headers: HeaderKeyDict
    body: bytes
    clock_correction: float = 0
    promised: Timestamp = NO_TIMESTAMP
    is_refused: bool = False

    @property
    def timestamp(self) -> Timestamp:
        return Timestamp(self.headers.get("X-Backend-Timestamp") or 0)


def find_newest(
    proxy: Any, account: str, container: str, name: str, *, headers: Mapping[str, str] | None = None
) -> Answer:
    """Return the newest state of an object. Raises Swift's 503 response unless a quorum of its replicas answers."""
    ring = proxy.get_object_ring(0)
    partition, nodes = ring.get_nodes(account, container, name)
    ask = partial(_ask, partition=partition, method="HEAD", path=f"/{account}/{container}/{name}")
    began, quorum = time.time(), quorum_size(len(nodes))
    # Two majorities overlap. A write that one site accepted alone, or one of two replicas, needs more answers.
    is_enough = is_settled() and 2 * quorum > len(nodes)
    answers = _ask_all(nodes, quorum, partial(ask, headers=headers), waits_for_all=not is_enough)
    clocks = _list_clocks(answers)
    correction = _measure_skew(median(clocks), began) if len(clocks) > 2 else 0
    if not any(answer.timestamp for answer in answers):  # its partition may be moving to a new server
        answers += _ask_all(list(ring.get_more_nodes(partition)), 0, ask, waits_for_all=True)
    return replace(
        max(answers, key=lambda answer: answer.timestamp),
        clock_correction=correction,
        promised=max(Timestamp(answer.headers.get(PROMISE_HEADER) or 0) for answer in answers),
        is_refused=any(REFUSED_HEADER in answer.headers for answer in answers),
    )


def read_clocks(nodes: list[Row]) -> list[float]:
    """Return the Unix times of the object servers that answer."""
    ask = partial(_ask, partition=0, method="HEAD", path="/no/such/object")
    return _list_clocks(filter(None, GreenPool().imap(ask, nodes)))


def _list_clocks(answers: Iterable[Answer]) -> list[float]:
    return [float(answer.headers[CLOCK_HEADER]) for answer in answers if CLOCK_HEADER in answer.headers]


def _measure_skew(clock: float, began: float) -> float:
    """Return how far a clock that was read since `began` is ahead of this server's; 0 if the delay explains it."""
    now = time.time()
    return 0 if began - CLOCK_TOLERANCE_SECONDS <= clock <= now + CLOCK_TOLERANCE_SECONDS else clock - now


def list_merged(proxy: Any, account: str, container: str | None, query: Mapping[str, str]) -> list[Row]:
    """Return one page of a listing with the entries of all replicas that answer. Raises Swift's 503 response.

    A replica that is behind lacks entries, and has some of deleted objects. The result can have the latter too.
    """
    return merge_pages(_list_pages(proxy, account, container, query), int(query.get("limit") or LISTING_LIMIT))


def list_existing(proxy: Any, account: str, container: str, query: Mapping[str, str]) -> list[Row]:
    """Return a page like `list_merged`, but without deleted objects. It looks up each entry that a replica lacks."""
    found, limit = list[Row](), int(query.get("limit") or LISTING_LIMIT)
    while True:  # a short page would tell the client that the listing has ended
        pages = _list_pages(proxy, account, container, query)
        rows, votes = merge_pages(pages, limit), Counter(_get_name(row) for page in pages for row in page)
        for row in rows:
            if votes[_get_name(row)] == len(pages) or _is_live(proxy, account, container, row):
                found.append(row)
        if len(rows) < limit or len(found) >= limit:
            return found[:limit]
        query = {**query, "marker": _get_name(rows[-1])}


def _is_live(proxy: Any, account: str, container: str, row: Row) -> bool:
    """Return whether a listed object exists, or any object with a listed prefix."""
    if "name" in row:
        return find_newest(proxy, account, container, row["name"]).exists
    return bool(list_existing(proxy, account, container, {"prefix": row["subdir"], "limit": "1"}))


def _get_name(row: Row) -> str:
    return str(row.get("name") or row["subdir"])


def _list_pages(proxy: Any, account: str, container: str | None, query: Mapping[str, str]) -> list[list[Row]]:
    ring = proxy.container_ring if container else proxy.account_ring
    partition, nodes = ring.get_nodes(account, container)
    path, text = f"/{account}/{container}" if container else f"/{account}", urlencode({**query, "format": "json"})
    ask = partial(_ask, partition=partition, method="GET", path=path, query=text)
    answers = _ask_all(nodes, quorum_size(len(nodes)), ask, waits_for_all=True)
    return [json.loads(answer.body or "[]") if answer.exists else [] for answer in answers]


def merge_pages(pages: Iterable[list[Row]], limit: int) -> list[Row]:
    """Return the first `limit` names of several sorted pages, each with its newest entry."""
    rows = sorted((row for page in pages for row in page), key=lambda row: row.get("last_modified", ""))
    newest = {_get_name(row): row for row in rows}
    return [newest[name] for name in sorted(newest)[:limit]]


def is_settled() -> bool:
    try:
        return 0 <= time.time() - SETTLED.stat().st_mtime < SETTLED_SECONDS
    except FileNotFoundError:
        return False


def _ask_all(
    nodes: list[Row], needed: int, ask: Callable[[Row], Answer | None], *, waits_for_all: bool
) -> list[Answer]:
    pile, answers, began = GreenAsyncPile(len(nodes) or 1), list[Answer](), time.monotonic()
    asked_at = time.time()
    for node in nodes:
        pile.spawn(ask, node)
    for _ in nodes:
        if len(answers) < needed and (answer := next(pile)):
            answers.append(answer)
    if len(answers) < needed:
        raise HTTPServiceUnavailable(body=b"Too few replicas answered.")
    if waits_for_all or any(_measure_skew(clock, asked_at) for clock in _list_clocks(answers)):
        answers += filter(None, pile.waitall(EXTRA_WAIT_SECONDS + time.monotonic() - began))
    return answers


def _ask(
    node: Row, partition: int, method: str, path: str, query: str = "", headers: Mapping[str, str] | None = None
) -> Answer | None:
    """Return a replica's answer, or None. Connections are reused, because each new one costs a TLS handshake."""
    idle = _IDLE.setdefault(address := f"{node['ip']}:{node['port']}", [])
    target = quote(f"/{node['device']}/{partition}{path}") + (f"?{query}" if query else "")
    while True:
        connection = idle.pop() if (is_reused := bool(idle)) else BufferedHTTPConnection(address)
        try:
            with Timeout(ANSWER_SECONDS):
                connection.request(method, target, headers=headers or {})
                response = connection.getresponse()
                answer = Answer(response.status < 300, HeaderKeyDict(response.getheaders()), response.read())
        except (OSError, HTTPException, Timeout) as error:
            connection.close()
            if is_reused and not isinstance(error, Timeout):
                continue
            return None
        if len(idle) < MAX_IDLE_CONNECTIONS:
            idle.append(connection)
        else:
            connection.close()
        return answer if answer.exists or response.status == 404 else None
