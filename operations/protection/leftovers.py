"""Finds the recovery points, snapshots and movers of what the topology no longer protects."""

from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from govcloud.errors import GovcloudError
from health.protected_servers import read_sites
from inventories.protected_servers import ProtectedServer
from stacks.isolated_network.api import SiteApi
from stacks.recovery_points.movers import list_movers
from stacks.recovery_points.removal import COLLECTIONS, ServerStorage, list_server_storage
from topology.derived.whole_servers import count_servers_by_site, list_protected_applications
from topology.model import Cloud


class Leftover(NamedTuple):
    """A server's storage at a site that neither holds nor receives it. `application` is empty if nothing names it."""

    application: str
    storage: ServerStorage

    def document(self) -> dict[str, Any]:
        storage = self.storage
        return {
            "server": storage.server,
            "application": self.application or None,
            "site": storage.api.site,
            "has_points": bool(storage.point_snapshots),
            **{collection: len(storage.select(collection)) for collection in COLLECTIONS},
        }


@dataclass(frozen=True)
class Leftovers:
    """`movers` are sites and departments. `failed_over` is the storage, at any site, that marks one of the servers.

    `errors` are of the sites that could not be read.
    """

    stored: Sequence[Leftover]
    movers: Sequence[tuple[SiteApi, str]]
    failed_over: Sequence[ServerStorage]
    errors: Sequence[GovcloudError]

    def document(self, lang: str) -> dict[str, Any]:
        return {
            "storage": [one.document() for one in self.stored],
            "movers": [{"site": api.site, "department": department} for api, department in self.movers],
            "errors": [error.document(lang) for error in self.errors],
        }


def find_leftovers(
    cloud: Cloud, servers: Sequence[ProtectedServer], applications: Collection[str] = (), ids: Collection[str] = ()
) -> Leftovers:
    """Return the leftovers of these `applications` and server `ids`, or all. `servers` are all protected servers."""
    answers = read_sites(
        cloud, cloud.sites, lambda api: (api, list_server_storage(api, cloud.name), list_movers(api, cloud.name))
    )
    read = [answer for answer in answers.values() if not isinstance(answer, GovcloudError)]
    protected, listed = list_protected_applications(cloud), Counter(server.application.name for server in servers)
    in_use = {(site, server.id) for server in servers for site in (server.site, server.target)}
    unused = [one for _, stored, _ in read for one in stored if (one.api.site, one.server) not in in_use]
    names = {
        server: f"{department}-{key}"
        for department, owner in cloud.departments.items()
        for key, application in owner.applications.items()
        for server in application.servers
    } | {one.server: name for one in unused if (name := one.read_application())}
    # The IDs of declared servers come from the state. If it lacks one, a protected server could pass for a leftover.
    doubtful = {
        one.name
        for one in protected
        if listed[one.name] < sum(count_servers_by_site(cloud, one.department, one.spec)[site] for site in one.sources)
    }

    def is_chosen(server: str) -> bool:
        name = names.get(server, "")
        is_doubtful = name in doubtful if name else bool(doubtful)
        return server in ids or (not is_doubtful and (name in applications or not (applications or ids)))

    chosen = {one.server for one in unused if is_chosen(one.server)}
    needed = {(site, one.department) for one in protected for site in (*one.sources, one.protect.to)}
    return Leftovers(
        [Leftover(names.get(one.server, ""), one) for one in unused if one.server in chosen],
        [(api, department) for api, _, movers in read for department in movers if (api.site, department) not in needed],
        [one for _, stored, _ in read for one in stored if one.server in chosen and one.has_failed_over],
        [answer for answer in answers.values() if isinstance(answer, GovcloudError)],
    )
