"""Health rules and smoke tests for monitoring: metrics collection, log shipping and alert delivery."""

from __future__ import annotations

import secrets
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any
from urllib.parse import urlencode

from govcloud.parallel import NoAnswer, Unknown
from govcloud.text import Text
from health.kind import Kind, Question, Rule, Subject, asked
from health.probes.exporter import samples
from health.probes.fleet import Fleet, Place
from health.probes.web import Page, Web
from health.proofs.proof import Disproved, Proof
from health.proofs.tools import Tools
from health.status.readings import Readings
from health.status.view import Remark, failed, known, silence
from topology.kinds.monitoring import ALERTMANAGER, NODE, PROMETHEUS

HEARTBEAT = "Heartbeat"
"""The alert that always fires."""
LOG_SECONDS = 900
"""Maximum age of a host's latest log entry. Even an idle host logs every five minutes."""
Labels = Mapping[str, str]


def query(web: Web, address: str, expression: str) -> tuple[Labels, ...]:
    """Return the labels of each series that a PromQL expression yields now. Raises NoAnswer."""
    page = _accepted(web.get(f"https://{address}:{PROMETHEUS}/api/v1/query?{urlencode({'query': expression})}"))
    return tuple(row["metric"] for row in page.document()["data"]["result"])


def read_alerts(web: Web, address: str) -> tuple[Labels, ...]:
    """Return the alerts that fire in a Prometheus. Raises NoAnswer."""
    return query(web, address, 'ALERTS{alertstate="firing"}')


def read_heartbeat(web: Web, address: str) -> bool:
    """Return whether an Alertmanager is receiving the heartbeat alert. Raises NoAnswer."""
    url = f"https://{address}:{ALERTMANAGER}/api/v2/alerts?filter=alertname%3D{HEARTBEAT}"
    return bool(_accepted(web.get(url)).document())


def _accepted(page: Page) -> Page:
    if page.status != 200:
        raise NoAnswer(
            Text(f"request failed with HTTP {page.status}", f"请求失败（HTTP {page.status}）"), code="probe-http-error"
        )
    return page


@dataclass(frozen=True)
class MonitoringView:
    """The status of one monitoring service: each Prometheus's firing alerts, and each Alertmanager's heartbeat."""

    name: str
    alerts: Mapping[str, tuple[Labels, ...] | Unknown]
    heartbeats: Mapping[str, bool | Unknown]
    kind: str = "monitoring"
    versions: tuple[str, ...] = ()

    def firing(self, host: str) -> set[str]:
        return {alert["alertname"] for alert in known(self.alerts[host]) or ()}

    @property
    def names(self) -> list[str]:
        """The alerts that fire on any server."""
        return sorted({name for host in self.alerts for name in self.firing(host)} - {HEARTBEAT})

    @property
    def working(self) -> list[str]:
        return [host for host in self.alerts if HEARTBEAT in self.firing(host) and known(self.heartbeats[host])]

    @property
    def may_lose(self) -> int | None:
        return len(self.working) - 1 if self.working else None

    def summary(self) -> Text:
        count, total = len(self.working), len(self.alerts)
        names = ", ".join(self.names) or ("-" if count else "?")
        return Text(
            f"{count} of {total} servers healthy; alerts: {names}", f"{total} 个中 {count} 个正常；告警：{names}"
        )

    def document(self) -> dict[str, Any]:
        return {"servers": list(self.alerts), "working": self.working, "alerts": self.names}


def _questions(fleet: Fleet, web: Web) -> Iterator[Question]:
    for reader in (read_alerts, read_heartbeat):
        yield from asked(reader, "monitoring_address")(fleet, web)


def _services(fleet: Fleet) -> dict[str, list[Place]]:
    places = fleet.running("monitoring_address")
    return {one.service: [place for place in places if place.service == one.service] for one in places}


def monitoring_views(fleet: Fleet, readings: Readings) -> Iterator[MonitoringView]:
    """Yield a view per monitoring service."""
    for name, places in _services(fleet).items():
        alerts = {place.host: readings.of(read_alerts)[place.host] for place in places}
        yield MonitoringView(name, alerts, {host: readings.of(read_heartbeat)[host] for host in alerts})


def _evaluates(view: MonitoringView) -> Iterator[Remark]:
    for host, alerts in view.alerts.items():
        if isinstance(alerts, Unknown):
            yield silence(host, alerts)
        elif HEARTBEAT not in view.firing(host):
            yield failed(host, "Prometheus evaluates no alert rules", "Prometheus 未评估告警规则")
        elif "ProbesDown" in view.firing(host):
            yield failed(host, "prometheus-blackbox-exporter does not answer", "prometheus-blackbox-exporter 没有应答")


def _receives(view: MonitoringView) -> Iterator[Remark]:
    for host, heartbeat in view.heartbeats.items():
        if isinstance(heartbeat, Unknown):
            yield silence(host, heartbeat)
        elif not heartbeat:
            yield failed(host, "Alertmanager gets no alerts from Prometheus", "Alertmanager 收不到 Prometheus 的告警")


def _delivers(view: MonitoringView) -> Iterator[Remark]:
    if "WebhookFailing" in view.names:
        look = "journalctl -u prometheus-alertmanager"
        yield failed("", f"alert delivery to the webhook is failing: see {look}", f"webhook 不接收告警：请查看 {look}")


def _logs_arrive(view: MonitoringView) -> Iterator[Remark]:
    alerts = (alert for told in view.alerts.values() for alert in known(told) or ())
    for host in sorted({alert["instance"] for alert in alerts if alert["alertname"] == "LogsMissing"}):
        look = "journalctl -u govcloud-log-shipper"
        yield failed(host, f"no logs are arriving from this host: see {look}", f"该主机的日志未送达：请查看 {look}")


def _metrics(tools: Tools) -> Iterator[Proof]:
    for place in tools.fleet.running("monitoring_address"):
        yield Proof("V31", place.service, place.host, partial(_scrapes, tools.web, place))


def _scrapes(web: Web, place: Place) -> Text:
    wanted = [target["labels"] for target in place.own["monitoring_targets"]]
    up = {(row["instance"], row["job"]) for row in query(web, place.address, "up == 1 unless pg_up == 0")}
    if down := sorted({(row["instance"], row["job"]) for row in wanted} - up):
        names = ", ".join(f"{host} ({job})" for host, job in down)
        raise Disproved(f"no metrics from {names}", f"未采集到指标：{names}")
    if not read_heartbeat(web, place.address):
        raise Disproved("Alertmanager gets no alerts from Prometheus", "Alertmanager 收不到 Prometheus 的告警")
    return Text(f"Prometheus scrapes {len(wanted)} targets", f"已采集 {len(wanted)} 个目标")


def _logs(tools: Tools) -> Iterator[Proof]:
    hosts = {place.host for place in tools.fleet.places}
    for place in tools.fleet.running("monitoring_address"):
        yield Proof("V32", place.service, place.host, partial(_stores, tools.web, place, hosts))


def _stores(web: Web, place: Place, hosts: set[str]) -> Text:
    found = list(samples(_accepted(web.get(f"http://{place.address}:{NODE}/metrics")).body.decode()))
    since = next(value for name, _, value in found if name == "node_time_seconds") - LOG_SECONDS
    recent = {row["host"] for name, row, at in found if name == "govcloud_log_timestamp_seconds" and at > since}
    if missing := ", ".join(sorted(hosts - recent)):
        raise Disproved(f"no recent logs from {missing}", f"没有近期日志：{missing}")
    return Text(f"recent logs are stored for {len(hosts)} hosts", f"存有 {len(hosts)} 台主机的近期日志")


def _webhooks(tools: Tools) -> Iterator[Proof]:
    for name, places in _services(tools.fleet).items():
        if places[0].own["monitoring_webhook"]:
            yield Proof("V33", name, "webhook", _Delivery(tools.web, places))


@dataclass
class _Delivery:
    """The webhook smoke test: the first call fires a test alert; a call passes once a later notification succeeded."""

    web: Web
    places: Sequence[Place]
    before: float | None = None

    def __call__(self) -> Text:
        delivered, first = sum(map(self._delivered, self.places)), self.places[0]
        if self.before is None:
            labels = {"alertname": "DeployTest", "severity": "none", "cloud": first.own["monitoring_cloud"]}
            words = {"summary": "A test by govcloud deploy", "summary_zh": "govcloud deploy 发出的测试"}
            alert = {"labels": labels | {"test": secrets.token_hex(4)}, "annotations": words}
            _accepted(self.web.post(f"https://{first.address}:{ALERTMANAGER}/api/v2/alerts", [alert]))
            self.before = delivered
        url = first.own["monitoring_webhook"]
        if delivered <= self.before:
            raise Disproved(f"{url} has not accepted a test alert", f"{url} 未接收测试告警")
        return Text(f"{url} accepts alerts", f"{url} 可接收告警")

    def _delivered(self, place: Place) -> float:
        signs = {"alertmanager_notification_requests_total": 1, "alertmanager_notification_requests_failed_total": -1}
        page = _accepted(self.web.get(f"https://{place.address}:{ALERTMANAGER}/metrics"))
        return sum(signs[name] * value for name, _, value in samples(page.body.decode()) if name in signs)


RULES = (
    Rule("S81", Text("Every Prometheus evaluates its rules.", "每个 Prometheus 都在评估规则。"), _evaluates),
    Rule("S82", Text("Every Alertmanager gets alerts.", "每个 Alertmanager 都能收到告警。"), _receives),
    Rule("S83", Text("The webhook accepts alerts.", "webhook 可接收告警。"), _delivers),
    Rule("S84", Text("The logs of every host arrive.", "每台主机的日志都已送达。"), _logs_arrive),
)
PROOFS = (
    Rule("V31", Text("Every monitoring server scrapes all targets.", "每台监控服务器都采集全部目标。"), _metrics),
    Rule("V32", Text("Every monitoring server has every host's logs.", "每台监控服务器都存有各主机的日志。"), _logs),
    Rule("V33", Text("An alert reaches the webhook.", "告警可送达 webhook。"), _webhooks),
)
KIND = Kind((Subject(monitoring_views, RULES),), PROOFS, _questions)
