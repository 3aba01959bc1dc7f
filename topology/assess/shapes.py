"""How things are placed, without names: what is placed alike fares alike."""

from __future__ import annotations

from typing import NamedTuple

from topology.assess.damage import Placement, Store
from topology.assess.databases import Database


class Portal(NamedTuple):
    """A service of kind app: its servers, the entrances that lead to it and on to its database.

    `names_s` is how long clients may go on using the address of a server that is gone.
    """

    active: Placement
    dr: Placement
    entrance: Placement
    database: Database
    names_s: int


class Servers(NamedTuple):
    """Servers of which any one will do; those at DR sites wait until somebody sends users there."""

    active: Placement
    dr: Placement = ()


class Replicas(NamedTuple):
    """An object store: one copy at each site, spread over its servers there; at a single site up to three copies."""

    servers: Placement

    @property
    def copies(self) -> int:
        return min(3, self.servers[0][1]) if len(self.servers) == 1 else len(self.servers)

    @property
    def quorum(self) -> int:
        """Return how many copies a write needs: half of them, rounded up, as Swift counts."""
        return (self.copies + 1) // 2


Shape = Database | Store | Portal | Servers | Replicas
