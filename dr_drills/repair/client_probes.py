"""Tests whether each service works by using it as a client would. No probe leaves a row or an object behind.

A service is served if its probe succeeds through at least one proxy or address. If nothing responds, the result is
unknown, because the fault may be in the operator's own network.

A database commits a write through each proxy. An application's name is resolved and its readiness path requested, or
else its agent is queried; a self-managed application without that path is not probed. An object store must have enough
replicas that can store a write.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import replace
from functools import partial

from dr_drills.failover.actions.write import TEST_WRITE_SQL, make_test_write
from dr_drills.failover.hosts.interfaces import CommandRunner
from dr_drills.failover.observe.engines import GROUP_OBSERVERS
from dr_drills.failover.observe.services import DatabaseTopology, find_databases
from dr_drills.repair.state import ClientImpact
from dr_drills.workloads.database_targets import build_probe_login, build_proxy_login
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text
from health.kinds.object_store import ObjectStoreView
from health.probes.application import look_up_receipt, read_health
from health.probes.application_agent import InstanceState, describe_instance_state
from health.probes.application_instances import ObservableApplication, list_observable_applications, read_instance
from health.probes.credentials import ProbeCredentials
from health.probes.gslb import resolve_name
from health.probes.http_client import ProbeClient
from health.status.report import HealthReport
from inventories.applications import ApplicationInstance
from inventories.components import GROUP_COMPONENTS, Component
from inventories.fleet import Fleet, Host
from stacks.budget import SITE_CONNECT_TIMEOUT_S
from topology.planning.cluster_state import Tristate

PROBE_TIMEOUT_S = 5.0
UNUSED_RECEIPT = "0"
ClientRoutes = Mapping[str, Callable[[], object]]
"""The probes of one service, by the name of the proxy, DNS server or database host that each goes through."""


def probe_clients(fleet: Fleet, keys: ProbeCredentials, hosts: CommandRunner | None) -> tuple[ClientImpact, ...]:
    """Return whether each database acknowledges a write and each application answers a request."""
    probes = dict(_list_probes(fleet, keys, hosts))
    calls = {(impact, host): call for impact, routes in probes.items() for host, call in routes.items()}
    results = call_parallel(calls, 2 * PROBE_TIMEOUT_S)
    impacts = [
        _summarize_results(impact, {host: results[impact, host] for host in routes})
        for impact, routes in probes.items()
    ]
    down = {one.service for one in impacts if one.service == one.database and one.served is Tristate.NO}
    databases = {one.name: {found.service for found in one.databases.values()} for one in fleet.list_applications()}
    databases |= {one.service: {one.database} for one in impacts if one.kind == "app"}
    return tuple(_apply_database_outage(one, down & databases.get(one.service, set())) for one in impacts)


def _apply_database_outage(impact: ClientImpact, down: set[str]) -> ClientImpact:
    """Mark an application as down if its database is down, since its readiness check may not use the database."""
    if not down:
        return impact
    names = ", ".join(sorted(down))
    detail = Text(f"its database {names} accepts no writes", f"其数据库 {names} 无法写入")
    return replace(impact, served=Tristate.NO, detail=detail)


def judge_object_stores(report: HealthReport, unwritable: Collection[str]) -> Iterator[ClientImpact]:
    """Yield whether each object store accepts writes, judged by the S3 requests that the health checks already made.

    The `unwritable` hosts have a faulty volume, and may still have answered those requests.
    """
    fault = Unknown(Text("its volume accepts no writes", "其数据卷无法写入"))
    for found in (entry.view for entry in report.views if isinstance(entry.view, ObjectStoreView)):
        view = replace(
            found, servers={host: fault if host in unwritable else one for host, one in found.servers.items()}
        )
        yield ClientImpact(view.name, view.kind, Tristate.NO if view.may_lose is None else Tristate.YES, view.summary())


def _list_probes(
    fleet: Fleet, keys: ProbeCredentials, hosts: CommandRunner | None
) -> Iterator[tuple[ClientImpact, ClientRoutes]]:
    client = ProbeClient(keys, PROBE_TIMEOUT_S, SITE_CONNECT_TIMEOUT_S)
    for name, database in find_databases(fleet).items():
        owned = {app_database.name for app_database in database.servers[0].patroni.databases}
        apps = [host for host in fleet.running(Component.APP) if host.app.database in owned]
        impact = ClientImpact(name, database.servers[0].kind, Tristate.UNKNOWN, Text("a test write", "测试写入"), name)
        yield (
            impact,
            _list_proxy_routes(apps[0], keys)
            if apps
            else _list_probe_routes(database, keys) or _list_local_routes(database, hosts),
        )
        for service in dict.fromkeys(instance.service for instance in apps):
            instances = [instance for instance in apps if instance.service == service]
            impact = ClientImpact(service, "app", Tristate.UNKNOWN, Text("a test request", "测试请求"), name)
            yield impact, _list_application_routes(fleet, instances, client)
    for name, members in fleet.group_by_service(*GROUP_COMPONENTS).items():
        probed = members[0].probe_database
        assert probed
        impact = ClientImpact(name, probed.kind, Tristate.UNKNOWN, Text("a test write", "测试写入"), name)
        logins = {proxy.name: build_probe_login(probed, proxy) for proxy in probed.proxies}
        write = GROUP_OBSERVERS[members[0].kind].make_test_write
        yield impact, {one: partial(write, login, keys, PROBE_TIMEOUT_S) for one, login in logins.items()}
    for application in list_observable_applications(fleet):
        needs = application.deployed.databases.values() if application.deployed else ()
        first = next((need.service for need in needs), "")
        impact = ClientImpact(
            application.name, "application", Tristate.UNKNOWN, Text("a readiness check", "就绪检查"), first
        )
        yield impact, _list_readiness_routes(application, client)


def _list_readiness_routes(application: ObservableApplication, client: ProbeClient) -> ClientRoutes:
    """Return a probe through each DNS server or, for an application without a DNS name, of each instance."""
    by_address = {instance.address: instance for instance in application.instances}

    def check(address: str) -> None:
        _require_ready(client, application, by_address.get(address))

    return {
        server.name: partial(_request_by_name, server, application.dns_name, check)
        for server in application.dns_servers
    } or {instance.name: partial(check, instance.address) for instance in application.instances}


def _require_ready(
    client: ProbeClient, application: ObservableApplication, instance: ApplicationInstance | None
) -> None:
    if instance is None:
        raise NoAnswer(
            Text("this address is not an instance of the application", "该地址不是此应用的实例"),
            code="app-request-failed",
        )
    # Clients do not need the agent, so a readiness path decides alone.
    reading = read_instance(client, replace(application, is_managed=not application.readiness_path), instance)
    if reading.state is not InstanceState.READY:
        raise NoAnswer(describe_instance_state(reading), code="app-instance-not-ready")


def _list_probe_routes(database: DatabaseTopology, keys: ProbeCredentials) -> ClientRoutes:
    """Return probes that write through each proxy as the built-in SQL probe, if a deployment has created its role."""
    probed = database.servers[0].probe_database
    if probed is None or probed.secret_name not in keys.passwords:
        return {}
    return {
        proxy.name: partial(make_test_write, build_probe_login(probed, proxy), keys, PROBE_TIMEOUT_S)
        for proxy in probed.proxies
    }


def _list_proxy_routes(instance: Host, keys: ProbeCredentials) -> ClientRoutes:
    return {
        proxy.name: partial(
            make_test_write, build_proxy_login(instance, proxy.address, proxy.port), keys, PROBE_TIMEOUT_S
        )
        for proxy in instance.app.proxies
    }


def _list_local_routes(database: DatabaseTopology, hosts: CommandRunner | None) -> ClientRoutes:
    """Return probes that write on the database hosts: no proxy routes to the database, or none has a login."""
    psql = ("timeout", f"{PROBE_TIMEOUT_S:g}", "runuser", "-u", "postgres", "--", "psql", "-XAtc", TEST_WRITE_SQL)
    return (
        {host.name: partial(hosts.run, host.name, psql, PROBE_TIMEOUT_S) for host in database.servers} if hosts else {}
    )


def _list_application_routes(fleet: Fleet, instances: list[Host], client: ProbeClient) -> ClientRoutes:
    instance = instances[0]
    servers = [
        host
        for host in fleet.running(Component.DNS)
        if any(name.service == instance.service for name in host.dns.names)
    ]
    request = partial(_request_instance, client, instance=instance)
    return {
        server.name: partial(_request_by_name, server, f"{instance.service}.{server.dns.domain}", request)
        for server in servers
    }


def _request_by_name(server: Host, name: str, request: Callable[[str], None]) -> None:
    """Resolve the application's name at one DNS server and send a test request to each address returned.

    Raises NoAnswer if no address serves the request.
    """
    addresses = resolve_name(server.address, name, SITE_CONNECT_TIMEOUT_S).addresses
    results = call_parallel({address: partial(request, address) for address in addresses}, PROBE_TIMEOUT_S)
    failed = [(address, result.reason) for address, result in results.items() if isinstance(result, Unknown)]
    if not addresses:
        raise NoAnswer(Text(f"{name} resolves to no address", f"{name} 未解析出任何地址"), code="app-name-unresolved")
    if len(failed) == len(addresses):
        address, why = failed[0]
        raise NoAnswer(
            Text(f"{name} resolves to {address}: {why.en}", f"{name} 解析为 {address}：{why.zh}"),
            code="app-request-failed",
        )


def _request_instance(client: ProbeClient, address: str, instance: Host) -> None:
    state = read_health(client, address, instance.app.health_port).state
    if state != "ready":
        raise NoAnswer(
            Text(f"the application instance is {state} instead of ready", f"该实例状态为 {state}"),
            code="app-instance-not-ready",
        )
    look_up_receipt(client, address, UNUSED_RECEIPT, instance.app.port)


def _summarize_results(impact: ClientImpact, results: Mapping[str, object]) -> ClientImpact:
    probe = impact.detail
    failed = {host: result.reason for host, result in results.items() if isinstance(result, Unknown)}
    if working := ", ".join(host for host in results if host not in failed):
        detail = Text(f"{probe.en} succeeded through {working}", f"{probe.zh}经 {working} 成功")
        return replace(impact, served=Tristate.YES, detail=detail)
    if not failed:
        return replace(
            impact,
            detail=Text(
                "not tested: there is no proxy, DNS server or host to send a probe through", "没有可供探测的路由"
            ),
        )
    host, why = next(iter(failed.items()))
    detail = Text(
        f"{probe.en} failed on every route; {host}: {why.en}", f"{probe.zh}在所有路由上均失败；{host}：{why.zh}"
    )
    return replace(impact, served=Tristate.NO, detail=detail)
