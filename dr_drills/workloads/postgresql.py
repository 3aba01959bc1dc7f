"""The session and the marker table of a drill's test clients in a PostgreSQL service."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import psycopg
from psycopg import sql

from dr_drills.workloads.database_targets import DatabaseTarget
from dr_drills.workloads.session import DatabaseSession
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin, open_connection
from health.probes.service_probe import load_service_probe

READ_QUERY = b"SELECT host(inet_server_addr())"
HEAD_START_S = 0.5
CREATE_TABLE = sql.SQL("CREATE TABLE IF NOT EXISTS {} (marker text PRIMARY KEY, at timestamptz NOT NULL DEFAULT now())")
DROP_TABLE = sql.SQL("DROP TABLE IF EXISTS {}")
SELECT_MARKERS = sql.SQL("SELECT marker FROM {}")
INSERT_MARKER = sql.SQL("INSERT INTO {} (marker) VALUES ($1) RETURNING host(inet_server_addr())")

Connection = psycopg.Connection[tuple[Any, ...]]


def build_marker_insert(table: str) -> bytes:
    """Return the SQL that inserts a marker (a test write's unique ID) and returns the database server's address."""
    return INSERT_MARKER.format(sql.Identifier(table)).as_bytes()


@dataclass(frozen=True)
class MarkerTable:
    """One drill's table in one database, reached through one proxy. Its methods raise NoAnswer."""

    name: str
    target: DatabaseTarget
    login: DatabaseLogin
    credentials: ProbeCredentials
    timeout_s: float

    def create(self) -> None:
        self._run_on_primary(lambda connection: connection.execute(CREATE_TABLE.format(sql.Identifier(self.name))))

    def read(self) -> list[str]:
        """Return the IDs of the test writes. If their table was lost, it counts as empty."""
        return self._run_on_primary(self._read)

    def drop(self) -> None:
        self._run_on_primary(self._drop)

    def _read(self, connection: Connection) -> list[str]:
        table_oid = connection.execute("SELECT to_regclass(%s)", [self.name]).fetchone()
        select = SELECT_MARKERS.format(sql.Identifier(self.name))
        rows = connection.execute(select).fetchall() if table_oid and table_oid[0] else []
        if self.target.is_demo:
            rows += connection.execute(load_service_probe().sql.list_keys_by_label, [self.name]).fetchall()
        return [str(marker) for (marker,) in rows]

    def _drop(self, connection: Connection) -> None:
        connection.execute(DROP_TABLE.format(sql.Identifier(self.name)))
        if self.target.is_demo:
            connection.execute(load_service_probe().sql.delete_by_label, [self.name])

    def _run_on_primary[Result](self, work: Callable[[Connection], Result]) -> Result:
        try:
            with open_connection(
                self.login, self.credentials, self.timeout_s, writes=True, target_session_attrs="read-write"
            ) as connection:
                # No timeout ends the wait for a standby. The first acknowledged marker replicates the table with it.
                connection.execute("SET LOCAL synchronous_commit = local")
                return work(connection)
        except psycopg.Error as error:
            message = " ".join(str(error).split())
            raise NoAnswer(Text(message, message), code="marker-database-unavailable") from error


open_session, open_marker_table = DatabaseSession, MarkerTable
