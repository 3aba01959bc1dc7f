"""Timeouts for queries to sites: a short one for connecting, then each site's configured API timeout."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from topology.model import Cloud

REACH_SECONDS = 2.0
"""The TCP connect timeout. A site that exceeds it is unreachable; one that connects is reachable even if slow."""
SLOW_SECONDS = 1.0
"""A response that takes longer than this is shown with its duration."""


@dataclass(frozen=True)
class Budget:
    """The time limits of one command: a per-request timeout for each site, and a deadline on the monotonic clock."""

    answers: Mapping[str, float]
    until: float

    @property
    def left(self) -> float:
        """The seconds remaining until the deadline."""
        return max(0.0, self.until - time.monotonic())


def budget_of(cloud: Cloud) -> Budget:
    """Return the time budget of a command that starts now and queries all sites in parallel."""
    return budget(allowed(cloud))


def budget(answers: Mapping[str, float]) -> Budget:
    """Return a time budget that starts now and allows the slowest site one connection and one response."""
    return Budget(answers, time.monotonic() + REACH_SECONDS + max(answers.values(), default=0.0))


def allowed(cloud: Cloud) -> dict[str, float]:
    """Return each site's timeout in seconds for one request (`sites.*.limits.api`)."""
    return {name: float(site.limits.api) for name, site in cloud.sites.items()}


def alike(sites: Iterable[str], seconds: float) -> Budget:
    """Return a time budget that starts now, with the same timeout for every site."""
    return budget(dict.fromkeys(sites, seconds))
