"""A PostgreSQL session with a deadline on every wait, which distinguishes refused statements from unknown outcomes."""

from __future__ import annotations

import select
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass

import psycopg
from psycopg import pq
from psycopg.conninfo import make_conninfo
from psycopg.pq import ConnStatus, DiagnosticField, ExecStatus, PollingStatus, TransactionStatus
from psycopg.pq.abc import PGcancelConn, PGconn, PGresult

from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.database import Login, log_in, words
from health.probes.trust import Keys, in_memory

GOOD = frozenset({ExecStatus.COMMAND_OK, ExecStatus.TUPLES_OK})
AWAY = "the database system is "
WAITS = {PollingStatus.READING: select.POLLIN, PollingStatus.WRITING: select.POLLOUT}


class Refused(NoAnswer):
    """The server rejected the statement and the session stayed open, so the statement certainly had no effect."""

    code = "sql-statement-rejected"


class Away(NoAnswer):
    """PostgreSQL itself is not accepting connections (starting or stopping), so another proxy would not help."""


@dataclass(frozen=True)
class Reply:
    """A statement's first row as text, and the server's warnings.

    A commit whose wait for the synchronous standby was cancelled succeeds, with only a warning.
    """

    row: tuple[str, ...]
    warnings: tuple[str, ...]


class Session:
    """One PostgreSQL connection. Uses libpq directly, because psycopg's timeouts cannot be less than two seconds."""

    def __init__(self, login: Login, keys: Keys, seconds: float, *, writes: bool) -> None:
        """Connect within `seconds`. Raises NoAnswer, in which case no statement has been sent."""
        self.login = login
        self._warnings: list[str] = []
        with ExitStack() as stack:
            authority = stack.enter_context(in_memory(keys.authority))
            told, until_s = words(login, authority, seconds, writes=writes), time.monotonic() + seconds
            self._raw = log_in(login, keys, lambda one: _connect(make_conninfo(**told, password=one), until_s))
            stack.callback(self._raw.finish)
            self._raw.nonblocking = 1
            self._raw.notice_handler = self._hear
            self._held = stack.pop_all()

    def ask(self, statement: bytes, parameters: Sequence[bytes], seconds: float) -> Reply:
        """Run one statement in its own transaction, and return once that has ended.

        Raises Refused if the statement certainly had no effect, or NoAnswer if its outcome is unknown.
        """
        self._warnings.clear()
        try:
            self._raw.send_query_params(statement, parameters)
            results = list(self._results(time.monotonic() + seconds))
        except psycopg.Error as error:
            raise _no_answer(str(error)) from error
        for result in results:
            if result.status not in GOOD:
                raise _failure(result, lives=self._raw.status == ConnStatus.OK)
        return Reply(_row(results[0]), tuple(self._warnings))

    def cancel(self, seconds: float) -> None:
        """Ask the server to cancel the running statement, waiting at most `seconds`.

        Otherwise a commit that waits for an unreachable synchronous standby would hold its connection indefinitely.
        """
        if self._raw.transaction_status != TransactionStatus.ACTIVE:
            return
        with suppress(psycopg.Error, NoAnswer):
            line = self._raw.cancel_conn()
            line.start()
            _complete(line.poll, line, time.monotonic() + seconds)

    def close(self) -> None:
        self._held.close()

    def _results(self, until_s: float) -> Iterator[PGresult]:
        """Yield results until the server is ready for the next query; only then is a successful result committed."""
        while True:
            while (unsent := self._raw.flush()) or self._raw.is_busy():
                _wait(self._raw.socket, select.POLLIN | (select.POLLOUT if unsent else 0), until_s)
                self._raw.consume_input()
            result = self._raw.get_result()
            if result is None:
                return
            yield result

    def _hear(self, notice: PGresult) -> None:
        if notice.error_field(DiagnosticField.SEVERITY_NONLOCALIZED) == b"WARNING":
            said = notice.error_field(DiagnosticField.MESSAGE_PRIMARY) or b""
            self._warnings.append(said.decode(errors="replace"))


def _connect(conninfo: str, until_s: float) -> PGconn:
    raw = pq.PGconn.connect_start(conninfo.encode())
    try:
        _complete(raw.connect_poll, raw, until_s)
    except BaseException:
        raw.finish()
        raise
    return raw


def _complete(poll: Callable[[], int], line: PGconn | PGcancelConn, until_s: float) -> None:
    """Poll until the connection is established. Raises NoAnswer."""
    try:
        while (state := PollingStatus(poll())) in WAITS:
            _wait(line.socket, WAITS[state], until_s)
    except psycopg.Error as error:
        raise _no_answer(str(error)) from error
    if state is not PollingStatus.OK:
        said = line.get_error_message()
        raise _no_answer(said, Away if AWAY in said else NoAnswer)


def _wait(line: int, events: int, until_s: float) -> None:
    poll = select.poll()
    poll.register(line, events)
    left_s = until_s - time.monotonic()
    if left_s <= 0 or not poll.poll(left_s * 1000):
        raise NoAnswer(Text("the database did not respond in time", "数据库未在时限内响应"), code="sql-session-timeout")


def _failure(result: PGresult, *, lives: bool) -> NoAnswer:
    """Classify a failure. A session can die after committing, so only an ERROR in a live one proves a rollback."""
    said = " ".join(result.get_error_message().split())
    proven = lives and result.error_field(DiagnosticField.SEVERITY_NONLOCALIZED) == b"ERROR"
    return Refused(Text(said, said)) if proven else _no_answer(said)


def _no_answer(said: str, kind: type[NoAnswer] = NoAnswer) -> NoAnswer:
    detail = " ".join(said.split())
    return kind(
        Text(f"the database connection failed: {detail}", f"数据库连接失败：{detail}"), code="sql-session-failed"
    )


def _row(result: PGresult) -> tuple[str, ...]:
    if not result.ntuples:
        return ()
    return tuple((result.get_value(0, column) or b"").decode() for column in range(result.nfields))
