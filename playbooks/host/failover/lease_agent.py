"""Answers HAProxy's agent checks so that only the holder of Patroni's leader lease receives writes.

While etcd does not answer, the last known holder keeps receiving them.
"""

from __future__ import annotations

import argparse
import base64
import contextlib
import http.client
import json
import os
import socket
import socketserver
import ssl
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

TLS = Path("/etc/govcloud/tls")
ROUTE = Path("/etc/govcloud/route")
HAPROXY = "/run/haproxy/admin.sock"
READY, MAINTENANCE = "ready up", "maint"
CITY = "city"
OUTAGE_SECONDS = 3.0


class NoResponse(Exception):
    """An etcd member did not answer a read of Patroni's leader lease."""


@dataclass(frozen=True)
class PatroniCluster:
    """A Patroni cluster: its nodes and the addresses of its etcd members."""

    name: str
    nodes: frozenset[str]
    etcd: tuple[str, ...]


@dataclass(frozen=True)
class Service:
    """A database service: its cluster in the active sites (`city`), and the standby clusters that can take over."""

    name: str
    city: PatroniCluster
    others: tuple[PatroniCluster, ...]

    @classmethod
    def of(cls, settings: dict[str, Any]) -> Service:
        """Build the description of a database service from the Ansible role's variables."""
        city = PatroniCluster(
            settings["city_scope"], frozenset(n["name"] for n in settings["city"]), _addresses(settings["city_etcd"])
        )
        others = (PatroniCluster(d["scope"], frozenset([d["name"]]), _addresses(d["etcd"])) for d in settings["dr"])
        return cls(settings["service"], city, tuple(others))

    @property
    def scopes(self) -> tuple[PatroniCluster, ...]:
        return (self.city, *self.others)

    def routed(self, route: str) -> PatroniCluster | None:
        """Return the Patroni cluster that `route` selects.

        `route` is `city` (the cluster in the active sites), `dr` (the first standby cluster) or a cluster's name.
        """
        if route == "dr":
            return next(iter(self.others), None)
        return next((s for s in self.scopes if route in {s.name, CITY if s is self.city else s.name}), None)


def _addresses(members: list[dict[str, Any]]) -> tuple[str, ...]:
    return tuple(member["address"] for member in members)


@dataclass(frozen=True)
class LeaseReading:
    """One linearizable read of Patroni's leader lease: its holder, etcd's revision, and when the request was sent."""

    holder: str | None
    revision: int
    sent: float


class Member:
    """A persistent connection to one etcd member, for reading the lease of one cluster."""

    def __init__(self, scope: str, address: str, connect: Callable[[str], http.client.HTTPConnection]) -> None:
        self.scope, self.address, self._connect = scope, address, connect
        self._connection: http.client.HTTPConnection | None = None

    def read_lease(self) -> LeaseReading:
        """Read Patroni's leader lease with a quorum read. Raises NoResponse if the etcd member does not answer."""
        try:
            return self._request()
        except (OSError, http.client.HTTPException, ValueError, KeyError) as error:
            if self._connection is not None:
                self._connection.close()
                self._connection = None
            raise NoResponse(self.address) from error

    def _request(self) -> LeaseReading:
        if self._connection is None:
            self._connection = self._connect(self.address)
        key = base64.b64encode(f"/service/{self.scope}/leader".encode()).decode()
        sent = time.monotonic()
        self._connection.request("POST", "/v3/kv/range", json.dumps({"key": key}), {"Content-Type": "application/json"})
        response = self._connection.getresponse()
        text = response.read()
        if response.status != http.client.OK:
            raise ValueError(text)
        body = json.loads(text)
        holder = base64.b64decode(body["kvs"][0]["value"]).decode() if body.get("kvs") else None
        return LeaseReading(holder, int(body["header"]["revision"]), sent)


class Lease:
    """Tracks the leader lease of one Patroni cluster, with a thread for each etcd member.

    Only one member is polled while it answers. When its answer is overdue, all members are polled, so that a dead
    member causes no further delay.
    """

    def __init__(self, scope: str, interval: float, publish: Callable[[str, str | None], None]) -> None:
        self.scope, self.interval, self._publish = scope, interval, publish
        self._preferred = ""
        self._revision = 0
        self._answered = time.monotonic() - 2 * interval
        self._reported_outage = False
        self._lock = threading.Lock()

    def follow(self, member: Member, stop: threading.Event) -> None:
        """Read the leader lease from one etcd member whenever that member must be polled, until `stop` is set."""
        while not stop.is_set():
            if member.address == self._preferred or self._is_overdue():
                try:
                    self.accept(member.address, member.read_lease())
                except NoResponse:
                    self._report_outage()
            stop.wait(self.interval)

    def accept(self, address: str, reading: LeaseReading) -> None:
        """Publish a reading of the leader lease, unless a concurrent request has returned a newer reading."""
        with self._lock:
            # A request sent after the last answer is newer whatever its revision: etcd may have been rebuilt.
            if reading.revision < self._revision and reading.sent < self._answered:
                return
            if self._is_overdue():
                self._preferred = address
            if self._reported_outage:
                print(f"{self.scope}: etcd answers again")
            self._revision, self._answered, self._reported_outage = reading.revision, time.monotonic(), False
            self._publish(self.scope, reading.holder)

    def _is_overdue(self) -> bool:
        return time.monotonic() - self._answered >= 2 * self.interval

    def _report_outage(self) -> None:
        with self._lock:
            if not self._reported_outage and time.monotonic() - self._answered > OUTAGE_SECONDS:
                self._reported_outage = True
                print(f"{self.scope}: no etcd member answers; keeping the last known lease holder")


@dataclass
class RoutingTable:
    """Decides which database server HAProxy sends writes to, from the known holders of Patroni's leader leases.

    A server is reported ready only after all others were put into maintenance, so two never receive writes at once.
    """

    services: tuple[Service, ...]
    route: Callable[[], str]
    holders: dict[str, str | None] = field(default_factory=dict)
    _ready: dict[str, str | None] = field(default_factory=dict)
    _gone: dict[str, set[str]] = field(default_factory=dict)
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def note(self, scope: str, holder: str | None) -> bool:
        """Record the lease holder of a cluster and return whether it changed."""
        with self._lock:
            new = scope not in self.holders or self.holders[scope] != holder
            self.holders[scope] = holder
            return new

    def reply(self, service_name: str, server: str) -> str:
        """Return the agent-check reply for a server: ready, or in maintenance."""
        service = next((s for s in self.services if s.name == service_name), None)
        if service is None:
            return MAINTENANCE
        scope = service.routed(self.route())
        with self._lock:
            holder = self.holders.get(scope.name) if scope else None
            chosen = holder if scope and holder in scope.nodes else None
            if self._ready.get(service_name) != chosen:
                self._ready[service_name], self._gone[service_name] = chosen, set()
            if server != chosen:
                return MAINTENANCE
            others = frozenset().union(*(s.nodes for s in service.scopes)) - {server}
            return READY if others <= self._gone[service_name] else MAINTENANCE

    def delivered(self, service_name: str, server: str) -> None:
        """Record that HAProxy was sent the `maint` reply for a server, unless it has become the write target."""
        with self._lock:
            if self._ready.get(service_name) != server:
                self._gone.setdefault(service_name, set()).add(server)


class RouteFile:
    """Reads the file that names the Patroni cluster to which writes are routed.

    While the file is unreadable, the last value applies; the initial value is `city` (the active sites' cluster).
    """

    def __init__(self, path: Path = ROUTE) -> None:
        self.path, self.last = path, CITY

    def __call__(self) -> str:
        with contextlib.suppress(OSError, ValueError):
            self.last = self.path.read_text(encoding="utf-8").strip() or CITY
        return self.last


class HolderCache:
    """An on-disk cache of the last known Patroni leaders, used if the agent restarts while etcd is unavailable."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def load(self) -> dict[str, str | None]:
        """Return the saved leader of each cluster as {cluster: holder or None}; empty if the file is unreadable."""
        try:
            found = json.loads(self.path.read_text(encoding="utf-8"))
        except (OSError, ValueError):
            return {}
        return found if isinstance(found, dict) else {}

    def save(self, holders: dict[str, str | None]) -> None:
        """Save each cluster's leader lease holder to disk. A write error, such as a full disk, is only logged."""
        fresh = self.path.with_suffix(".new")
        try:
            fresh.write_text(json.dumps(holders), encoding="utf-8")
            fresh.replace(self.path)
        except OSError as error:
            print(f"cannot save the lease holders: {error}")


def build_check_handler(table: RoutingTable) -> type[socketserver.StreamRequestHandler]:
    """Return the handler of HAProxy's agent checks, which reads a line `service server` and replies with one line."""

    class Answer(socketserver.StreamRequestHandler):
        timeout = 1.0

        def handle(self) -> None:
            try:
                service, server = self.rfile.readline(512).decode(errors="replace").split()
                reply = table.reply(service, server)
                self.wfile.write(f"{reply}\n".encode())
                if reply == MAINTENANCE:
                    table.delivered(service, server)
            except (OSError, ValueError):
                return  # the client hung up or was not HAProxy; HAProxy repeats its check

    return Answer


def connect_to_etcd(address: str, seconds: float) -> http.client.HTTPConnection:
    """Return a connection to an etcd member, authenticated with the host's certificate."""
    context = ssl.create_default_context(cafile=str(TLS / "ca.crt"))
    context.load_cert_chain(TLS / "host.crt", TLS / "host.key")
    return http.client.HTTPSConnection(address, 2379, timeout=seconds, context=context)


def serve(settings: dict[str, Any]) -> None:
    """Track the leader lease of every Patroni cluster and answer HAProxy's agent checks until a thread dies."""
    services = tuple(Service.of(s) for s in settings["clusters"])
    cache = HolderCache(Path(os.environ["STATE_DIRECTORY"]) / "holders.json")
    table = RoutingTable(services, RouteFile(), cache.load())
    saving = threading.Lock()

    def publish(scope: str, holder: str | None) -> None:
        if table.note(scope, holder):
            print(f"{scope}: held by {holder or 'nobody'}")
            with saving:
                cache.save(dict(table.holders))

    threads = []
    for scope in {scope for service in services for scope in service.scopes}:
        lease = Lease(scope.name, settings["interval_seconds"], publish)
        for address in scope.etcd:
            member = Member(scope.name, address, lambda address: connect_to_etcd(address, settings["ask_seconds"]))
            threads.append(threading.Thread(target=lease.follow, args=(member, threading.Event()), daemon=True))
    socketserver.TCPServer.request_queue_size = socket.SOMAXCONN
    socketserver.TCPServer.allow_reuse_address = True
    with socketserver.ThreadingTCPServer(("127.0.0.1", settings["port"]), build_check_handler(table)) as server:
        server.daemon_threads = True
        supervise_threads([*threads, threading.Thread(target=server.serve_forever, daemon=True)])


def supervise_threads(threads: list[threading.Thread]) -> None:
    """Start the threads and notify systemd's watchdog until one of them dies. systemd then restarts the agent."""
    for thread in threads:
        thread.start()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as channel:
        while all(thread.is_alive() for thread in threads):
            if path := os.environ.get("NOTIFY_SOCKET"):
                channel.sendto(b"WATCHDOG=1", "\0" + path[1:] if path.startswith("@") else path)
            time.sleep(2)


def list_write_servers(service: str, status: str) -> list[str]:
    """Return the servers that are UP in a service's write backend, from the output of HAProxy's `show stat`."""
    rows = (line.split(",") for line in status.splitlines())
    return [row[1] for row in rows if row[0] == f"{service}-write" and row[1] != "BACKEND" and row[17:18] == ["UP"]]


def verify_write_routes(settings: dict[str, Any], deadline: float) -> int:
    """Wait until HAProxy routes each service's writes to exactly one server, and print these servers.

    Returns the exit code 2 if that has not happened by the deadline.
    """
    for service in [s["service"] for s in settings["clusters"]]:
        while len(servers := list_write_servers(service, _read_haproxy_stats())) != 1:
            if time.time() > deadline:
                print(
                    f"{service}: HAProxy routes writes to {len(servers)} servers instead of exactly one:"
                    " see its status page on port 7000",
                    file=sys.stderr,
                )
                return 2
            time.sleep(0.5)
        print(f"{service}: {servers[0]}")
    return 0


def _read_haproxy_stats() -> str:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(5)
        connection.connect(HAPROXY)
        connection.sendall(b"show stat\n")
        return b"".join(iter(lambda: connection.recv(65536), b"")).decode()


def main() -> int:
    """Run the agent or, with --prove, verify HAProxy's write routes."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", type=Path)
    parser.add_argument("--prove", type=float, metavar="SECONDS")
    args = parser.parse_args()
    settings = json.loads(args.settings.read_text(encoding="utf-8"))
    if args.prove is not None:
        return verify_write_routes(settings, time.time() + args.prove)
    serve(settings)
    return 1


if __name__ == "__main__":
    sys.exit(main())
