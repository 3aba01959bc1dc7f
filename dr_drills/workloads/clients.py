"""Builds the test clients that use each application from outside during a drill, from the inventory variables."""

from __future__ import annotations

from collections.abc import Iterator

from dr_drills.workloads.app_clients import ApplicationClient, DnsClient
from dr_drills.workloads.attempts import ATTEMPT_TIMEOUT_S, ClientKind, WorkloadClient
from dr_drills.workloads.connection_pool import ConnectionPool
from dr_drills.workloads.databases import READ_QUERY, DatabaseClient
from dr_drills.workloads.markers import (
    build_marker_insert,
    build_proxy_login,
    get_marker_table_name,
    list_active_applications,
)
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.probes.fleet import Fleet, Host
from health.probes.http_client import ProbeClient


def build_test_clients(fleet: Fleet, keys: ProbeCredentials, run: str) -> tuple[WorkloadClient, ...]:
    """Build the test clients of a run. Call `MarkerTables.prepare` first to create the tables they write to.

    Each application gets a database writer and a reader per active site, each able to use all proxies, plus one
    application client and one DNS client.
    """
    return (*_build_database_clients(fleet, keys, run), *_build_application_clients(fleet, keys, run))


def _build_database_clients(fleet: Fleet, keys: ProbeCredentials, run: str) -> Iterator[WorkloadClient]:
    sites = {place.address: place.site for place in fleet.hosts}
    for app in list_active_applications(fleet):
        variants = (
            (ClientKind.WRITER, build_marker_insert(run), _list_write_logins(app)),
            (ClientKind.READER, READ_QUERY, _list_read_logins(fleet, app)),
        )
        for kind, statement, logins in variants:
            if logins:
                pool = ConnectionPool(logins, keys, writes=kind.writes)
                yield DatabaseClient(f"{app.service}-{kind}-{app.site}", kind, app.service, pool, statement, sites)


def _build_application_clients(fleet: Fleet, keys: ProbeCredentials, run: str) -> Iterator[WorkloadClient]:
    for app in {app.service: app for app in list_active_applications(fleet)}.values():
        servers = [
            p for p in fleet.hosts_with("dns_names") if any(n["name"] == app.service for n in p.variables["dns_names"])
        ]
        if not servers:
            continue
        fqdn = f"{app.service}.{servers[0].variables['dns_domain']}"
        sites = {server.address: server.site for server in servers}
        yield DnsClient(f"{app.service}-{ClientKind.RESOLVER}", servers[0].service, sites, fqdn)
        name, web, port = (
            f"{app.service}-{ClientKind.CITIZEN}",
            ProbeClient(keys, ATTEMPT_TIMEOUT_S),
            int(app.variables["app_port"]),
        )
        yield ApplicationClient(name, app.service, tuple(sites), fqdn, web, get_marker_table_name(run), port)


def _list_write_logins(app: Host) -> tuple[DatabaseLogin, ...]:
    return tuple(
        build_proxy_login(app, str(proxy["address"]), int(proxy["port"])) for proxy in app.variables["app_entrances"]
    )


def _list_read_logins(fleet: Fleet, app: Host) -> tuple[DatabaseLogin, ...]:
    """Return the logins for the read port of each database proxy, which routes to the replicas."""
    ports = {
        (place.address, int(cluster["write_port"])): int(cluster["read_port"])
        for place in fleet.hosts_with("haproxy_clusters")
        for cluster in place.variables["haproxy_clusters"]
    }
    pairs = (
        (str(proxy["address"]), ports.get((str(proxy["address"]), int(proxy["port"]))))
        for proxy in app.variables["app_entrances"]
    )
    return tuple(build_proxy_login(app, address, port) for address, port in pairs if port)
