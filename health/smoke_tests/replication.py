"""Smoke tests that a write reaches every replica of a database.

The write is made through the `kind: app` service that uses the database, or else as the built-in SQL probe.
"""

import time
from collections.abc import Iterator
from functools import partial

from govcloud.polling import poll
from govcloud.text import Text
from health.probes.database import DatabaseLogin, build_platform_login
from health.service_checks import HealthRule
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed
from inventories.fleet import Host

SYNC_REPLAY_TIMEOUT_S = 2.0
"""Timeout for a synchronous standby, which already has the WAL of an acknowledged write and only has to replay it."""
DR_REPLICATION_TIMEOUT_S = 10.0
"""Timeout for a write to reach the DR site on an otherwise idle cloud."""
POLL_INTERVAL_S = 0.2
WRITE_SQL = "SELECT (pg_logical_emit_message(true, 'govcloud', 'verify') - '0/0')::bigint"
"""SQL that commits a logical WAL message and returns its LSN. It is replicated like a write but leaves no row."""
REPLAYED_SQL = "SELECT coalesce(pg_last_wal_replay_lsn() - '0/0', 0)::bigint"


def _list_sync_replication_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for app in tools.one_instance_per_app():
        replicas = [replica for replica in tools.database_servers(app) if replica.patroni.is_synchronous]
        if len({replica.site for replica in replicas}) > 1:
            run = partial(
                _verify_replicated, tools, app, replicas, SYNC_REPLAY_TIMEOUT_S, tools.create_idempotency_key(app)
            )
            yield SmokeTest("V02", replicas[0].service, replicas[0].patroni.scope, run)
    for database in tools.fleet.list_probe_databases():
        replicas = [host for host in tools.list_service_servers(database.service) if host.patroni.is_synchronous]
        if len({replica.site for replica in replicas}) > 1:
            run = partial(_verify_replayed, tools, replicas, SYNC_REPLAY_TIMEOUT_S)
            yield SmokeTest("V02", database.service, replicas[0].patroni.scope, run)


def _list_dr_replication_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for app in tools.one_instance_per_app():
        for replica in tools.database_servers(app):
            if replica.patroni.is_dr_standby:
                run = partial(
                    _verify_replicated,
                    tools,
                    app,
                    [replica],
                    DR_REPLICATION_TIMEOUT_S,
                    tools.create_idempotency_key(app),
                )
                yield SmokeTest("V03", replica.service, replica.name, run)
    for database in tools.fleet.list_probe_databases():
        for replica in tools.list_service_servers(database.service):
            if replica.patroni.is_dr_standby:
                run = partial(_verify_replayed, tools, [replica], DR_REPLICATION_TIMEOUT_S)
                yield SmokeTest("V03", replica.service, replica.name, run)


def _build_probe_login(server: Host) -> DatabaseLogin:
    login = build_platform_login(server)
    assert login is not None, "the cluster has the database of the built-in probe"
    return login


def _verify_replayed(tools: SmokeTestContext, servers: list[Host], seconds: float) -> Text:
    """Commit a write on the primary as the built-in probe, and wait until the other servers have replayed it."""
    primary, reading = tools.find_primary_among(tools.list_service_servers(servers[0].service))
    if primary.patroni.is_synchronous and not any(one.sync_state in {"sync", "quorum"} for one in reading.followers):
        raise SmokeTestFailed(
            f"the primary {primary.name} has no synchronous standby: commits are acknowledged without replication",
            f"主库 {primary.name} 没有同步备库：提交未经复制即被确认",
        )
    logins = {server.name: _build_probe_login(server) for server in servers if server != primary}
    before = {name: tools.query_value(login, REPLAYED_SQL) for name, login in logins.items()}
    position = tools.query_value(_build_probe_login(primary), WRITE_SQL, writes=True)
    started, missing = time.monotonic(), list(logins)
    for _ in poll(seconds, POLL_INTERVAL_S):
        # A replica that was past the position before the write has another history, and will never get the write.
        missing = [
            name for name in missing if not before[name] < position <= tools.query_value(logins[name], REPLAYED_SQL)
        ]
        if not missing:
            names, took = ", ".join(logins), time.monotonic() - started
            return Text(f"a commit reached {names} in {took:.1f} s", f"提交在 {took:.1f} 秒内到达 {names}")
    names = ", ".join(missing)
    raise SmokeTestFailed(
        f"a commit did not reach {names} within {seconds:g} s", f"{seconds:g} 秒后提交仍未到达 {names}"
    )


def _verify_replicated(tools: SmokeTestContext, app: Host, replicas: list[Host], seconds: float, key: str) -> Text:
    number = tools.submit_test_form(app, key).number
    started = time.monotonic()
    missing = list(replicas)
    for _ in poll(seconds, POLL_INTERVAL_S):
        missing = [replica for replica in missing if not tools.has_receipt(replica, app, number)]
        if not missing:
            break
    else:
        names = ", ".join(replica.name for replica in missing)
        raise SmokeTestFailed(
            f"receipt {number} did not reach {names} within {seconds:g} s",
            f"{seconds:g} 秒后 {names} 中仍无回执 {number}",
        )
    names, took = ", ".join(replica.name for replica in replicas), time.monotonic() - started
    return Text(f"receipt {number} reached {names} in {took:.1f} s", f"回执 {number} 在 {took:.1f} 秒内到达 {names}")


SMOKE_TESTS = (
    HealthRule(
        "V02",
        Text("A commit reaches every replica at the active sites.", "已确认的写入到达生产中心的每个副本。"),
        _list_sync_replication_tests,
    ),
    HealthRule(
        "V03",
        Text("A commit is replicated to the DR site.", "已确认的写入复制到灾备中心。"),
        _list_dr_replication_tests,
    ),
)
