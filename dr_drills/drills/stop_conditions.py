"""The conditions that stop a running drill: `drill stop` and, on production, real failures and long outages."""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import cached_property, partial
from typing import Any, NamedTuple

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.guards.stop_switch import open_stop_switch, watch_stop_switch
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_errors import (
    build_fault_expired_error,
    build_monitoring_lost_error,
    build_real_failure_error,
    build_stop_limit_error,
    build_stopped_error,
    build_window_error,
)
from dr_drills.drills.watchdog import DrillSupervisor, StopCondition
from dr_drills.failover.observe.engines import GROUP_OBSERVERS
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.injector import HostFaultInjector
from dr_drills.workloads.attempts import Attempt
from dr_drills.workloads.database_targets import DatabaseTarget, list_database_targets
from dr_drills.workloads.waiting import RunningClients, find_last_acknowledged_time
from govcloud.errors import GovcloudError
from govcloud.parallel import NoAnswer, Unknown, call_parallel
from govcloud.text import Text, abbreviate_names
from health.probes import exporter
from health.probes.credentials import ProbeCredentials
from health.probes.etcd import read_etcd
from health.probes.http_client import ProbeClient
from health.probes.patroni import read_patroni
from health.probes.proxy import read_proxy
from inventories.components import GROUP_COMPONENTS, Component
from inventories.fleet import Fleet, Host
from topology.derived.applications import list_applications
from topology.derived.rehearsals import find_stop_limit_s
from topology.planning.steps import PlanKind

MAX_CLIENT_SILENCE_S = 15.0
"""After this long without any result, a test client counts as broken. A database client has one every second."""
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


@contextmanager
def watch_for_stop_request(tools: FailoverTools, run: str, *, must_be_readable: bool) -> Iterator[StopCondition]:
    """Poll for a `drill stop` request during the block, and yield a stop condition that is met once there is one."""
    with watch_stop_switch(open_stop_switch(tools), run, production=must_be_readable) as watch:

        def find_request() -> GovcloudError | None:
            if watch.request is None:
                return None
            return (build_stopped_error if watch.request.id else build_monitoring_lost_error)(watch.request.describe())

        yield find_request


class ProductionSupervisor(DrillSupervisor):
    """Provides the stop conditions for a drill that injects faults on production.

    `ends_at` is when the drill window closes or a blackout begins, or None if there is no such deadline.
    """

    faults_expire = True

    def __init__(
        self,
        stop_requests: Sequence[StopCondition],
        tools: FailoverTools,
        resolved: ResolvedScenario,
        injector: HostFaultInjector,
        ends_at: datetime | None,
    ) -> None:
        super().__init__(stop_requests)
        self._tools, self._resolved, self._injector, self._ends_at = tools, resolved, injector, ends_at

    def prepare_faults(self) -> None:
        self._injector.prepare(fault.key for fault in self._resolved.faults)

    def get_fault_evidence(self, fault: ActiveFault, /) -> Mapping[str, Any]:
        return {"evidence": self._injector.get_evidence(fault)}

    def end_faults(self) -> None:
        self._injector.end_faults()

    def list_abort_conditions(self, clients: RunningClients, /) -> Sequence[StopCondition]:
        probes = build_liveness_probes(self._tools.deployed.fleet, self._tools.credentials, self._resolved)
        return (
            *super().list_abort_conditions(clients),
            RealFailureDetector(probes, time.monotonic),
            ClientOutageLimit(clients, self._map_service_limits, time.monotonic),
            *self._limit_application_outages(),
        )

    def list_early_end_conditions(self) -> Sequence[StopCondition]:
        return self._find_lapse, self._check_window

    def _map_service_limits(self) -> dict[str, float]:
        """Return the longest allowed outage of each test client: the lowest limit of its service and its database."""
        tools, runner = self._tools, self._tools.workload_runner
        limits = {}
        for client in runner.clients if runner else ():
            names = {client.service, *(one.cluster for one in self._targets if one.service == client.service)}
            limits[client.name] = min(find_stop_limit_s(tools.deployed.cloud, name) for name in names)
        return limits

    @cached_property
    def _targets(self) -> Sequence[DatabaseTarget]:
        return list_database_targets(self._tools.deployed.fleet, self._tools.credentials, self._resolved.services)

    def _limit_application_outages(self) -> Iterator[StopCondition]:
        """Yield the stop condition that limits the outage of the applications that have opted in to drills."""
        cloud, workload = self._tools.deployed.cloud, self._tools.application_workload
        if workload is None or (runner := workload.runner) is None:
            return
        limits = {one.name: find_stop_limit_s(cloud, one.name) for one in list_applications(cloud) if one.spec.drills}
        yield ClientOutageLimit(
            runner,
            lambda: {client.name: limits[client.name] for client in runner.clients if client.name in limits},
            time.monotonic,
            MAX_CLIENT_SILENCE_S + max(map(workload.compute_max_pause_s, workload.clients)),
        )

    def _find_lapse(self) -> GovcloudError | None:
        return next((build_fault_expired_error(lapse.reason) for lapse in self._injector.list_lapses()), None)

    def _check_window(self) -> GovcloudError | None:
        return build_window_error() if self._ends_at and datetime.now(UTC) >= self._ends_at else None


class ClientOutageLimit:
    """A stop condition that is met when a client has had no successful request for too long.

    `map_limits` returns the longest allowed outage in seconds, by client name; other clients are ignored. Outages are
    measured from the creation of this object at the earliest.
    """

    def __init__(
        self,
        clients: RunningClients,
        map_limits: Callable[[], Mapping[str, float]],
        seconds: Callable[[], float],
        max_silence_s: float = MAX_CLIENT_SILENCE_S,
    ) -> None:
        self._clients, self._map_limits, self._seconds = clients, map_limits, seconds
        self._max_silence_s, self._began_s = max_silence_s, seconds()

    def __call__(self) -> GovcloudError | None:
        now_s, limits = self._seconds(), self._map_limits()
        attempts = {name: self._clients.attempts(name) for name in limits}
        if names := [name for name, of in attempts.items() if self._is_silent(of[-1] if of else None, now_s)]:
            silent = abbreviate_names(names)
            return build_monitoring_lost_error(
                Text(f"these test clients report no results: {silent.en}", f"以下测试客户端没有任何结果：{silent.zh}")
            )
        served = {name: max(self._began_s, find_last_acknowledged_time(of) or 0.0) for name, of in attempts.items()}
        down = {name: limits[name] for name, served_s in served.items() if now_s - served_s > limits[name]}
        return build_stop_limit_error(down) if down else None

    def _is_silent(self, last: Attempt | None, now_s: float) -> bool:
        return now_s - max(self._began_s, last.ended_s if last else 0.0) > self._max_silence_s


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
