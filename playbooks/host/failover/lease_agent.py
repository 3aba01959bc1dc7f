"""Answers HAProxy's agent checks so that only the holder of Patroni's leader lease receives writes.

While etcd does not answer, the last known holder keeps receiving them.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import socket
import socketserver
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from playbooks.host.etcd import connect_with_host_certificate
from playbooks.host.failover.lease import Lease, Member
from playbooks.host.files import replace_text
from playbooks.host.systemd import notify_watchdog

ROUTE = Path("/etc/govcloud/route")
HAPROXY = "/run/haproxy/admin.sock"
READY, MAINTENANCE = "ready up", "maint"
CITY = "city"
HOLD_SECONDS = 1.5
"""How long a reply that would tell HAProxy nothing new is held back. It must stay below its `timeout check`."""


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


@dataclass
class RoutingTable:
    """Decides which database server HAProxy sends writes to, from the known holders of Patroni's leader leases.

    A server is reported ready only after all others were put into maintenance, so two never receive writes at once.
    """

    services: tuple[Service, ...]
    route: Callable[[str], str]
    holders: dict[str, str | None] = field(default_factory=dict)
    _ready: dict[str, str | None] = field(default_factory=dict)
    _gone: dict[str, set[str]] = field(default_factory=dict)
    _lock: threading.Condition = field(default_factory=threading.Condition)

    def note(self, scope: str, holder: str | None) -> bool:
        """Record the lease holder of a cluster and return whether it changed."""
        with self._lock:
            new = scope not in self.holders or self.holders[scope] != holder
            self.holders[scope] = holder
            if new:
                self._lock.notify_all()
            return new

    def reply(self, service_name: str, server: str) -> str:
        """Return the agent-check reply for a server: ready, or in maintenance."""
        service = next((s for s in self.services if s.name == service_name), None)
        if service is None:
            return MAINTENANCE
        scope = service.routed(self.route(service_name))
        with self._lock:
            holder = self.holders.get(scope.name) if scope else None
            chosen = holder if scope and holder in scope.nodes else None
            if self._ready.get(service_name) != chosen:
                self._ready[service_name], self._gone[service_name] = chosen, set()
                self._lock.notify_all()
            if server != chosen:
                return MAINTENANCE
            others = frozenset().union(*(s.nodes for s in service.scopes)) - {server}
            return READY if others <= self._gone[service_name] else MAINTENANCE

    def await_reply(self, service_name: str, server: str, seconds: float) -> str:
        """Return the reply for a server as soon as it matters to HAProxy, or else after `seconds`.

        This saves most checks, and HAProxy learns of a change without waiting for its next one. `ready` is never held
        back, because a reloaded HAProxy starts with all servers in maintenance.
        """

        def is_urgent() -> bool:
            if self.reply(service_name, server) == READY:
                return True
            return server != self._ready.get(service_name) and server not in self._gone.get(service_name, ())

        with self._lock:
            self._lock.wait_for(is_urgent, seconds)
            return self.reply(service_name, server)

    def delivered(self, service_name: str, server: str) -> None:
        """Record that HAProxy was sent the `maint` reply for a server, unless it has become the write target."""
        with self._lock:
            if self._ready.get(service_name) != server:
                self._gone.setdefault(service_name, set()).add(server)
                self._lock.notify_all()


class RouteFile:
    """Reads the file that names the Patroni cluster to which writes are routed.

    While the file is unreadable, the last value applies; the initial value is `city` (the active sites' cluster).
    """

    def __init__(self, path: Path = ROUTE) -> None:
        self.path, self.last = path, CITY

    def __call__(self, service: str) -> str:
        """Return a service's route. A forced failover moves a single service, with the file `route-SERVICE`."""
        with contextlib.suppress(OSError, ValueError):
            return self.path.with_name(f"{self.path.name}-{service}").read_text(encoding="utf-8").strip()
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
        try:
            replace_text(self.path, json.dumps(holders))  # A flush could delay the routing after a failover.
        except OSError as error:
            print(f"cannot save the lease holders: {error}")


def build_check_handler(table: RoutingTable) -> type[socketserver.StreamRequestHandler]:
    """Return the handler of HAProxy's agent checks, which reads a line `service server` and replies with one line."""

    class Answer(socketserver.StreamRequestHandler):
        timeout = 1.0

        def handle(self) -> None:
            try:
                service, server = self.rfile.readline(512).decode(errors="replace").split()
                reply = table.await_reply(service, server, HOLD_SECONDS)
                self.wfile.write(f"{reply}\n".encode())
                if reply == MAINTENANCE:
                    table.delivered(service, server)
            except (OSError, ValueError):
                return  # the client hung up or was not HAProxy; HAProxy repeats its check

    return Answer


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
            member = Member(
                scope.name, address, partial(connect_with_host_certificate, timeout=settings["ask_seconds"])
            )
            jobs = (partial(job, member, threading.Event()) for job in (lease.follow, lease.watch))
            threads += [threading.Thread(target=job, daemon=True) for job in jobs]
    socketserver.TCPServer.request_queue_size = socket.SOMAXCONN
    socketserver.TCPServer.allow_reuse_address = True
    with socketserver.ThreadingTCPServer(("127.0.0.1", settings["port"]), build_check_handler(table)) as server:
        server.daemon_threads = True
        supervise_threads([*threads, threading.Thread(target=server.serve_forever, daemon=True)])


def supervise_threads(threads: list[threading.Thread]) -> None:
    """Start the threads and notify systemd's watchdog until one of them dies. systemd then restarts the agent."""
    for thread in threads:
        thread.start()
    while all(thread.is_alive() for thread in threads):
        notify_watchdog()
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
