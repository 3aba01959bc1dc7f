"""The application's connection to the temporary server, and the meaning of that server's errors and warnings."""

from __future__ import annotations

from pathlib import Path
from typing import Any, NamedTuple

import pymysql
from pymysql.constants import COMMAND, SERVER_STATUS

from playbooks.host.mysql.settings import Database

MAX_WARNINGS = 65535
DATA_TRUNCATED, INVALID_TEXT, MISSING_ROUTINE, NO_DEFAULT, GENERATED_VALUE = 1265, 1300, 1305, 1364, 3105
CODES = {
    "value": (1048, 1101, 1138, 1263, 1264, DATA_TRUNCATED, 1292, 1299, NO_DEFAULT, 1365, 1366, 1406, 3140, 3819),
    "encoding": (INVALID_TEXT, 3854, 3988, 4088, 4089),
    "duplicate": (1062,),
    "syntax": (1064,),
    "privilege": (1044, 1045, 1142, 1143, 1227, 1290, 1370, 3948),
    "missing": (1049, 1146, MISSING_ROUTINE, 1356, 1630),
    "auto_increment": (1075,),
    "size": (1071, 1074, 1118, 1709),
    "collation": (1115, 1253, 1267, 1270, 1271, 1273),
    "foreign_key": (1215, 1451, 1452, 1822, 1824, 3730, 3780),
    "engine": (1286,),
    "time_zone": (1298,),
}
"""MySQL's error numbers, by the kind of obstacle."""


class Condition(NamedTuple):
    """An error or a warning of the server."""

    code: int
    message: str
    is_error: bool = False

    @property
    def kind(self) -> str:
        if self.message.startswith("Incorrect string value"):
            return "encoding"
        if self.code == INVALID_TEXT and self.message.endswith("from utf8mb4 to utf8mb3"):
            return "character"
        return next((kind for kind, codes in CODES.items() if self.code in codes), "statement")

    def describe(self) -> str:
        return f"{self.message.rpartition('for the right syntax to use ')[2][:230]} ({self.code})"


class DumpConnection:
    """Runs one statement at a time. `send` does not wait, so the next one can be read while the server works."""

    def __init__(self, socket: Path, database: Database) -> None:
        login = {"unix_socket": str(socket), "user": database.user, "database": database.name, "ssl_disabled": True}
        self._connection: Any = pymysql.connect(**login, charset="utf8mb4", use_unicode=False, autocommit=True)

    def close(self) -> None:
        self._connection.close()

    @property
    def is_in_transaction(self) -> bool:
        return bool(self._connection.server_status & SERVER_STATUS.SERVER_STATUS_IN_TRANS)

    def query(self, statement: str | bytes, *values: Any) -> list[tuple[Any, ...]]:
        """Return the rows of one of the loader's own statements. Raises pymysql.Error."""
        with self._connection.cursor() as cursor:
            cursor.execute(statement, values or None)
            return [
                tuple(one.decode(errors="replace") if isinstance(one, bytes) else one for one in row) for row in cursor
            ]

    def send(self, statement: bytes) -> None:
        self._connection._execute_command(COMMAND.COM_QUERY, statement)  # noqa: SLF001 - the public call waits

    def receive(self) -> list[Condition]:
        """Return the error or the warnings of the sent statement. Raises pymysql.Error if the server is gone."""
        try:
            while True:
                self._connection.next_result(unbuffered=True)
                result = self._connection._result  # noqa: SLF001 - Debian's PyMySQL has no public count of warnings
                try:
                    result._finish_unbuffered_query()  # noqa: SLF001 - discards a SELECT's rows without storing them
                finally:
                    result.unbuffered_active = False
                if not result.has_next:
                    break
        except pymysql.Error as error:
            if not self._connection.open:
                raise
            return [Condition(error.args[0], error.args[1], is_error=True)]
        warnings = self.query(f"SHOW WARNINGS LIMIT {MAX_WARNINGS}") if result.warning_count else ()
        return [Condition(code, message) for _, code, message in warnings]

    def find_error(self, statement: str) -> Condition | None:
        self.send(statement.encode())
        return next((one for one in self.receive() if one.is_error), None)
