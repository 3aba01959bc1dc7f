"""The interface for fencing a site: blocking its traffic to the services of all other sites."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

Refusing = Mapping[str, bool | None]
"""Whether each firewall blocks a site's traffic, by host; None if the host did not respond."""
Fences = Mapping[str, Refusing]
"""The FenceStatus of each site."""


class Borders(Protocol):
    """Fences and unfences sites, by their topology names. Every call is idempotent and has a timeout."""

    def fence(self, site: str) -> Refusing:
        """Block a site's traffic at every other site, reset its connections, and return the status as read back.

        Raises OutsideFailed.
        """

    def unfence(self, site: str) -> Refusing:
        """Lift the fence around a site everywhere and return the status as read back. Raises OutsideFailed."""

    def fenced(self) -> Fences:
        """Read the fence rules back from the firewalls. Firewalls at wholly unreachable sites are left out."""
