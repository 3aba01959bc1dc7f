"""Runs one SQL statement of a department's probe as the application's role, within a time and size limit."""

from __future__ import annotations

import re
import selectors
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing

import psycopg
from psycopg import pq

from govcloud.parallel import NoAnswer, NotReached
from govcloud.text import Text
from health.probes import mysql
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin, open_connection
from health.probes.http_client import MAX_RESPONSE_BYTES, RequestTimeouts
from health.probes.step_decoding import response_too_large_error
from health.probes.step_http import open_tcp_connection
from health.probes.step_values import StepResponse
from inventories.applications import ProxiedDatabase

SUCCESS_STATUSES = frozenset({pq.ExecStatus.COMMAND_OK, pq.ExecStatus.TUPLES_OK, pq.ExecStatus.SINGLE_TUPLE})
UNDEFINED_OBJECT_STATES = frozenset({"42P01", "42883", "3F000"})


class SchemaMissing(NoAnswer):
    """A statement refers to a table, function or schema that does not exist."""


def list_proxy_logins(database: ProxiedDatabase, site: str) -> tuple[DatabaseLogin, ...]:
    """Return a login through each proxy of a database, those at `site` first."""
    return tuple(
        DatabaseLogin(
            *(proxy.address, database.name, database.user, proxy.port),
            proxied=True,
            secret_name=database.secret_name,
            kind=database.kind,
        )
        for proxy in sorted(database.proxies, key=lambda proxy: proxy.site != site)
    )


def run_statement(
    logins: Sequence[DatabaseLogin],
    credentials: ProbeCredentials,
    statement: tuple[str, Sequence[str]],
    timeouts: RequestTimeouts,
    *,
    writes: bool,
) -> StepResponse:
    """Run a statement with its parameters through the first login that works, and commit it.

    Raises NotReached if no login works, and NoAnswer if the statement failed or its outcome is unknown.
    """
    failure = NotReached(
        Text("no proxy routes to the database", "没有代理路由到该数据库"), code="database-connect-failed"
    )
    for login in logins:
        with ExitStack() as stack:
            try:
                # Test the TCP connection first, because libpq waits at least 2 s for an unreachable host.
                open_tcp_connection(login.address, login.port, timeouts.connect_s).close()
                if login.kind == "mysql":
                    session = mysql.MysqlConnection(login, credentials, timeouts.total_s, writes=writes)
                    return _execute_in_mysql(stack.enter_context(closing(session)), *statement)
                connection = stack.enter_context(
                    open_connection(login, credentials, timeouts.total_s, writes=writes, client_encoding="UTF8")
                )
            except NotReached as error:
                failure = error
            except psycopg.Error as error:
                detail = " ".join(str(error).split())
                failure = NotReached(
                    Text(f"cannot log in to the database: {detail}", f"无法登录数据库：{detail}"),
                    code="database-connect-failed",
                )
            else:
                # Close without psycopg's rollback or cancel request. Cancelling a commit that waits for the
                # synchronous standby would make PostgreSQL report it as successful.
                stack.callback(connection.close)
                return _execute(connection.pgconn, *statement, time.monotonic() + timeouts.total_s)
    raise failure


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


def _execute_in_mysql(connection: mysql.MysqlConnection, statement: str, parameters: Sequence[str]) -> StepResponse:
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
