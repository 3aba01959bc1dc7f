"""Creates, reads and deletes the marker rows: uniquely named rows that a drill's test clients write to detect loss."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from hashlib import sha256
from typing import Any, TypeVar

import psycopg
from psycopg import sql

from dr_drills.workloads import mysql
from dr_drills.workloads.database_targets import DatabaseTarget, list_database_targets
from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.database import open_connection
from health.probes.service_probe import load_service_probe
from inventories.fleet import Fleet

DATABASE_TIMEOUT_S = 10.0
"""The timeout for connecting through each proxy, and for each statement."""
CREATE_TABLE = sql.SQL("CREATE TABLE IF NOT EXISTS {} (marker text PRIMARY KEY, at timestamptz NOT NULL DEFAULT now())")
DROP_TABLE = sql.SQL("DROP TABLE IF EXISTS {}")
SELECT_MARKERS = sql.SQL("SELECT marker FROM {}")
INSERT_MARKER = sql.SQL("INSERT INTO {} (marker) VALUES ($1) RETURNING host(inet_server_addr())")

Result = TypeVar("Result")
Connection = psycopg.Connection[tuple[Any, ...]]


def get_marker_table_name(run: str) -> str:
    """Return the name of the table that a drill's test clients write to. It is a valid SQL name for any run ID.

    Application clients also send this name as the label of their requests, so that their rows can be found.
    """
    return f"drill_{sha256(run.encode()).hexdigest()[:16]}"


def build_marker_insert(run: str) -> bytes:
    """Return the SQL that inserts a marker (a test write's unique ID) and returns the database server's address."""
    return INSERT_MARKER.format(sql.Identifier(get_marker_table_name(run))).as_bytes()


@dataclass(frozen=True)
class MarkerTables:
    """The rows (markers) that one drill's test clients write, in all their databases.

    `services` limits the clusters that are reached through the built-in SQL probe.
    """

    fleet: Fleet
    credentials: ProbeCredentials
    run: str
    services: Collection[str] | None = None

    def prepare(self) -> None:
        """Create in each database the table that the drill's test clients write to. Raises NoAnswer."""
        self._run_in_mysql(mysql.CREATE_TABLE)
        for target in self._list_targets():
            self._run_on_primary(target, lambda connection, _: connection.execute(CREATE_TABLE.format(self._table)))

    def read_markers(self) -> frozenset[str]:
        """Return the IDs of the test writes now on the primaries. Raises NoAnswer if any database cannot be read."""
        return frozenset(self._run_in_mysql(mysql.SELECT_MARKERS)).union(
            marker for target in self._list_targets() for marker in self._run_on_primary(target, self._read)
        )

    def delete_markers(self) -> None:
        """Delete the table and the rows that the drill's test clients wrote. Idempotent. Raises NoAnswer."""
        self._run_in_mysql(mysql.DROP_TABLE)
        for target in self._list_targets():
            self._run_on_primary(target, self._remove)

    @property
    def _table(self) -> sql.Identifier:
        return sql.Identifier(get_marker_table_name(self.run))

    def _list_targets(self, kind: str = "postgresql") -> tuple[DatabaseTarget, ...]:
        """Return one target per database of an engine."""
        targets = list_database_targets(self.fleet, self.credentials, self.services)
        return tuple({target.service: target for target in targets if target.kind == kind}.values())

    def _run_in_mysql(self, template: str) -> list[str]:
        statement = template.format(get_marker_table_name(self.run))
        return [
            row
            for target in self._list_targets("mysql")
            for row in mysql.run_on_primary(target.write_logins, self.credentials, statement, DATABASE_TIMEOUT_S)
        ]

    def _read(self, connection: Connection, target: DatabaseTarget) -> list[str]:
        """Return the IDs of the test writes in one database. If their table was lost, it counts as empty."""
        table_oid = connection.execute("SELECT to_regclass(%s)", [get_marker_table_name(self.run)]).fetchone()
        rows = connection.execute(SELECT_MARKERS.format(self._table)).fetchall() if table_oid and table_oid[0] else []
        if target.is_demo:
            statement = load_service_probe().sql.list_keys_by_label
            rows += connection.execute(statement, [get_marker_table_name(self.run)]).fetchall()
        return [str(marker) for (marker,) in rows]

    def _remove(self, connection: Connection, target: DatabaseTarget) -> None:
        connection.execute(DROP_TABLE.format(self._table))
        if target.is_demo:
            connection.execute(load_service_probe().sql.delete_by_label, [get_marker_table_name(self.run)])

    def _run_on_primary(self, target: DatabaseTarget, work: Callable[[Connection, DatabaseTarget], Result]) -> Result:
        """Call `work` with a connection to the primary, through the first login that works, and return its result."""
        reason = Text("no database proxy routes to a primary", "没有数据库代理可路由到主库")
        names = {host.address: host.name for host in self.fleet.hosts}
        for login in target.write_logins:
            try:
                with open_connection(
                    login, self.credentials, DATABASE_TIMEOUT_S, writes=True, target_session_attrs="read-write"
                ) as connection:
                    return work(connection, target)
            except (psycopg.Error, NotReached) as error:
                name, message = names.get(login.address, login.address), " ".join(str(error).split())
                reason = Text(f"through {name}: {message}", f"经由 {name}：{message}")
        what = Text(f"{target.service}: {reason.en}", f"{target.service}：{reason.zh}")
        raise NoAnswer(what, code="marker-database-unavailable")
