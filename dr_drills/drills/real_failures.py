"""Notices a real failure during a drill: a server or service that stops although no injected fault explains it."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from functools import partial
from typing import NamedTuple

from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_errors import build_monitoring_lost_error, build_real_failure_error
from dr_drills.failover.observe.engines import GROUP_OBSERVERS
from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text
from health.probes import exporter
from health.probes.credentials import ProbeCredentials
from health.probes.etcd import read_etcd
from health.probes.http_client import ProbeClient
from health.probes.patroni import read_patroni
from health.probes.proxy import read_proxy
from inventories.components import GROUP_COMPONENTS, Component
from inventories.fleet import Fleet, Host
from topology.planning.steps import PlanKind

PROBE_TIMEOUT_S = 3.0
MIN_FAILED_PROBES, MIN_FAILED_S = 3, 6.0
"""A probe must fail this often and this long, because the surviving hosts are busy during a failover."""
STOPPED_STATES = frozenset({"stopped", "crashed", "start failed", "restart failed"})
"""The member states that Patroni reports when it is running but its PostgreSQL is down."""
MAX_REWIND_S = 120.0
"""How long a database may be stopped after a failover. Patroni reports no other state while it rewinds a replica."""
MAX_RESTART_S = 60.0
PLANS_WITHOUT_RESTARTS = frozenset(
    {PlanKind.FAILOVER, PlanKind.FAILOVER_BY_LEASE, PlanKind.REPROTECT, PlanKind.SWITCHOVER}
)
"""The plans during which a stopped database or etcd member is a real failure. Other plans stop them on purpose."""

LivenessProbes = Mapping[str, Callable[[], object]]
"""Liveness checks by the name of the host or service. Each raises an exception if its target is down."""


class _FailureStreak(NamedTuple):
    """The consecutive failures of one probe: when the first failed attempt began, and how many attempts failed."""

    began_s: float
    attempts: int


class RealFailureDetector:
    """A condition that stops a drill when a host or service that its faults should not affect stays down."""

    def __init__(self, probes: LivenessProbes, seconds: Callable[[], float]) -> None:
        self._probes, self._seconds = probes, seconds
        self._streaks: dict[str, _FailureStreak] = {}

    def __call__(self) -> GovcloudError | None:
        began_s = self._seconds()
        results = call_parallel(self._probes, PROBE_TIMEOUT_S + 1)
        failed = {name: result.reason for name, result in results.items() if isinstance(result, Unknown)}
        earlier = {name: self._streaks.get(name, _FailureStreak(began_s, 0)) for name in failed}
        self._streaks = {name: _FailureStreak(streak.began_s, streak.attempts + 1) for name, streak in earlier.items()}
        down = {
            name: failed[name]
            for name, streak in self._streaks.items()
            if streak.attempts >= MIN_FAILED_PROBES and self._seconds() - streak.began_s >= MIN_FAILED_S
        }
        if not down:
            return None
        if len(failed) == len(self._probes):
            return build_monitoring_lost_error(
                Text("no server is reachable from this machine", "本机无法访问任何服务器")
            )
        return build_real_failure_error(down)


class DatabaseProbe:
    """Raises NoAnswer if a server's Patroni or agent does not answer, or reports that the database is down.

    An asynchronous replica may hold WAL that the promoted standby never received. Patroni then stops and rewinds that
    replica, which is a result of the drill's fault, so the state `stopped` is tolerated for `grace_s`.
    """

    def __init__(self, read_state: Callable[[], str], grace_s: float, seconds: Callable[[], float]) -> None:
        self._read_state, self._grace_s, self._seconds = read_state, grace_s, seconds
        self._down_since_s: float | None = None

    def __call__(self) -> None:
        state, now_s = self._read_state(), self._seconds()
        if state not in STOPPED_STATES:
            self._down_since_s = None
            return
        if self._down_since_s is None:
            self._down_since_s = now_s
        if state != "stopped" or now_s - self._down_since_s >= self._grace_s:
            raise NoAnswer(Text(f"database state: {state}", f"数据库状态：{state}"), code="database-stopped")


def build_liveness_probes(fleet: Fleet, credentials: ProbeCredentials, resolved: ResolvedScenario) -> LivenessProbes:
    """Return liveness checks for the platform's hosts and services that the drill's faults do not target.

    Application hosts are left out: their departments may restart them at any time, and test clients monitor them.
    """
    client = ProbeClient(credentials, PROBE_TIMEOUT_S)
    restarts = any(plan.kind not in PLANS_WITHOUT_RESTARTS for plan in (*resolved.courses, *resolved.afterwards))
    fails_over = any(plan.kind in {PlanKind.FAILOVER, PlanKind.FAILOVER_BY_LEASE} for plan in resolved.courses)
    rewind_s = MAX_REWIND_S if fails_over or resolved.scenario.recovery.is_unattended else 0.0
    targets = {(fault.kind, fault.name) for fault in resolved.faults}
    # A member at one end of a cut link leaves its group by restarting its server.
    restart_s = MAX_RESTART_S if {kind for kind, _ in targets} - {"host", "site"} else 0.0
    probes: dict[str, Callable[[], object]] = {}
    for host in fleet.hosts:
        if {("host", host.name), ("site", host.site)} & targets or host.runs(Component.APPLICATION):
            continue
        # The exporter's start page is cheap, unlike its metrics.
        probes[host.name] = partial(client.get, f"http://{host.address}:{exporter.PORT}/")
        if host.runs(Component.PROXY):
            probes[f"{host.name} (HAProxy)"] = partial(read_proxy, client, host.address)
        if host.runs(Component.PATRONI) and not restarts:
            read_state = partial(_read_database_state, client, host)
            probes[f"{host.name} (PostgreSQL)"] = DatabaseProbe(read_state, rewind_s, time.monotonic)
        if any(map(host.runs, GROUP_COMPONENTS)) and not restarts:
            read_state = partial(_read_member_state, client, host)
            probes[f"{host.name} ({host.kind})"] = DatabaseProbe(read_state, restart_s, time.monotonic)
        if host.runs(Component.ETCD) and not restarts:
            probes[f"{host.name} (etcd)"] = partial(read_etcd, client, host.etcd.address)
    return probes


def _read_database_state(client: ProbeClient, host: Host) -> str:
    return read_patroni(client, host.address).state


def _read_member_state(client: ProbeClient, host: Host) -> str:
    return GROUP_OBSERVERS[host.kind].read_member(client, host.address).state.lower()
