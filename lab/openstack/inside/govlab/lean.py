"""Speeds up OpenStack services by caching work that they repeat on every API call. Apply each patch once."""

# Caching function signatures saves 8 s in `make demo`.

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import lru_cache
from threading import Lock
from types import FunctionType
from typing import Any


def cache_signatures() -> None:
    """Cache `inspect.getfullargspec`, which every policy check and middleware calls for the same functions."""
    inspect.getfullargspec = cache_per_function(inspect.getfullargspec)


def cache_per_function(ask: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """Wrap `ask`, which inspects a function, so that its result is cached for each inspected function.

    The cache is bounded, because some functions are re-created for each call.
    """
    known = lru_cache(512)(ask)

    def asked(function: Any) -> Any:
        plain = getattr(function, "__func__", function)
        return known(plain) if isinstance(plain, FunctionType) else ask(function)

    return asked


def load_policies_once() -> None:
    """Load the policy rules once instead of at every policy check; they never change while a site runs."""
    from oslo_policy import policy  # noqa: PLC0415 - only in a service's process

    load, lock = policy.Enforcer.load_rules, Lock()

    def load_rules(self: Any, *forced: bool) -> None:
        with lock:  # a concurrent request would otherwise see half-loaded rules and get a 403
            if any(forced) or not hasattr(self, "govlab_loaded"):
                load(self, *forced)
                self.govlab_loaded = True

    policy.Enforcer.load_rules = load_rules
