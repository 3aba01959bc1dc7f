"""Finds the databases that a drill's test clients use: the demo application's, or that of the built-in SQL probe."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from health.probes.credentials import ProbeCredentials
from health.probes.database import PORT, DatabaseLogin
from inventories.applications import ProxiedDatabase
from inventories.components import Component, ProxyEndpoint
from inventories.fleet import Fleet, Host


@dataclass(frozen=True)
class DatabaseTarget:
    """A database and the logins with which the test clients of one active site connect to it.

    `cluster` is the database service. `service` is the prefix of the clients' names: the demo application's service
    or, for the built-in SQL probe, the same as `cluster`. The logins of the local site come first.
    """

    service: str
    cluster: str
    site: str
    write_logins: tuple[DatabaseLogin, ...]
    read_logins: tuple[DatabaseLogin, ...]
    is_demo: bool
    kind: str = "postgresql"


def list_database_targets(
    fleet: Fleet, credentials: ProbeCredentials, services: Collection[str] | None = None
) -> tuple[DatabaseTarget, ...]:
    """Return one target for each database and active site. `services` limits the clusters of the built-in SQL probe."""
    probed = (
        database
        for database in list_usable_probe_databases(fleet, credentials)
        if services is None or database.service in services
    )
    return (*_list_demo_targets(fleet), *(target for one in probed for target in _list_probe_targets(fleet, one)))


def list_usable_probe_databases(fleet: Fleet, credentials: ProbeCredentials) -> tuple[ProxiedDatabase, ...]:
    """Return the built-in SQL probe's databases that have a password. A first deployment generates it."""
    return tuple(one for one in fleet.list_probe_databases() if one.secret_name in credentials.passwords)


def list_demo_instances(fleet: Fleet) -> tuple[Host, ...]:
    """Return one instance of the demo application (`kind: app`) for each service and active site."""
    instances = {(p.service, p.site): p for p in reversed(fleet.running(Component.APP)) if p.active}
    return tuple(reversed(instances.values()))


def build_proxy_login(instance: Host, address: str, port: int) -> DatabaseLogin:
    """Return the login for the demo application's database through the proxy at this address and port."""
    return DatabaseLogin(address, instance.app.database, instance.app.database_user, port=port, proxied=True)


def build_probe_login(database: ProxiedDatabase, endpoint: ProxyEndpoint) -> DatabaseLogin:
    """Return the login for the built-in SQL probe's database at a proxy, or at a server if it has no proxies."""
    return DatabaseLogin(
        endpoint.address,
        database.name,
        database.user,
        endpoint.port,
        proxied=bool(database.proxies),
        secret_name=database.secret_name,
        kind=database.kind,
    )


def _list_demo_targets(fleet: Fleet) -> Iterator[DatabaseTarget]:
    clusters = {
        database.name: host.service for host in fleet.running(Component.PATRONI) for database in host.patroni.databases
    }
    for instance in list_demo_instances(fleet):
        logins = tuple(build_proxy_login(instance, proxy.address, proxy.port) for proxy in instance.app.proxies)
        cluster = clusters.get(instance.app.database, "")
        yield DatabaseTarget(
            instance.service, cluster, instance.site, logins, _list_read_logins(fleet, logins), is_demo=True
        )


def _list_probe_targets(fleet: Fleet, database: ProxiedDatabase) -> Iterator[DatabaseTarget]:
    servers = [host for host in fleet.hosts if host.service == database.service]
    endpoints = database.proxies or tuple(ProxyEndpoint(one.name, one.site, one.address, PORT) for one in servers)
    active_sites = {host.site for host in fleet.hosts if host.active}
    for site in dict.fromkeys(server.site for server in servers if server.active):
        ordered = sorted(endpoints, key=lambda endpoint: (endpoint.site != site, endpoint.site not in active_sites))
        logins = tuple(build_probe_login(database, endpoint) for endpoint in ordered)
        read_logins = _list_read_logins(fleet, logins) if database.proxies else logins
        yield DatabaseTarget(
            database.service, database.service, site, logins, read_logins, is_demo=False, kind=database.kind
        )


def _list_read_logins(fleet: Fleet, write_logins: Sequence[DatabaseLogin]) -> tuple[DatabaseLogin, ...]:
    """Return the logins for the read port of each database proxy, which routes to the replicas."""
    ports = {
        (host.address, cluster.write_port): cluster.read_port
        for host in fleet.running(Component.PROXY)
        for cluster in host.proxy.clusters
    }
    return tuple(
        replace(login, port=port) for login in write_logins if (port := ports.get((login.address, login.port)))
    )
