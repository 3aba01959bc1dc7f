"""The plan of a test failover: its site, subnet, test servers and the traffic between them."""

from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import IPv4Network
from typing import Literal

from dr_drills.evidence.isolated_failovers import DataSource
from inventories.hosts import PlannedHost
from stacks.isolated_network.spec import SSH_PORT, AllowedTraffic
from topology.derived.applications import HEALTH_PORT, HTTPS_PORT, DeclaredApplication, ResolvedNeed
from topology.kinds import object_store

CopyKind = Literal["database", "store", "application"]
CLIENT_PORTS: dict[CopyKind, int] = {"store": object_store.PORT, "application": HTTPS_PORT}
ACCESS_SERVER = "test-access"
SUBNET_CANDIDATES = ("192.168.252.0/24", "172.31.252.0/24", "10.255.252.0/24", "100.127.252.0/24")
FIRST_HOST_NUMBER = 10


@dataclass(frozen=True)
class PlannedTestServer:
    """A test failover server that replaces one service. `source_host` is the production host that supplies its data."""

    name: str
    service: str
    kind: CopyKind
    address: str
    port: int
    source_host: str = ""


@dataclass(frozen=True)
class IsolatedFailoverPlan:
    """The site, subnet, servers and applications of a test failover.

    `applications` holds the selected applications and their dependencies. `neighbor` is a production host at the site;
    the access server (the test's jump host) gets a port in that host's network.
    """

    site: str
    source: DataSource
    applications: tuple[DeclaredApplication, ...]
    cidr: IPv4Network
    copies: tuple[PlannedTestServer, ...]
    neighbor: PlannedHost

    @property
    def access_address(self) -> str:
        return str(self.cidr[FIRST_HOST_NUMBER])

    def get_copy(self, service: str) -> PlannedTestServer:
        return next(copy for copy in self.copies if copy.service == service)

    def list_copies(self, kind: CopyKind) -> tuple[PlannedTestServer, ...]:
        return tuple(copy for copy in self.copies if copy.kind == kind)

    def list_needs(self, service: str) -> tuple[ResolvedNeed, ...]:
        """Return the databases, or the buckets and folders, that are copied from a service."""
        return tuple(need for one in self.applications for need in one.list_needs() if need.service == service)

    def list_traffic(self, address: str) -> tuple[AllowedTraffic, ...]:
        """Return the security group rules of the server at an address."""
        rules = set()
        for client, server, port in self._list_connections():
            if address == client:
                rules.add(AllowedTraffic("egress", f"{server}/32", port))
            elif address == server:
                rules.add(AllowedTraffic("ingress", f"{client}/32", port))
        return tuple(sorted(rules))

    def _list_connections(self) -> Iterator[tuple[str, str, int]]:
        """Yield (client, server, port) for each allowed connection. No test server may connect to the access server."""
        for copy in self.copies:
            ports = (SSH_PORT, copy.port, *([HEALTH_PORT] if copy.kind == "application" else []))
            yield from ((self.access_address, copy.address, port) for port in ports)
        for application in self.applications:
            for need in application.list_needs("database", "bucket", "folder", "application"):
                server = self.get_copy(need.service or need.spec.application or "")
                yield self.get_copy(application.name).address, server.address, server.port
