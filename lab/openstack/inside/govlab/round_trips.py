"""Removes needless database round trips (pings, repeated rollbacks) from the OpenStack services."""

# Saves 9 s in `make demo`, together with `neutron_lean.cache_repeated_reads`.

from __future__ import annotations

from collections.abc import Callable
from threading import local
from time import monotonic
from typing import Any

from MySQLdb.connections import Connection
from MySQLdb.cursors import BaseCursor
from oslo_db.sqlalchemy import engines
from sqlalchemy.dialects.mysql.mysqldb import MySQLDialect_mysqldb

PING_INTERVAL_S = 1.0
"""A connection that was pinged within this many seconds is not pinged again."""


class _WriteCounter(local):
    """A thread-local count of the SQL statements that may have written data."""

    count = 0


WRITTEN = _WriteCounter()


def skip_needless_round_trips() -> None:
    """Patch the database layer to skip redundant pings, empty commits and rollbacks, and thread switches."""
    _throttle_pings()
    _skip_empty_transactions()
    BaseCursor.nextset = _no_next_result_set
    engines._thread_yield = lambda *_: None  # noqa: SLF001 - only useful with green threads


def _throttle_pings() -> None:
    ping = MySQLDialect_mysqldb.do_ping

    def do_ping(self: Any, connection: Any) -> bool:
        now = monotonic()
        if now - getattr(connection, "govlab_asked", -PING_INTERVAL_S) >= PING_INTERVAL_S:
            ping(self, connection)
            connection.govlab_asked = now
        return True

    MySQLDialect_mysqldb.do_ping = do_ping


def _skip_empty_transactions() -> None:
    """Patch the database layer not to send COMMIT or ROLLBACK when no transaction is open.

    Otherwise, closing a session or releasing a connection would cost a needless round trip.
    """
    query = BaseCursor._query  # noqa: SLF001 - what every statement goes through

    def _query(self: Any, statement: Any) -> Any:
        """Run an SQL statement and mark its connection as in a transaction. Anything but SELECT counts as a write."""
        self.connection.govlab_begun = True
        if not statement.startswith(b"SELECT"):
            WRITTEN.count += 1
        return query(self, statement)

    def once(end: Callable[[Any], None]) -> Callable[[Any], None]:
        """Wrap `commit` or `rollback` so that it does nothing unless a statement has run since the last one."""

        def ended(connection: Any) -> None:
            if getattr(connection, "govlab_begun", False):
                end(connection)
                connection.govlab_begun = False

        return ended

    BaseCursor._query = _query  # noqa: SLF001 - as above
    Connection.commit, Connection.rollback = once(Connection.commit), once(Connection.rollback)


def _no_next_result_set(cursor: Any) -> None:
    """Report that there is no further result set; no service sends several statements at once."""
    del cursor.messages[:]
