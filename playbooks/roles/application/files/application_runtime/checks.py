"""Checks that an application's program is ready, and that the databases and applications it depends on respond."""

from __future__ import annotations

import http.client
import socket
import ssl
import threading
from collections.abc import Callable
from contextlib import closing

from application_runtime.proxy import ProxyControl, backend_name
from application_runtime.records import DatabaseUnavailable, PostgresRecords, build_conninfo
from application_runtime.settings import LOOPBACK, Instance, Need, Settings

HEALTHY_INTERVAL_S, UNHEALTHY_INTERVAL_S = 2.0, 0.5
TOLERATED_FAILURES = 1
"""The number of consecutive failures that are ignored for a check that was passing."""


def find_readiness_problem(instance: Instance) -> str:
    """Probe the program's port or readiness path; return why it is not ready, or "" if it is ready.

    The text never contains the program's output.
    """
    if not instance.port:
        return ""
    try:
        if not instance.ready_path:
            socket.create_connection((LOOPBACK, instance.port), instance.ready_timeout).close()
            return ""
        with closing(_connect_to_program(instance)) as connection:
            headers = {"Host": instance.domain, "X-Forwarded-Proto": "https", "X-Forwarded-For": instance.address}
            connection.request("GET", instance.ready_path, headers=headers | {"User-Agent": "govcloud-application"})
            with connection.getresponse() as response:
                response.read(1 << 20)
    except ConnectionRefusedError:
        return f"nothing listens on {LOOPBACK}:{instance.port}"
    except (OSError, http.client.HTTPException):
        return f"port {instance.port} gave no valid response within {instance.ready_timeout} s"
    return "" if 200 <= response.status < 300 else f"{instance.ready_path} answers with status {response.status}"


def _connect_to_program(instance: Instance) -> http.client.HTTPConnection:
    if not instance.tls:
        return http.client.HTTPConnection(LOOPBACK, instance.port, timeout=instance.ready_timeout)
    # The program's own certificate cannot be verified, and the connection never leaves the host.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return http.client.HTTPSConnection(LOOPBACK, instance.port, timeout=instance.ready_timeout, context=context)


def find_database_error(settings: Settings, need: Need) -> str:
    """Log in to the primary of one of the application's databases; return the error message, or "" on success."""
    with closing(PostgresRecords(build_conninfo(settings, need))) as database:
        try:
            database.require_primary()
        except DatabaseUnavailable as error:
            return str(error) or "no answer"
    return ""


def find_missing_need(settings: Settings, proxy: ProxyControl) -> str:
    """Return a message naming a required database or application that is unavailable, or "" if all are available."""
    reachable = proxy.list_reachable_backends()
    for upstream in settings.upstreams:
        if upstream.kind == "application" and backend_name(upstream) not in reachable:
            return f"waiting for the application {upstream.name}"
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
            generation = self._generation
            problem = self._check()
            with self._lock:
                self._failures = self._failures + 1 if problem else 0
                is_tolerated = self._problem == "" and self._failures <= TOLERATED_FAILURES
                if generation == self._generation and not is_tolerated:
                    self._problem = problem
            stop.wait(UNHEALTHY_INTERVAL_S if problem else HEALTHY_INTERVAL_S)
