"""Finds out whether clients are served by using each service as they do. No probe leaves a row or an object behind."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import partial

from dr_drills.failover.actions.tools import CommandRunner
from dr_drills.failover.actions.write import TEST_WRITE_SQL, make_test_write
from dr_drills.failover.observe.services import DatabaseTopology, find_databases
from dr_drills.failover.repair.state import ClientImpact
from dr_drills.workloads.markers import build_proxy_login
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text
from health.probes.application import look_up_receipt, read_health
from health.probes.credentials import ProbeCredentials
from health.probes.fleet import Fleet, Host
from health.probes.gslb import resolve_name
from health.probes.http_client import ProbeClient
from health.status.report import HealthReport
from stacks.budget import SITE_CONNECT_TIMEOUT_S
from topology.planning.cluster_state import Tristate

PROBE_TIMEOUT_S = 5.0
UNUSED_RECEIPT = "0"
ClientRoutes = Mapping[str, Callable[[], object]]
"""The routes that a client may choose from, by the host that each goes through."""


def probe_clients(fleet: Fleet, keys: ProbeCredentials, hosts: CommandRunner | None) -> tuple[ClientImpact, ...]:
    """Return whether each database acknowledges a write and each application answers a request."""
    probes = dict(_list_probes(fleet, keys, hosts))
    calls = {(impact, host): call for impact, routes in probes.items() for host, call in routes.items()}
    results = call_parallel(calls, 2 * PROBE_TIMEOUT_S)
    return tuple(
        _summarize_results(impact, {host: results[impact, host] for host in routes})
        for impact, routes in probes.items()
    )


def judge_object_stores(report: HealthReport) -> Iterator[ClientImpact]:
    """Yield whether each object store takes writes, from the signed S3 requests that `status` has made."""
    for view in (one.view for one in report.views if one.view.kind == "object-store"):
        yield ClientImpact(view.name, view.kind, Tristate.NO if view.may_lose is None else Tristate.YES, view.summary())


def _list_probes(
    fleet: Fleet, keys: ProbeCredentials, hosts: CommandRunner | None
) -> Iterator[tuple[ClientImpact, ClientRoutes]]:
    web = ProbeClient(keys, PROBE_TIMEOUT_S, SITE_CONNECT_TIMEOUT_S)
    for name, database in find_databases(fleet).items():
        owned = {row["name"] for row in database.places[0].variables["patroni_databases"]}
        apps = [place for place in fleet.hosts_with("app_database") if place.variables["app_database"] in owned]
        impact = ClientImpact(name, "postgresql", Tristate.UNKNOWN, Text("a test write", "测试写入"), name)
        yield impact, _list_proxy_routes(apps[0], keys) if apps else _list_local_routes(database, hosts)
        for service in dict.fromkeys(app.service for app in apps):
            instances = [app for app in apps if app.service == service]
            impact = ClientImpact(service, "app", Tristate.UNKNOWN, Text("a test request", "测试请求"), name)
            yield impact, _list_application_routes(fleet, instances, web)


def _list_proxy_routes(app: Host, keys: ProbeCredentials) -> ClientRoutes:
    return {
        proxy["name"]: partial(
            make_test_write, build_proxy_login(app, proxy["address"], proxy["port"]), keys, PROBE_TIMEOUT_S
        )
        for proxy in app.variables["app_entrances"]
    }


def _list_local_routes(database: DatabaseTopology, hosts: CommandRunner | None) -> ClientRoutes:
    """Return probes that write on the database hosts: without an application, there is no login for the proxies."""
    psql = ("timeout", f"{PROBE_TIMEOUT_S:g}", "runuser", "-u", "postgres", "--", "psql", "-XAtc", TEST_WRITE_SQL)
    return (
        {place.host: partial(hosts.run, place.host, psql, PROBE_TIMEOUT_S) for place in database.places}
        if hosts
        else {}
    )


def _list_application_routes(fleet: Fleet, instances: list[Host], web: ProbeClient) -> ClientRoutes:
    app = instances[0]
    servers = [
        p for p in fleet.hosts_with("dns_names") if any(row["name"] == app.service for row in p.variables["dns_names"])
    ]
    return {server.host: partial(_request_by_name, web, server, app) for server in servers}


def _request_by_name(web: ProbeClient, server: Host, app: Host) -> None:
    """Resolve the application's name at one DNS server and use the addresses. Raises NoAnswer if none serves."""
    name = f"{app.service}.{server.variables['dns_domain']}"
    addresses = resolve_name(server.address, name, SITE_CONNECT_TIMEOUT_S).addresses
    results = call_parallel(
        {address: partial(_request_instance, web, address, app) for address in addresses}, PROBE_TIMEOUT_S
    )
    failed = [(address, one.reason) for address, one in results.items() if isinstance(one, Unknown)]
    if not addresses:
        raise NoAnswer(Text(f"{name} resolves to no address", f"{name} 未解析出任何地址"), code="app-name-unresolved")
    if len(failed) == len(addresses):
        address, why = failed[0]
        raise NoAnswer(
            Text(f"{name} resolves to {address}: {why.en}", f"{name} 解析为 {address}：{why.zh}"),
            code="app-request-failed",
        )


def _request_instance(web: ProbeClient, address: str, app: Host) -> None:
    state = read_health(web, address, int(app.variables["app_health_port"])).state
    if state != "ready":
        raise NoAnswer(Text(f"the instance is {state}", f"该实例状态为 {state}"), code="app-instance-not-ready")
    look_up_receipt(web, address, UNUSED_RECEIPT, int(app.variables["app_port"]))


def _summarize_results(impact: ClientImpact, results: Mapping[str, object]) -> ClientImpact:
    probe = impact.detail
    failed = {host: one.reason for host, one in results.items() if isinstance(one, Unknown)}
    if working := ", ".join(host for host in results if host not in failed):
        detail = Text(f"{probe.en} succeeded through {working}", f"{probe.zh}经 {working} 成功")
        return replace(impact, served=Tristate.YES, detail=detail)
    if not failed:
        return replace(impact, detail=Text("there is no route to probe", "没有可供探测的路由"))
    host, why = next(iter(failed.items()))
    detail = Text(
        f"{probe.en} failed on every route; {host}: {why.en}", f"{probe.zh}在所有路由上均失败；{host}：{why.zh}"
    )
    return replace(impact, served=Tristate.NO, detail=detail)
