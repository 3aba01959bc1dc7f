"""Health rules and smoke tests for applications: instance state, and read-after-write across the active sites."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from itertools import permutations
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.durability import WAITS_FOR_NOBODY
from health.kind import Kind, Question, Rule, Subject
from health.kinds.postgresql import SYNCHRONOUS
from health.probes.application import HealthReading, fetch_scan, look_up, read_health
from health.probes.database import Login
from health.probes.fleet import Fleet, Place
from health.probes.postgresql import read_server
from health.probes.web import Web
from health.proofs.proof import Disproved, Proof
from health.proofs.tools import Tools
from health.status.readings import Readings
from health.status.view import Remark, failed, known, silence

SCAN = b"%PDF-1.4\n% govcloud verify\n"
"""The test upload. Its content is constant, so all smoke test runs together leave only one small object behind."""


@dataclass(frozen=True)
class ApplicationView:
    """The status of one application: the host and the health response of each instance, by host name."""

    name: str
    places: Mapping[str, Place]
    health: Mapping[str, HealthReading | Unknown]
    kind: str = "app"
    versions: tuple[str, ...] = ()

    @property
    def ready(self) -> tuple[str, ...]:
        return tuple(h for h, said in self.health.items() if isinstance(said, HealthReading) and said.state == "ready")

    @property
    def may_lose(self) -> int | None:
        return len(self.ready) - 1 if self.ready else None

    def summary(self) -> Text:
        said = {host: known(told) for host, told in self.health.items()}
        text = ", ".join(f"{self.places[host].site} {told.state if told else '?'}" for host, told in said.items())
        return Text(text, text)

    def document(self) -> dict[str, Any]:
        return {
            host: {"site": self.places[host].site, "state": None, "unknown": said.reason.en}
            if isinstance(said, Unknown)
            else {"site": self.places[host].site, "state": said.state, "database": said.primary or None}
            for host, said in self.health.items()
        }


def _questions(fleet: Fleet, web: Web) -> Iterator[Question]:
    for place in fleet.running("app_health_port"):
        yield Question(read_health, place.host, (web, place.address, int(place.own["app_health_port"])))


def application_views(fleet: Fleet, readings: Readings) -> Iterator[ApplicationView]:
    """Yield one view per application."""
    places = fleet.running("app_health_port")
    for service in dict.fromkeys(place.service for place in places):
        mine = {place.host: place for place in places if place.service == service}
        yield ApplicationView(service, mine, {host: readings.of(read_health)[host] for host in mine})


def _serves(view: ApplicationView) -> Iterator[Remark]:
    for host, said in view.health.items():
        if isinstance(said, Unknown):
            yield silence(host, said)
        elif view.places[host].active and said.state != "ready":
            yield failed(host, f"the instance is {said.state}, expected ready", f"实例状态为 {said.state}，应为 ready")
        elif said.state not in {"ready", "standby"}:
            yield failed(
                host, f"the instance is {said.state}, expected standby", f"实例状态为 {said.state}，应为 standby"
            )


def _receipts(tools: Tools) -> Iterator[Proof]:
    apps = list(tools.apps)
    pairs = [(a, b) for a, b in permutations(apps, 2) if a.service == b.service and a.site != b.site]
    alone = [(a, a) for a in apps if not any(a in pair for pair in pairs)]
    for writer, reader in (*pairs, *alone):
        run = partial(_write_here_read_there, tools, writer, reader, tools.new_key(writer))
        yield Proof("V01", writer.service, f"{writer.site} -> {reader.site}", run)


def _write_here_read_there(tools: Tools, writer: Place, reader: Place, key: str) -> Text:
    _refuse_alone(tools, writer)
    _refuse_weak_commit(tools, writer)
    given = tools.receipt(writer, key)
    _refuse_alone(tools, writer)
    seen = look_up(tools.web, reader.address, given.number, int(reader.own["app_port"]))
    if seen is None or (seen.number, seen.answered_by) != (given.number, reader.site):
        raise Disproved(
            f"receipt {given.number} was issued at {writer.site} but cannot be found at {reader.site}",
            f"{writer.site} 出具的回执 {given.number} 在 {reader.site} 查不到",
        )
    return Text(
        f"receipt {given.number} was written at {writer.site} and read at {reader.site}",
        f"在 {writer.site} 写入的回执 {given.number} 可在 {reader.site} 读到",
    )


def _scans(tools: Tools) -> Iterator[Proof]:
    for writer in tools.apps:
        if "app_scans" in writer.own:
            others = (app for app in tools.apps if app.service == writer.service and app.site != writer.site)
            reader = next(others, writer)
            run = partial(_scan_comes_back, tools, writer, reader, tools.new_key(writer))
            yield Proof("V21", writer.service, f"{writer.site} -> {reader.site}", run)


def _scan_comes_back(tools: Tools, writer: Place, reader: Place, key: str) -> Text:
    number = tools.receipt(writer, key, SCAN).number
    page = fetch_scan(tools.web, reader.address, number, key, int(reader.own["app_port"]))
    if page.body != SCAN:
        raise Disproved(
            f"the scan for receipt {number} cannot be downloaded intact at {reader.site} (HTTP {page.status})",
            f"回执 {number} 的扫描件无法在 {reader.site} 取回（{page.status}）",
        )
    return Text(
        f"a scan uploaded at {writer.site} was downloaded at {reader.site}",
        f"在 {writer.site} 提交的扫描件可在 {reader.site} 取回",
    )


def _refuse_alone(tools: Tools, app: Place) -> None:
    """Raise Disproved if synchronous replication is required but the primary has no synchronous standby."""
    place, said = tools.primary(app)
    if place.own["patroni_synchronous"] and not any(f.sync_state in SYNCHRONOUS for f in said.followers):
        raise Disproved(
            f"the primary {place.host} has no synchronous standby: commits are acknowledged without replication",
            f"主库 {place.host} 没有同步备库：提交未经复制即被确认",
        )


def _refuse_weak_commit(tools: Tools, app: Place) -> None:
    place, _ = tools.primary(app)
    if place.own["patroni_synchronous"]:
        login = Login(place.address, app.own["app_database"], app.own["app_database_user"])
        for owner, value in read_server(tools.web, login).commits:
            if value.lower() in WAITS_FOR_NOBODY:
                raise Disproved(
                    f"synchronous_commit is {value} for {owner} on {place.host}: see `govcloud status`",
                    f"{place.host} 上 {owner} 的 synchronous_commit 为 {value}：见 `govcloud status`",
                )


RULES = (
    Rule(
        "S31",
        Text(
            "Instances are ready at the active sites and on standby at the DR site.",
            "生产中心的实例就绪，灾备中心的实例待命。",
        ),
        _serves,
    ),
)
PROOFS = (
    Rule(
        "V01",
        Text(
            "A write acknowledged at one active site is readable at the other.",
            "一个生产中心确认的写入可在另一个生产中心读到。",
        ),
        _receipts,
    ),
    Rule("V21", Text("An uploaded scan can be downloaded again.", "随申请提交的扫描件可以取回。"), _scans),
)
KIND = Kind((Subject(application_views, RULES),), PROOFS, _questions)
