"""Runs the copies and verifications of many servers, a limited number at a time."""

import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from heapq import heappop, heappush
from itertools import count
from queue import Empty, SimpleQueue
from threading import Thread
from typing import Literal

from govcloud.errors import GovcloudError, OutsideFailed, convert_os_error
from govcloud.parallel import describe_unexpected
from inventories.protected_servers import ProtectedServer, record_copy_error
from operations.protection.movers import MoverFleet
from operations.protection.replicate import replicate_server
from operations.protection.verify import verify_server
from playbooks.host.calls import Progress
from stacks.recovery_points.catalogue import Manifest, RecoveryPoint, find_point
from topology.derived.whole_servers import BYTES_PER_MEGABIT, compute_link_budget

Work = Literal["copy", "verify"]
VERIFY_INTERVAL_S, VERIFY_RETRY_S = 86400.0, 3600.0
RETRY_S, CHECK_INTERVAL_S = 60.0, 60.0
EARLY = 0.9
"""A point is due after this part of its interval, because another controller's clock differs slightly from ours."""


@dataclass(frozen=True)
class Outcome:
    """The end of one piece of work. Without a `manifest` or an `error`, another controller had just done it."""

    work: Work
    server: ProtectedServer
    seconds: float
    manifest: Manifest | None = None
    error: GovcloudError | None = None


@dataclass
class CopyScheduler:
    """`show` receives the progress of each disk. At most `parallel` pieces of work run at a time."""

    fleet: MoverFleet
    servers: Sequence[ProtectedServer]
    parallel: int
    show: Callable[[ProtectedServer, Progress], None]
    _waiting: list[tuple[float, int, Work, ProtectedServer]] = field(default_factory=list)
    _finished: SimpleQueue[Outcome] = field(default_factory=SimpleQueue)
    _order: Iterator[int] = field(default_factory=count)
    _running: int = 0
    _verify_at: dict[str, float] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self._on_route = Counter(frozenset((server.site, server.target)) for server in self.servers)
        self._of_application = Counter(server.application.name for server in self.servers)

    def run_once(self, work: Work) -> Iterator[Outcome]:
        for server in self.servers:
            self._add(work, server, 0)
        while self._waiting or self._running:
            yield from self._advance(only_due=False)

    def run_forever(self, is_outdated: Callable[[], bool]) -> Iterator[Outcome]:
        """Copy each server at its interval, and verify it daily, until `is_outdated` says that the list has changed."""
        for server in self.servers:
            self._add("copy", server, 0)
        check_at = time.monotonic() + CHECK_INTERVAL_S
        while True:
            for outcome in self._advance(only_due=True):
                self._plan_next(outcome)
                yield outcome
            if time.monotonic() > check_at:
                if is_outdated():
                    return
                check_at = time.monotonic() + CHECK_INTERVAL_S

    def _add(self, work: Work, server: ProtectedServer, delay_s: float) -> None:
        heappush(self._waiting, (time.monotonic() + delay_s, next(self._order), work, server))

    def _plan_next(self, outcome: Outcome) -> None:
        server, interval_s = outcome.server, outcome.server.application.interval_s
        if outcome.work == "verify":
            self._verify_at[server.id] = time.time() + (VERIFY_RETRY_S if outcome.error else VERIFY_INTERVAL_S)
        elif outcome.error:
            self._add("copy", server, min(interval_s, RETRY_S))
        else:
            self._add("copy", server, interval_s - outcome.seconds if outcome.manifest else interval_s * (1 - EARLY))
            if outcome.manifest and self._verify_at.get(server.id, 0) <= time.time():
                self._verify_at[server.id] = float("inf")
                self._add("verify", server, 0)

    def _advance(self, *, only_due: bool) -> Iterator[Outcome]:
        """Start the work that is due, and yield the next outcome if there is one within a second."""
        while self._waiting and self._waiting[0][0] <= time.monotonic() and self._running < self.parallel:
            *_, work, server = heappop(self._waiting)
            self._running += 1
            # Ctrl-C does not wait for these threads, because all of their work can be killed at any moment.
            Thread(target=self._work, args=(work, server, only_due), daemon=True).start()
        with suppress(Empty):
            outcome = self._finished.get(timeout=1.0)
            self._running -= 1
            yield outcome

    def _work(self, work: Work, server: ProtectedServer, only_due: bool) -> None:  # noqa: FBT001 - a thread's arguments
        began, manifest, failure = time.monotonic(), None, None

        def show(progress: Progress) -> None:
            self.show(server, progress)

        def is_due(points: Sequence[RecoveryPoint]) -> bool:
            passed = (point.notes["verified"].at for point in points if point.get_result("verified") == "pass")
            self._verify_at.setdefault(server.id, max((at.timestamp() + VERIFY_INTERVAL_S for at in passed), default=0))
            newest = find_point(points)
            age_s = (datetime.now(UTC) - newest.manifest.taken).total_seconds() if newest else -1
            return not only_due or not 0 <= age_s < EARLY * server.application.interval_s

        try:
            if work == "verify":
                manifest = verify_server(self.fleet, server, show).manifest
            else:
                manifest = replicate_server(self.fleet, server, self._share_bandwidth(server), show, is_due=is_due)
        except GovcloudError as error:
            failure = error
        except OSError as error:
            failure = convert_os_error(error)
        except Exception as error:  # noqa: BLE001 - one site's unexpected response must not stop the other servers' copies
            failure = OutsideFailed(describe_unexpected(error), code="site-response-invalid", where=server.label)
        if work == "copy" and (manifest or failure) and getattr(failure, "code", "") != "server-copy-busy":
            with suppress(OSError):
                record_copy_error(self.fleet.deployed.home, server, failure)
        self._finished.put(Outcome(work, server, time.monotonic() - began, manifest, failure))

    def _share_bandwidth(self, server: ProtectedServer) -> int:
        """Return a server's bytes per second, so that the limits hold even if all that can run at once do."""
        route, application = frozenset((server.site, server.target)), server.application
        share = compute_link_budget(self.fleet.cloud, *route) // min(self.parallel, self._on_route[route])
        if own := application.protect.bandwidth_mbps:
            share = min(share, own * BYTES_PER_MEGABIT // min(self.parallel, self._of_application[application.name]))
        return max(1, share)
