"""Copies a journal's head (its last event's number and hash) to other sites.

Background threads do the copying, so an unreachable site never blocks the drill.
"""

import json
import threading
from collections.abc import Mapping, Sequence
from functools import partial

from dr_drills.evidence.journal.heads import HeadDestination
from dr_drills.evidence.journal.verify import JournalHead
from govcloud.errors import GovcloudError, convert_os_error

ATTEMPTS = 3
RETRY_DELAY_S = 0.3


class HeadReplicator:
    """Copies a journal's head (its last event's hash) to off-site locations, with one thread for each location."""

    def __init__(self, destinations: Sequence[HeadDestination]) -> None:
        self._destinations = tuple(destinations)
        self._head: JournalHead | None = None
        self._done: dict[str, int] = {}
        self._tried: dict[str, int] = {}
        self._open = True
        self._condition = threading.Condition()
        self._threads = [
            threading.Thread(target=self._run_worker, args=(destination,), daemon=True)
            for destination in self._destinations
        ]
        for thread in self._threads:
            thread.start()

    def put(self, head: JournalHead) -> None:
        """Queue a journal head (the last event's hash) for all destinations, replacing any older, unsent head."""
        with self._condition:
            self._head = head
            self._condition.notify_all()

    def flush(self, wait_s: float) -> tuple[str, ...]:
        """Wait up to `wait_s` for all destinations to be tried; return those that stored the newest event's hash."""
        with self._condition:
            head = self._head
            if head is None:
                return ()
            self._condition.wait_for(
                lambda: len(_list_caught_up(self._tried, head.seq)) == len(self._destinations), wait_s
            )
            return _list_caught_up(self._done, head.seq)

    def close(self, wait_s: float) -> None:
        self.flush(wait_s)
        with self._condition:
            self._open = False
            self._condition.notify_all()

    def _should_wake(self, tried: int) -> bool:
        return not self._open or (self._head is not None and self._head.seq > tried)

    def _run_worker(self, destination: HeadDestination) -> None:
        tried, failures = -1, 0
        while True:
            with self._condition:
                self._condition.wait_for(partial(self._should_wake, tried))
                head = self._head
                if not self._open or head is None:
                    return
            failed = put_head(destination, head)
            with self._condition:
                failures = failures + 1 if failed else 0
                if 0 < failures < ATTEMPTS:  # a busy destination often accepts the retry
                    self._condition.wait(RETRY_DELAY_S)
                    continue
                tried, failures = head.seq, 0
                self._tried[destination.name] = tried
                if failed is None:
                    self._done[destination.name] = tried
                self._condition.notify_all()


def _list_caught_up(seqs: Mapping[str, int], seq: int) -> tuple[str, ...]:
    return tuple(name for name, reached in seqs.items() if reached >= seq)


def put_head(destination: HeadDestination, head: JournalHead) -> GovcloudError | None:
    """Write a journal head (the last event's hash) to one off-site location. Return the error, or None on success."""
    try:
        destination.put(f"{head.run}.head.json", json.dumps(head.document(), indent=1))
    except GovcloudError as error:
        return error
    except OSError as error:
        return convert_os_error(error)
    return None
