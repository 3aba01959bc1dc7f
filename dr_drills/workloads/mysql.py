"""The session and the marker table of a drill's test clients in a MySQL service."""

import math
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass

from dr_drills.workloads.database_targets import DatabaseTarget
from dr_drills.workloads.session import StatementRejected, StatementResult
from govcloud.parallel import NoAnswer
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.probes.mysql import MISSING_OBJECTS, REJECTIONS, MysqlConnection, StatementFailed

READ_QUERY = b"SELECT 1"
HEAD_START_S = math.inf
"""One login at a time through each proxy. An unfinished one occupies a connection that no account's limit covers."""


class MysqlSession:
    """One connection, with the methods of `DatabaseSession`. Each statement returns the server's address."""

    def __init__(self, login: DatabaseLogin, credentials: ProbeCredentials, seconds: float, *, writes: bool) -> None:
        self.login = login
        self._connection = MysqlConnection(login, credentials, seconds, writes=writes)
        try:
            self._address = self._connection.run("SELECT @@report_host")[0][0]
        except NoAnswer:
            self.close()
            raise

    def execute(self, statement: bytes, parameters: Sequence[bytes], seconds: float) -> StatementResult:
        try:
            self._connection.run(statement.decode(), [one.decode() for one in parameters], seconds)
        except StatementFailed as error:
            if error.number in REJECTIONS:
                raise StatementRejected(error.what) from None
            raise
        return StatementResult((self._address,), ())

    def cancel(self, seconds: float) -> None:
        """Do nothing: a server that cannot commit ends its sessions by itself."""

    def close(self) -> None:
        self._connection.close()


def build_marker_insert(table: str) -> bytes:
    return f"INSERT INTO {table} (marker) VALUES (%s)".encode()  # noqa: S608 - the name is a hash


@dataclass(frozen=True)
class MarkerTable:
    """One drill's table in one database, reached through one proxy. Its methods raise NoAnswer."""

    name: str
    target: DatabaseTarget
    login: DatabaseLogin
    credentials: ProbeCredentials
    timeout_s: float

    def create(self) -> None:
        self._run_on_primary("CREATE TABLE IF NOT EXISTS {} (marker varchar(100) PRIMARY KEY)")

    def read(self) -> list[str]:
        return self._run_on_primary("SELECT marker FROM {}")

    def drop(self) -> None:
        self._run_on_primary("DROP TABLE IF EXISTS {}")

    def _run_on_primary(self, template: str) -> list[str]:
        """Return the first column of the rows. A lost table counts as empty."""
        try:
            with closing(MysqlConnection(self.login, self.credentials, self.timeout_s, writes=True)) as connection:
                return [str(row[0]) for row in connection.run(template.format(self.name))]
        except StatementFailed as error:
            if error.number in MISSING_OBJECTS:
                return []
            raise


open_session, open_marker_table = MysqlSession, MarkerTable
