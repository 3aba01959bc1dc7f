"""Where a client connects to PostgreSQL, and a connection on which every call has a sub-second capable timeout."""

import os
import select
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psycopg
from psycopg import pq
from psycopg.conninfo import make_conninfo

SCHEMA = "soak"
"""Everything that the load and the checker create is in this schema."""


@dataclass(frozen=True)
class Endpoint:
    """A proxy or a database server, with the credentials to log in there."""

    name: str
    address: str
    port: int
    database: str
    user: str
    password: str = field(repr=False)
    ca_file: Path

    @property
    def conninfo(self) -> str:
        """The libpq connection string without the password, so that it may appear in argv."""
        return make_conninfo(
            host=self.address,
            port=self.port,
            dbname=self.database,
            user=self.user,
            sslmode="verify-ca",
            sslrootcert=str(self.ca_file),
            gssencmode="disable",
            connect_timeout=5,
            # A cut drops packets silently; without these a client would wait for a quarter of an hour.
            keepalives_idle=2,
            keepalives_interval=1,
            keepalives_count=3,
            tcp_user_timeout=5000,
            options=f"-c search_path={SCHEMA}",
        )

    @property
    def environ(self) -> dict[str, str]:
        """The environment for a PostgreSQL client program."""
        return {"PATH": os.environ["PATH"], "LC_ALL": "C", "PGPASSWORD": self.password}

    def connect(self) -> psycopg.Connection[Any]:
        return psycopg.connect(self.conninfo, password=self.password, autocommit=True)

    def connect_timed(self, timeout_s: float) -> TimedConnection:
        return TimedConnection(self, timeout_s)


class NotAcknowledged(Exception):
    """The server did not confirm the statement. It may or may not have been committed."""


class TimedConnection:
    """A non-blocking libpq connection. libpq's own connect timeout cannot be shorter than two seconds."""

    def __init__(self, endpoint: Endpoint, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._warnings: list[str] = []
        self._connection = pq.PGconn.connect_start(
            make_conninfo(endpoint.conninfo, password=endpoint.password).encode()
        )
        self._connection.notice_handler = self._record_notice
        try:
            self._finish_connecting(time.monotonic() + timeout_s)
        except (NotAcknowledged, psycopg.Error) as error:
            self.close()
            raise NotAcknowledged(str(error)) from error

    def commit(self, statement: str) -> str | None:
        """Run one statement as its own transaction and return its first value. Raises NotAcknowledged.

        PostgreSQL reports success with only a warning when the wait for the synchronous standby is cancelled. That
        commit exists on one server only, so a warning counts as no acknowledgement.
        """
        self._warnings.clear()
        try:
            results = self._execute(statement, time.monotonic() + self._timeout_s)
        except psycopg.Error as error:
            raise NotAcknowledged(str(error)) from error
        errors = [result.get_error_message() for result in results if result.status != pq.ExecStatus.TUPLES_OK]
        if errors or self._warnings:
            raise NotAcknowledged("; ".join(errors + self._warnings))
        value = results[0].get_value(0, 0)
        return None if value is None else bytes(value).decode()

    def close(self) -> None:
        self._connection.finish()

    def _finish_connecting(self, deadline: float) -> None:
        status = pq.PollingStatus.WRITING
        while status != pq.PollingStatus.OK:
            if status == pq.PollingStatus.FAILED:
                raise NotAcknowledged(self._connection.get_error_message())
            self._wait(select.POLLOUT if status == pq.PollingStatus.WRITING else select.POLLIN, deadline)
            status = pq.PollingStatus(self._connection.connect_poll())
        self._connection.nonblocking = 1

    def _execute(self, statement: str, deadline: float) -> list[pq.abc.PGresult]:
        self._connection.send_query(statement.encode())
        while self._connection.flush():
            self._wait(select.POLLOUT, deadline)
        results = []
        while True:
            while self._connection.is_busy():
                self._wait(select.POLLIN, deadline)
                self._connection.consume_input()
            result = self._connection.get_result()
            if result is None:
                return results
            results.append(result)

    def _wait(self, event: int, deadline: float) -> None:
        poller = select.poll()
        poller.register(self._connection.socket, event)
        if not poller.poll(max(0.0, deadline - time.monotonic()) * 1000):
            raise NotAcknowledged(f"no response within {self._timeout_s} s")

    def _record_notice(self, notice: pq.abc.PGresult) -> None:
        if notice.error_field(pq.DiagnosticField.SEVERITY_NONLOCALIZED) == b"WARNING":
            self._warnings.append(bytes(notice.error_field(pq.DiagnosticField.MESSAGE_PRIMARY) or b"").decode())
