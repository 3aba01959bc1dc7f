"""Replicates shared state across several backends. Writes need a majority; reads need any one replica."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache, partial
from queue import Empty, SimpleQueue
from threading import Thread
from typing import TypeVar

from stacks.store.backend import CONTENTS_PREFIX, StateBackend, StoreSilent, backend_unavailable

T = TypeVar("T")
SLOW_REPLICA_GRACE_S = 1.0
"""Seconds to wait for slower replicas after enough have responded."""
RETRY_REPLICA_AFTER_S = 30.0
"""Seconds for which an unresponsive replica is not queried again."""


class ReplicatedBackend:
    """A state backend replicated over several backends. A replica that missed data is repaired when it is used."""

    def __init__(self, where: str, openers: Sequence[Callable[[], StateBackend]]) -> None:
        self._where = where
        self._stores = [cache(opener) for opener in openers]
        self._quorum = len(openers) // 2 + 1
        self._skip_until = [0.0] * len(openers)

    def create(self, name: str, data: bytes) -> bool:
        def give(store: StateBackend) -> bool:
            return store.create(name, data) or store.read(name) == data

        created = self._query_replicas(give, self._quorum)
        if len(created) < self._quorum:
            for number in (number for number, mine in created.items() if mine):
                with suppress(StoreSilent):  # the leftover then looks like the last write of a crashed command
                    self._stores[number]().delete(name)
            raise backend_unavailable(
                self._where, f"{len(created)} of {len(self._stores)} replicas responded, {self._quorum} are needed"
            )
        return sum(created.values()) >= self._quorum

    def read(self, name: str) -> bytes | None:
        found = self._query_replicas(lambda store: store.read(name), 1)
        counts = Counter(data for data in found.values() if data is not None)
        if not counts:
            return None
        data, count = counts.most_common(1)[0]
        if count >= self._quorum:
            for number in (number for number, held in found.items() if held is None):
                with suppress(StoreSilent):  # the next read retries the repair
                    self._stores[number]().create(name, data)
        return data

    def names(self, prefix: str) -> Sequence[str]:
        """Return the names on any replica. For contents, return only those on all, so the rest are uploaded again."""
        found = [set(names) for names in self._query_replicas(lambda store: store.names(prefix), 1).values()]
        return sorted(set.intersection(*found) if prefix.startswith(CONTENTS_PREFIX) else set.union(*found))

    def age(self, name: str) -> float | None:
        ages = self._query_replicas(lambda store: store.age(name), 1).values()
        return min((age for age in ages if age is not None), default=None)

    def delete(self, name: str) -> None:
        self._query_replicas(lambda store: store.delete(name), self._quorum)

    def _query_replicas(self, query: Callable[[StateBackend], T], enough: int) -> dict[int, T]:
        """Query the replicas in parallel and return results by index. Raises StoreSilent if none responds."""
        answers: SimpleQueue[tuple[int, T | Exception]] = SimpleQueue()

        def ask(number: int) -> None:
            try:
                answers.put((number, query(self._stores[number]())))
            except Exception as error:  # noqa: BLE001 - re-raised in the calling thread
                answers.put((number, error))

        asked = [number for number, until in enumerate(self._skip_until) if until < time.monotonic()]
        for number in asked:
            Thread(target=partial(ask, number), daemon=True).start()
        found: dict[int, T] = {}
        reasons: list[StoreSilent] = []
        with suppress(Empty):
            while len(found) + len(reasons) < len(asked):
                number, answer = answers.get(timeout=SLOW_REPLICA_GRACE_S if len(found) >= enough else None)
                if isinstance(answer, StoreSilent):
                    reasons.append(answer)
                elif isinstance(answer, Exception):
                    raise answer
                else:
                    found[number] = answer
        for number in set(asked) - found.keys():
            self._skip_until[number] = time.monotonic() + RETRY_REPLICA_AFTER_S
        if not found:
            raise reasons[0] if reasons else backend_unavailable(self._where, "no replica responded")
        return found
