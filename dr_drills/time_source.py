"""The clock interface that drills and failovers use. Tests substitute a fake clock so that they need not wait."""

from typing import Protocol


class TimeSource(Protocol):
    """A monotonic clock that can also sleep. The `time` module satisfies this protocol."""

    def monotonic(self) -> float: ...
    def sleep(self, seconds: float, /) -> None: ...
