"""Caches values that are derived from a whole cloud."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import lru_cache, wraps
from typing import TypeVar

from topology.model import Cloud

T = TypeVar("T")


@dataclass(frozen=True)
class _CloudIdentity:
    """A cache key for a cloud, which is frozen but not hashable. Holding the cloud keeps its id from being reused."""

    id: int
    cloud: Cloud = field(compare=False)


def cache_per_cloud(derive: Callable[[Cloud], T]) -> Callable[[Cloud], T]:
    """Cache a function's results for the last two clouds, which covers both revisions of a change."""

    @lru_cache(maxsize=2)
    def look_up(key: _CloudIdentity) -> T:
        return derive(key.cloud)

    @wraps(derive)
    def cached(cloud: Cloud) -> T:
        return look_up(_CloudIdentity(id(cloud), cloud))

    return cached
