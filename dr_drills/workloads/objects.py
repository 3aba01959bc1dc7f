"""Uploads test objects to the object stores during a drill, and afterwards verifies that each exists at every site."""

import time
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha256, shake_128
from itertools import count, pairwise
from pathlib import Path
from typing import Any

from dr_drills.workloads.attempt_log import OBJECT_ATTEMPTS_FILE, read_attempt_log
from dr_drills.workloads.attempts import Attempt, AttemptOutcome, ClientKind
from dr_drills.workloads.ledger import MAX_LISTED_MARKERS
from dr_drills.workloads.workload_runner import WorkloadRunner
from govcloud.parallel import NoAnswer, NotReached
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from health.probes.objects import delete_object, get_local_object, list_object_stores, put_object
from inventories.fleet import Fleet, Host

UPLOADS_PER_SECOND = 1.0
OBJECT_BYTES = 4096
CONNECT_TIMEOUT_S, RESPONSE_TIMEOUT_S = 0.25, 5.0
MAX_PARALLEL = 4
MAX_CONSECUTIVE_FAILURES = 8
"""After this many consecutive failures, verification or cleanup stops trying a server."""


def generate_content(marker: str) -> bytes:
    return shake_128(marker.encode()).digest(OBJECT_BYTES)


class ObjectUploader:
    """A test client of one object store. Each attempt starts at a different server and tries all until one succeeds."""

    kind = ClientKind.UPLOADER

    def __init__(self, servers: Sequence[Host], client: ProbeClient, run: str) -> None:
        self.service = servers[0].service
        self.name = f"{self.service}-{self.kind}"
        self._servers, self._http, self._prefix, self._attempt_counter = servers, client, f"drills/{run}/", count()

    def attempt(self, marker: str) -> Attempt:
        began_s, first = time.monotonic(), next(self._attempt_counter) % len(self._servers)
        outcome, detail = AttemptOutcome.REFUSED, "no server is reachable"
        for server in (*self._servers[first:], *self._servers[:first]):
            try:
                put_object(self._http, server, self._prefix + marker, generate_content(marker))
            except NotReached:
                continue
            except NoAnswer as error:  # a write without quorum may have stored one replica, which is copied later
                outcome, detail = AttemptOutcome.INDETERMINATE, error.what.en
            else:
                return Attempt(self.name, marker, began_s, time.monotonic(), AttemptOutcome.ACKNOWLEDGED, server.site)
        return Attempt(self.name, marker, began_s, time.monotonic(), outcome, detail=detail)

    def close(self) -> None:
        """Do nothing: the HTTP pool owns the connections."""

    def verify_objects(self, attempts: Sequence[Attempt]) -> dict[str, Any]:
        """Read back every acknowledged object at every site; return how many were found, lost or under-replicated.

        An object is not counted as lost if a site that might hold it is unreachable.
        """
        markers = [one.marker for one in attempts if one.acknowledged]
        sites = {server.site: server for server in self._servers}
        needed = min(len(sites), self._servers[0].object_store.quorum)
        answers = [_call_for_each_marker(self._has_object, server, markers) for server in sites.values()]
        replicas = Counter(marker for site in answers for marker, exists in site.items() if exists)
        unreachable = Counter(marker for site in answers for marker in markers if marker not in site)
        lost = [marker for marker in markers if not replicas[marker] + unreachable[marker]]
        return {
            "service": self.service,
            "sites": len(sites),
            "sites_needed": needed,
            "acknowledged": len(markers),
            "not_acknowledged": len(attempts) - len(markers),
            "found": len(replicas),
            "at_every_site": sum(copies == len(sites) for copies in replicas.values()),
            "too_few_copies": sum(replicas[marker] + unreachable[marker] < needed for marker in replicas),
            "unverified": sum(replicas[marker] < needed and bool(unreachable[marker]) for marker in markers),
            "lost": len(lost),
            "lost_markers": sorted(lost)[:MAX_LISTED_MARKERS],
            "longest_pause_s": _find_longest_pause(attempts),
        }

    def delete_objects(self, attempts: Iterable[Attempt]) -> int:
        """Delete every object that may have been written; return how many could not be deleted."""
        remaining = {one.marker for one in attempts if one.outcome is not AttemptOutcome.REFUSED}
        for server in self._servers:
            remaining -= _call_for_each_marker(self._delete, server, remaining).keys()
        return len(remaining)

    def _has_object(self, server: Host, marker: str) -> bool:
        return get_local_object(self._http, server, self._prefix + marker) == generate_content(marker)

    def _delete(self, server: Host, marker: str) -> None:
        delete_object(self._http, server, self._prefix + marker)


class ObjectWorkload:
    """Uploads, verifies and deletes test objects in all of a cloud's object stores, for the drill in `folder`.

    Its clients have their own runner and attempt log, because a drill does not wait for them or count them in its RTO.
    """

    def __init__(self, fleet: Fleet, credentials: ProbeCredentials, folder: Path) -> None:
        stores = list_object_stores(fleet, credentials).values()
        self.clients = [
            ObjectUploader(servers, ProbeClient(credentials, RESPONSE_TIMEOUT_S, CONNECT_TIMEOUT_S), folder.name)
            for servers in stores
        ]
        self._attempt_log = folder / OBJECT_ATTEMPTS_FILE

    def run_uploads(self) -> WorkloadRunner:
        return WorkloadRunner(self.clients, UPLOADS_PER_SECOND, self._attempt_log)

    def measure(self) -> dict[str, Any]:
        """Read back the uploaded objects; return each store's counts and the upload log's hash, for the journal."""
        return {
            "objects": [client.verify_objects(self._read_attempts(client)) for client in self.clients],
            "objects_sha256": sha256(self._attempt_log.read_bytes()).hexdigest(),
        }

    def delete_objects(self) -> int:
        """Delete the run's objects; return how many could not be deleted."""
        return sum(client.delete_objects(self._read_attempts(client)) for client in self.clients)

    def _read_attempts(self, client: ObjectUploader) -> list[Attempt]:
        recorded = read_attempt_log(self._attempt_log) if self._attempt_log.exists() else ()
        return [one for one in recorded if one.client == client.name]


def _call_for_each_marker[Result](
    work: Callable[[Host, str], Result], server: Host, markers: Iterable[str]
) -> dict[str, Result]:
    """Call `work` in parallel for each test object (named by its marker) on one server; return the successes."""
    results: dict[str, Result] = {}
    failures = 0

    def call_for_marker(marker: str) -> None:
        nonlocal failures
        if failures < MAX_CONSECUTIVE_FAILURES:
            try:
                results[marker], failures = work(server, marker), 0
            except NoAnswer:
                failures += 1

    with ThreadPoolExecutor(MAX_PARALLEL) as pool:
        list(pool.map(call_for_marker, markers))
    return results


def _find_longest_pause(attempts: Sequence[Attempt]) -> float | None:
    """Return the longest time in which no upload was acknowledged, between the first upload and the last."""
    if not attempts:
        return None
    begins = [one.began_s for one in attempts]
    times = sorted([min(begins), max(begins), *(one.ended_s for one in attempts if one.acknowledged)])
    return round(max(later - earlier for earlier, later in pairwise(times)), 2)
