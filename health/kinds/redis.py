"""Health rules and the smoke test for Redis: each cache has one primary, which the other two servers follow."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from govcloud.parallel import Unknown
from govcloud.text import Text
from health.findings import HealthFinding, Replica, describe_unprobed_replica, failed, probe_failure, unknown
from health.probes.http_client import ProbeClient
from health.readings import Readings
from health.service_checks import HealthRule, RuleGroup, ServiceChecks, probe_hosts_running
from health.smoke_tests.context import SmokeTestContext
from health.smoke_tests.runner import SmokeTest, SmokeTestFailed
from inventories.components import Component
from inventories.fleet import Fleet, Host
from topology.kinds.redis import STATUS_PORT

CacheStates = Mapping[str, Mapping[str, bool] | None]
"""Whether each of a host's servers serves or replicates, by cache; None for a server that does not answer."""


def read_caches(web: ProbeClient, address: str) -> CacheStates:
    return dict(web.get(f"http://{address}:{STATUS_PORT}/").parse_json())


@dataclass(frozen=True)
class CacheView:
    """The status of one Redis service, by host name."""

    name: str
    readings: Mapping[str, CacheStates | Unknown]
    kind: str = "redis"
    versions: tuple[str, ...] = ()

    @property
    def answers(self) -> dict[str, CacheStates]:
        return {host: one for host, one in self.readings.items() if not isinstance(one, Unknown)}

    @property
    def primaries(self) -> dict[str, list[str]]:
        """The hosts that serve each cache."""
        caches = dict.fromkeys(cache for states in self.answers.values() for cache in states)
        return {
            cache: [host for host, states in self.answers.items() if (states.get(cache) or {}).get("is_serving")]
            for cache in caches
        }

    @property
    def may_lose(self) -> int | None:
        return None if any(_check_primaries(self)) else int(not any(_check_replicas(self)))

    def list_replicas(self) -> Iterator[Replica]:
        """Yield each host, as a primary if it serves any of the caches."""
        serving = {host for hosts in self.primaries.values() for host in hosts}
        for host, one in self.readings.items():
            if isinstance(one, Unknown):
                yield describe_unprobed_replica(host, one)
            else:
                yield Replica(host, "primary" if host in serving else "standby" if all(one.values()) else "down")

    def summary(self) -> Text:
        served, total = sum(len(hosts) == 1 for hosts in self.primaries.values()), len(self.primaries)
        return Text(f"{served} of {total} caches have a primary", f"{total} 个缓存中 {served} 个有主节点")

    def document(self) -> dict[str, Any]:
        return {"primaries": self.primaries, "servers": {host: self.answers.get(host) for host in self.readings}}


def list_cache_views(fleet: Fleet, readings: Readings) -> Iterator[CacheView]:
    for name, hosts in fleet.group_by_service(Component.REDIS).items():
        yield CacheView(name, {one.name: readings.of(read_caches)[one.name] for one in hosts})


def _check_primaries(view: CacheView) -> Iterator[HealthFinding]:
    for cache, hosts in view.primaries.items():
        if not hosts and len(view.answers) < len(view.readings):
            yield unknown("", Text(f"no responding host serves {cache}", f"已应答的主机均未提供 {cache}"))
        elif len(hosts) != 1:
            yield failed("", f"{len(hosts)} hosts serve {cache}", f"{len(hosts)} 台主机在提供 {cache}")


def _check_replicas(view: CacheView) -> Iterator[HealthFinding]:
    for host, states in view.readings.items():
        if isinstance(states, Unknown):
            yield probe_failure(host, states)
        elif idle := ", ".join(cache for cache, state in states.items() if not (state and any(state.values()))):
            yield failed(host, f"it neither serves nor replicates {idle}", f"既未提供也未复制 {idle}")


def _list_tests(tools: SmokeTestContext) -> Iterator[SmokeTest]:
    for name, hosts in tools.fleet.group_by_service(Component.REDIS).items():
        yield SmokeTest("V15", name, "", partial(_verify_caches, tools, name, hosts))


def _verify_caches(tools: SmokeTestContext, name: str, hosts: tuple[Host, ...]) -> Text:
    view = CacheView(name, {one.name: read_caches(tools.web, one.address) for one in hosts})
    if finding := next(iter((*_check_primaries(view), *_check_replicas(view))), None):
        raise SmokeTestFailed(*finding.message)
    return view.summary()


RULES = (
    HealthRule("S48", Text("Every cache has one primary.", "每个缓存有且仅有一个主节点。"), _check_primaries),
    HealthRule("S49", Text("Every other Redis server replicates.", "其余 Redis 实例均在复制。"), _check_replicas),
)
SMOKE_TESTS = (
    HealthRule("V15", Text("Every cache has a primary and two replicas.", "每个缓存有一主两从。"), _list_tests),
)
KIND = ServiceChecks(
    (RuleGroup(list_cache_views, RULES),),
    SMOKE_TESTS,
    probe_hosts_running(read_caches, Component.REDIS),
    role_reader=read_caches,
)
