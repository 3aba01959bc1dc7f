"""The clocks of a drill's journal: monotonic time for durations and UTC for timestamps."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path


def format_utc_now() -> str:
    """Return the current UTC time in ISO 8601 with milliseconds."""
    return datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def read_boot_id() -> str:
    """Return the kernel's boot id. Monotonic times are only comparable within one boot."""
    return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()


@dataclass(frozen=True)
class JournalClock:
    """The time sources of a journal: monotonic seconds and a UTC timestamp. Replaceable in tests."""

    seconds: Callable[[], float] = time.monotonic
    now: Callable[[], str] = format_utc_now
