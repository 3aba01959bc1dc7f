"""A cache of validated Keystone tokens that the services of one site share."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from threading import Lock, get_native_id
from time import time as now

CACHE_KEY = "govlab.tokens"
CACHE_ENTRIES = 4096


class TokenCache:
    """A memcache-compatible token cache for keystonemiddleware, whose built-in cache is per thread and unbounded.

    Entries are also written to `folder`, where the site's other services find them, as they would in memcached.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._lock = Lock()
        self._entries: dict[str, tuple[float, bytes]] = {}

    def get(self, key: str) -> bytes | None:
        """Return the cached token data for `key`, or None if the entry is missing or expired."""
        expires_at, value = self._entries.get(key) or self._load_shared(key)
        return value if expires_at > now() else None

    def set(self, key: str, value: bytes, time: float = 300) -> None:
        """Cache the token data `value` for `time` seconds, and share it with the site's other services."""
        expires_at = now() + time
        self._store_local(key, expires_at, value)
        with suppress(OSError):  # the other services then validate the token with Keystone themselves
            self._folder.mkdir(mode=0o700, exist_ok=True)
            draft = self._folder / f"{get_native_id()}.new"
            draft.write_bytes(b"%d\n%b" % (expires_at, value))
            draft.rename(self._path(key))

    def _load_shared(self, key: str) -> tuple[float, bytes]:
        """Load the token entry that another service wrote to the shared folder; return an expired entry if none."""
        try:
            expires_at, value = self._path(key).read_bytes().split(b"\n", 1)
        except OSError:
            return 0.0, b""
        self._store_local(key, float(expires_at), value)
        return float(expires_at), value

    def _store_local(self, key: str, expires_at: float, value: bytes) -> None:
        with self._lock:
            if len(self._entries) >= CACHE_ENTRIES:
                self._entries.clear()
                for path in self._folder.glob("*"):
                    path.unlink(missing_ok=True)
            self._entries[key] = (expires_at, value)

    def _path(self, key: str) -> Path:
        return self._folder / key.rpartition("/")[2]
