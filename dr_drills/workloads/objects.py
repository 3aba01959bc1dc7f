"""Writes objects during a drill, and afterwards verifies that each exists at every site."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha256, shake_128
from itertools import count, pairwise
from pathlib import Path
from typing import Any, TypeVar

from dr_drills.workloads.attempts import Attempt, Kind, Outcome
from dr_drills.workloads.ledger import SHOWN
from dr_drills.workloads.record import OBJECTS, read_record
from dr_drills.workloads.watch import Watch
from govcloud.parallel import NoAnswer, NotReached
from health.probes.fleet import Fleet, Place
from health.probes.objects import copy_at, delete_object, object_stores, put_object
from health.probes.trust import Keys
from health.probes.web import Web

Result = TypeVar("Result")
HZ = 1.0
OBJECT_BYTES = 4096
REACH_S, ANSWER_S = 0.25, 5.0
AT_ONCE = 4
GIVE_UP = 8
"""After this many consecutive failures, verification or cleanup stops trying a server."""


def content_of(marker: str) -> bytes:
    return shake_128(marker.encode()).digest(OBJECT_BYTES)


class Uploader:
    """A test client of one object store. Each attempt starts at a different server and tries all until one succeeds."""

    kind = Kind.UPLOADER

    def __init__(self, servers: Sequence[Place], web: Web, run: str) -> None:
        self.service = servers[0].service
        self.name = f"{self.service}-{self.kind}"
        self._servers, self._web, self._prefix, self._turns = servers, web, f"drills/{run}/", count()

    def attempt(self, marker: str) -> Attempt:
        began_s, first = time.monotonic(), next(self._turns) % len(self._servers)
        outcome, detail = Outcome.REFUSED, "no server is reachable"
        for server in (*self._servers[first:], *self._servers[:first]):
            try:
                put_object(self._web, server, self._prefix + marker, content_of(marker))
            except NotReached:
                continue
            except NoAnswer as error:  # a write without quorum may have stored one replica, which is copied later
                outcome, detail = Outcome.INDETERMINATE, error.what.en
            else:
                return Attempt(self.name, marker, began_s, time.monotonic(), Outcome.ACKNOWLEDGED, server.site)
        return Attempt(self.name, marker, began_s, time.monotonic(), outcome, detail=detail)

    def close(self) -> None:
        """Do nothing: the HTTP pool owns the connections."""

    def ledger(self, attempts: Sequence[Attempt]) -> dict[str, Any]:
        """Read every acknowledged object at every site and return the counts. An unreachable site is not a loss."""
        markers = [one.marker for one in attempts if one.acknowledged]
        sites = {server.site: server for server in self._servers}
        needed = min(len(sites), int(self._servers[0].own["object_store_quorum"]))
        answers = [_each(self._holds, server, markers) for server in sites.values()]
        held = Counter(marker for site in answers for marker, there in site.items() if there)
        silent = Counter(marker for site in answers for marker in markers if marker not in site)
        lost = [marker for marker in markers if not held[marker] + silent[marker]]
        return {
            "service": self.service,
            "sites": len(sites),
            "sites_needed": needed,
            "acknowledged": len(markers),
            "not_acknowledged": len(attempts) - len(markers),
            "found": len(held),
            "at_every_site": sum(copies == len(sites) for copies in held.values()),
            "too_few_copies": sum(held[marker] + silent[marker] < needed for marker in held),
            "unverified": sum(held[marker] < needed and bool(silent[marker]) for marker in markers),
            "lost": len(lost),
            "lost_markers": sorted(lost)[:SHOWN],
            "longest_pause_s": _longest_pause(attempts),
        }

    def forget(self, attempts: Iterable[Attempt]) -> int:
        """Delete every object that may have been written; return how many could not be deleted."""
        left = {one.marker for one in attempts if one.outcome is not Outcome.REFUSED}
        for server in self._servers:
            left -= _each(self._delete, server, left).keys()
        return len(left)

    def _holds(self, server: Place, marker: str) -> bool:
        return copy_at(self._web, server, self._prefix + marker) == content_of(marker)

    def _delete(self, server: Place, marker: str) -> None:
        delete_object(self._web, server, self._prefix + marker)


class Objects:
    """The object storage workload of the run in `folder`, covering all object stores of a cloud.

    Its clients have their own runner and attempt log, because a drill does not wait for them or count them in its RTO.
    """

    def __init__(self, fleet: Fleet, keys: Keys, folder: Path) -> None:
        stores = object_stores(fleet, keys).values()
        self.clients = [Uploader(servers, Web(keys, ANSWER_S, REACH_S), folder.name) for servers in stores]
        self._record = folder / OBJECTS

    def watch(self) -> Watch:
        return Watch(self.clients, HZ, self._record)

    def measure(self) -> dict[str, Any]:
        """Return the object storage data of the journal's `measured` event."""
        return {
            "objects": [client.ledger(self._attempts(client)) for client in self.clients],
            "objects_sha256": sha256(self._record.read_bytes()).hexdigest(),
        }

    def forget(self) -> int:
        """Delete the run's objects; return how many could not be deleted."""
        return sum(client.forget(self._attempts(client)) for client in self.clients)

    def _attempts(self, client: Uploader) -> list[Attempt]:
        recorded = read_record(self._record) if self._record.exists() else ()
        return [one for one in recorded if one.client == client.name]


def _each(work: Callable[[Place, str], Result], server: Place, markers: Iterable[str]) -> dict[str, Result]:
    """Call `work` for each marker on one server, in parallel; return the results of the calls that succeeded."""
    results: dict[str, Result] = {}
    failures = 0

    def one(marker: str) -> None:
        nonlocal failures
        if failures < GIVE_UP:
            try:
                results[marker], failures = work(server, marker), 0
            except NoAnswer:
                failures += 1

    with ThreadPoolExecutor(AT_ONCE) as pool:
        list(pool.map(one, markers))
    return results


def _longest_pause(attempts: Sequence[Attempt]) -> float | None:
    """Return the longest time without an acknowledgement, between the first attempt and the last."""
    if not attempts:
        return None
    begins = [one.began_s for one in attempts]
    times = sorted([min(begins), max(begins), *(one.ended_s for one in attempts if one.acknowledged)])
    return round(max(later - earlier for earlier, later in pairwise(times)), 2)
