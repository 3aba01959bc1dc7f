"""The test clients that write to or read from a database, and the list of a cloud's clients with the demo's."""

import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from dr_drills.workloads.app_clients import ApplicationClient, DnsClient
from dr_drills.workloads.attempts import ATTEMPT_TIMEOUT_S, Attempt, AttemptOutcome, ClientKind, WorkloadClient
from dr_drills.workloads.connection_pool import ConnectionPool
from dr_drills.workloads.database_targets import DatabaseTarget, list_database_targets, list_demo_instances
from dr_drills.workloads.engines import CLIENT_ENGINES
from dr_drills.workloads.markers import get_marker_table_name
from dr_drills.workloads.session import StatementRejected, StatementResult
from govcloud.parallel import NoAnswer
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from inventories.components import Component
from inventories.fleet import Fleet

MIN_STATEMENT_S = 0.5
"""The time that a statement gets even if its session came late, so that a working session is not discarded."""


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


@dataclass(frozen=True)
class DatabaseClient:
    """A database writer or reader. `sites` maps a database server's address to its site.

    `statement` returns the server's address; a writer's statement takes the marker as its parameter.
    """

    name: str
    kind: ClientKind
    service: str
    pool: ConnectionPool
    statement: bytes
    sites: Mapping[str, str]

    def attempt(self, marker: str) -> Attempt:
        """Run the statement once, through the proxy that worked last.

        A commit that succeeds with a warning is indeterminate, because it did not wait for the synchronous standby.
        """
        began_s = time.monotonic()
        recorded_marker = marker if self.kind.writes else ""
        outcome, where, detail = self._run(recorded_marker, began_s + ATTEMPT_TIMEOUT_S)
        return Attempt(self.name, recorded_marker, began_s, time.monotonic(), outcome, where, detail)

    def close(self) -> None:
        self.pool.close()

    def _run(self, marker: str, deadline_s: float) -> tuple[AttemptOutcome, str, str]:
        try:
            session = self.pool.acquire(deadline_s)
        except NoAnswer as error:
            return AttemptOutcome.REFUSED, "", error.what.en
        try:
            parameters = [marker.encode()] if marker else []
            reply = session.execute(self.statement, parameters, max(deadline_s - time.monotonic(), MIN_STATEMENT_S))
        except NoAnswer as error:
            self.pool.discard(session)
            outcome = AttemptOutcome.REFUSED if isinstance(error, StatementRejected) else self.kind.unclear_outcome
            return outcome, "", f"through {session.login.address}: {error.what.en}"
        self.pool.release(session)
        return self._classify_reply(reply)

    def _classify_reply(self, reply: StatementResult) -> tuple[AttemptOutcome, str, str]:
        where = self.sites.get(reply.row[0], reply.row[0])
        if reply.warnings:
            return self.kind.unclear_outcome, where, "; ".join(reply.warnings)
        return AttemptOutcome.ACKNOWLEDGED, where, ""
