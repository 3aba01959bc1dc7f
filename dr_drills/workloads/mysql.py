"""The session and the marker table of a drill's test clients in a MySQL service."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing

from dr_drills.workloads.session import StatementRejected, StatementResult
from govcloud.parallel import NoAnswer
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.probes.mysql import MISSING_OBJECTS, REJECTIONS, MysqlConnection, StatementFailed

READ_QUERY = b"SELECT 1"
INSERT_MARKER = "INSERT INTO {} (marker) VALUES (%s)"
CREATE_TABLE = "CREATE TABLE IF NOT EXISTS {} (marker varchar(100) PRIMARY KEY)"
SELECT_MARKERS, DROP_TABLE = "SELECT marker FROM {}", "DROP TABLE IF EXISTS {}"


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


def run_on_primary(
    logins: Sequence[DatabaseLogin], credentials: ProbeCredentials, statement: str, seconds: float
) -> list[str]:
    """Return the first column of a statement's rows, through the first login that works. Raises NoAnswer.

    A table that does not exist counts as empty.
    """
    reason = Text("no database proxy routes to a primary", "没有数据库代理可路由到主库")
    for login in logins:
        try:
            with closing(MysqlConnection(login, credentials, seconds, writes=True)) as connection:
                return [str(row[0]) for row in connection.run(statement)]
        except NoAnswer as error:
            if isinstance(error, StatementFailed) and error.number in MISSING_OBJECTS:
                return []
            reason = error.what
    raise NoAnswer(reason, code="marker-database-unavailable")
