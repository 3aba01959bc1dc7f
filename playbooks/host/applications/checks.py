"""Checks that an application's program is ready, and that the databases and applications it depends on respond."""

from __future__ import annotations

import http.client
import math
import socket
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress

from playbooks.host.applications.databases import ENGINES, open_records
from playbooks.host.applications.proxy import ProxyControl, backend_name
from playbooks.host.applications.records import TIMEOUT_S, DatabaseUnavailable
from playbooks.host.applications.settings import LOOPBACK, Instance, Need, Settings, create_unverified_context
from playbooks.host.applications.stated_errors import find_stated_error, parse_object
from playbooks.host.decoding import decode_utf8_or_gbk

HEALTHY_INTERVAL_S, UNHEALTHY_INTERVAL_S = 2.0, 0.5
TOLERATED_FAILURES = 1
"""The number of consecutive failures that are ignored for a check that was passing."""
DATABASE_INTERVAL_S, DATABASE_GRACE_S = 5.0, 10.0
"""The grace period is longer than a fast failover or a switchover, during which all instances stay in service."""
UNREACHABLE = "this host cannot reach"
"""How the message about an unreachable primary begins."""


def find_readiness_problem(instance: Instance, address: str = LOOPBACK) -> str:
    """Probe the program's port or readiness path; return why it is not ready, or "" if it is ready.

    The text never contains the program's output.
    """
    if not instance.port:
        return ""
    try:
        if not instance.ready_path:
            socket.create_connection((address, instance.port), instance.ready_timeout).close()
            return ""
        with closing(_connect_to_program(instance, address)) as connection:
            headers = {"Host": instance.domain, "X-Forwarded-Proto": "https", "X-Forwarded-For": instance.address}
            connection.request("GET", instance.ready_path, headers=headers | {"User-Agent": "govcloud-application"})
            with connection.getresponse() as response:
                body = response.read(1 << 20)
    except ConnectionRefusedError:
        return f"nothing listens on {LOOPBACK}:{instance.port}"
    except (OSError, http.client.HTTPException):
        return f"port {instance.port} gave no valid response within {instance.ready_timeout} s (`probe.timeout`)"
    answer = f"{instance.ready_path} answers with status {response.status}"
    if error := find_stated_error(parse_object(decode_utf8_or_gbk(body, errors="replace"))):
        return f"{answer} and `{error}` in the body"
    return "" if 200 <= response.status < 300 else answer


def _connect_to_program(instance: Instance, address: str) -> http.client.HTTPConnection:
    if not instance.tls:
        return http.client.HTTPConnection(address, instance.port, timeout=instance.ready_timeout)
    # The program's own certificate cannot be verified, and the connection never leaves the host.
    context = create_unverified_context()
    return http.client.HTTPSConnection(address, instance.port, timeout=instance.ready_timeout, context=context)


def is_database_reachable(port: int, engine: str = Need.engine) -> bool:
    """Return whether a database server responds behind a local port.

    The check does not log in, so it sends no secret and works when the application has used up its connections.
    """
    with suppress(OSError), socket.create_connection((LOOPBACK, port), TIMEOUT_S) as connection:
        return ENGINES[engine].is_server_responding(connection)
    return False


def find_unreachable_primary(settings: Settings, proxy: ProxyControl) -> str:
    """Return a message naming a database or cache whose primary this host cannot reach, or "".

    The databases of a single instance are left out, because it loses its lease together with them.
    """
    databases = () if settings.is_single_instance else settings.list_needs("database")
    for need in {one.port: one for one in databases}.values():
        if not is_database_reachable(need.port, need.engine):
            return f"{UNREACHABLE} the database {need.name}"
    for upstream in settings.upstreams:
        if upstream.kind == "cache" and backend_name(upstream) not in proxy.list_reachable_backends():
            return f"{UNREACHABLE} the cache {upstream.name}"
    return ""


class PrimaryWatch:
    """Notices that this host has lost its path to a primary, which the program's readiness path may not show.

    In a partition between the active sites, DNS would otherwise keep sending clients to the site without the primary.
    """

    def __init__(self, find_unreachable: Callable[[], str], clock: Callable[[], float] = time.monotonic) -> None:
        self._find_unreachable, self._clock = find_unreachable, clock
        self._due_at, self._failing_since = 0.0, math.inf

    def find_problem(self) -> str:
        """Return a message if a primary has been unreachable for DATABASE_GRACE_S, else ""."""
        if (now := self._clock()) < self._due_at:
            return ""
        if problem := self._find_unreachable():
            self._failing_since = min(self._failing_since, now)
            return problem if self._clock() - self._failing_since >= DATABASE_GRACE_S else ""
        self._due_at, self._failing_since = now + DATABASE_INTERVAL_S, math.inf
        return ""


def find_database_error(settings: Settings, need: Need) -> str:
    """Log in to the primary of one of the application's databases; return the error message, or "" on success."""
    with closing(open_records(settings, need=need)) as database:
        try:
            database.require_primary()
        except DatabaseUnavailable as error:
            return str(error) or "no answer"
    return ""


def find_missing_need(settings: Settings, proxy: ProxyControl) -> str:
    """Return a message naming a required database or application that is unavailable, or "" if all are available."""
    reachable = proxy.list_reachable_backends()
    for upstream in settings.upstreams:
        if upstream.kind in {"application", "cache"} and backend_name(upstream) not in reachable:
            return f"waiting for the {upstream.kind} {upstream.name}"
    # The lease shows whether the first database answers.
    for need in settings.list_needs("database")[settings.is_single_instance :]:
        if find_database_error(settings, need):
            return f"waiting for the database {need.name}"
    return ""


class BackgroundCheck:
    """Repeats a slow health check in a background thread and keeps the latest result.

    `read` starts the checking, and `pause` stops it.
    """

    def __init__(self, check: Callable[[], str]) -> None:
        self._check = check
        self._lock = threading.Lock()
        self._wanted = threading.Event()
        self._problem: str | None = None
        self._generation = self._failures = 0

    def read(self) -> str | None:
        """Return the problem that the check found, "" if it passed, or None if it has not run since `pause`."""
        self._wanted.set()
        return self._problem

    def pause(self) -> None:
        with self._lock:
            self._wanted.clear()
            self._problem = None
            self._generation += 1

    def run(self, stop: threading.Event) -> None:
        while self._wanted.wait() and not stop.is_set():
            generation, began = self._generation, time.monotonic()
            problem = self._check()
            with self._lock:
                self._failures = self._failures + 1 if problem else 0
                is_tolerated = self._problem == "" and self._failures <= TOLERATED_FAILURES
                if generation == self._generation and not is_tolerated:
                    self._problem = problem
            # A check that fails slowly must not add to the load that has made it slow.
            retry_seconds = min(max(UNHEALTHY_INTERVAL_S, time.monotonic() - began), HEALTHY_INTERVAL_S)
            stop.wait(retry_seconds if problem else HEALTHY_INTERVAL_S)
