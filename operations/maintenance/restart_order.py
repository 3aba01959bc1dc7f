"""Orders a rolling restart: replicas first, the leader last, and each server only while its service is healthy."""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from threading import Event

from dr_drills.failover.observe.progress import ProgressWatch, watch_servers
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.text import Text
from health.findings import ElectingGroupView
from health.kinds.etcd import EtcdView
from health.postgresql.view import DatabaseView
from health.status.data_flows import FLOW_RULE_IDS
from health.status.report import HealthReport
from health.verdicts import CheckResult
from inventories.components import Component
from inventories.fleet import Fleet
from operations.maintenance.observe import build_probe_credentials, check_configured_hosts
from operations.maintenance.switchover import switch_over_from
from playbooks.controller.connections import connect_hosts
from playbooks.controller.deployed_cloud import DeployedCloud

POLL_INTERVAL_S = 1.0
HEALTHY_TIMEOUT_S = 120.0
"""How long to wait for a service to become healthy before stopping its first server.

The service may still be recovering from an earlier deployment that was killed.
"""
RESTART_TIMEOUT_S = 600.0
"""How long a restarted server may go without progress in booting and resyncing. Emulated servers boot for minutes."""
NON_BLOCKING_RULES = frozenset(
    {
        "S06", "S09", "S10", "S16", "S17", "S37", "S38", "S39", "S45", "S51", "S52", "S55", "S63", "S64", "S73",
        "S74", "S75", "S91", "S93",
    }
)  # fmt: skip
"""Health rules that do not block a restart: those on versions, archiving, free space, jobs and maintenance.

They do not show whether replicas are in sync, and the restart may be what fixes them (a resize, for example).
S19 does block: an etcd member whose access filter has stopped serves no client, although it counts for the quorum.
"""
MAX_SWITCHOVER_ATTEMPTS = 3
SWITCHOVER_STALL_S = 10.0
"""How long a running switchover may make no progress before it is requested again."""


@dataclass(frozen=True)
class ServiceRestartState:
    """The state of a service that decides which server may restart next.

    `problems` are the health findings that block a restart. `weight` is higher for servers that lead a cluster or
    run an application's single instance, which restart later. `has_standby` is whether another server can take over
    from the primary.
    """

    problems: tuple[CheckResult, ...] = ()
    weight: Mapping[str, int] = field(default_factory=dict)
    primary: str = ""
    has_standby: bool = False


def extract_restart_state(report: HealthReport, fleet: Fleet, service: str) -> ServiceRestartState:
    """Extract the state of a service, and of the etcd cluster it depends on, from a health report."""
    members = Fleet(tuple(host for host in fleet.hosts if host.service == service))
    names = {service, *members.patroni_clusters(), *members.etcd_clusters()}
    hosts = {host.name for host in members.hosts} | {
        peer.name for host in members.running(Component.PATRONI) for peer in host.patroni.etcd_members
    }
    blocking = (finding for finding in report.findings if finding.rule not in {*NON_BLOCKING_RULES, *FLOW_RULE_IDS})
    problems = tuple(finding for finding in blocking if finding.subject in names or finding.where in hosts)
    weight, primary, has_standby = dict[str, int](), "", False
    for view in (entry.view for entry in report.views if entry.view.name in names):
        if isinstance(view, DatabaseView):
            weight |= {leader.host: 1 if view.standby else 2 for leader in view.leaders}
            if view.leaders and not view.standby:
                primary, has_standby = view.leaders[0].host, len(view.members) > 1
        elif isinstance(view, ElectingGroupView) and view.elected_primary:
            primary, has_standby = view.elected_primary, True
            weight[primary] = 2
        elif isinstance(view, EtcdView) and view.leader:
            weight[view.leader] = max(1, weight.get(view.leader, 0))
    if any(host.application.is_single_instance for host in members.running(Component.APPLICATION)):
        # The running instance restarts last, so that the application moves only once.
        views = (entry.view for entry in report.applications if entry.view.name == service)
        weight |= {host: 2 for view in views for host in view.ready_instances}
    return ServiceRestartState(problems, weight, primary, has_standby)


def choose_next_server(servers: Sequence[str], state: ServiceRestartState) -> str:
    """Return the server to restart next: replicas first, then etcd and standby leaders, and the primary last."""
    return min(servers, key=lambda server: state.weight.get(server, 0))


def find_only_unhealthy_server(servers: Sequence[str], state: ServiceRestartState) -> str:
    """Return the one unhealthy server of a service, ignoring cluster leaders.

    Return "" if there is no such server, if there are several, or if it is not one of `servers`.
    """
    hosts = {finding.where for finding in state.problems if finding.where and not state.weight.get(finding.where)}
    return next(iter(hosts)) if len(hosts) == 1 and hosts <= set(servers) else ""


@dataclass
class RestartCoordinator:
    """Decides which server of a deployed cloud may stop next, switching the primary over first if needed."""

    cloud: DeployedCloud
    sleep: Callable[[Event, float], object] = Event.wait
    restart_timeout_s: float = RESTART_TIMEOUT_S
    _restarting_services: set[str] = field(default_factory=set)
    _last_awaited: str = ""

    def __call__(self, service: str, servers: Sequence[str], stop: Event) -> str:
        """Wait until the service's replicas are in sync, and return the server that may stop now.

        Returns "" if no server is left or `stop` is set. Raises GateRefused or OutsideFailed if the service stays
        unhealthy.
        """
        if not self._is_configured(service):
            return servers[0] if servers else ""
        with self._watch_progress(service) as progress:
            return self._wait_for_next_server(service, servers, stop, progress)

    def _wait_for_next_server(self, service: str, servers: Sequence[str], stop: Event, progress: ProgressWatch) -> str:
        limit_s = self.restart_timeout_s if service in self._restarting_services else HEALTHY_TIMEOUT_S
        until, switchovers = time.monotonic() + limit_s, 0
        while not stop.is_set():
            state = self.observe_service(service)
            if progress.has_advanced():
                until = time.monotonic() + limit_s
            if state.problems and time.monotonic() < until:
                self._report_waiting(service, state)
                self.sleep(stop, POLL_INTERVAL_S)
                continue
            chosen = (
                find_only_unhealthy_server(servers, state)
                if state.problems
                else choose_next_server(servers, state)
                if servers
                else ""
            )
            if state.problems and not chosen:
                raise self._build_unhealthy_error(service, state)
            if chosen and chosen == state.primary and state.has_standby:
                if switchovers == MAX_SWITCHOVER_ATTEMPTS:
                    raise _build_switchover_error(chosen)
                if not self._request_switchover(service, chosen):
                    self._wait_for_switchover(service, chosen, stop, progress)
                switchovers, limit_s, until = (
                    switchovers + 1,
                    self.restart_timeout_s,
                    time.monotonic() + self.restart_timeout_s,
                )
                continue
            self._restarting_services.add(service)
            return chosen
        return ""

    @contextmanager
    def _watch_progress(self, service: str) -> Iterator[ProgressWatch]:
        """Watch a database's servers for progress, so that waits are extended while a server is still catching up.

        A fixed timeout would not do: WAL replay, crash recovery and pg_rewind take longer the more data there is.
        """
        servers = [host for host in self.cloud.configured_fleet.running(Component.PATRONI) if host.service == service]
        credentials = build_probe_credentials(self.cloud)
        if not servers or credentials is None:
            yield ProgressWatch()
            return
        # The connections are not shared between waits, because the servers restart in between.
        with closing(connect_hosts(self.cloud.inventory)) as hosts:
            yield watch_servers(credentials, hosts, servers, servers, self.cloud.note)

    def _wait_for_switchover(self, service: str, primary: str, stop: Event, progress: ProgressWatch) -> None:
        """Wait while a switchover that Patroni has not yet confirmed makes progress, e.g. writing its checkpoint."""
        until = time.monotonic() + SWITCHOVER_STALL_S
        while not stop.is_set() and time.monotonic() < until and self.observe_service(service).primary == primary:
            if progress.has_advanced():
                until = time.monotonic() + SWITCHOVER_STALL_S
            self.sleep(stop, POLL_INTERVAL_S)

    def _report_waiting(self, service: str, state: ServiceRestartState) -> None:
        """Print which server the restart is waiting for, unless the previous message named the same server."""
        if (where := state.problems[0].where or service) != self._last_awaited:
            self._last_awaited = where
            self.cloud.note(Text(f"{service}: waiting until {where} is in sync", f"{service}：等待 {where} 恢复同步"))

    def _build_unhealthy_error(self, service: str, state: ServiceRestartState) -> GateRefused | OutsideFailed:
        first = state.problems[0]
        where = first.where or first.subject
        if service in self._restarting_services:
            return OutsideFailed(
                Text(
                    f"{where} is still not in sync after {self.restart_timeout_s:.0f} s without progress: "
                    f"{first.message.en}",
                    f"{where} 已 {self.restart_timeout_s:.0f} 秒没有进展，仍未恢复同步：{first.message.zh}",
                ),
                code="restart-resync-timeout",
                where=service,
            )
        return GateRefused(
            Text(
                f"{service} is unhealthy, so none of its servers will be stopped: {where}: {first.message.en}",
                f"{service} 状态异常，不停止其任何服务器：{where}：{first.message.zh}",
            ),
            code="restart-service-unhealthy",
            where=service,
        )

    def _request_switchover(self, service: str, primary: str) -> bool:
        """Move the primary to a standby, and return whether that is confirmed. Raises GateRefused if it is not safe."""
        self.cloud.note(
            Text(
                f"{service}: switching the primary away from {primary} before restarting it",
                f"{service}：重启 {primary} 之前先将主库切走",
            )
        )
        return switch_over_from(self.cloud, primary)

    def _is_configured(self, service: str) -> bool:
        """Return whether any host of a service has been configured. An unconfigured service can be restarted freely."""
        return self.cloud.operator is not None and service in {one.service for one in self.cloud.configured_fleet.hosts}

    def observe_service(self, service: str) -> ServiceRestartState:
        return extract_restart_state(check_configured_hosts(self.cloud), self.cloud.configured_fleet, service)


def _build_switchover_error(primary: str) -> OutsideFailed:
    what = Text(
        f"{primary} is still the primary after {MAX_SWITCHOVER_ATTEMPTS} switchover attempts",
        f"{MAX_SWITCHOVER_ATTEMPTS} 次切换后 {primary} 仍为主库",
    )
    return OutsideFailed(what, code="restart-switchover-failed", where=primary)
