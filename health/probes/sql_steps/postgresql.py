"""Runs one SQL statement of a probe in PostgreSQL."""

import selectors
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack

import psycopg
from psycopg import pq

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin, open_connection
from health.probes.http_client import MAX_RESPONSE_BYTES
from health.probes.step_decoding import response_too_large_error
from health.probes.step_values import SchemaMissing, StepResponse

SUCCESS_STATUSES = frozenset({pq.ExecStatus.COMMAND_OK, pq.ExecStatus.TUPLES_OK, pq.ExecStatus.SINGLE_TUPLE})
UNDEFINED_OBJECT_STATES = frozenset({"42P01", "42883", "3F000"})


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
    with ExitStack() as stack:
        try:
            connection = stack.enter_context(
                open_connection(login, keys, seconds, writes=writes, client_encoding="UTF8")
            )
        except psycopg.Error as error:
            detail = " ".join(str(error).split())
            what = Text(f"cannot log in to the database: {detail}", f"无法登录数据库：{detail}")
            raise NotReached(what, code="database-connect-failed") from error
        # Close without psycopg's rollback or cancel request. Cancelling a commit that waits for the
        # synchronous standby would make PostgreSQL report it as successful.
        stack.callback(connection.close)
        return _execute(connection.pgconn, statement, parameters, time.monotonic() + seconds)


def _execute(connection: pq.abc.PGconn, statement: str, parameters: Sequence[str], deadline: float) -> StepResponse:
    """Run the statement with libpq directly: psycopg would neither stop at a deadline nor limit the result's size."""
    cells: list[bytes] = []
    size = 0
    try:
        connection.send_query_params(statement.encode(), [parameter.encode() for parameter in parameters])
        connection.set_single_row_mode()
        for result in _receive_results(connection, deadline):
            if result.status not in SUCCESS_STATUSES:
                raise _statement_error(result)
            row = [result.get_value(0, column) or b"" for column in range(result.nfields if result.ntuples else 0)]
            cells += row
            size += sum(len(cell) + 1 for cell in row)
            if size > MAX_RESPONSE_BYTES:
                raise response_too_large_error()
    except psycopg.Error:
        raise NoAnswer(
            Text("the connection to the database was lost", "与数据库的连接已断开"), code="database-query-failed"
        ) from None
    texts = [cell.decode(errors="replace") for cell in cells]
    return StepResponse(200, "\n".join(texts), texts[0] if texts else None)


def _receive_results(connection: pq.abc.PGconn, deadline: float) -> Iterator[pq.abc.PGresult]:
    with selectors.DefaultSelector() as selector:
        selector.register(connection.socket, selectors.EVENT_READ)
        while time.monotonic() < deadline:
            if connection.flush() or connection.is_busy():
                selector.select(min(0.05, deadline - time.monotonic()))
                connection.consume_input()
            elif (result := connection.get_result()) is None:
                return
            else:
                yield result
    raise NoAnswer(Text("the statement timed out", "SQL 语句执行超时"), code="database-query-failed")


def _statement_error(result: pq.abc.PGresult) -> NoAnswer:
    """Return the error for a failed SQL statement. It has only the SQLSTATE, as PostgreSQL's message can quote data."""
    state = (result.error_field(pq.DiagnosticField.SQLSTATE) or b"").decode(errors="replace")
    try:
        detail = f"{psycopg.errors.lookup(state).__name__}, SQLSTATE {state}"
    except KeyError:
        detail = f"SQLSTATE {state or 'unknown'}"
    kind = SchemaMissing if state in UNDEFINED_OBJECT_STATES else NoAnswer
    return kind(Text(f"the statement failed ({detail})", f"SQL 语句执行失败（{detail}）"), code="database-query-failed")
