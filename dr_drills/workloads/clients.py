"""Builds the test clients of the databases and of the demo application, from the inventory variables."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from dr_drills.workloads.app_clients import ApplicationClient, DnsClient
from dr_drills.workloads.attempts import ATTEMPT_TIMEOUT_S, ClientKind, WorkloadClient
from dr_drills.workloads.connection_pool import ConnectionPool
from dr_drills.workloads.database_targets import DatabaseTarget, list_database_targets, list_demo_instances
from dr_drills.workloads.databases import DatabaseClient
from dr_drills.workloads.engines import CLIENT_ENGINES
from dr_drills.workloads.markers import get_marker_table_name
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from inventories.components import Component
from inventories.fleet import Fleet


def build_test_clients(
    fleet: Fleet, credentials: ProbeCredentials, run: str, services: Collection[str] | None = None
) -> tuple[WorkloadClient, ...]:
    """Build the clients that send requests during a drill. Call `MarkerTables.prepare` first to create their tables.

    Each database gets a writer and a reader per active site, each able to use all proxies. The demo application also
    gets an application client and a DNS client. `services` limits the clusters of the built-in SQL probe.
    """
    targets = list_database_targets(fleet, credentials, services)
    return (*_build_database_clients(fleet, targets, credentials, run), *_build_demo_clients(fleet, credentials, run))


def _build_database_clients(
    fleet: Fleet, targets: Iterable[DatabaseTarget], credentials: ProbeCredentials, run: str
) -> Iterator[WorkloadClient]:
    sites = {host.address: host.site for host in fleet.hosts}
    for target in targets:
        engine = CLIENT_ENGINES[target.kind]
        insert, read = engine.build_marker_insert(get_marker_table_name(run)), engine.READ_QUERY
        variants = ((ClientKind.WRITER, insert, target.write_logins), (ClientKind.READER, read, target.read_logins))
        for kind, statement, logins in variants:
            if logins:
                pool = ConnectionPool(
                    logins,
                    credentials,
                    writes=kind.writes,
                    connect=engine.open_session,
                    head_start_s=engine.HEAD_START_S,
                )
                yield DatabaseClient(
                    f"{target.service}-{kind}-{target.site}", kind, target.service, pool, statement, sites
                )


def _build_demo_clients(fleet: Fleet, credentials: ProbeCredentials, run: str) -> Iterator[WorkloadClient]:
    for instance in {instance.service: instance for instance in list_demo_instances(fleet)}.values():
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
