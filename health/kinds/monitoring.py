"""Health rules and smoke tests for monitoring: metrics collection, log shipping and alert delivery."""

import secrets
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any
from urllib.parse import urlencode

from govcloud.parallel import Unknown
from govcloud.text import Text, make_printable
from health.findings import HealthFinding, failed, known_or_none, probe_failure, warning
from health.probes.exporter import parse_samples
from health.probes.http_client import ProbeClient
from health.readings import Readings
from health.service_checks import HealthRule, ProbeCall, RuleGroup, ServiceChecks, probe_hosts_running
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed
from inventories.components import Component
from inventories.fleet import Fleet, Host
from playbooks.host.monitoring.alert_messages import TEST_ALERT
from topology.kinds.monitoring import ALERTMANAGER, NODE, PROMETHEUS

HEARTBEAT = "Heartbeat"
"""The name of an alert that always fires, so that its absence shows that alerting is broken."""
MAX_LOG_AGE_S = 900
"""Maximum age of a host's latest log entry. Even an idle host logs every five minutes."""
MAX_HEARTBEAT_AGE_S = 120
SENT_UNTIL = "prometheus_remote_storage_queue_highest_sent_timestamp_seconds"
FAILED_SAMPLES = "prometheus_remote_storage_samples_failed_total"
Labels = Mapping[str, str]
TEST_ALERT_ANNOTATIONS = {
    "summary": "A test by govcloud deploy",
    "summary_zh": "govcloud deploy 发出的测试",
    "action": "No action is needed. This alert shows that the receiver works.",
    "action_zh": "无需处理。此告警表明接收方工作正常。",
    "runbook_url": "docs/reference/alerts.md#deploytest",
}


def query_prometheus(web: ProbeClient, address: str, expression: str) -> tuple[Labels, ...]:
    """Return the labels of each series that a PromQL expression yields now. Raises NoAnswer."""
    response = web.get(f"https://{address}:{PROMETHEUS}/api/v1/query?{urlencode({'query': expression})}").require_ok()
    return tuple(series["metric"] for series in response.parse_json()["data"]["result"])


def read_alerts(web: ProbeClient, address: str) -> tuple[Labels, ...]:
    """Return the alerts that fire in a Prometheus. Raises NoAnswer."""
    return query_prometheus(web, address, 'ALERTS{alertstate="firing"}')


def read_heartbeat(web: ProbeClient, address: str) -> bool:
    """Return whether an Alertmanager is receiving the heartbeat alert. Raises NoAnswer."""
    url = f"https://{address}:{ALERTMANAGER}/api/v2/alerts?filter=alertname%3D{HEARTBEAT}"
    return bool(web.get(url).require_ok().parse_json())


@dataclass(frozen=True)
class MonitoringView:
    """The status of one monitoring service: each Prometheus's firing alerts, and each Alertmanager's heartbeat."""

    name: str
    alerts: Mapping[str, tuple[Labels, ...] | Unknown]
    heartbeats: Mapping[str, bool | Unknown]
    kind: str = "monitoring"
    versions: tuple[str, ...] = ()

    def firing(self, host: str) -> set[str]:
        return {alert["alertname"] for alert in known_or_none(self.alerts[host]) or ()}

    @property
    def alert_names(self) -> list[str]:
        """The names of the alerts that fire on any monitoring server, except the always-firing heartbeat alert."""
        return sorted({name for host in self.alerts for name in self.firing(host)} - {HEARTBEAT})

    @property
    def healthy_hosts(self) -> list[str]:
        return [host for host in self.alerts if HEARTBEAT in self.firing(host) and known_or_none(self.heartbeats[host])]

    @property
    def may_lose(self) -> int | None:
        return len(self.healthy_hosts) - 1 if self.healthy_hosts else None

    def summary(self) -> Text:
        count, total = len(self.healthy_hosts), len(self.alerts)
        names = ", ".join(self.alert_names) or ("-" if count else "?")
        return Text(
            f"{count} of {total} servers healthy; alerts: {names}", f"{total} 个中 {count} 个正常；告警：{names}"
        )

    def document(self) -> dict[str, Any]:
        return {"servers": list(self.alerts), "working": self.healthy_hosts, "alerts": self.alert_names}


def _list_probes(fleet: Fleet, web: ProbeClient) -> Iterator[ProbeCall]:
    for reader in (read_alerts, read_heartbeat):
        yield from probe_hosts_running(reader, Component.MONITORING)(fleet, web)


def _hosts_by_service(fleet: Fleet) -> dict[str, list[Host]]:
    hosts = fleet.running(Component.MONITORING)
    return {member.service: [host for host in hosts if host.service == member.service] for member in hosts}


def list_monitoring_views(fleet: Fleet, readings: Readings) -> Iterator[MonitoringView]:
    """Yield the status of each monitoring service, built from its Prometheus and Alertmanager responses."""
    for name, servers in _hosts_by_service(fleet).items():
        alerts = {server.name: readings.of(read_alerts)[server.name] for server in servers}
        yield MonitoringView(name, alerts, {host: readings.of(read_heartbeat)[host] for host in alerts})


def _check_rule_evaluation(view: MonitoringView) -> Iterator[HealthFinding]:
    for host, alerts in view.alerts.items():
        if isinstance(alerts, Unknown):
            yield probe_failure(host, alerts)
        elif HEARTBEAT not in view.firing(host):
            yield failed(host, "Prometheus is not evaluating its alert rules", "Prometheus 未评估告警规则")
        elif "ProbesDown" in view.firing(host):
            yield failed(host, "prometheus-blackbox-exporter does not answer", "prometheus-blackbox-exporter 没有应答")


def _check_heartbeat(view: MonitoringView) -> Iterator[HealthFinding]:
    for host, heartbeat in view.heartbeats.items():
        if isinstance(heartbeat, Unknown):
            yield probe_failure(host, heartbeat)
        elif not heartbeat:
            yield failed(host, "Alertmanager gets no alerts from Prometheus", "Alertmanager 收不到 Prometheus 的告警")


def _check_receivers(view: MonitoringView) -> Iterator[HealthFinding]:
    alerts = (alert for reading in view.alerts.values() for alert in known_or_none(reading) or ())
    for name in sorted({alert.get("receiver", "") for alert in alerts if alert["alertname"] == "WebhookFailing"}):
        command = "journalctl -u govcloud-alert-relay"
        yield failed(name, f"alerts are not being delivered: see {command}", f"告警无法送达：请查看 {command}")


def _list_alerts(view: MonitoringView, name: str) -> Iterator[Labels]:
    alerts = (alert for reading in view.alerts.values() for alert in known_or_none(reading) or ())
    return (alert for alert in alerts if alert["alertname"] == name)


def _check_remote_write(view: MonitoringView) -> Iterator[HealthFinding]:
    failing = {(one["instance"], one["remote_name"]) for one in _list_alerts(view, "RemoteWriteFailing")}
    for host, name in sorted(failing):
        command = "journalctl -u prometheus"
        yield warning(host, f"its metrics do not reach {name}: see {command}", f"指标无法送达 {name}：请查看 {command}")


def _check_log_shipping(view: MonitoringView) -> Iterator[HealthFinding]:
    for host in sorted({alert["instance"] for alert in _list_alerts(view, "LogsMissing")}):
        command = "journalctl -u govcloud-log-shipper"
        yield failed(
            host, f"no logs are arriving from this host: see {command}", f"该主机的日志未送达：请查看 {command}"
        )


def _list_scrape_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for host in tools.fleet.running(Component.MONITORING):
        yield SmokeTest("V31", host.service, host.name, partial(_verify_scrapes, tools.web, host))


def _verify_scrapes(web: ProbeClient, server: Host) -> Text:
    targets = server.monitoring.targets
    up = {
        (labels["instance"], labels["job"])
        for labels in query_prometheus(web, server.address, "up == 1 unless pg_up == 0")
    }
    if down := sorted(set(targets) - up):
        names = ", ".join(f"{host} ({job})" for host, job in down)
        raise SmokeTestFailed(f"no metrics from {names}", f"未采集到指标：{names}")
    if not read_heartbeat(web, server.address):
        raise SmokeTestFailed("Alertmanager gets no alerts from Prometheus", "Alertmanager 收不到 Prometheus 的告警")
    return Text(f"Prometheus scrapes {len(targets)} targets", f"已采集 {len(targets)} 个目标")


def _list_log_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    hosts = {server.name for server in tools.fleet.hosts}
    for server in tools.fleet.running(Component.MONITORING):
        # A shipper retries a server that was down only once a minute, and the server counts its logs every 15 s.
        yield SmokeTest("V32", server.service, server.name, partial(_verify_recent_logs, tools.web, server, hosts), 1.5)


def _verify_recent_logs(web: ProbeClient, server: Host, hosts: set[str]) -> Text:
    samples = list(parse_samples(web.get(f"http://{server.address}:{NODE}/metrics").require_ok().body.decode()))
    since = next(value for name, _, value in samples if name == "node_time_seconds") - MAX_LOG_AGE_S
    recent = {labels["host"] for name, labels, at in samples if name == "govcloud_log_timestamp_seconds" and at > since}
    if missing := ", ".join(sorted(hosts - recent)):
        raise SmokeTestFailed(f"no recent logs from {missing}", f"没有近期日志：{missing}")
    return Text(f"recent logs are stored for {len(hosts)} hosts", f"存有 {len(hosts)} 台主机的近期日志")


def _list_receiver_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for service, hosts in _hosts_by_service(tools.fleet).items():
        for name, kind in hosts[0].monitoring.receivers.items():
            factor = 2.0 if kind == "heartbeat" else 1.0  # the next one can be a minute away
            yield SmokeTest("V33", service, name, _ReceiverTest(tools.web, hosts, name), factor)


@dataclass
class _ReceiverTest:
    """A smoke test that a receiver accepts alerts. The test runner calls it repeatedly.

    The first call fires a test alert for this receiver alone. A later call passes once a relay has delivered that one.
    """

    web: ProbeClient
    servers: Sequence[Host]
    name: str
    test: str = ""

    def __call__(self) -> Text:
        first, failure = self.servers[0], ""
        is_heartbeat = first.monitoring.receivers[self.name] == "heartbeat"
        if not self.test and not is_heartbeat:
            labels = {"alertname": TEST_ALERT, "severity": "none", "cloud": first.monitoring.cloud}
            labels |= {"receiver": self.name, "test": secrets.token_hex(4)}
            alert = {"labels": labels, "annotations": TEST_ALERT_ANNOTATIONS}
            self.web.post(f"https://{first.address}:{ALERTMANAGER}/api/v2/alerts", [alert]).require_ok()
            self.test = labels["test"]
        for server in self.servers:
            text = self.web.get(f"http://{server.address}:{NODE}/metrics").require_ok().body.decode()
            samples = parse_samples(text, r"node_time_seconds|govcloud_receiver_\w+")
            own = {name: (labels, at) for name, labels, at in samples if labels.get("receiver", self.name) == self.name}
            if "govcloud_receiver_info" in own:
                info = own["govcloud_receiver_info"][0]
                age_s = own["node_time_seconds"][1] - own["govcloud_receiver_accepted_timestamp_seconds"][1]
                if age_s < MAX_HEARTBEAT_AGE_S if is_heartbeat else info.get("test") == self.test:
                    return Text("it accepts alerts", "可接收告警")
                failure = info.get("failure") or failure
        reason = failure and f": {make_printable(failure)}"
        raise SmokeTestFailed(f"it has not accepted a test alert{reason}", f"未接收测试告警{reason}")


def _list_remote_write_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for host in tools.fleet.running(Component.MONITORING):
        for name in host.monitoring.remote_write:
            yield SmokeTest("V39", host.service, f"{host.name} -> {name}", _RemoteWriteTest(tools.web, host, name))


@dataclass
class _RemoteWriteTest:
    """A smoke test that a destination accepts metrics. The test runner calls it repeatedly.

    It passes if newer samples were sent since the previous call, and none failed. Later versions of Prometheus count
    refused samples as sent, so neither figure is enough alone.
    """

    web: ProbeClient
    server: Host
    name: str
    previous: tuple[float, float] | None = None

    def __call__(self) -> Text:
        text = self.web.get(f"https://{self.server.address}:{PROMETHEUS}/metrics").require_ok().body.decode()
        samples = parse_samples(text, f"{SENT_UNTIL}|{FAILED_SAMPLES}")
        own = {name: value for name, labels, value in samples if labels.get("remote_name") == self.name}
        sent, failures = own.get(SENT_UNTIL, 0), own.get(FAILED_SAMPLES, 0)
        previous, self.previous = self.previous, (sent, failures)
        if previous and sent > previous[0] and failures == previous[1]:
            return Text("it accepts metrics", "可接收指标")
        command = "journalctl -u prometheus"
        raise SmokeTestFailed(f"it has not accepted metrics: see {command}", f"未接收指标：请查看 {command}")


RULES = (
    HealthRule(
        "S81", Text("Every Prometheus evaluates its rules.", "每个 Prometheus 都在评估规则。"), _check_rule_evaluation
    ),
    HealthRule("S82", Text("Every Alertmanager gets alerts.", "每个 Alertmanager 都能收到告警。"), _check_heartbeat),
    HealthRule("S83", Text("Every receiver accepts alerts.", "每个接收方都可接收告警。"), _check_receivers),
    HealthRule("S84", Text("Logs arrive from every host.", "每台主机的日志都已送达。"), _check_log_shipping),
    HealthRule(
        "S89",
        Text("Metrics reach each `remote_write` URL.", "指标可送达每个 `remote_write` 地址。"),
        _check_remote_write,
    ),
)
SMOKE_TESTS = (
    HealthRule(
        "V31",
        Text("Every monitoring server scrapes all targets.", "每台监控服务器都采集全部目标。"),
        _list_scrape_tests,
    ),
    HealthRule(
        "V32",
        Text("Every monitoring server has every host's logs.", "每台监控服务器都存有各主机的日志。"),
        _list_log_tests,
    ),
    HealthRule("V33", Text("An alert reaches each receiver.", "告警可送达每个接收方。"), _list_receiver_tests),
    HealthRule(
        "V39",
        Text("Each `remote_write` URL accepts metrics.", "每个 `remote_write` 地址都可接收指标。"),
        _list_remote_write_tests,
    ),
)
KIND = ServiceChecks((RuleGroup(list_monitoring_views, RULES),), SMOKE_TESTS, _list_probes)
