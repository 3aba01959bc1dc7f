"""Manages the marker rows that a run's test clients write: creates their table, reads them and deletes them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from hashlib import sha256
from typing import Any, TypeVar

import psycopg
from psycopg import sql

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.database import Login, connected
from health.probes.fleet import Fleet, Place
from health.probes.trust import Keys

SECONDS = 10.0
"""The timeout for connecting through each proxy, and for each statement."""
CREATE = sql.SQL("CREATE TABLE IF NOT EXISTS {} (marker text PRIMARY KEY, at timestamptz NOT NULL DEFAULT now())")
DROP = sql.SQL("DROP TABLE IF EXISTS {}")
ROWS = sql.SQL("SELECT marker FROM {}")
KEYS = "SELECT client_key FROM applications WHERE applicant = %s"
REMOVE = "DELETE FROM applications WHERE applicant = %s"
INSERT = sql.SQL("INSERT INTO {} (marker) VALUES ($1) RETURNING host(inet_server_addr())")

Result = TypeVar("Result")
Connection = psycopg.Connection[tuple[Any, ...]]


def table_of(run: str) -> str:
    """Return the name of a run's marker table, valid for any run name. Application clients use it as the applicant."""
    return f"drill_{sha256(run.encode()).hexdigest()[:16]}"


def insert_into(run: str) -> bytes:
    """Return the SQL statement that inserts a marker and returns the server's address."""
    return INSERT.format(sql.Identifier(table_of(run))).as_bytes()


def applications(fleet: Fleet) -> tuple[Place, ...]:
    """Return one application instance for each service and active site."""
    found = {(p.service, p.site): p for p in reversed(fleet.running("app_database")) if p.active}
    return tuple(reversed(found.values()))


@dataclass(frozen=True)
class Markers:
    """The markers of one run, in the databases of all applications."""

    fleet: Fleet
    keys: Keys
    run: str

    def prepare(self) -> None:
        """Create the run's marker table in each database; the clients need it. Raises NoAnswer."""
        for app in self._databases():
            self._use(app, lambda connection: connection.execute(CREATE.format(self._table)))

    def present(self) -> frozenset[str]:
        """Return the markers now on the primaries. Raises NoAnswer if any database cannot be read."""
        return frozenset(marker for app in self._databases() for marker in self._use(app, self._read))

    def forget(self) -> None:
        """Delete the run's table and rows. Idempotent. Raises NoAnswer."""
        for app in self._databases():
            self._use(app, self._remove)

    @property
    def _table(self) -> sql.Identifier:
        return sql.Identifier(table_of(self.run))

    def _databases(self) -> tuple[Place, ...]:
        """Return one application for each database."""
        return tuple({app.own["app_database"]: app for app in applications(self.fleet)}.values())

    def _read(self, connection: Connection) -> list[str]:
        """Return the markers in one database. If the marker table itself was lost, it counts as empty."""
        there = connection.execute("SELECT to_regclass(%s)", [table_of(self.run)]).fetchone()
        rows = connection.execute(ROWS.format(self._table)).fetchall() if there and there[0] else []
        rows += connection.execute(KEYS, [table_of(self.run)]).fetchall()
        return [str(marker) for (marker,) in rows]

    def _remove(self, connection: Connection) -> None:
        connection.execute(DROP.format(self._table))
        connection.execute(REMOVE, [table_of(self.run)])

    def _use(self, app: Place, work: Callable[[Connection], Result]) -> Result:
        """Call `work` with a connection to the primary, through the first proxy that works, and return its result."""
        reason = Text("no database proxy routes to a primary", "没有数据库代理可路由到主库")
        for way in app.own["app_entrances"]:
            login = login_through(app, str(way["address"]), int(way["port"]))
            try:
                with connected(login, self.keys, SECONDS, writes=True, target_session_attrs="read-write") as connection:
                    return work(connection)
            except (psycopg.Error, NotReached) as error:
                said = " ".join(str(error).split())
                reason = Text(f"through {way['name']}: {said}", f"经由 {way['name']}：{said}")
        what = Text(f"{app.own['app_database']}: {reason.en}", f"{app.own['app_database']}：{reason.zh}")
        raise NoAnswer(what, code="marker-database-unavailable")


def login_through(app: Place, address: str, port: int) -> Login:
    """Return the login for an application's database through the proxy at this address and port."""
    own = app.own
    return Login(address, str(own["app_database"]), str(own["app_database_user"]), port=port, proxied=True)
