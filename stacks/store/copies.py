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

from stacks.store.store import CONTENTS, Store, StoreSilent, silent

T = TypeVar("T")
GRACE = 1.0
"""Seconds to wait for slower replicas after enough have responded."""
AWAY = 30.0
"""Seconds for which an unresponsive replica is not queried again."""


class Copies:
    """A state backend replicated over several backends. A replica that missed data is repaired when it is used."""

    def __init__(self, where: str, openers: Sequence[Callable[[], Store]]) -> None:
        self._where = where
        self._stores = [cache(opener) for opener in openers]
        self._most = len(openers) // 2 + 1
        self._away = [0.0] * len(openers)

    def create(self, name: str, data: bytes) -> bool:
        def give(store: Store) -> bool:
            return store.create(name, data) or store.read(name) == data

        given = self._ask(give, self._most)
        if len(given) < self._most:
            for number in (number for number, mine in given.items() if mine):
                with suppress(StoreSilent):  # the leftover then looks like the last write of a crashed command
                    self._stores[number]().delete(name)
            raise silent(
                self._where, f"{len(given)} of {len(self._stores)} replicas responded, {self._most} are needed"
            )
        return sum(given.values()) >= self._most

    def read(self, name: str) -> bytes | None:
        found = self._ask(lambda store: store.read(name), 1)
        counts = Counter(data for data in found.values() if data is not None)
        if not counts:
            return None
        data, count = counts.most_common(1)[0]
        if count >= self._most:
            for number in (number for number, held in found.items() if held is None):
                with suppress(StoreSilent):  # the next read retries the repair
                    self._stores[number]().create(name, data)
        return data

    def names(self, prefix: str) -> Sequence[str]:
        """Return the names on any replica. For contents, return only those on all, so the rest are uploaded again."""
        found = [set(names) for names in self._ask(lambda store: store.names(prefix), 1).values()]
        return sorted(set.intersection(*found) if prefix.startswith(CONTENTS) else set.union(*found))

    def age(self, name: str) -> float | None:
        ages = self._ask(lambda store: store.age(name), 1).values()
        return min((age for age in ages if age is not None), default=None)

    def delete(self, name: str) -> None:
        self._ask(lambda store: store.delete(name), self._most)

    def _ask(self, question: Callable[[Store], T], enough: int) -> dict[int, T]:
        """Query the replicas in parallel and return results by index. Raises StoreSilent if none responds."""
        answers: SimpleQueue[tuple[int, T | Exception]] = SimpleQueue()

        def ask(number: int) -> None:
            try:
                answers.put((number, question(self._stores[number]())))
            except Exception as error:  # noqa: BLE001 - re-raised in the calling thread
                answers.put((number, error))

        asked = [number for number, until in enumerate(self._away) if until < time.monotonic()]
        for number in asked:
            Thread(target=partial(ask, number), daemon=True).start()
        found: dict[int, T] = {}
        reasons: list[StoreSilent] = []
        with suppress(Empty):
            while len(found) + len(reasons) < len(asked):
                number, answer = answers.get(timeout=GRACE if len(found) >= enough else None)
                if isinstance(answer, StoreSilent):
                    reasons.append(answer)
                elif isinstance(answer, Exception):
                    raise answer
                else:
                    found[number] = answer
        for number in set(asked) - found.keys():
            self._away[number] = time.monotonic() + AWAY
        if not found:
            raise reasons[0] if reasons else silent(self._where, "no replica responded")
        return found
