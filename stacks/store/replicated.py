"""Replicates shared state across several backends. Writes need a majority; reads need any one replica."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache, partial
from typing import TypeVar

from govcloud.parallel import BackgroundCalls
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
        self._replicas = [cache(opener) for opener in openers]
        self._quorum = len(openers) // 2 + 1
        self._skip_until = [0.0] * len(openers)

    def create(self, name: str, data: bytes) -> bool:
        def create_on_replica(replica: StateBackend) -> bool:
            return replica.create(name, data) or replica.read(name) == data

        created = self._query_replicas(create_on_replica, self._quorum)
        if len(created) < self._quorum:
            for index in (index for index, is_ours in created.items() if is_ours):
                with suppress(StoreSilent):  # a leftover object looks like the last write of a crashed command
                    self._replicas[index]().delete(name)
            raise backend_unavailable(
                self._where, f"{len(created)} of {len(self._replicas)} replicas responded, {self._quorum} are needed"
            )
        return sum(created.values()) >= self._quorum

    def read(self, name: str) -> bytes | None:
        results = self._query_replicas(lambda replica: replica.read(name), 1)
        counts = Counter(data for data in results.values() if data is not None)
        if not counts:
            return None
        data, count = counts.most_common(1)[0]
        if count >= self._quorum:
            for index in (index for index, stored in results.items() if stored is None):
                with suppress(StoreSilent):  # the next read retries the repair
                    self._replicas[index]().create(name, data)
        return data

    def names(self, prefix: str) -> Sequence[str]:
        """Return the object names under `prefix` that exist on any replica.

        File contents are listed only if all replicas have them, so that the others are uploaded again.
        """
        results = [set(names) for names in self._query_replicas(lambda replica: replica.names(prefix), 1).values()]
        return sorted(set.intersection(*results) if prefix.startswith(CONTENTS_PREFIX) else set.union(*results))

    def age(self, name: str) -> float | None:
        ages = self._query_replicas(lambda replica: replica.age(name), 1).values()
        return min((age for age in ages if age is not None), default=None)

    def delete(self, name: str) -> None:
        self._query_replicas(lambda replica: replica.delete(name), self._quorum)

    def _query_replicas(self, query: Callable[[StateBackend], T], required: int) -> dict[int, T]:
        """Query the replicas in parallel and return results by index. Raises StoreSilent if none responds."""

        def query_replica(index: int) -> T:
            return query(self._replicas[index]())

        queried = [index for index, until in enumerate(self._skip_until) if until < time.monotonic()]
        calls = BackgroundCalls({index: partial(query_replica, index) for index in queried})
        results: dict[int, T] = {}
        errors: list[StoreSilent] = []
        while finished := calls.take_next(SLOW_REPLICA_GRACE_S if len(results) >= required else None):
            index, result = finished
            if isinstance(result, StoreSilent):
                errors.append(result)
            elif isinstance(result, Exception):
                raise result
            else:
                results[index] = result
        for index in set(queried) - results.keys():
            self._skip_until[index] = time.monotonic() + RETRY_REPLICA_AFTER_S
        if not results:
            raise errors[0] if errors else backend_unavailable(self._where, "no replica responded")
        return results
