"""The replicas of a state backend: queries them in parallel and tracks which of them have failed."""

import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, partial

from govcloud.errors import GovcloudError
from govcloud.parallel import BackgroundCalls, describe_unexpected
from govcloud.text import Text
from stacks.store.backend import StateBackend, StoreSilent, backend_unavailable

SLOW_REPLICA_GRACE_S = 1.0
"""Extra seconds to wait for slow replicas of the state backend once enough replicas have responded."""
RETRY_REPLICA_AFTER_S = 30.0
"""Seconds for which writes skip a failed replica of the state backend, unless it is needed for a majority."""
_TOO_SLOW = Text("it did not respond in time", "未及时响应")


class ReplicatedBackend:
    """A state backend with one or more replicas, each identified by its URL without credentials.

    `failures` holds the last error of each replica that is currently unusable.
    """

    def __init__(self, where: str, openers: Mapping[str, Callable[[], StateBackend]]) -> None:
        self.addresses = tuple(openers)
        self.where = where if len(openers) > 1 else self.addresses[0]
        self.quorum = len(openers) // 2 + 1
        self.failures: dict[str, GovcloudError] = {}
        self._openers = {address: cache(opener) for address, opener in openers.items()}
        self._retry_at: dict[str, float] = {}
        self._busy: set[str] = set()
        self._late: set[str] = set()

    def open(self, address: str) -> StateBackend:
        return self._openers[address]()

    def names(self, prefix: str) -> Sequence[str]:
        """Return the object names under `prefix` that exist on any replica."""
        found = self.query(lambda address: self.open(address).names(prefix), self.addresses, lambda r: any(r.values()))
        if not any(found.values()) and len(found) < self.quorum:
            raise self.build_quorum_error(len(found))
        return sorted({name for names in found.values() for name in names})

    def query[T](
        self,
        call: Callable[[str], T],
        addresses: Iterable[str],
        is_enough: Callable[[Mapping[str, T]], bool] = bool,
        grace_s: float | None = None,
    ) -> dict[str, T]:
        """Call a function for each replica in parallel, and return the results of those that did not fail.

        Once the results satisfy `is_enough`, the remaining replicas get only `grace_s` more seconds. A replica is left
        out while an earlier call to it is still running, so that its writes stay in order.
        """
        idle = [address for address in addresses if address not in self._busy]
        self._busy.update(idle)
        calls = BackgroundCalls({address: partial(self._run, call, address) for address in idle})
        grace_s = SLOW_REPLICA_GRACE_S if grace_s is None else grace_s
        results: dict[str, T] = {}
        while finished := calls.take_next(grace_s if is_enough(results) else None):
            address, result = finished
            if isinstance(result, GovcloudError):
                self.exclude(address, result)
            elif isinstance(result, Exception):
                self.exclude(address, backend_unavailable(address, describe_unexpected(result)))
            else:
                results[address] = result
                self.failures.pop(address, None)
        for address in calls.pending:
            self.exclude(address, backend_unavailable(address, _TOO_SLOW))
            self._late.add(address)
        return {address: results[address] for address in idle if address in results}

    def _run[T](self, call: Callable[[str], T], address: str) -> T:
        self._late.discard(address)
        try:
            result = call(address)
            if address in self._late:
                self._retry_at[address] = 0.0  # it was only slow, so the next write includes it
            return result
        finally:
            self._busy.discard(address)

    def exclude(self, address: str, error: GovcloudError) -> None:
        """Record why a replica cannot be used."""
        self.failures[address] = error
        self._retry_at[address] = time.monotonic() + RETRY_REPLICA_AFTER_S

    def list_writable(self) -> Sequence[str]:
        """Return the replicas to write to: those that have not failed recently, or all if they are too few."""
        now = time.monotonic()
        unsafe = {address for address, error in self.failures.items() if error.code == "backend-locking-unsupported"}
        safe = [address for address in self.addresses if address not in unsafe]
        ready = [address for address in safe if address not in self.failures or self._retry_at[address] < now]
        return ready if len(ready) >= self.quorum else safe

    def build_quorum_error(self, usable: int) -> GovcloudError:
        """Return the error for too few usable replicas, or a replica's own error if an operator must fix it."""
        errors = [self.failures[address] for address in self.addresses if address in self.failures]
        for error in errors:
            if error.code != StoreSilent.code or len(self.addresses) == 1:
                return error
        count, total = usable, len(self.addresses)
        reasons = [Text(f"{error.where}: {error.what.en}", f"{error.where}：{error.what.zh}") for error in errors]
        english, chinese = "; ".join(one.en for one in reasons), "；".join(one.zh for one in reasons)
        return backend_unavailable(
            self.where,
            Text(
                f"{count} of {total} replicas responded, which is too few ({english})",
                f"{total} 个副本中只有 {count} 个响应，数量不足（{chinese}）",
            ),
        )
