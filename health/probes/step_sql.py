"""Runs one SQL statement of a department's probe as the application's role, within a time and size limit."""

from collections.abc import Sequence

from govcloud.parallel import NotReached
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin
from health.probes.http_client import RequestTimeouts
from health.probes.sql_steps.engines import SQL_STEP_ENGINES
from health.probes.step_http import open_tcp_connection
from health.probes.step_values import StepResponse
from inventories.applications import ProxiedDatabase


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
        run_step = SQL_STEP_ENGINES[login.kind].run_step
        try:
            # Test the TCP connection first, because libpq waits at least 2 s for an unreachable host.
            open_tcp_connection(login.address, login.port, timeouts.connect_s).close()
            return run_step(login, credentials, *statement, timeouts.total_s, writes=writes)
        except NotReached as error:
            failure = error
    raise failure
