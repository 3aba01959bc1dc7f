"""What `status` and the proofs make of the answers of monitoring servers."""

from __future__ import annotations

import json
from typing import Any
from unittest.mock import Mock

import pytest

from health.kinds.monitoring import RULES, SMOKE_TESTS, MonitoringView
from health.probes.fleet import Fleet, Host
from health.probes.http_client import HttpResponse
from health.smoke_tests.runner import Disproved
from tests.dr_drills.city import SHUT, SILENT

BEAT = {"alertname": "Heartbeat"}
OWN = {
    "monitoring_address": "192.0.2.1",
    "monitoring_cloud": "town",
    "monitoring_webhook": "http://pager.example/",
    "monitoring_targets": [{"labels": {"instance": "a", "job": "node"}}],
}
LOGGED = 'node_time_seconds 2000\ngovcloud_log_timestamp_seconds{host="a"} '
SENT = "alertmanager_notification_requests_total {}\nalertmanager_notification_requests_failed_total {}"


@pytest.mark.parametrize(
    ("alerts", "heartbeat", "remarks", "may_lose"),
    [
        ((BEAT,), True, [], 1),
        ((BEAT, {"alertname": "HostDown"}), True, [], 1),
        ((), True, ["S81 fail b"], 0),
        ((BEAT, {"alertname": "ProbesDown"}), True, ["S81 fail b"], 1),
        (SILENT, SHUT, ["S81 unknown b", "S82 fail b"], 0),
        ((BEAT,), False, ["S82 fail b"], 0),
        ((BEAT, {"alertname": "WebhookFailing"}), True, ["S83 fail "], 1),
        ((BEAT, {"alertname": "LogsMissing", "instance": "db"}), True, ["S84 fail db"], 1),
    ],
)
def test_rules_find_faults_of_monitoring_itself(alerts: Any, heartbeat: Any, remarks: list[str], may_lose: int) -> None:
    """An alert about another service is no such fault."""
    view = MonitoringView("watch", {"a": (BEAT,), "b": alerts}, {"a": True, "b": heartbeat})

    assert [f"{rule.id} {row.verdict} {row.where}" for rule in RULES for row in rule.evaluate(view)] == remarks
    assert view.may_lose == may_lose


def up(job: str) -> str:
    return json.dumps({"data": {"result": [{"metric": {"instance": "a", "job": job}}]}})


@pytest.mark.parametrize(
    ("rule", "bad", "good"),
    [
        ("V31", [up("etcd")], up("node")),
        ("V32", [LOGGED + "1000"], LOGGED + "1900"),
        ("V33", [SENT.format(5, 0), SENT.format(6, 1)], SENT.format(7, 1)),
    ],
)
def test_proof_holds_only_once_it_is_shown(rule: str, bad: list[str], good: str) -> None:
    """Other targets, old logs, earlier and failed notifications prove nothing."""
    tools = Mock(fleet=Fleet((Host("a", "north", "watch", "monitoring", "192.0.2.1", True, OWN),)))
    tools.web.post.return_value = HttpResponse(200, b"")
    (proof,) = next(row for row in SMOKE_TESTS if row.id == rule).evaluate(tools)

    for body in bad:
        tools.web.get.return_value = HttpResponse(200, body.encode())
        with pytest.raises(Disproved):
            proof.run()
    tools.web.get.return_value = HttpResponse(200, good.encode())
    assert proof.run().en
