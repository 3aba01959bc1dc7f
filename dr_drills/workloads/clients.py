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
from health.probes.http_client import ProbeClient
from inventories.components import Component
from inventories.fleet import Fleet, Host


def build_test_clients(fleet: Fleet, credentials: ProbeCredentials, run: str) -> tuple[WorkloadClient, ...]:
    """Build the clients that send requests during a drill. Call `MarkerTables.prepare` first to create their tables.

    Each application gets a database writer and a reader per active site, each able to use all proxies, plus one
    application client and one DNS client.
    """
    return (*_build_database_clients(fleet, credentials, run), *_build_application_clients(fleet, credentials, run))


def _build_database_clients(fleet: Fleet, credentials: ProbeCredentials, run: str) -> Iterator[WorkloadClient]:
    sites = {host.address: host.site for host in fleet.hosts}
    for instance in list_active_applications(fleet):
        variants = (
            (ClientKind.WRITER, build_marker_insert(run), _list_write_logins(instance)),
            (ClientKind.READER, READ_QUERY, _list_read_logins(fleet, instance)),
        )
        for kind, statement, logins in variants:
            if logins:
                pool = ConnectionPool(logins, credentials, writes=kind.writes)
                yield DatabaseClient(
                    f"{instance.service}-{kind}-{instance.site}", kind, instance.service, pool, statement, sites
                )


def _build_application_clients(fleet: Fleet, credentials: ProbeCredentials, run: str) -> Iterator[WorkloadClient]:
    for instance in {instance.service: instance for instance in list_active_applications(fleet)}.values():
        servers = [
            host
            for host in fleet.running(Component.DNS)
            if any(name.service == instance.service for name in host.dns.names)
        ]
        if not servers:
            continue
        fqdn = f"{instance.service}.{servers[0].dns.domain}"
        sites = {server.address: server.site for server in servers}
        yield DnsClient(f"{instance.service}-{ClientKind.RESOLVER}", servers[0].service, sites, fqdn)
        name, client, port = (
            f"{instance.service}-{ClientKind.CITIZEN}",
            ProbeClient(credentials, ATTEMPT_TIMEOUT_S),
            instance.app.port,
        )
        yield ApplicationClient(name, instance.service, tuple(sites), fqdn, client, get_marker_table_name(run), port)


def _list_write_logins(instance: Host) -> tuple[DatabaseLogin, ...]:
    return tuple(build_proxy_login(instance, proxy.address, proxy.port) for proxy in instance.app.proxies)


def _list_read_logins(fleet: Fleet, instance: Host) -> tuple[DatabaseLogin, ...]:
    """Return the logins for the read port of each database proxy, which routes to the replicas."""
    ports = {
        (host.address, cluster.write_port): cluster.read_port
        for host in fleet.running(Component.PROXY)
        for cluster in host.proxy.clusters
    }
    pairs = ((proxy.address, ports.get((proxy.address, proxy.port))) for proxy in instance.app.proxies)
    return tuple(build_proxy_login(instance, address, port) for address, port in pairs if port)
