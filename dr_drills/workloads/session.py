"""A PostgreSQL session for test clients. Every wait has a deadline, and errors say if a write may have committed."""

import select
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import Protocol

import psycopg
from psycopg import pq
from psycopg.conninfo import make_conninfo
from psycopg.pq import ConnStatus, DiagnosticField, ExecStatus, PollingStatus, TransactionStatus
from psycopg.pq.abc import PGcancelConn, PGconn, PGresult

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials, memory_file
from health.probes.database import DatabaseLogin, build_connection_params, log_in

SUCCESS_STATUSES = frozenset({ExecStatus.COMMAND_OK, ExecStatus.TUPLES_OK})
NOT_ACCEPTING_MESSAGE = "the database system is "
POLL_EVENTS = {PollingStatus.READING: select.POLLIN, PollingStatus.WRITING: select.POLLOUT}


class StatementRejected(NoAnswer):
    """The server rejected the statement and the session stayed open, so the statement certainly had no effect."""

    code = "sql-statement-rejected"


class DatabaseNotAccepting(NoAnswer):
    """PostgreSQL itself is not accepting connections (starting or stopping), so another proxy would not help."""


@dataclass(frozen=True)
class StatementResult:
    """A statement's first row as text, and the server's warnings.

    A commit whose wait for the synchronous standby was cancelled succeeds, with only a warning.
    """

    row: tuple[str, ...]
    warnings: tuple[str, ...]


class Session(Protocol):
    """One connection of a test client, to a database of any engine."""

    login: DatabaseLogin

    def execute(self, statement: bytes, parameters: Sequence[bytes], seconds: float) -> StatementResult: ...

    def cancel(self, seconds: float) -> None: ...

    def close(self) -> None: ...


class DatabaseSession:
    """One PostgreSQL connection. Uses libpq directly, because psycopg's timeouts cannot be less than two seconds."""

    def __init__(self, login: DatabaseLogin, credentials: ProbeCredentials, seconds: float, *, writes: bool) -> None:
        """Connect within `seconds`. Raises NoAnswer, in which case no statement has been sent."""
        self.login = login
        self._warnings: list[str] = []
        with ExitStack() as stack:
            ca_path = stack.enter_context(memory_file(credentials.ca_certificate))
            parameters, deadline_s = (
                build_connection_params(login, ca_path, seconds, writes=writes),
                time.monotonic() + seconds,
            )
            if writes and not login.proxied:  # No proxy chooses the primary, so a standby must be rejected here.
                parameters["target_session_attrs"] = "read-write"
            self._connection = log_in(
                login, credentials, lambda one: _connect(make_conninfo(**parameters, password=one), deadline_s)
            )
            stack.callback(self._connection.finish)
            self._connection.nonblocking = 1
            self._connection.notice_handler = self._collect_warning
            self._resources = stack.pop_all()

    def execute(self, statement: bytes, parameters: Sequence[bytes], seconds: float) -> StatementResult:
        """Run one statement in its own transaction, and return once that has ended.

        Raises StatementRejected if the statement certainly had no effect, or NoAnswer if its outcome is unknown.
        """
        self._warnings.clear()
        try:
            self._connection.send_query_params(statement, parameters)
            results = list(self._receive_results(time.monotonic() + seconds))
        except psycopg.Error as error:
            raise _build_connection_error(str(error)) from error
        for result in results:
            if result.status not in SUCCESS_STATUSES:
                raise _classify_failure(result, is_alive=self._connection.status == ConnStatus.OK)
        return StatementResult(_decode_first_row(results[0]), tuple(self._warnings))

    def cancel(self, seconds: float) -> None:
        """Ask the server to cancel the running statement, waiting at most `seconds`.

        Otherwise a commit that waits for an unreachable synchronous standby would hold its connection indefinitely.
        """
        if self._connection.transaction_status != TransactionStatus.ACTIVE:
            return
        with suppress(psycopg.Error, NoAnswer):
            cancel_connection = self._connection.cancel_conn()
            cancel_connection.start()
            _poll_until_connected(cancel_connection.poll, cancel_connection, time.monotonic() + seconds)

    def close(self) -> None:
        self._resources.close()

    def _receive_results(self, deadline_s: float) -> Iterator[PGresult]:
        """Yield results until the server is ready for the next query; only then is a successful result committed."""
        while True:
            while (unsent := self._connection.flush()) or self._connection.is_busy():
                _wait_for_socket(self._connection.socket, select.POLLIN | (select.POLLOUT if unsent else 0), deadline_s)
                self._connection.consume_input()
            result = self._connection.get_result()
            if result is None:
                return
            yield result

    def _collect_warning(self, notice: PGresult) -> None:
        if notice.error_field(DiagnosticField.SEVERITY_NONLOCALIZED) == b"WARNING":
            message = notice.error_field(DiagnosticField.MESSAGE_PRIMARY) or b""
            self._warnings.append(message.decode(errors="replace"))


def _connect(conninfo: str, deadline_s: float) -> PGconn:
    connection = pq.PGconn.connect_start(conninfo.encode())
    try:
        _poll_until_connected(connection.connect_poll, connection, deadline_s)
    except BaseException:
        connection.finish()
        raise
    return connection


def _poll_until_connected(poll: Callable[[], int], connection: PGconn | PGcancelConn, deadline_s: float) -> None:
    """Poll until the connection is established. Raises NoAnswer."""
    try:
        while (state := PollingStatus(poll())) in POLL_EVENTS:
            _wait_for_socket(connection.socket, POLL_EVENTS[state], deadline_s)
    except psycopg.Error as error:
        raise _build_connection_error(str(error)) from error
    if state is not PollingStatus.OK:
        message = connection.get_error_message()
        raise _build_connection_error(message, DatabaseNotAccepting if NOT_ACCEPTING_MESSAGE in message else NoAnswer)


def _wait_for_socket(fd: int, events: int, deadline_s: float) -> None:
    poll = select.poll()
    poll.register(fd, events)
    left_s = deadline_s - time.monotonic()
    if left_s <= 0 or not poll.poll(left_s * 1000):
        raise build_timeout_error()


def build_timeout_error() -> NoAnswer:
    return NoAnswer(Text("the database did not respond in time", "数据库未在时限内响应"), code="sql-session-timeout")


def _classify_failure(result: PGresult, *, is_alive: bool) -> NoAnswer:
    """Return StatementRejected if a failed statement was certainly rolled back, or else NoAnswer (outcome unknown).

    A session can die just after committing, so only an ERROR in a session that is still alive proves a rollback.
    """
    message = " ".join(result.get_error_message().split())
    proven = is_alive and result.error_field(DiagnosticField.SEVERITY_NONLOCALIZED) == b"ERROR"
    return StatementRejected(Text(message, message)) if proven else _build_connection_error(message)


def _build_connection_error(message: str, kind: type[NoAnswer] = NoAnswer) -> NoAnswer:
    detail = " ".join(message.split())
    return kind(
        Text(f"the database connection failed: {detail}", f"数据库连接失败：{detail}"), code="sql-session-failed"
    )


def _decode_first_row(result: PGresult) -> tuple[str, ...]:
    if not result.ntuples:
        return ()
    return tuple((result.get_value(0, column) or b"").decode() for column in range(result.nfields))
