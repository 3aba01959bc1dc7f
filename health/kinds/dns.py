"""Health rules and smoke tests for the DNS (GSLB) servers and the database proxies that run beside them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.kind import Kind, Question, Rule, Subject, asked
from health.probes.application import HealthReading, read_health
from health.probes.entrance import EntranceReading, resolve
from health.probes.fleet import Fleet, Place
from health.probes.patroni import PatroniReading, read_patroni
from health.probes.proxy import ProxyReading, read_proxy
from health.probes.web import Web
from health.proofs.proof import Disproved, Proof
from health.proofs.tools import Tools
from health.status.readings import Readings
from health.status.view import Remark, failed, silence


@dataclass(frozen=True)
class EntranceView:
    """The status of one DNS name: each server's answer, and each application's state by address (None if unknown)."""

    name: str
    answers: Mapping[str, EntranceReading | Unknown]
    sites: Mapping[str, str]
    states: Mapping[str, str | None]
    ttl: int
    kind: str = "dns"
    versions: tuple[str, ...] = ()

    @property
    def told(self) -> dict[str, EntranceReading]:
        return {host: said for host, said in self.answers.items() if isinstance(said, EntranceReading)}

    @property
    def may_lose(self) -> int | None:
        """Return how many DNS servers can fail while at least one still answers."""
        answering = sum(1 for said in self.told.values() if said.addresses)
        return answering - 1 if answering else None

    def summary(self) -> Text:
        sets = sorted({", ".join(said.addresses) or "-" for said in self.told.values()})
        answers = " | ".join(sets) or "?"
        count, all_ = len(self.told), len(self.answers)
        return Text(f"{count} of {all_} servers answer: {answers}", f"{all_} 个中 {count} 个应答：{answers}")

    def document(self) -> dict[str, Any]:
        return {
            self.sites[host]: {
                "host": host,
                "addresses": None if isinstance(said, Unknown) else list(said.addresses),
                "ttl": None if isinstance(said, Unknown) else said.ttl,
                "unknown": said.reason.en if isinstance(said, Unknown) else None,
            }
            for host, said in self.answers.items()
        }


@dataclass(frozen=True)
class ProxyView:
    """The status of one database's proxies: where each routes writes, and which servers report being primary."""

    name: str
    ways: Mapping[str, tuple[str, ...] | Unknown]
    primaries: tuple[str, ...]
    kind: str = "proxy"
    versions: tuple[str, ...] = ()

    @property
    def told(self) -> dict[str, tuple[str, ...]]:
        return {host: servers for host, servers in self.ways.items() if not isinstance(servers, Unknown)}

    @property
    def targets(self) -> tuple[str, ...]:
        """Return every server that some proxy sends writes to, each once."""
        return tuple(dict.fromkeys(server for servers in self.told.values() for server in servers))

    @property
    def may_lose(self) -> int | None:
        """Return how many proxies can fail while at least one still routes writes."""
        leading = sum(1 for servers in self.told.values() if servers)
        return leading - 1 if leading else None

    def summary(self) -> Text:
        where, count, all_ = " | ".join(self.targets) or "?", len(self.told), len(self.ways)
        return Text(f"{count} of {all_} proxies route writes to {where}", f"{all_} 个中 {count} 个将写入路由到 {where}")

    def document(self) -> dict[str, Any]:
        return {
            host: {"writes_to": None, "unknown": servers.reason.en}
            if isinstance(servers, Unknown)
            else {"writes_to": list(servers), "unknown": None}
            for host, servers in self.ways.items()
        }


def _questions(fleet: Fleet, web: Web) -> Iterator[Question]:
    # Spend half of the connect timeout on UDP, and half on a TCP connection that shows whether the server is reachable.
    patience = (web.reach / 2, web.seconds) if web.reach < web.seconds else (web.seconds,)
    for place in fleet.running("dns_names"):
        for name in _names(place.own):
            yield Question(resolve, (place.host, name), (place.address, name, *patience))
    yield from asked(read_proxy, "haproxy_clusters")(fleet, web)


def _names(own: Mapping[str, Any]) -> dict[str, Mapping[str, Any]]:
    """Return the settings of each name that a DNS server serves, by fully qualified name."""
    return {f"{name['name']}.{own['dns_domain']}": name for name in own["dns_names"]}


def entrance_views(fleet: Fleet, readings: Readings) -> Iterator[EntranceView]:
    """Yield one view per name that the DNS servers serve."""
    servers = fleet.running("dns_names")
    states = {p.address: _state(readings.of(read_health)[p.host]) for p in fleet.running("app_health_port")}
    for name in dict.fromkeys(name for place in servers for name in _names(place.own)):
        mine = [place for place in servers if name in _names(place.own)]
        answers = {place.host: readings.of(resolve)[place.host, name] for place in mine}
        sites = {place.host: place.site for place in mine}
        yield EntranceView(name, answers, sites, states, int(mine[0].own["dns_ttl"]))


def _state(told: HealthReading | Unknown) -> str | None:
    return told.state if isinstance(told, HealthReading) else None


def proxy_views(fleet: Fleet, readings: Readings) -> Iterator[ProxyView]:
    """Yield one view per database that is behind the proxies."""
    proxies = fleet.running("haproxy_clusters")
    said = {host: told for host, told in readings.of(read_patroni).items() if isinstance(told, PatroniReading)}
    for service in dict.fromkeys(str(row["service"]) for place in proxies for row in place.own["haproxy_clusters"]):
        servers = {place.host for place in fleet.running("patroni_scope") if place.service == service}
        primaries = tuple(host for host, told in said.items() if host in servers and told.role == "primary")
        ways = {place.host: _way(readings, place, service) for place in proxies if _leads_to(place, service)}
        yield ProxyView(service, ways, primaries)


def _leads_to(place: Place, service: str) -> bool:
    return any(row["service"] == service for row in place.own["haproxy_clusters"])


def _way(readings: Readings, place: Place, service: str) -> tuple[str, ...] | Unknown:
    told = readings.of(read_proxy)[place.host]
    return told.ways.get(f"{service}-write", ()) if isinstance(told, ProxyReading) else told


def _answered(view: EntranceView) -> Iterator[Remark]:
    for host, said in view.answers.items():
        if isinstance(said, Unknown):
            yield silence(host, said)
        elif not said.addresses:
            yield failed(host, "the DNS answer contains no address", "DNS 应答中没有地址")


def _leads_to_ready(view: EntranceView) -> Iterator[Remark]:
    for host, said in view.told.items():
        for address in said.addresses:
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


def _brief(view: EntranceView) -> Iterator[Remark]:
    for host, said in view.told.items():
        if said.ttl is not None and said.ttl > view.ttl:
            yield failed(
                host,
                f"the DNS answer has a TTL of {said.ttl} s, more than the declared {view.ttl} s",
                f"DNS 应答的 TTL 为 {said.ttl} 秒，超过声明的 {view.ttl} 秒",
            )


def _leads(view: ProxyView) -> Iterator[Remark]:
    for host, servers in view.ways.items():
        if isinstance(servers, Unknown):
            yield silence(host, servers)
        elif not servers:
            yield failed(host, "the proxy has no available backend for writes", "代理没有可用的写入后端")


def _to_one(view: ProxyView) -> Iterator[Remark]:
    if len(view.targets) > 1:
        names = ", ".join(view.targets)
        yield failed("", f"writes go to more than one server: {names}", f"写入指向不止一台服务器：{names}")


def _to_the_primary(view: ProxyView) -> Iterator[Remark]:
    for host, servers in view.told.items():
        for server in servers:
            if view.primaries and server not in view.primaries:
                yield failed(
                    host,
                    f"the proxy routes writes to {server}, which is not the primary",
                    f"代理将写入路由到非主库 {server}",
                )


def _entrances(tools: Tools) -> Iterator[Proof]:
    for server in tools.fleet.running("dns_names"):
        for name in server.own["dns_names"]:
            full = f"{name['name']}.{server.own['dns_domain']}"
            yield Proof("V04", server.service, f"{server.host} {full}", partial(_leads_in, tools, server, full, name))


def _leads_in(tools: Tools, server: Place, full: str, name: Mapping[str, Any]) -> Text:
    answer = resolve(server.address, full, tools.seconds)
    active = name["groups"][0]
    said = ", ".join(answer.addresses) or "-"
    if not answer.addresses or not set(answer.addresses) <= set(active):
        raise Disproved(
            f"DNS returns {said}, expected only addresses from {', '.join(active)}",
            f"DNS 应答为 {said}，应在 {', '.join(active)} 之中",
        )
    for address in answer.addresses:
        state = read_health(tools.web, address, int(name["port"])).state
        if state != "ready":
            raise Disproved(
                f"DNS returns {address}, but that instance is {state}", f"DNS 返回 {address}，但该实例状态为 {state}"
            )
    return Text(f"DNS returns {said}; all are ready", f"DNS 返回 {said}，均就绪")


def _proxies(tools: Tools) -> Iterator[Proof]:
    apps = list(tools.applications())
    for proxy in tools.fleet.running("haproxy_clusters"):
        for cluster in proxy.own["haproxy_clusters"]:
            app = next((a for a in apps if cluster["service"] in {c.service for c in tools.copies(a)}), None)
            if app:
                port = int(cluster["write_port"])
                yield Proof("V05", proxy.service, f"{proxy.host}:{port}", partial(_leads_on, tools, proxy, app, port))
                if pool := cluster.get("pool_port"):
                    check = partial(_leads_on, tools, proxy, app, int(pool), pooled=True)
                    yield Proof("V05", proxy.service, f"{proxy.host}:{pool}", check)


def _leads_on(tools: Tools, proxy: Place, app: Place, port: int, *, pooled: bool = False) -> Text:
    if not tools.leads_to_primary(proxy, app, port, pooled=pooled):
        raise Disproved("the proxy routes to a read-only server", "代理路由到只读服务器")
    return Text("the proxy routes to the primary", "代理路由到主库")


ENTRANCE_RULES = (
    Rule("S21", Text("Every DNS server answers.", "每台 DNS 服务器都应答。"), _answered),
    Rule("S22", Text("DNS returns only instances that are ready.", "DNS 仅返回就绪的实例。"), _leads_to_ready),
    Rule("S23", Text("DNS TTLs do not exceed the declared value.", "DNS 应答的 TTL 不超过声明值。"), _brief),
)
PROXY_RULES = (
    Rule("S24", Text("Every proxy has a backend for writes.", "每个代理都能转发写入。"), _leads),
    Rule("S25", Text("All proxies route writes to the same server.", "所有代理将写入路由到同一台服务器。"), _to_one),
    Rule("S26", Text("Proxies route writes to the primary.", "代理将写入路由到主库。"), _to_the_primary),
)
PROOFS = (
    Rule("V04", Text("Every DNS server returns ready instances.", "每台 DNS 服务器都返回就绪的实例。"), _entrances),
    Rule("V05", Text("Every site's proxy routes to the primary.", "各中心的代理均路由到主库。"), _proxies),
)
KIND = Kind((Subject(entrance_views, ENTRANCE_RULES), Subject(proxy_views, PROXY_RULES)), PROOFS, _questions)
