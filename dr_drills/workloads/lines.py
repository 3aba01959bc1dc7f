"""A test client's pool of database connections, with failover between the database proxies."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from threading import Lock, Thread

from dr_drills.workloads.session import Away, Session
from govcloud.parallel import NoAnswer
from health.probes.database import Login
from health.probes.trust import Keys

CANCEL_S = 0.2
TRIAL = 0.5
"""The share of an attempt's time spent on trying an alternative proxy; the rest is kept for the preferred one."""
POOL, FILL_S = 5, 2.0
"""The pool is filled after the first success, as an application's is: connecting over a failing link would time out."""


class Lines:
    """A pool of database sessions. After a failure it drops that proxy's sessions and moves on to the next proxy.

    Concurrent attempts connect through different proxies, so that one unreachable proxy does not block them all.
    """

    def __init__(
        self, ways: Sequence[Login], keys: Keys, *, writes: bool, dial: Callable[..., Session] = Session
    ) -> None:
        self._ways, self._keys, self._writes, self._dial = tuple(ways), keys, writes, dial
        self._lock = Lock()
        self._idle: list[Session] = []
        self._dialled: list[Login] = []
        self._way = self._ways[0]
        self._filled = self._closed = False

    def take(self, until_s: float) -> Session:
        """Return an idle session, or open a new one. Raises NoAnswer."""
        with self._lock:
            if self._idle:
                return self._idle.pop()
            usual, way = self._way, self._free_way()
        if way == usual:
            return self._dialled_to(way, until_s)
        began_s = time.monotonic()
        try:
            return self._dialled_to(way, began_s + TRIAL * (until_s - began_s))
        except Away:
            raise
        except NoAnswer:
            return self._dialled_to(self._way, until_s)

    def give(self, session: Session) -> None:
        """Return a working session to the pool, and prefer its proxy from now on."""
        with self._lock:
            self._way = session.login
            self._idle.append(session)
            first, self._filled = not self._filled, True
        if first:
            Thread(target=self._fill, args=(session.login,), daemon=True).start()

    def drop(self, session: Session) -> None:
        """Close a session that failed or hung, and stop preferring its proxy."""
        self._turn_from(session.login)
        session.cancel(CANCEL_S)
        session.close()

    def close(self) -> None:
        """Close all idle sessions and stop filling the pool."""
        self._closed = True
        self._part(self._ways)

    def _fill(self, way: Login) -> None:
        until_s = time.monotonic() + FILL_S
        with suppress(NoAnswer):
            for _ in range(POOL - 1):
                session = self._dial(way, self._keys, until_s - time.monotonic(), writes=self._writes)
                with self._lock:
                    self._idle.append(session)
                if self._closed:
                    self._part(self._ways)
                    return

    def _dialled_to(self, way: Login, until_s: float) -> Session:
        with self._lock:
            self._dialled.append(way)
        try:
            return self._dial(way, self._keys, until_s - time.monotonic(), writes=self._writes)
        except BaseException:
            self._turn_from(way)
            raise
        finally:
            with self._lock:
                self._dialled.remove(way)

    def _free_way(self) -> Login:
        return next((way for way in self._from_here() if way not in self._dialled), self._way)

    def _turn_from(self, way: Login) -> None:
        with self._lock:
            if way == self._way:
                self._way = (*self._from_here(), way)[1]
        self._part([way])

    def _part(self, ways: Sequence[Login]) -> None:
        with self._lock:
            parted = [session for session in self._idle if session.login in ways]
            self._idle = [session for session in self._idle if session.login not in ways]
        for session in parted:
            session.close()

    def _from_here(self) -> tuple[Login, ...]:
        here = self._ways.index(self._way)
        return (*self._ways[here:], *self._ways[:here])
