"""Named locks for objects that the API can only change by read-modify-write."""

from __future__ import annotations

import threading
from collections import defaultdict

_LOCKS: defaultdict[str, threading.Lock] = defaultdict(threading.Lock)
_GUARD = threading.Lock()


def get_named_lock(name: str) -> threading.Lock:
    """Return the process-wide lock with this name."""
    with _GUARD:
        return _LOCKS[name]
