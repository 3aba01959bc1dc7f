"""The `monitoring` service kind: each server collects the metrics and logs of every host, and sends alerts."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import takewhile

from govcloud.text import Text
from topology.derived.service_kind import HOSTS, MANAGEMENT, SERVICE, KindIngressRule, ServiceKindSpec
from topology.diagnostics.rules import Problem
from topology.kind_names import MANAGED_APPLICATION
from topology.model import Cloud
from topology.review.context import ReviewContext, note_rule

PROMETHEUS, ALERTMANAGER, GOSSIP, LOGS, NODE = 9090, 9093, 9094, 2514, 9100
MONITORED_PORTS = {
    "app": (443, 8080),
    "application": (443,),
    "dns": (7000,),
    "etcd": (2379,),
    "monitoring": (PROMETHEUS, ALERTMANAGER, GOSSIP),
    "object-store": (8080,),
    "postgresql": (2379, 8008, 9187),
}
"""The ports that monitoring connects to per service kind, in addition to every server's node exporter."""


def _list_scrape_ingress(cloud: Cloud, service: str) -> Iterator[KindIngressRule]:
    # This runs for every service, so it must not search the managed applications, which follow the declared services.
    declared = takewhile(lambda entry: entry[1].kind != MANAGED_APPLICATION, cloud.services.items())
    for name in (name for name, one in declared if one.kind == "monitoring"):
        for port in (NODE, *MONITORED_PORTS.get(cloud.services[service].kind, ())):
            yield KindIngressRule("tcp", port, SERVICE + name, "monitoring")


def _find_webhook_problems(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.services.items():
        if service.kind == "monitoring" and not service.webhook:
            message = Text(
                "this monitoring service has no webhook, so its alerts are not delivered",
                "未设置 webhook，其告警不会发送给任何人",
            )
            yield Problem(("services", name), message, Text("add webhook: URL", "请添加 webhook: URL"))
        elif service.kind != "monitoring" and service.webhook:
            message = Text(f"a service of kind {service.kind} sends no alerts", f"{service.kind} 类型的服务不发送告警")
            fix = Text("move the webhook to a service of kind monitoring", "请移到 monitoring 类型的服务下")
            yield Problem(("services", name, "webhook"), message, fix)


KIND = ServiceKindSpec(
    ingress=(
        KindIngressRule("tcp", PROMETHEUS, MANAGEMENT, "status, queries and dashboards"),
        KindIngressRule("tcp", ALERTMANAGER, MANAGEMENT, "status and silences"),
        KindIngressRule("tcp", LOGS, HOSTS, "logs of every host"),
    ),
    ingress_at=_list_scrape_ingress,
    is_etcd_client=True,
    reviews=(
        note_rule(
            "T591",
            "Alerts go to the webhook of a monitoring service.",
            "告警发往监控服务的 webhook。",
            _find_webhook_problems,
        ),
    ),
)
