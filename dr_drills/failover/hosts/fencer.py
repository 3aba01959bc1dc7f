"""The interface for fencing a site: blocking its traffic to the services of all other sites."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

FenceStatus = Mapping[str, bool | None]
"""Whether each firewall blocks a site's traffic, by host; None if the host did not respond."""
FenceStatusBySite = Mapping[str, FenceStatus]
"""The FenceStatus of each site."""


class SiteFencer(Protocol):
    """Fences and unfences sites, by their topology names. Every call is idempotent and has a timeout."""

    def fence(self, site: str) -> FenceStatus:
        """Block a site's traffic at every other site, reset its connections, and return the status as read back.

        Raises OutsideFailed.
        """

    def unfence(self, site: str) -> FenceStatus:
        """Lift the fence around a site everywhere and return the status as read back. Raises OutsideFailed."""

    def read_fences(self) -> FenceStatusBySite:
        """Read the fence rules back from the firewalls. Firewalls at wholly unreachable sites are left out."""
