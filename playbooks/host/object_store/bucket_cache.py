"""Remembers briefly that an account or bucket exists. Without memcached, Swift looks up both for every request."""

from __future__ import annotations

from time import monotonic
from typing import Any

from swift.common.http import is_success
from swift.proxy.controllers import base

CACHE_SECONDS = 2


class BucketCache:
    """The part of memcached's interface that Swift uses for these lookups. All entries expire together."""

    def __init__(self) -> None:
        self._entries: dict[str, dict[str, Any]] = {}
        self._expires = 0.0

    def get(self, key: str) -> dict[str, Any] | None:
        return self._entries.get(key) if monotonic() < self._expires else None

    def set(self, key: str, entry: dict[str, Any], **_options: float) -> None:
        if monotonic() >= self._expires:
            self._entries, self._expires = {}, monotonic() + CACHE_SECONDS
        # What is missing is not remembered, so that it can be used as soon as another server has created it.
        if is_success(entry["status"]) and entry.get("account_really_exists", True):
            self._entries[key] = entry
        else:
            self.delete(key)

    def delete(self, key: str) -> None:
        self._entries.pop(key, None)


def cache_bucket_lookups() -> None:
    """Patch only these lookups. With a cache in the pipeline, tempauth would issue tokens for Swift's own API."""
    cache = BucketCache()
    base.cache_from_env = lambda *_: cache
