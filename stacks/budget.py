"""Timeouts for queries to sites: a short one for connecting, then each site's configured API timeout."""

import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from topology.model import Cloud

SITE_CONNECT_TIMEOUT_S = 2.0
"""The TCP connect timeout. A site that exceeds it is unreachable; one that connects is reachable even if slow."""
SLOW_SECONDS = 1.0
"""A site's response time is shown to the user if it exceeds this many seconds."""


@dataclass(frozen=True)
class TimeBudget:
    """The time limits of one command: a per-request timeout for each site, and a deadline on the monotonic clock."""

    timeouts: Mapping[str, float]
    deadline: float

    @property
    def remaining(self) -> float:
        """The seconds remaining until the deadline."""
        return max(0.0, self.deadline - time.monotonic())


def cloud_budget(cloud: Cloud) -> TimeBudget:
    """Return the time budget of a command that starts now and queries all sites in parallel."""
    return start_budget(site_timeouts(cloud))


def start_budget(timeouts: Mapping[str, float]) -> TimeBudget:
    """Return a time budget that starts now and allows the slowest site one connection and one response."""
    return TimeBudget(timeouts, time.monotonic() + SITE_CONNECT_TIMEOUT_S + max(timeouts.values(), default=0.0))


def site_timeouts(cloud: Cloud) -> dict[str, float]:
    """Return each site's timeout in seconds for one request (`sites.*.limits.api`)."""
    return {name: float(site.limits.api) for name, site in cloud.sites.items()}


def uniform_budget(sites: Iterable[str], seconds: float) -> TimeBudget:
    """Return a time budget that starts now, with the same timeout for every site."""
    return start_budget(dict.fromkeys(sites, seconds))
