"""The `monitoring` service kind: each server collects the metrics and logs of every host, and sends alerts."""

from collections.abc import Iterator
from itertools import takewhile

from govcloud.text import Text
from topology.derived.service_kind import HOSTS, MANAGEMENT, SERVICE, KindIngressRule, ServiceKindSpec
from topology.diagnostics.rules import Path, Problem, TopologyCheck, ValidationRule
from topology.kind_names import MANAGED_APPLICATION
from topology.model import Cloud, Service
from topology.model.receivers import Receiver, RemoteWrite
from topology.review.context import ReviewContext, note_rule

PROMETHEUS, ALERTMANAGER, GOSSIP, LOGS, NODE = 9090, 9093, 9094, 2514, 9100
WEBHOOK = "webhook"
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


def list_receivers(service: Service) -> dict[str, Receiver]:
    """Return a monitoring service's receivers, among which its `webhook` has that name."""
    return {**({WEBHOOK: Receiver(kind="webhook")} if service.webhook else {}), **service.receivers}


def is_alerting(service: Service, severity: str = "critical") -> bool:
    """Return whether every alert of this severity has a receiver."""
    general = (one for one in list_receivers(service).values() if one.kind != "heartbeat" and not one.departments)
    return any(one.severity in {severity, "warning"} for one in general)


def _find_receiver_problems(cloud: Cloud) -> Iterator[Problem]:
    taken = {WEBHOOK}
    for service, declared in cloud.declared_services.items():
        for key in ("receivers", "remote_write"):
            for name in getattr(declared, key):
                if name in taken:
                    message = Text(
                        "another receiver, or the key `webhook`, has this name", "该名称已被其他接收方或 `webhook` 占用"
                    )
                    fix = Text("choose another name", "请改用其他名称")
                    yield Problem(("services", service, key, name), message, fix)
                taken.add(name)
        for name, destination in declared.remote_write.items():
            yield from _find_login_problems(("services", service, "remote_write", name), destination)
        for name, one in declared.receivers.items():
            path = ("services", service, "receivers", name)
            if (one.kind == "email") != bool(one.mail):
                message = Text(
                    "`mail` belongs to the kind email, and only to it", "email 类型必须设置 `mail`，其他类型不能设置"
                )
                yield Problem(path, message, Text("correct `kind` or `mail`", "请更正 `kind` 或 `mail`"))
            elif one.mail and one.mail.login and one.mail.tls == "none":
                message = Text("the password would be sent unencrypted", "密码将以明文发送")
                yield Problem(
                    (*path, "mail", "tls"),
                    message,
                    Text("use TLS, or `login: false`", "请使用 TLS，或设置 `login: false`"),
                )


def _find_login_problems(path: Path, destination: RemoteWrite) -> Iterator[Problem]:
    if (destination.auth == "basic") != bool(destination.user):
        message = Text(
            "`user` belongs to `auth: basic`, and only to it", "`auth: basic` 必须设置 `user`，其他方式不能设置"
        )
        yield Problem(path, message, Text("correct `auth` or `user`", "请更正 `auth` 或 `user`"))
    elif destination.auth != "none" and not destination.url.startswith("https:"):
        message = Text("the password or token would be sent unencrypted", "密码或令牌将以明文发送")
        yield Problem((*path, "url"), message, Text("use https, or `auth: none`", "请使用 https，或设置 `auth: none`"))


def _find_webhook_problems(context: ReviewContext) -> Iterator[Problem]:
    for name, service in context.cloud.services.items():
        if service.kind == "monitoring" and not is_alerting(service):
            message = Text(
                "this monitoring service has no receiver for all departments, so alerts are not delivered",
                "未设置面向所有部门的接收方，告警可能无人收到",
            )
            yield Problem(("services", name), message, Text("add `receivers`", "请添加 `receivers`"))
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
    keys=("receivers", "remote_write"),
    checks=(
        TopologyCheck(
            ValidationRule(
                "T460",
                Text(
                    "A receiver has a name of its own, and the settings of its kind.",
                    "接收方的名称须唯一，设置须符合其类型。",
                ),
            ),
            _find_receiver_problems,
        ),
    ),
    reviews=(
        note_rule(
            "T591",
            "Alerts go to a receiver or the webhook of a monitoring service.",
            "告警发往监控服务的接收方或 webhook。",
            _find_webhook_problems,
        ),
    ),
)
