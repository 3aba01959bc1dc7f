"""A test client's pool of database connections, with failover between the database proxies."""

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from threading import Condition, Thread

from dr_drills.workloads.session import DatabaseNotAccepting, Session, build_timeout_error
from govcloud.parallel import NoAnswer
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin

CANCEL_TIMEOUT_S, CONNECT_TIMEOUT_S = 0.2, 3.0
POOL_SIZE = 5
"""How many connections the pool opens after the first successful request.

Like a real application, the client connects in advance, because connecting over a failing link would time out.
"""


@dataclass
class _ConnectAttempt:
    """One connection that is being opened. Its proxy is not tried again before `retry_at_s`."""

    login: DatabaseLogin
    is_preferred: bool
    retry_at_s: float
    error: Exception | None = None

    def raise_final_error(self) -> None:
        """Raise the attempt's error, unless the preferred proxy may still succeed."""
        if self.error and (self.is_preferred or isinstance(self.error, DatabaseNotAccepting)):
            raise self.error


class ConnectionPool:
    """A pool of database sessions. After a failure it moves on to the next proxy.

    Concurrent requests connect through different proxies, so that one unreachable proxy does not block them all.
    Connections are opened in the background and serve whichever request is waiting. If each request opened its own and
    abandoned it on timeout, the logins would overload a busy server and prolong the outage that is being measured.
    `head_start_s` is how long a connection may be in progress before another is started through the same proxy.
    """

    def __init__(
        self,
        logins: Sequence[DatabaseLogin],
        credentials: ProbeCredentials,
        *,
        writes: bool,
        connect: Callable[..., Session],
        head_start_s: float,
    ) -> None:
        self._logins, self._credentials, self._writes, self._connect = tuple(logins), credentials, writes, connect
        self._head_start_s, self._changed = head_start_s, Condition()
        self._idle: list[Session] = []
        self._latest: dict[DatabaseLogin, _ConnectAttempt] = {}
        self._preferred = self._logins[0]
        self._is_fill_started = self._is_closed = False

    def acquire(self, deadline_s: float) -> Session:
        """Return an idle session, or the first one that becomes available. Raises NoAnswer."""
        attempt: _ConnectAttempt | None = None
        with self._changed:
            while not self._idle:
                now_s = time.monotonic()
                if attempt:
                    attempt.raise_final_error()
                if now_s >= deadline_s:
                    if attempt:
                        self._switch_away_from(attempt.login)
                    raise build_timeout_error()
                if attempt is None or now_s >= attempt.retry_at_s:
                    attempt = self._start_connecting([self._preferred] if attempt else self._list_from_preferred())
                self._changed.wait(min(deadline_s, attempt.retry_at_s) - now_s)
            return self._idle.pop()

    def release(self, session: Session) -> None:
        """Return a working session to the pool, and prefer its proxy from now on."""
        with self._changed:
            self._preferred = session.login
            self._add_idle(session)
            first, self._is_fill_started = not self._is_fill_started, True
        if first:
            Thread(target=self._fill, args=(session.login,), daemon=True).start()

    def discard(self, session: Session) -> None:
        """Close a session that failed or hung, and stop preferring its proxy."""
        self._switch_away_from(session.login)
        self._close_idle([session.login])
        session.cancel(CANCEL_TIMEOUT_S)
        session.close()

    def close(self) -> None:
        """Close all idle sessions, and those that are still being opened."""
        self._is_closed = True
        self._close_idle(self._logins)

    def _start_connecting(self, logins: Sequence[DatabaseLogin]) -> _ConnectAttempt:
        """Connect through the first of these proxies that may be tried now, or return the first one's attempt."""
        now_s = time.monotonic()
        for login in logins:
            if login not in self._latest or now_s >= self._latest[login].retry_at_s:
                attempt = _ConnectAttempt(login, login == self._preferred, now_s + self._head_start_s)
                self._latest[login] = attempt
                Thread(target=self._run_attempt, args=(attempt,), daemon=True).start()
                return attempt
        return self._latest[logins[0]]

    def _run_attempt(self, attempt: _ConnectAttempt) -> None:
        try:
            self._open_session(attempt.login)
        except Exception as error:  # noqa: BLE001 - the waiting requests raise it
            self._switch_away_from(attempt.login)
            attempt.error = error
        with self._changed:
            attempt.retry_at_s = 0.0
            self._changed.notify_all()

    def _fill(self, login: DatabaseLogin) -> None:
        with suppress(NoAnswer):
            for _ in range(POOL_SIZE - 1):
                if not self._is_closed:
                    self._open_session(login)

    def _open_session(self, login: DatabaseLogin) -> None:
        self._add_idle(self._connect(login, self._credentials, CONNECT_TIMEOUT_S, writes=self._writes))

    def _add_idle(self, session: Session) -> None:
        with self._changed:
            if self._is_closed:
                session.close()
            else:
                self._idle.append(session)
                self._changed.notify()

    def _switch_away_from(self, login: DatabaseLogin) -> None:
        with self._changed:
            if login == self._preferred:
                self._preferred = (*self._list_from_preferred(), login)[1]

    def _close_idle(self, logins: Sequence[DatabaseLogin]) -> None:
        with self._changed:
            closing = [session for session in self._idle if session.login in logins]
            self._idle = [session for session in self._idle if session.login not in logins]
        for session in closing:
            session.close()

    def _list_from_preferred(self) -> tuple[DatabaseLogin, ...]:
        index = self._logins.index(self._preferred)
        return (*self._logins[index:], *self._logins[:index])
