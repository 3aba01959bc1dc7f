"""Who can shut a site out: what stands between it and the services of all other sites."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

Refusing = Mapping[str, bool | None]
"""Which borders refuse what comes from a site; None for one that does not say."""
Fences = Mapping[str, Refusing]
"""The same by site."""


class Borders(Protocol):
    """Every call is idempotent and limited in time; sites are names of the topology."""

    def fence(self, site: str) -> Refusing:
        """Let every border of another site reset and drop what comes from a site, and return what their rules say then.

        Raises OutsideFailed.
        """

    def unfence(self, site: str) -> Refusing:
        """Let it in again everywhere, and return the same. Raises OutsideFailed."""

    def fenced(self) -> Fences:
        """Return what the rules say, read back from the borders; sites of which nothing answers are not in it."""
