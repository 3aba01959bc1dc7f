"""Tells HAProxy which server holds the lease of its cluster, one at a time; keeps to the last known holder."""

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
READY, AWAY = "ready up", "maint"
CITY = "city"
OUTAGE_SECONDS = 3.0


class Unanswered(Exception):
    """An etcd member did not say who holds the lease."""


@dataclass(frozen=True)
class Scope:
    """A Patroni cluster: its nodes, and the addresses of its consensus store."""

    name: str
    nodes: frozenset[str]
    etcd: tuple[str, ...]


@dataclass(frozen=True)
class Service:
    """A database service: the city's cluster, and the standby clusters that can take its place."""

    name: str
    city: Scope
    others: tuple[Scope, ...]

    @classmethod
    def of(cls, said: dict[str, Any]) -> Service:
        """Return a service from the role's variables."""
        city = Scope(said["city_scope"], frozenset(n["name"] for n in said["city"]), _addresses(said["city_etcd"]))
        others = (Scope(d["scope"], frozenset([d["name"]]), _addresses(d["etcd"])) for d in said["dr"])
        return cls(said["service"], city, tuple(others))

    @property
    def scopes(self) -> tuple[Scope, ...]:
        return (self.city, *self.others)

    def routed(self, route: str) -> Scope | None:
        """Return the cluster that `route` names: `city`, `dr` (the first standby cluster) or a cluster's name."""
        if route == "dr":
            return next(iter(self.others), None)
        return next((s for s in self.scopes if route in {s.name, CITY if s is self.city else s.name}), None)


def _addresses(members: list[dict[str, Any]]) -> tuple[str, ...]:
    return tuple(member["address"] for member in members)


@dataclass(frozen=True)
class Reading:
    """One linearizable read of a lease: its holder, etcd's revision, and when the request was sent."""

    holder: str | None
    revision: int
    sent: float


class Member:
    """A persistent connection to one etcd member, for reading the lease of one cluster."""

    def __init__(self, scope: str, address: str, connect: Callable[[str], http.client.HTTPConnection]) -> None:
        self.scope, self.address, self._connect = scope, address, connect
        self._connection: http.client.HTTPConnection | None = None

    def read_lease(self) -> Reading:
        """Return the lease as a quorum confirms it. Raises Unanswered."""
        try:
            return self._request()
        except (OSError, http.client.HTTPException, ValueError, KeyError) as error:
            if self._connection is not None:
                self._connection.close()
                self._connection = None
            raise Unanswered(self.address) from error

    def _request(self) -> Reading:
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
        return Reading(holder, int(body["header"]["revision"]), sent)


class Lease:
    """Follows the lease of one cluster, with a thread for each etcd member.

    One member is polled while it answers. Once its answer is overdue all are, so a dead member delays no other.
    """

    def __init__(self, scope: str, interval: float, publish: Callable[[str, str | None], None]) -> None:
        self.scope, self.interval, self._publish = scope, interval, publish
        self._preferred = ""
        self._revision = 0
        self._answered = time.monotonic() - 2 * interval
        self._reported_outage = False
        self._lock = threading.Lock()

    def follow(self, member: Member, stop: threading.Event) -> None:
        """Poll a member whenever it is needed, until `stop` is set."""
        while not stop.is_set():
            if member.address == self._preferred or self._is_overdue():
                try:
                    self.accept(member.address, member.read_lease())
                except Unanswered:
                    self._report_outage()
            stop.wait(self.interval)

    def accept(self, address: str, reading: Reading) -> None:
        """Publish a reading unless a concurrent request has returned a newer one."""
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
                print(f"{self.scope}: no etcd member answers; the last known holder stays")


@dataclass
class Board:
    """What is known of the leases, and what HAProxy was told: none is ready before all others were told to go."""

    services: tuple[Service, ...]
    route: Callable[[], str]
    holders: dict[str, str | None] = field(default_factory=dict)
    _ready: dict[str, str | None] = field(default_factory=dict)
    _gone: dict[str, set[str]] = field(default_factory=dict)
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def note(self, scope: str, holder: str | None) -> bool:
        """Keep who holds the lease of a cluster; tell whether that is new."""
        with self._lock:
            new = scope not in self.holders or self.holders[scope] != holder
            self.holders[scope] = holder
            return new

    def reply(self, service_name: str, server: str) -> str:
        """Return what HAProxy is told of a server: ready, or in maintenance."""
        service = next((s for s in self.services if s.name == service_name), None)
        if service is None:
            return AWAY
        scope = service.routed(self.route())
        with self._lock:
            holder = self.holders.get(scope.name) if scope else None
            chosen = holder if scope and holder in scope.nodes else None
            if self._ready.get(service_name) != chosen:
                self._ready[service_name], self._gone[service_name] = chosen, set()
            if server != chosen:
                return AWAY
            others = frozenset().union(*(s.nodes for s in service.scopes)) - {server}
            return READY if others <= self._gone[service_name] else AWAY

    def delivered(self, service_name: str, server: str) -> None:
        """Keep that HAProxy has been told to let a server go, unless it holds the lease by now."""
        with self._lock:
            if self._ready.get(service_name) != server:
                self._gone.setdefault(service_name, set()).add(server)


class Route:
    """The file that says which cluster serves; unreadable, the last word counts, and at first the city."""

    def __init__(self, path: Path = ROUTE) -> None:
        self.path, self.last = path, CITY

    def __call__(self) -> str:
        with contextlib.suppress(OSError, ValueError):
            self.last = self.path.read_text(encoding="utf-8").strip() or CITY
        return self.last


class Memory:
    """The last known holders on disk, for an agent that restarts while no store answers."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def load(self) -> dict[str, str | None]:
        """Return {cluster: holder or None}; empty when there is nothing readable."""
        try:
            found = json.loads(self.path.read_text(encoding="utf-8"))
        except (OSError, ValueError):
            return {}
        return found if isinstance(found, dict) else {}

    def save(self, holders: dict[str, str | None]) -> None:
        """Keep the holders; a full disk costs the memory, not the service."""
        fresh = self.path.with_suffix(".new")
        try:
            fresh.write_text(json.dumps(holders), encoding="utf-8")
            fresh.replace(self.path)
        except OSError as error:
            print(f"could not keep the holders: {error}")


def answerer(board: Board) -> type[socketserver.StreamRequestHandler]:
    """Return the handler of HAProxy's questions: a line `service server`, answered by a line."""

    class Answer(socketserver.StreamRequestHandler):
        timeout = 1.0

        def handle(self) -> None:
            try:
                service, server = self.rfile.readline(512).decode(errors="replace").split()
                told = board.reply(service, server)
                self.wfile.write(f"{told}\n".encode())
                if told == AWAY:
                    board.delivered(service, server)
            except (OSError, ValueError):
                return  # it hung up, or was no HAProxy: it asks again

    return Answer


def dial(address: str, seconds: float) -> http.client.HTTPConnection:
    """Return a connection to a member of a store, with the host's certificate."""
    context = ssl.create_default_context(cafile=str(TLS / "ca.crt"))
    context.load_cert_chain(TLS / "host.crt", TLS / "host.key")
    return http.client.HTTPSConnection(address, 2379, timeout=seconds, context=context)


def serve(said: dict[str, Any]) -> None:
    """Follow all leases and answer HAProxy, for ever."""
    services = tuple(Service.of(s) for s in said["clusters"])
    memory = Memory(Path(os.environ["STATE_DIRECTORY"]) / "holders.json")
    board = Board(services, Route(), memory.load())
    saving = threading.Lock()

    def publish(scope: str, holder: str | None) -> None:
        if board.note(scope, holder):
            print(f"{scope}: held by {holder or 'nobody'}")
            with saving:
                memory.save(dict(board.holders))

    for scope in {scope for service in services for scope in service.scopes}:
        lease = Lease(scope.name, said["interval_seconds"], publish)
        for address in scope.etcd:
            member = Member(scope.name, address, lambda address: dial(address, said["ask_seconds"]))
            threading.Thread(target=lease.follow, args=(member, threading.Event()), daemon=True).start()
    socketserver.TCPServer.request_queue_size = socket.SOMAXCONN
    socketserver.TCPServer.allow_reuse_address = True
    with socketserver.ThreadingTCPServer(("127.0.0.1", said["port"]), answerer(board)) as server:
        server.daemon_threads = True
        server.serve_forever()


def ways(service: str, status: str) -> list[str]:
    """Return the servers that HAProxy's `show stat` says are open for writing."""
    rows = (line.split(",") for line in status.splitlines())
    return [row[1] for row in rows if row[0] == f"{service}-write" and row[1] != "BACKEND" and row[17:18] == ["UP"]]


def prove(said: dict[str, Any], deadline: float) -> int:
    """Wait until each service has one way to write; print it."""
    for service in [s["service"] for s in said["clusters"]]:
        while len(found := ways(service, _status())) != 1:
            if time.time() > deadline:
                print(
                    f"{service}: {len(found)} servers are open for writing, one must be: see port 7000", file=sys.stderr
                )
                return 2
            time.sleep(0.5)
        print(f"{service}: {found[0]}")
    return 0


def _status() -> str:
    with socket.socket(socket.AF_UNIX) as line:
        line.settimeout(5)
        line.connect(HAPROXY)
        line.sendall(b"show stat\n")
        return b"".join(iter(lambda: line.recv(65536), b"")).decode()


def main() -> int:
    """Serve, or prove."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", type=Path)
    parser.add_argument("--prove", type=float, metavar="SECONDS")
    told = parser.parse_args()
    said = json.loads(told.settings.read_text(encoding="utf-8"))
    if told.prove is not None:
        return prove(said, time.time() + told.prove)
    serve(said)
    return 0


if __name__ == "__main__":
    sys.exit(main())
