"""Follows who holds a Patroni cluster's leader lease, through all members of its etcd."""

from __future__ import annotations

import http.client
import json
import math
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass

from playbooks.host.etcd import Connect, EtcdUnavailable, send_request
from playbooks.host.etcd_api import build_range, parse_range

OUTAGE_SECONDS = 3.0
QUIET_INTERVAL_S = 3.0
"""How often the lease is read while a watch would report any change."""
ALERT_SECONDS = 10.0
"""How long after a change the lease is read at the short interval, because a failover changes it several times."""
QUICK_RETRIES, RETRY_SECONDS = 5, 1.0
"""Each failed read costs a TLS handshake, so a member that keeps failing is asked less often."""
REWATCH_SECONDS = 3.0
KEEPALIVE_OPTIONS = ((socket.TCP_KEEPIDLE, 10), (socket.TCP_KEEPINTVL, 2), (socket.TCP_KEEPCNT, 3))


@dataclass(frozen=True)
class LeaseReading:
    """One linearizable read of Patroni's leader lease: its holder, etcd's revision, and when the request was sent."""

    holder: str | None
    revision: int
    sent: float


class Member:
    """The persistent connections to one etcd member, for reading and watching the lease of one cluster."""

    def __init__(self, scope: str, address: str, connect: Connect) -> None:
        self.address, self._connect = address, connect
        self._key = build_range(f"/service/{scope}/leader")
        self._connection: http.client.HTTPConnection | None = None
        self.is_watched = False
        self.has_news = threading.Event()

    def read_lease(self) -> LeaseReading:
        """Read Patroni's leader lease with a quorum read. Raises EtcdUnavailable."""
        self._connection = self._connection or self._connect(self.address)
        sent = time.monotonic()
        try:
            body = send_request(self._connection, "kv/range", self._key)
        except EtcdUnavailable:
            self.close()
            raise
        holder = next((row.text for row in parse_range(body)), None)
        return LeaseReading(holder, int(body["header"]["revision"]), sent)

    def watch_lease(self) -> Iterator[None]:
        """Yield when the watch has begun, and after each change of the lease. End when the watch is lost."""
        errors = (EtcdUnavailable, OSError, http.client.HTTPException, ValueError)
        with suppress(*errors), closing(self._connect(self.address)) as connection:
            connection.request("POST", "/v3/watch", json.dumps({"create_request": self._key}))
            channel = connection.sock
            with connection.getresponse() as stream:
                channel.settimeout(None)
                channel.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                for option, value in KEEPALIVE_OPTIONS:
                    channel.setsockopt(socket.IPPROTO_TCP, option, value)
                while (result := json.loads(stream.readline()).get("result")) and not result.get("canceled"):
                    yield

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
        self._connection = None


class Lease:
    """Tracks the leader lease of one Patroni cluster, with a reading and a watching thread for each etcd member.

    A watch only prompts a read: a member without quorum keeps its watches open and silent. One member is also read
    periodically. When its answer is overdue, all members are read, so that a dead member causes no further delay.
    """

    def __init__(self, scope: str, interval: float, publish: Callable[[str, str | None], None]) -> None:
        self.scope, self._short_interval, self._publish = scope, interval, publish
        self._preferred: Member | None = None
        self._revision = 0
        self._answered = self._changed = -math.inf
        self._reported_outage = False
        self._lock = threading.Lock()

    @property
    def interval(self) -> float:
        is_quiet = self._preferred and self._preferred.is_watched and time.monotonic() - self._changed > ALERT_SECONDS
        return QUIET_INTERVAL_S if is_quiet else self._short_interval

    def watch(self, member: Member, stop: threading.Event) -> None:
        """Prompt a read from one etcd member whenever it reports a change of the lease, until `stop` is set."""
        while not stop.is_set():
            for _ in member.watch_lease():
                member.is_watched, self._changed = True, time.monotonic()
                member.has_news.set()
            if member.is_watched:
                member.is_watched = False
                member.has_news.set()
            stop.wait(REWATCH_SECONDS)

    def follow(self, member: Member, stop: threading.Event) -> None:
        """Read the leader lease from one etcd member whenever that member must be read, until `stop` is set."""
        failures, is_prompted = 0, False
        while not stop.is_set():
            if is_prompted or member is self._preferred or self._is_overdue():
                member.has_news.clear()
                try:
                    self.accept(member, member.read_lease())
                    failures = 0
                except EtcdUnavailable:
                    failures += 1
                    self._report_outage()
            pause = RETRY_SECONDS if failures > QUICK_RETRIES else self._short_interval if failures else self.interval
            is_prompted = member.has_news.wait(pause)
        member.close()

    def accept(self, member: Member, reading: LeaseReading) -> None:
        """Publish a reading of the leader lease, unless a concurrent request has returned a newer reading."""
        with self._lock:
            # A request sent after the last answer is newer whatever its revision: etcd may have been rebuilt.
            if reading.revision < self._revision and reading.sent < self._answered:
                return
            if self._is_overdue():
                self._preferred = member
            if self._reported_outage:
                print(f"{self.scope}: etcd answers again")
            self._revision, self._answered, self._reported_outage = reading.revision, time.monotonic(), False
            self._publish(self.scope, reading.holder)

    def _is_overdue(self) -> bool:
        return time.monotonic() - self._answered >= self.interval + self._short_interval

    def _report_outage(self) -> None:
        with self._lock:
            if not self._reported_outage and time.monotonic() - self._answered > self.interval + OUTAGE_SECONDS:
                self._reported_outage = True
                print(f"{self.scope}: no etcd member answers; keeping the last known lease holder")
