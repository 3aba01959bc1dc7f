"""The PostgreSQL failover driver: maps each plan action to its Patroni or etcd code and to the access it needs."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import partial
from typing import Any

from dr_drills.failover.actions import (
    attach,
    diverged,
    etcd,
    fence,
    lease,
    patroni,
    prepare,
    route,
    servers,
    timelines,
    write,
)
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.hosts.interfaces import NO_SSH_TEXT, PowerControl, SiteFencer
from dr_drills.failover.observe.evidence import OffProof
from dr_drills.failover.observe.loss import DataLossEstimate
from dr_drills.failover.observe.observer import ClusterObserver
from dr_drills.failover.observe.postgresql_loss import QUERY_TIMEOUT_S, estimate_data_loss
from dr_drills.failover.observe.progress import ProgressWatch, watch_servers
from dr_drills.failover.step import BoundAction, StepResult, run_step
from govcloud.errors import GateRefused
from govcloud.text import Text
from health.probes.credentials import ProbeCredentials
from health.probes.http_client import ProbeClient
from inventories.fleet import Fleet
from playbooks.controller.connections import HostConnections
from topology.planning.cluster_state import ClusterState
from topology.planning.steps import PlanContext, PlanStep, StepAction

ActionFunction = Callable[[ActionTools, ClusterState, PlanContext, PlanStep], None]


class ActionRequirement(StrEnum):
    """Something that a failover action needs in order to run, such as SSH access or a DR cluster."""

    BORDERS = "borders"
    HOSTS = "hosts"
    REST = "rest"
    CLIENT = "client"
    DR = "dr"


class WatchedServers(StrEnum):
    """Which database servers a step watches. As long as those servers make progress, the step does not time out."""

    NONE = "none"
    TARGET = "target"
    CITY = "city"
    ALL = "all"


@dataclass(frozen=True)
class ActionSpec:
    """How to run one kind of failover action: its function, the access it needs, and the servers to watch.

    With `repeats`, the action is retried until its step completes; otherwise it runs once.
    """

    act: ActionFunction
    needs: frozenset[ActionRequirement] = frozenset()
    repeats: bool = False
    watched: WatchedServers = WatchedServers.NONE


REST_DR = frozenset({ActionRequirement.REST, ActionRequirement.DR})
HOSTS_DR = frozenset({ActionRequirement.HOSTS, ActionRequirement.DR})
ACTION_SPECS: dict[StepAction, ActionSpec] = {
    StepAction.AWAIT_LEASE: ActionSpec(patroni.wait_for_patroni, watched=WatchedServers.TARGET),
    StepAction.AWAIT_COPY: ActionSpec(patroni.wait_for_patroni, watched=WatchedServers.CITY),
    StepAction.SWITCH: ActionSpec(
        patroni.switch_over, frozenset({ActionRequirement.REST}), watched=WatchedServers.CITY
    ),
    StepAction.VERIFY_WRITE: ActionSpec(
        write.verify_write, frozenset({ActionRequirement.CLIENT}), repeats=True, watched=WatchedServers.CITY
    ),
    StepAction.FENCE: ActionSpec(fence.fence_site, frozenset({ActionRequirement.BORDERS}), repeats=True),
    StepAction.UNFENCE: ActionSpec(fence.unfence_site, frozenset({ActionRequirement.BORDERS}), repeats=True),
    StepAction.RELEASE_LEASE: ActionSpec(lease.release_lease, repeats=True, watched=WatchedServers.TARGET),
    StepAction.FORCE_PROMOTION: ActionSpec(lease.force_promotion, repeats=True, watched=WatchedServers.TARGET),
    StepAction.PROVE_OFF: ActionSpec(servers.ensure_databases_off, repeats=True, watched=WatchedServers.TARGET),
    StepAction.FORCE_STORE: ActionSpec(etcd.force_new_etcd_cluster, frozenset({ActionRequirement.HOSTS})),
    StepAction.SERVE_ALONE: ActionSpec(patroni.waive_second_site, frozenset({ActionRequirement.REST}), repeats=True),
    StepAction.WIPE_MEMBER: ActionSpec(etcd.wipe_etcd_members, frozenset({ActionRequirement.HOSTS}), repeats=True),
    StepAction.ADD_MEMBER: ActionSpec(etcd.add_etcd_members, frozenset({ActionRequirement.HOSTS}), repeats=True),
    StepAction.START: ActionSpec(
        servers.start_site_databases, frozenset({ActionRequirement.HOSTS}), repeats=True, watched=WatchedServers.TARGET
    ),
    StepAction.COMPARE_FORKS: ActionSpec(timelines.compare_timelines, HOSTS_DR, repeats=True),
    StepAction.REBUILD_CITY: ActionSpec(servers.rebuild_city, HOSTS_DR, repeats=True),
    StepAction.ATTACH_CITY: ActionSpec(
        attach.attach_city, REST_DR | HOSTS_DR, repeats=True, watched=WatchedServers.ALL
    ),
    StepAction.ATTACH_DR: ActionSpec(attach.attach_dr, HOSTS_DR, repeats=True),
    StepAction.FORCE_CITY: ActionSpec(patroni.force_city, REST_DR, repeats=True, watched=WatchedServers.CITY),
    StepAction.SAVE_DIVERGED: ActionSpec(
        diverged.save_diverged_writes, frozenset({ActionRequirement.HOSTS}), repeats=True, watched=WatchedServers.ALL
    ),
    StepAction.PREPARE_MOVE: ActionSpec(prepare.prepare_switchover, repeats=True, watched=WatchedServers.ALL),
    StepAction.ROUTE: ActionSpec(route.route_proxies, frozenset({ActionRequirement.HOSTS}), repeats=True),
    StepAction.PROMOTE_DR: ActionSpec(patroni.promote_dr, REST_DR, repeats=True, watched=WatchedServers.ALL),
    StepAction.MOVE_STANDBY_LEADER: ActionSpec(patroni.move_standby_leader, REST_DR, repeats=True),
    StepAction.DEMOTE_DR: ActionSpec(patroni.demote_dr, REST_DR, repeats=True, watched=WatchedServers.ALL),
    StepAction.PROMOTE_CITY: ActionSpec(patroni.promote_city, REST_DR, repeats=True, watched=WatchedServers.ALL),
}

REQUIREMENT_CHECKS: dict[ActionRequirement, tuple[Callable[[ActionTools], bool], Text]] = {
    ActionRequirement.BORDERS: (
        lambda tools: tools.fencer is not None,
        Text("no access to the host firewalls that fence a site", "无法访问用于隔离数据中心的主机防火墙"),
    ),
    ActionRequirement.HOSTS: (lambda tools: tools.hosts is not None, NO_SSH_TEXT),
    ActionRequirement.REST: (
        lambda tools: bool(
            tools.credentials.certificate and tools.credentials.passwords.get(patroni.REST_PASSWORD_KEY)
        ),
        Text("the operator's client certificate or the Patroni password is missing", "缺少操作员证书或 Patroni 口令"),
    ),
    ActionRequirement.CLIENT: (
        lambda tools: bool(tools.proxy_logins) or tools.hosts is not None,
        Text(
            "a test write needs SSH access or a database proxy with a login",
            "验证写入需要能登录主机，或能登录数据库代理",
        ),
    ),
    ActionRequirement.DR: (
        lambda tools: tools.database.dr is not None,
        Text("the database has no cluster at a DR site", "该数据库在灾备中心没有集群"),
    ),
}


@dataclass(frozen=True)
class PatroniDriver:
    """The `DatabaseDriver` for PostgreSQL clusters that Patroni manages. ACTION_SPECS names the code of each step.

    `attestations` holds the power-off attestations by site. `show_progress` prints the progress of a long step.
    """

    fleet: Fleet
    credentials: ProbeCredentials
    observer: ClusterObserver
    fencer: SiteFencer | None = None
    hosts: HostConnections | None = None
    power: PowerControl | None = None
    attestations: Mapping[str, OffProof] = field(default_factory=dict)
    show_progress: Callable[[Text], None] = lambda _: None

    def observe_services(self) -> Mapping[str, ClusterState]:
        return self.observer.observe_unless_fresh()

    def check_requirements(self, service: str, steps: Iterable[PlanStep]) -> None:
        check_action_requirements(steps, self._build_tools(service))

    def run_step(self, service: str, step: PlanStep, context: PlanContext) -> StepResult:
        tools, state = self._build_tools(service), self.observe_services()[service]
        observe = partial(self.observer.observe_service, service)
        return run_step(step, context, bind_action(tools, step, context), observe, state)

    def watch_step(self, service: str, step: PlanStep) -> ProgressWatch:
        return watch_progress(self._build_tools(service), step)

    def watch_services(self) -> Sequence[ProgressWatch]:
        return [
            watch_servers(self.credentials, self.hosts, database.servers, database.servers, self.show_progress)
            for database in self.observer.databases.values()
        ]

    def estimate_data_loss(self, services: Sequence[str], site: str) -> DataLossEstimate | None:
        servers = [host for name in services for host in self.observer.databases[name].list_hosts_at(site)]
        return estimate_data_loss(servers, ProbeClient(self.credentials, QUERY_TIMEOUT_S), self.hosts)

    def _build_tools(self, service: str) -> ActionTools:
        return replace(
            ActionTools.for_service(self.fleet, service, self.credentials),
            fencer=self.fencer,
            hosts=self.hosts,
            power=self.power,
            attestations=self.attestations,
            evidence=self.observer.evidence,
            show_progress=self.show_progress,
        )


def bind_action(tools: ActionTools, step: PlanStep, context: PlanContext) -> BoundAction:
    """Look up the action of a step in ACTION_SPECS and bind it to one database service."""
    spec = ACTION_SPECS[step.rule.action]
    action = BoundAction(lambda state: spec.act(tools, state, context, step), spec.repeats, watch_progress(tools, step))
    if step.rule.action is StepAction.SAVE_DIVERGED:
        return replace(action, describe_success=partial(_describe_saved_copies, tools))
    return action


def _describe_saved_copies(tools: ActionTools) -> tuple[Text, Mapping[str, Any]]:
    copies = list(tools.service_evidence.saved or ())
    facts = {"saved": copies, "contained": list(tools.service_evidence.contained)}
    return diverged.describe_saved_writes(copies), facts


def watch_progress(tools: ActionTools, step: PlanStep) -> ProgressWatch:
    """Return a tracker that detects progress on the database servers that a plan step is waiting for."""
    database = tools.database
    watched = {
        WatchedServers.NONE: (),
        WatchedServers.TARGET: database.list_hosts_at(step.target),
        WatchedServers.CITY: database.city.servers,
        WatchedServers.ALL: database.servers,
    }[ACTION_SPECS[step.rule.action].watched]
    if not watched:
        return ProgressWatch()
    return watch_servers(tools.credentials, tools.hosts, database.servers, watched, tools.show_progress)


def check_action_requirements(steps: Iterable[PlanStep], tools: ActionTools) -> None:
    """Raise GateRefused, before anything runs, naming each action of the plan whose requirements are not met."""
    reasons = {
        step.rule.action: reason for step in steps if (reason := _find_missing_requirement(step.rule.action, tools))
    }
    if reasons:
        raise GateRefused(
            Text(
                "; ".join(f"cannot run {action}: {reason.en}" for action, reason in reasons.items()),
                "；".join(f"无法执行 {action}：{reason.zh}" for action, reason in reasons.items()),
            ),
            code="action-requirement-missing",
            where=tools.database.name,
        )


def _find_missing_requirement(action: StepAction, tools: ActionTools) -> Text | None:
    missing = [
        REQUIREMENT_CHECKS[need][1]
        for need in sorted(ACTION_SPECS[action].needs)
        if not REQUIREMENT_CHECKS[need][0](tools)
    ]
    return missing[0] if missing else None
