"""Verifies that a database acknowledges writes, with a test write through a proxy that leaves no row behind."""

import re
from dataclasses import dataclass
from functools import partial

import psycopg
from psycopg.errors import Diagnostic

from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.observe.evidence import VerifiedWrite
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.database import DatabaseLogin, open_connection
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep

WRITE_TIMEOUT_S = 4.0
"""Timeout for one write through one proxy. Losing a synchronous standby blocks commits for about this long."""
LOGIN_REJECTED = re.compile(r"password authentication failed|pg_hba\.conf|database \S+ does not exist")
MESSAGE_PREFIX = "govcloud"
TEST_WRITE_SQL = (
    "SELECT host(inet_server_addr()), left(pg_walfile_name(pg_current_wal_insert_lsn()), 8), "
    f"pg_logical_emit_message(true, '{MESSAGE_PREFIX}', 'verify')"
)
"""A logical WAL message makes the transaction a write that is acknowledged like any other, but stores no row."""


@dataclass(frozen=True)
class AcknowledgedWrite:
    """An acknowledged test write: the address of the server that committed it, and that server's timeline ID."""

    address: str
    timeline: int


def verify_write(tools: ActionTools, state: ClusterState, context: PlanContext, step: PlanStep) -> None:
    """Make a test write through the database proxies, and record which primary acknowledged it.

    If there is no proxy or no login for it, the write is made on the new primary's host. Raises NoAnswer if it fails.
    """
    del state, step
    tools.record_evidence(tools.service_evidence.with_write(_write_by_best_route(tools, context)))


def _write_by_best_route(tools: ActionTools, context: PlanContext) -> VerifiedWrite:
    if not tools.proxy_logins:
        return _write_on_host(tools, context)
    try:
        return _write_through_proxies(tools, context)
    except NoAnswer as error:
        # The probe's role is missing until a deployment has created it, and that must not stop a recovery.
        is_probe = any(login.secret_name for login in tools.proxy_logins.values())
        if is_probe and tools.hosts is not None and LOGIN_REJECTED.search(error.what.en):
            return _write_on_host(tools, context)
        raise


def _write_on_host(tools: ActionTools, context: PlanContext) -> VerifiedWrite:
    assert tools.hosts is not None
    psql = ("runuser", "-u", "postgres", "--", "psql", "-XAtc", TEST_WRITE_SQL)
    results = call_parallel(
        {
            server: partial(tools.hosts.run, server.name, psql, WRITE_TIMEOUT_S)
            for server in tools.database.list_hosts_at(context.to)
        },
        WRITE_TIMEOUT_S + 1,
    )
    for result in results.values():
        if isinstance(result, str):
            return VerifiedWrite(context.to, int(result.split("|")[1], 16))
    raise NoAnswer(
        next(result.reason for result in results.values() if isinstance(result, Unknown)), code="test-write-failed"
    )


def _write_through_proxies(tools: ActionTools, context: PlanContext) -> VerifiedWrite:
    """Write through the proxies of the surviving sites; prefer the result from the target site's proxy."""
    logins = tools.proxy_logins
    all_proxies = sorted(logins, key=lambda proxy: proxy.site != context.to)
    proxies = [
        proxy for proxy in all_proxies if proxy.site == context.to or proxy.site not in context.lost
    ] or all_proxies
    results = call_parallel(
        {
            n: partial(make_test_write, logins[proxy], tools.credentials, WRITE_TIMEOUT_S)
            for n, proxy in enumerate(proxies)
        },
        WRITE_TIMEOUT_S + 1,
    )
    written = next((result for n in range(len(proxies)) if isinstance(result := results[n], AcknowledgedWrite)), None)
    if written is None:
        raise NoAnswer(
            next(result.reason for result in results.values() if isinstance(result, Unknown)), code="test-write-failed"
        )
    host = next((server for server in tools.database.servers if server.address == written.address), None)
    if host is None:
        what = Text(
            f"the test write went to {written.address}, which is not a server of this service",
            f"测试写入到达了不属于本服务的 {written.address}",
        )
        raise NoAnswer(what, code="test-write-misrouted")
    return VerifiedWrite(host.site, written.timeline)


def make_test_write(login: DatabaseLogin, credentials: ProbeCredentials, seconds: float) -> AcknowledgedWrite:
    """Make one test write. Raises NoAnswer if it fails, or if no synchronous standby confirms the commit."""
    warnings: list[str] = []

    def record_warning(notice: Diagnostic) -> None:
        warnings.append(notice.message_primary or "")

    try:
        with open_connection(login, credentials, seconds, writes=True) as connection:
            connection.add_notice_handler(record_warning)
            row = connection.execute(TEST_WRITE_SQL).fetchone()
    except psycopg.Error as error:
        detail = " ".join(str(error).split())
        raise NoAnswer(
            Text(f"the test write was not acknowledged: {detail}", f"测试写入未获确认：{detail}"),
            code="test-write-failed",
        ) from error
    if warnings or row is None:
        # PostgreSQL reports success, with only a warning, when the wait for synchronous replication is cancelled.
        detail = "; ".join(warnings)
        raise NoAnswer(
            Text(f"no standby confirmed the test write: {detail}", f"没有备库确认测试写入：{detail}"),
            code="test-write-unreplicated",
        )
    return AcknowledgedWrite(str(row[0]), int(row[1], 16))
