"""The estimate of the data that a promotion loses, for any kind of database."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from math import ceil


@dataclass(frozen=True)
class DataLossEstimate:
    """An estimate of the data that the promotion of an asynchronous standby would lose.

    `newest` is the time of the last transaction replayed there, so only later writes can be lost. `rows_per_s` is the
    write rate, if known. An estimate for several services keeps theirs in `parts`, because each lags by its own time.
    `is_lossless` means that the standby is proved to have every acknowledged write, whatever `newest` is.
    """

    newest: datetime
    rows_per_s: float | None = None
    parts: tuple[DataLossEstimate, ...] = ()
    is_lossless: bool = False
    service: str = ""

    def list_lossless_services(self) -> list[str]:
        if self.parts:
            return sorted(name for part in self.parts for name in part.list_lossless_services())
        return [self.service] if self.is_lossless else []

    def withdraw_proofs(self, services: Collection[str]) -> DataLossEstimate | None:
        """Return the estimate in which these services are not proved to lose nothing."""
        if self.parts:
            return combine_estimates([part.withdraw_proofs(services) for part in self.parts])
        return replace(self, is_lossless=self.is_lossless and self.service not in services)

    def seconds(self, now: datetime) -> float:
        """Return the most seconds of writes that can be lost, assuming the old primary kept writing until `now`."""
        return 0.0 if self.is_lossless else max(0.0, (now - self.newest).total_seconds())

    def rows(self, now: datetime) -> int | None:
        """Return the estimated number of lost rows, assuming that the write rate stayed the same."""
        if self.is_lossless:
            return 0
        if self.rows_per_s is None:
            return None
        if self.parts:
            return sum(part.rows(now) or 0 for part in self.parts)
        return ceil(self.rows_per_s * self.seconds(now))


def combine_estimates(estimates: Sequence[DataLossEstimate | None]) -> DataLossEstimate | None:
    """Return the estimate for several services. What is unknown for one is unknown for all, never understated."""
    if not estimates or None in estimates:
        return None
    parts = tuple(filter(None, estimates))
    lossy = [part for part in parts if not part.is_lossless]
    rates = [part.rows_per_s for part in lossy]
    total_rate = None if None in rates else sum(filter(None, rates))
    return DataLossEstimate(min(part.newest for part in lossy or parts), total_rate, parts, is_lossless=not lossy)
