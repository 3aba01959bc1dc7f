"""Health rules and smoke tests for applications: instance state, and read-after-write across the active sites."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from itertools import permutations
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, failed, known_or_none, probe_failure
from health.kinds.postgresql import SYNC_STATES
from health.postgresql.view import ASYNC_COMMIT_VALUES
from health.probes.application import HealthReading, fetch_scan, look_up_receipt, read_health
from health.probes.database import DatabaseLogin
from health.probes.http_client import ProbeClient
from health.probes.postgresql import read_postgres
from health.readings import Readings
from health.service_checks import HealthRule, ProbeCall, RuleGroup, ServiceChecks
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed
from inventories.components import Component
from inventories.fleet import Fleet, Host

TEST_SCAN = b"%PDF-1.4\n% govcloud verify\n"
"""The document that the smoke test uploads. It never changes, so repeated runs leave only one stored object."""


@dataclass(frozen=True)
class ApplicationView:
    """The status of one application: the host and the health response of each instance, by host name."""

    name: str
    hosts: Mapping[str, Host]
    health: Mapping[str, HealthReading | Unknown]
    kind: str = "app"
    versions: tuple[str, ...] = ()

    @property
    def ready_hosts(self) -> tuple[str, ...]:
        return tuple(
            h for h, reading in self.health.items() if isinstance(reading, HealthReading) and reading.state == "ready"
        )

    @property
    def may_lose(self) -> int | None:
        return len(self.ready_hosts) - 1 if self.ready_hosts else None

    def summary(self) -> Text:
        reading = {host: known_or_none(response) for host, response in self.health.items()}
        text = ", ".join(
            f"{self.hosts[host].site} {response.state if response else '?'}" for host, response in reading.items()
        )
        return Text(text, text)

    def document(self) -> dict[str, Any]:
        return {
            host: {"site": self.hosts[host].site, "state": None, "unknown": reading.reason.en}
            if isinstance(reading, Unknown)
            else {"site": self.hosts[host].site, "state": reading.state, "database": reading.primary or None}
            for host, reading in self.health.items()
        }


def _list_probes(fleet: Fleet, web: ProbeClient) -> Iterator[ProbeCall]:
    for host in fleet.running(Component.APP):
        yield ProbeCall(read_health, host.name, (web, host.address, host.app.health_port))


def list_application_views(fleet: Fleet, readings: Readings) -> Iterator[ApplicationView]:
    """Yield the status of each application service, built from the health responses of its instances."""
    servers = fleet.running(Component.APP)
    for service in dict.fromkeys(server.service for server in servers):
        instances = {server.name: server for server in servers if server.service == service}
        yield ApplicationView(service, instances, {host: readings.of(read_health)[host] for host in instances})


def _check_instance_states(view: ApplicationView) -> Iterator[HealthFinding]:
    for host, reading in view.health.items():
        if isinstance(reading, Unknown):
            yield probe_failure(host, reading)
        elif view.hosts[host].active and reading.state != "ready":
            yield failed(
                host, f"the instance is {reading.state}, expected ready", f"实例状态为 {reading.state}，应为 ready"
            )
        elif reading.state not in {"ready", "standby"}:
            yield failed(
                host, f"the instance is {reading.state}, expected standby", f"实例状态为 {reading.state}，应为 standby"
            )


def _list_receipt_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    apps = list(tools.active_instances)
    pairs = [(a, b) for a, b in permutations(apps, 2) if a.service == b.service and a.site != b.site]
    alone = [(a, a) for a in apps if not any(a in pair for pair in pairs)]
    for writer, reader in (*pairs, *alone):
        run = partial(_verify_cross_site_read, tools, writer, reader, tools.create_idempotency_key(writer))
        yield SmokeTest("V01", writer.service, f"{writer.site} -> {reader.site}", run)


def _verify_cross_site_read(tools: SmokeTestContext, writer: Host, reader: Host, key: str) -> Text:
    _require_sync_standby(tools, writer)
    _require_sync_commit(tools, writer)
    receipt = tools.submit_test_form(writer, key)
    _require_sync_standby(tools, writer)
    stored = look_up_receipt(tools.web, reader.address, receipt.number, reader.app.port)
    if stored is None or (stored.number, stored.answered_by) != (receipt.number, reader.site):
        raise SmokeTestFailed(
            f"receipt {receipt.number} was issued at {writer.site} but cannot be found at {reader.site}",
            f"{writer.site} 出具的回执 {receipt.number} 在 {reader.site} 查不到",
        )
    return Text(
        f"receipt {receipt.number} was written at {writer.site} and read at {reader.site}",
        f"在 {writer.site} 写入的回执 {receipt.number} 可在 {reader.site} 读到",
    )


def _list_scan_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for writer in tools.active_instances:
        if writer.app.stores_scans:
            others = (
                app for app in tools.active_instances if app.service == writer.service and app.site != writer.site
            )
            reader = next(others, writer)
            run = partial(_verify_scan_download, tools, writer, reader, tools.create_idempotency_key(writer))
            yield SmokeTest("V21", writer.service, f"{writer.site} -> {reader.site}", run)


def _verify_scan_download(tools: SmokeTestContext, writer: Host, reader: Host, key: str) -> Text:
    number = tools.submit_test_form(writer, key, TEST_SCAN).number
    page = fetch_scan(tools.web, reader.address, number, key, reader.app.port)
    if page.body != TEST_SCAN:
        raise SmokeTestFailed(
            f"the scan for receipt {number} cannot be downloaded intact at {reader.site} (HTTP {page.status})",
            f"回执 {number} 的扫描件无法在 {reader.site} 取回（{page.status}）",
        )
    return Text(
        f"a scan uploaded at {writer.site} was downloaded at {reader.site}",
        f"在 {writer.site} 提交的扫描件可在 {reader.site} 取回",
    )


def _require_sync_standby(tools: SmokeTestContext, app: Host) -> None:
    """Raise SmokeTestFailed if synchronous replication is required but the primary has no synchronous standby."""
    host, reading = tools.find_primary(app)
    if host.patroni.is_synchronous and not any(f.sync_state in SYNC_STATES for f in reading.followers):
        raise SmokeTestFailed(
            f"the primary {host.name} has no synchronous standby: commits are acknowledged without replication",
            f"主库 {host.name} 没有同步备库：提交未经复制即被确认",
        )


def _require_sync_commit(tools: SmokeTestContext, app: Host) -> None:
    host, _ = tools.find_primary(app)
    if host.patroni.is_synchronous:
        login = DatabaseLogin(host.address, app.app.database, app.app.database_user)
        for owner, value in read_postgres(tools.web, login).commits:
            if value.lower() in ASYNC_COMMIT_VALUES:
                raise SmokeTestFailed(
                    f"synchronous_commit is {value} for {owner} on {host.name}: see `govcloud status`",
                    f"{host.name} 上 {owner} 的 synchronous_commit 为 {value}：见 `govcloud status`",
                )


RULES = (
    HealthRule(
        "S31",
        Text(
            "Instances are ready at the active sites and on standby at the DR site.",
            "生产中心的实例就绪，灾备中心的实例待命。",
        ),
        _check_instance_states,
    ),
)
SMOKE_TESTS = (
    HealthRule(
        "V01",
        Text(
            "A write acknowledged at one active site is readable at the other.",
            "一个生产中心确认的写入可在另一个生产中心读到。",
        ),
        _list_receipt_tests,
    ),
    HealthRule(
        "V21", Text("An uploaded scan can be downloaded again.", "随申请提交的扫描件可以取回。"), _list_scan_tests
    ),
)
KIND = ServiceChecks((RuleGroup(list_application_views, RULES),), SMOKE_TESTS, _list_probes)
