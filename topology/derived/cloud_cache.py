"""Caches values that are derived from a whole cloud."""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cache, lru_cache, partial, wraps
from typing import Concatenate

from topology.model import Cloud


@dataclass(frozen=True)
class _CloudIdentity:
    """A cache key for a cloud, which is frozen but not hashable. Holding the cloud keeps its id from being reused."""

    id: int
    cloud: Cloud = field(compare=False)


def cache_per_cloud[**P, T](derive: Callable[Concatenate[Cloud, P], T]) -> Callable[Concatenate[Cloud, P], T]:
    """Cache a function's results for the last two clouds, which covers both revisions of a change.

    Callers share a result, so they must not change it.
    """

    @lru_cache(maxsize=2)
    def bind_cloud(key: _CloudIdentity) -> Callable[..., T]:
        return cache(partial(derive, key.cloud))

    @wraps(derive)
    def cached(cloud: Cloud, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return bind_cloud(_CloudIdentity(id(cloud), cloud))(*args, **kwargs)

    return cached
