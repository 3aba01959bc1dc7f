"""The conditions that stop a running drill: `drill stop` and, on production, real failures and long outages."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import cached_property
from typing import Any

from dr_drills.drills.failover_tools import FailoverTools
from dr_drills.drills.guards.stop_switch import open_stop_switch, watch_stop_switch
from dr_drills.drills.real_failures import RealFailureDetector, build_liveness_probes
from dr_drills.drills.resolution import ResolvedScenario
from dr_drills.drills.run_errors import (
    build_fault_expired_error,
    build_monitoring_lost_error,
    build_stop_limit_error,
    build_stopped_error,
    build_window_error,
)
from dr_drills.drills.watchdog import DrillSupervisor, StopCondition
from dr_drills.faults.active_fault import ActiveFault
from dr_drills.faults.injector import HostFaultInjector
from dr_drills.workloads.attempts import Attempt
from dr_drills.workloads.database_targets import DatabaseTarget, list_database_targets
from dr_drills.workloads.waiting import RunningClients, find_last_acknowledged_time
from govcloud.errors import GovcloudError
from govcloud.text import Text, abbreviate_names
from topology.derived.applications import list_applications
from topology.derived.rehearsals import find_stop_limit_s

MAX_CLIENT_SILENCE_S = 15.0
"""After this long without any result, a test client counts as broken. A database client has one every second."""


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
