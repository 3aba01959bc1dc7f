"""Smoke tests that a write made through an application reaches every replica of its database."""

from __future__ import annotations

import time
from collections.abc import Iterator
from functools import partial

from govcloud.polling import poll
from govcloud.text import Text
from health.service_checks import HealthRule
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import Disproved, SmokeTest
from inventories.fleet import Host

SYNC_REPLAY_TIMEOUT_S = 2.0
"""Timeout for a synchronous standby, which already has the WAL of an acknowledged write and only has to replay it."""
DR_REPLICATION_TIMEOUT_S = 10.0
"""Timeout for a write to reach the DR site on an otherwise idle cloud."""
POLL_INTERVAL_S = 0.2


def _list_sync_replication_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for app in tools.one_instance_per_app():
        replicas = [replica for replica in tools.database_servers(app) if replica.patroni.is_synchronous]
        if len({replica.site for replica in replicas}) > 1:
            run = partial(_verify_replicated, tools, app, replicas, SYNC_REPLAY_TIMEOUT_S, tools.new_key(app))
            yield SmokeTest("V02", replicas[0].service, replicas[0].patroni.scope, run)


def _list_dr_replication_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for app in tools.one_instance_per_app():
        for replica in tools.database_servers(app):
            if replica.patroni.is_dr_standby:
                run = partial(_verify_replicated, tools, app, [replica], DR_REPLICATION_TIMEOUT_S, tools.new_key(app))
                yield SmokeTest("V03", replica.service, replica.name, run)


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
        raise Disproved(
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
