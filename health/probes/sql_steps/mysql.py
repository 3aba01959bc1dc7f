"""Runs one SQL statement of a probe in MySQL."""

import re
from collections.abc import Sequence
from contextlib import closing

from health.probes import mysql
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.probes.http_client import MAX_RESPONSE_BYTES
from health.probes.step_decoding import response_too_large_error
from health.probes.step_values import SchemaMissing, StepResponse


def run_step(
    login: DatabaseLogin,
    keys: ProbeCredentials,
    statement: str,
    parameters: Sequence[str],
    seconds: float,
    *,
    writes: bool,
) -> StepResponse:
    """Raises NotReached if the login fails, and NoAnswer if the statement failed or its outcome is unknown."""
    with closing(mysql.MysqlConnection(login, keys, seconds, writes=writes)) as connection:
        return _execute(connection, statement, parameters)


def _execute(connection: mysql.MysqlConnection, statement: str, parameters: Sequence[str]) -> StepResponse:
    numbers = {f"${number}" for number in range(1, len(parameters) + 1)}
    marked = re.sub(r"\$\d+", lambda found: "%s" if found[0] in numbers else found[0], statement.replace("%", "%%"))
    texts, size = list[str](), 0
    try:
        for row in connection.read_rows(marked if parameters else statement, parameters):
            cells = [one.decode(errors="replace") if isinstance(one, bytes) else str(one) for one in row]
            texts += ["" if one is None else cell for one, cell in zip(row, cells, strict=True)]
            if (size := size + sum(len(cell) + 1 for cell in cells)) > MAX_RESPONSE_BYTES:
                raise response_too_large_error()
    except mysql.StatementFailed as error:
        if error.number in mysql.MISSING_OBJECTS:
            raise SchemaMissing(error.what, code="database-query-failed") from None
        raise
    return StepResponse(200, "\n".join(texts), texts[0] if texts else None)
