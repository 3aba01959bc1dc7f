"""Health rules and smoke tests for monitoring servers."""

import json
from typing import Any
from unittest.mock import Mock

import pytest

from health.kinds.monitoring import RULES, SMOKE_TESTS, MonitoringView
from health.probes.http_client import HttpResponse
from health.smoke_tests.runner import SmokeTestFailed
from inventories.fleet import Fleet, Host
from tests.dr_drills.city import SHUT, SILENT

HEARTBEAT = {"alertname": "Heartbeat"}
VARIABLES = {
    "monitoring_address": "192.0.2.1",
    "monitoring_cloud": "town",
    "monitoring_receivers": {"duty": {"kind": "wecom"}},
    "monitoring_targets": [{"labels": {"instance": "a", "job": "node"}}],
}
LOGGED = 'node_time_seconds 2000\ngovcloud_log_timestamp_seconds{host="a"} '
SENT = (
    'node_time_seconds 2000\ngovcloud_receiver_info{{receiver="{0}",test="{1}"}} 1\n'
    'govcloud_receiver_accepted_timestamp_seconds{{receiver="{0}"}} {2}'
)


@pytest.mark.parametrize(
    ("alerts", "heartbeat", "findings", "may_lose"),
    [
        ((HEARTBEAT,), True, [], 1),
        ((HEARTBEAT, {"alertname": "HostDown"}), True, [], 1),
        ((), True, ["S81 fail b"], 0),
        ((HEARTBEAT, {"alertname": "ProbesDown"}), True, ["S81 fail b"], 1),
        (SILENT, SHUT, ["S81 unknown b", "S82 fail b"], 0),
        ((HEARTBEAT,), False, ["S82 fail b"], 0),
        ((HEARTBEAT, {"alertname": "WebhookFailing", "receiver": "duty"}), True, ["S83 fail duty"], 1),
        ((HEARTBEAT, {"alertname": "LogsMissing", "instance": "db"}), True, ["S84 fail db"], 1),
        (
            (HEARTBEAT, {"alertname": "RemoteWriteFailing", "instance": "a", "remote_name": "x"}),
            True,
            ["S89 warning a"],
            1,
        ),
    ],
)
def test_rules_report_faults_of_monitoring_itself(
    alerts: Any, heartbeat: Any, findings: list[str], may_lose: int
) -> None:
    """An alert about another service does not make the monitoring service unhealthy."""
    view = MonitoringView("watch", {"a": (HEARTBEAT,), "b": alerts}, {"a": True, "b": heartbeat})

    assert [
        f"{rule.id} {finding.verdict} {finding.where}" for rule in RULES for finding in rule.evaluate(view)
    ] == findings
    assert view.may_lose == may_lose


def render_up_result(job: str) -> str:
    return json.dumps({"data": {"result": [{"metric": {"instance": "a", "job": job}}]}})


@pytest.mark.parametrize(
    ("rule", "bad", "good"),
    [
        ("V31", [render_up_result("etcd")], render_up_result("node")),
        ("V32", [LOGGED + "1000"], LOGGED + "1900"),
        (
            "V33",
            ["", SENT.format("duty", "old", 1999), SENT.format("other", "new", 1999)],
            SENT.format("duty", "new", 1999),
        ),
    ],
)
def test_smoke_test_passes_only_on_current_evidence(rule: str, bad: list[str], good: str, monkeypatch) -> None:
    """Other targets, old logs, and earlier or failed notifications do not make a smoke test pass."""
    monkeypatch.setattr("secrets.token_hex", lambda _: "new")
    tools = Mock(fleet=Fleet((Host("a", "north", "watch", "monitoring", "192.0.2.1", True, VARIABLES),)))
    tools.web.post.return_value = HttpResponse(200, b"")
    (smoke_test,) = next(candidate for candidate in SMOKE_TESTS if candidate.id == rule).evaluate(tools)

    for body in bad:
        tools.web.get.return_value = HttpResponse(200, body.encode())
        with pytest.raises(SmokeTestFailed):
            smoke_test.run()
    tools.web.get.return_value = HttpResponse(200, good.encode())
    assert smoke_test.run().en
