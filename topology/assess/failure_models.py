"""The simplified models of services on which failures are simulated.

A model holds server counts per site but no names, so identically placed services share one result.
"""

from __future__ import annotations

from typing import NamedTuple

from topology.assess.databases import DatabaseModel
from topology.assess.failure_state import EtcdModel, Placement


class AppModel(NamedTuple):
    """The model of an `app` service: its servers, its DNS and database proxy servers (`entrance`), and its database.

    `dns_delay_s` is how long clients may keep using the address of a failed server.
    """

    active: Placement
    dr: Placement
    entrance: Placement
    database: DatabaseModel
    dns_delay_s: int


class ServerPoolModel(NamedTuple):
    """The failure model of interchangeable servers. DR site servers serve only after an operator redirects users."""

    active: Placement
    dr: Placement = ()


class ObjectStoreModel(NamedTuple):
    """The model of an object store: one replica per site, or up to three replicas if there is only one site."""

    servers: Placement

    @property
    def copies(self) -> int:
        return min(3, self.servers[0][1]) if len(self.servers) == 1 else len(self.servers)

    @property
    def quorum(self) -> int:
        """The number of replicas that a write needs: half, rounded up, as in Swift."""
        return (self.copies + 1) // 2


FailureModel = DatabaseModel | EtcdModel | AppModel | ServerPoolModel | ObjectStoreModel
