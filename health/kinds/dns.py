"""Health rules and smoke tests for the DNS (GSLB) servers and the database proxies that run beside them."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, failed, probe_failure
from health.probes.application import HealthReading, read_health
from health.probes.database import DatabaseLogin, build_platform_login
from health.probes.gslb import DnsReading, resolve_name
from health.probes.http_client import ProbeClient
from health.probes.patroni import PatroniReading, read_patroni
from health.probes.proxy import ProxyReading, read_proxy
from health.readings import Readings
from health.service_checks import HealthRule, ProbeCall, RuleGroup, ServiceChecks, probe_hosts_running
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed
from inventories.components import Component, DnsName
from inventories.fleet import Fleet, Host


@dataclass(frozen=True)
class DnsView:
    """The status of one DNS name: the answer of each DNS server, and the state of each application instance.

    `states` is keyed by the instance's address; a state is None if the instance did not respond.
    `is_host_name` marks the name of a host, which is queried only to see whether the DNS servers answer.
    """

    name: str
    answers: Mapping[str, DnsReading | Unknown]
    sites: Mapping[str, str]
    states: Mapping[str, str | None]
    ttl: int
    kind: str = "dns"
    versions: tuple[str, ...] = ()
    is_host_name: bool = False

    @property
    def responses(self) -> dict[str, DnsReading]:
        return {host: response for host, response in self.answers.items() if isinstance(response, DnsReading)}

    @property
    def may_lose(self) -> int | None:
        """Return how many DNS servers can fail while at least one still answers."""
        answering = sum(1 for response in self.responses.values() if response.addresses)
        return answering - 1 if answering else None

    def summary(self) -> Text:
        sets = sorted({", ".join(response.addresses) or "-" for response in self.responses.values()})
        answers = " | ".join(sets) or "?"
        count, total = len(self.responses), len(self.answers)
        return Text(f"{count} of {total} servers answer: {answers}", f"{total} 个中 {count} 个应答：{answers}")

    def document(self) -> dict[str, Any]:
        return {
            self.sites[host]: {
                "host": host,
                "addresses": None if isinstance(response, Unknown) else list(response.addresses),
                "ttl": None if isinstance(response, Unknown) else response.ttl,
                "unknown": response.reason.en if isinstance(response, Unknown) else None,
            }
            for host, response in self.answers.items()
        }


@dataclass(frozen=True)
class ProxyView:
    """The status of one database's proxies: where each routes writes, and which servers report being primary."""

    name: str
    write_backends: Mapping[str, tuple[str, ...] | Unknown]
    primaries: tuple[str, ...]
    kind: str = "proxy"
    versions: tuple[str, ...] = ()

    @property
    def responses(self) -> dict[str, tuple[str, ...]]:
        return {host: servers for host, servers in self.write_backends.items() if not isinstance(servers, Unknown)}

    @property
    def targets(self) -> tuple[str, ...]:
        """Return the database servers to which at least one proxy sends writes, without duplicates."""
        return tuple(dict.fromkeys(server for servers in self.responses.values() for server in servers))

    @property
    def may_lose(self) -> int | None:
        """Return how many proxies can fail while at least one still routes writes."""
        routing = sum(1 for servers in self.responses.values() if servers)
        return routing - 1 if routing else None

    def summary(self) -> Text:
        where, count, total = " | ".join(self.targets) or "?", len(self.responses), len(self.write_backends)
        return Text(
            f"{count} of {total} proxies route writes to {where}", f"{total} 个中 {count} 个将写入路由到 {where}"
        )

    def document(self) -> dict[str, Any]:
        return {
            host: {"writes_to": None, "unknown": servers.reason.en}
            if isinstance(servers, Unknown)
            else {"writes_to": list(servers), "unknown": None}
            for host, servers in self.write_backends.items()
        }


def split_dns_timeouts(web: ProbeClient) -> tuple[float, ...]:
    """Return the timeout arguments of `resolve_name` for a client's timeouts."""
    # Spend half of the connect timeout on UDP, and half on a TCP connection that shows whether the server is reachable.
    return (web.connect_timeout / 2, web.seconds) if web.connect_timeout < web.seconds else (web.seconds,)


def _list_probes(fleet: Fleet, web: ProbeClient) -> Iterator[ProbeCall]:
    timeouts = split_dns_timeouts(web)
    for server in fleet.running(Component.DNS):
        for fqdn in _list_fqdns(fleet, server):
            yield ProbeCall(resolve_name, (server.name, fqdn), (server.address, fqdn, *timeouts))
    yield from probe_hosts_running(read_proxy, Component.PROXY)(fleet, web)


def _list_app_names(fleet: Fleet, server: Host) -> list[DnsName]:
    """Return a DNS server's names for `kind: app` services. Department applications are checked by separate rules."""
    services = {host.service for host in fleet.running(Component.APP)}
    return [name for name in server.dns.names if name.service in services]


def _list_fqdns(fleet: Fleet, server: Host) -> list[str]:
    """Return the names to query at a DNS server: the `kind: app` names, or else the first DNS server's host name."""
    first = next(host for host in fleet.running(Component.DNS) if host.service == server.service)
    return [name.fqdn for name in _list_app_names(fleet, server)] or [f"{first.name}.{server.dns.domain}"]


def list_dns_views(fleet: Fleet, readings: Readings) -> Iterator[DnsView]:
    """Yield the status of each DNS name that the cloud's DNS servers serve."""
    servers = fleet.running(Component.DNS)
    states = {app.address: _app_state(readings.of(read_health)[app.name]) for app in fleet.running(Component.APP)}
    for name in dict.fromkeys(name for host in servers for name in _list_fqdns(fleet, host)):
        serving_hosts = [host for host in servers if name in _list_fqdns(fleet, host)]
        answers = {host.name: readings.of(resolve_name)[host.name, name] for host in serving_hosts}
        sites = {host.name: host.site for host in serving_hosts}
        is_host_name = not _list_app_names(fleet, serving_hosts[0])
        yield DnsView(name, answers, sites, states, serving_hosts[0].dns.ttl, is_host_name=is_host_name)


def _app_state(reading: HealthReading | Unknown) -> str | None:
    return reading.state if isinstance(reading, HealthReading) else None


def list_proxy_views(fleet: Fleet, readings: Readings) -> Iterator[ProxyView]:
    """Yield, for each database service, where its proxies route writes and which of its servers are primary."""
    proxies = fleet.running(Component.PROXY)
    patroni = {
        host: reading for host, reading in readings.of(read_patroni).items() if isinstance(reading, PatroniReading)
    }
    for service in dict.fromkeys(service for proxy in proxies for service in proxy.proxy.services):
        servers = {server.name for server in fleet.running(Component.PATRONI) if server.service == service}
        primaries = tuple(host for host, reading in patroni.items() if host in servers and reading.role == "primary")
        backends = {
            proxy.name: _write_backends(readings, proxy, service)
            for proxy in proxies
            if service in proxy.proxy.services
        }
        yield ProxyView(service, backends, primaries)


def _write_backends(readings: Readings, host: Host, service: str) -> tuple[str, ...] | Unknown:
    reading = readings.of(read_proxy)[host.name]
    return reading.backends.get(f"{service}-write", ()) if isinstance(reading, ProxyReading) else reading


def _check_dns_answers(view: DnsView) -> Iterator[HealthFinding]:
    for host, response in view.answers.items():
        if isinstance(response, Unknown):
            yield probe_failure(host, response)
        elif not response.addresses:
            yield failed(host, "the DNS answer contains no address", "DNS 应答中没有地址")


def _check_targets_ready(view: DnsView) -> Iterator[HealthFinding]:
    for host, response in () if view.is_host_name else view.responses.items():
        for address in response.addresses:
            state = view.states.get(address)
            if address not in view.states:
                yield failed(
                    host,
                    f"DNS returns {address}, which is not an application instance of this cloud",
                    f"DNS 返回 {address}，该地址不是本云的应用实例",
                )
            elif state not in {None, "ready"}:
                yield failed(
                    host,
                    f"DNS returns {address}, but that instance is {state}",
                    f"DNS 返回 {address}，但该实例状态为 {state}",
                )


def _check_ttl(view: DnsView) -> Iterator[HealthFinding]:
    for host, response in () if view.is_host_name else view.responses.items():
        if response.ttl is not None and response.ttl > view.ttl:
            yield failed(
                host,
                f"the DNS answer has a TTL of {response.ttl} s, more than the declared {view.ttl} s",
                f"DNS 应答的 TTL 为 {response.ttl} 秒，超过声明的 {view.ttl} 秒",
            )


def _check_write_backend(view: ProxyView) -> Iterator[HealthFinding]:
    for host, servers in view.write_backends.items():
        if isinstance(servers, Unknown):
            yield probe_failure(host, servers)
        elif not servers:
            yield failed(host, "the proxy has no available backend for writes", "代理没有可用的写入后端")


def _check_single_write_target(view: ProxyView) -> Iterator[HealthFinding]:
    if len(view.targets) > 1:
        names = ", ".join(view.targets)
        yield failed("", f"writes go to more than one server: {names}", f"写入指向不止一台服务器：{names}")


def _check_routes_to_primary(view: ProxyView) -> Iterator[HealthFinding]:
    for host, servers in view.responses.items():
        for server in servers:
            if view.primaries and server not in view.primaries:
                yield failed(
                    host,
                    f"the proxy routes writes to {server}, which is not the primary",
                    f"代理将写入路由到非主库 {server}",
                )


def _list_dns_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for server in tools.fleet.running(Component.DNS):
        names = _list_app_names(tools.fleet, server)
        for name in names:
            run = partial(_verify_dns_answer, tools, server, name)
            yield SmokeTest("V04", server.service, f"{server.name} {name.fqdn}", run)
        if not names:
            yield SmokeTest("V04", server.service, server.name, partial(_verify_own_name, tools, server))


def _verify_own_name(tools: SmokeTestContext, server: Host) -> Text:
    fqdn = f"{server.name}.{server.dns.domain}"
    if resolve_name(server.address, fqdn, tools.seconds).addresses != (server.address,):
        raise SmokeTestFailed(
            f"DNS does not resolve {fqdn} to {server.address}", f"DNS 未将 {fqdn} 解析为 {server.address}"
        )
    return Text(f"DNS resolves {fqdn}", f"DNS 可解析 {fqdn}")


def _verify_dns_answer(tools: SmokeTestContext, server: Host, name: DnsName) -> Text:
    answer = resolve_name(server.address, name.fqdn, tools.seconds)
    active = name.active_addresses
    response = ", ".join(answer.addresses) or "-"
    if not answer.addresses or not set(answer.addresses) <= set(active):
        raise SmokeTestFailed(
            f"DNS returns {response}, expected only addresses from {', '.join(active)}",
            f"DNS 应答为 {response}，应在 {', '.join(active)} 之中",
        )
    for address in answer.addresses:
        state = read_health(tools.web, address, name.health_port).state
        if state != "ready":
            raise SmokeTestFailed(
                f"DNS returns {address}, but that instance is {state}", f"DNS 返回 {address}，但该实例状态为 {state}"
            )
    return Text(f"DNS returns {response}; all are ready", f"DNS 返回 {response}，均就绪")


def _list_proxy_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for proxy in tools.fleet.running(Component.PROXY):
        for cluster in proxy.proxy.clusters:
            logins = (build_platform_login(server) for server in tools.list_service_servers(cluster.service))
            if direct := next(logins, None):
                for port in filter(None, (cluster.write_port, cluster.pool_port)):
                    login = replace(
                        direct, address=proxy.address, port=port, proxied=True, pooled=port == cluster.pool_port
                    )
                    yield SmokeTest(
                        "V05", proxy.service, f"{proxy.name}:{port}", partial(_verify_proxy_route, tools, login)
                    )


def _verify_proxy_route(tools: SmokeTestContext, login: DatabaseLogin) -> Text:
    if not tools.query_value(login, "SELECT NOT pg_is_in_recovery()"):
        raise SmokeTestFailed("the proxy routes to a read-only server", "代理路由到只读服务器")
    return Text("the proxy routes to the primary", "代理路由到主库")


DNS_RULES = (
    HealthRule("S21", Text("Every DNS server answers.", "每台 DNS 服务器都应答。"), _check_dns_answers),
    HealthRule(
        "S22", Text("DNS returns only instances that are ready.", "DNS 仅返回就绪的实例。"), _check_targets_ready
    ),
    HealthRule("S23", Text("DNS TTLs do not exceed the declared value.", "DNS 应答的 TTL 不超过声明值。"), _check_ttl),
)
PROXY_RULES = (
    HealthRule("S24", Text("Every proxy has a backend for writes.", "每个代理都能转发写入。"), _check_write_backend),
    HealthRule(
        "S25",
        Text("All proxies route writes to the same server.", "所有代理将写入路由到同一台服务器。"),
        _check_single_write_target,
    ),
    HealthRule("S26", Text("Proxies route writes to the primary.", "代理将写入路由到主库。"), _check_routes_to_primary),
)
SMOKE_TESTS = (
    HealthRule(
        "V04", Text("Every DNS server returns ready instances.", "每台 DNS 服务器都返回就绪的实例。"), _list_dns_tests
    ),
    HealthRule(
        "V05", Text("Every site's proxy routes to the primary.", "各中心的代理均路由到主库。"), _list_proxy_tests
    ),
)
KIND = ServiceChecks(
    (RuleGroup(list_dns_views, DNS_RULES), RuleGroup(list_proxy_views, PROXY_RULES)), SMOKE_TESTS, _list_probes
)
