"""The simplified models of services on which failures are simulated.

A model holds server counts per site but not its owner's name, so identically placed services share one result.
"""

from typing import NamedTuple

from topology.failure_model.databases import DatabaseModel
from topology.failure_model.failure_state import EtcdModel, Placement


class AppModel(NamedTuple):
    """The failure model of a `kind: app` service: its servers, its DNS and database proxy servers, and its database.

    `entrance` is the placement of the DNS and proxy servers. `dns_delay_s` is how long clients may keep using the
    address of a failed server.
    """

    active: Placement
    dr: Placement
    entrance: Placement
    database: DatabaseModel
    dns_delay_s: int


class ServerPoolModel(NamedTuple):
    """The failure model of a service whose servers are interchangeable."""

    active: Placement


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


class DnsModel(NamedTuple):
    """The failure model of an application's DNS servers, which are also its database proxies.

    `active` is their placement at the active sites.
    `delay_s` is how long clients may keep using the address of a failed server.
    """

    role: str
    servers: Placement
    active: Placement
    delay_s: int


class NeededDatabase(NamedTuple):
    """A database service that an application depends on, with its failure model.

    `roles` maps the server roles in the application's failure model to those in the database's model.
    """

    name: str
    model: DatabaseModel
    roles: tuple[tuple[str, str], ...]


class NeededStore(NamedTuple):
    """The failure model of an object store that holds an application's buckets or replicated folders.

    `role` identifies the object store's servers in the application's failure model.
    """

    name: str
    model: ObjectStoreModel
    role: str


class CacheModel(NamedTuple):
    """The failure model of a cache: one server per site, of which a majority elects a primary at an `active` site.

    A server that reaches no other serves alone if one of `databases` has its primary at that site.
    """

    role: str
    servers: Placement
    active: Placement
    databases: tuple[NeededDatabase, ...]


class CopyModel(NamedTuple):
    """The whole-server copies of an application: their site, and the age that the newest recovery point may reach."""

    site: str
    rpo_s: int


class ApplicationServers(NamedTuple):
    """The placement of one application's servers and the names of its dependencies, as part of a failure model.

    `needed_roles` are the roles of the servers of the applications that it needs. `single_start_s` is the time limit
    for the program's start if only one instance runs at a time (`run: one`), and otherwise None.
    `caches` has one entry for each need, because two caches of one service can have their primaries at different sites.
    `has_unreplicated_volume` says that their disks hold data that reaches another site only through `copy`, if at all.
    """

    role: str
    active: Placement
    dr: Placement
    dns: DnsModel | None
    databases: tuple[str, ...]
    stores: tuple[str, ...]
    needed_roles: tuple[str, ...]
    is_managed: bool
    is_routed: bool
    single_start_s: int | None
    has_unreplicated_volume: bool
    caches: tuple[CacheModel, ...] = ()
    copy: CopyModel | None = None
    is_existing: bool = False


class ApplicationModel(NamedTuple):
    """The failure model of a department's application, including its dependencies.

    `servers` lists the applications that it needs, directly or not, in start order, and last the application itself.
    `databases` and `stores` are the services that hold the data of any of them.
    """

    servers: tuple[ApplicationServers, ...]
    databases: tuple[NeededDatabase, ...]
    stores: tuple[NeededStore, ...]


FailureModel = DatabaseModel | EtcdModel | AppModel | ApplicationModel | ServerPoolModel | ObjectStoreModel | CacheModel
