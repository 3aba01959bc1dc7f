"""Moves a database's primary off a server that is about to be restarted or deleted."""

from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Any

from dr_drills.failover.actions.patroni import send_patroni_request
from dr_drills.failover.actions.tools import ActionTools
from dr_drills.failover.drivers import DatabaseDriver
from dr_drills.failover.engines import DRIVER_CLASSES
from dr_drills.failover.next_steps import STATUS_HINT
from dr_drills.failover.observe.observer import ClusterObserver
from govcloud.errors import GateRefused
from govcloud.parallel import NoAnswer
from govcloud.polling import poll
from govcloud.text import Text
from health.probes.http_client import ProbeClient
from health.probes.patroni import PORT
from inventories.components import Component
from inventories.fleet import Host
from operations.maintenance.observe import HEALTH_TIMEOUT_S, build_probe_credentials
from playbooks.controller.connections import connect_hosts
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.planning.cluster_state import Tristate
from topology.planning.plan import build_plan
from topology.planning.steps import Plan, PlanContext, PlanKind, PlanRefusal, StepAction

PLAN_TIMEOUT_S, PLAN_INTERVAL_S = 15.0, 0.5
"""How long, and how often, to retry planning a switchover. One slow health probe can make the planner refuse."""
REQUEST_TIMEOUT_S = 60.0
REPLICATING_STATES = frozenset({"streaming", "running"})
"""The states in which Patroni lists a usable standby. It says `running` if it cannot see the WAL receiver."""

ClusterMember = Mapping[str, Any]
"""One entry of `members` in the response of Patroni's `/cluster` endpoint."""


def switch_over_from(cloud: DeployedCloud, primary: str) -> bool:
    """Move the primary off a host, and return whether the move is confirmed. Raises GateRefused if it is not safe."""
    credentials = build_probe_credentials(cloud)
    assert credentials is not None
    host = cloud.configured_fleet.get_host(primary)
    is_patroni = host.runs(Component.PATRONI)
    others = (one for one in cloud.configured_fleet.hosts if one.service == host.service and one.active == host.active)
    other_site = next((member.site for member in others if member.site != host.site), None)
    try:
        if is_patroni and (other_site is None or not host.patroni.is_synchronous):
            _switch_over_without_plan(cloud, host, host.patroni.name, read_cluster_members(cloud, host))
            return True
        if other_site is None:
            return False
        observer = ClusterObserver(cloud.configured_fleet, credentials, seconds=HEALTH_TIMEOUT_S)
        with closing(connect_hosts(cloud.inventory)) as hosts:
            build = DRIVER_CLASSES[host.kind]
            driver = build(cloud.configured_fleet, credentials, observer, hosts=hosts, show_progress=cloud.note)
            _switch_over_to_site(driver, host.service, other_site)
    except NoAnswer as error:
        cloud.note(error.what)
        return False
    return True


def switch_over_removed_primaries(cloud: DeployedCloud, services: tuple[str, ...] | None = None) -> None:
    """Switch over from any primary that was removed from the topology, before its server is deleted.

    If `services` is given, the primaries of other services stay where they are.
    """
    if cloud.operator is None:
        return
    removed = cloud.configured.read().keys() - cloud.configured_variables.keys()
    for scope, hosts in cloud.configured_fleet.patroni_clusters().items():
        is_selected = services is None or hosts[0].service in services
        if not is_selected or not any(name.startswith(f"{scope}-") for name in removed):
            continue
        try:
            members = read_cluster_members(cloud, hosts[0])
            leader = next((member["name"] for member in members if member["role"] == "leader"), "")
            if leader and leader not in {host.patroni.name for host in hosts}:
                cloud.note(
                    Text(
                        f"{scope}: switching over because {leader} will be removed",
                        f"{scope}：主备切换，{leader} 将被移除",
                    )
                )
                _switch_over_without_plan(cloud, hosts[0], leader, members)
        except NoAnswer as error:
            cloud.note(error.what)


def _switch_over_to_site(driver: DatabaseDriver, service: str, site: str) -> None:
    """Plan a switchover to the other active site and run its `switch` step. Raises GateRefused or NoAnswer.

    The plan's other steps are not run, because the caller waits for a healthy service before and after the move.
    """
    context = PlanContext((), site)
    for _ in poll(PLAN_TIMEOUT_S, PLAN_INTERVAL_S):
        plan = build_plan(PlanKind.SWITCHOVER, driver.observe_services()[service], context)
        if isinstance(plan, Plan):
            break
    if isinstance(plan, PlanRefusal):
        raise _build_refusal(service, plan.unmet)
    for step in plan.steps:
        if step.rule.action is StepAction.SWITCH:
            result = driver.run_step(service, step, context)
            if result.answer is Tristate.NO:
                raise _build_refusal(service, result.detail)
            if result.answer is Tristate.UNKNOWN:
                raise NoAnswer(result.detail, code="step-outcome-unknown")


def _switch_over_without_plan(cloud: DeployedCloud, host: Host, leader: str, members: Sequence[ClusterMember]) -> None:
    """Choose the standby with the least lag and ask the Patroni on `host` to switch over to it.

    Raises GateRefused or NoAnswer.

    This covers the cases that the planner does not: a move within one site (including the DR site), a cluster with
    asynchronous replication, and a primary that was removed from the topology. The planner only moves a primary between
    the two active sites, to a synchronous standby, and observes only the hosts of the topology.
    """
    credentials = build_probe_credentials(cloud)
    assert credentials is not None
    declared = {member.patroni.name for member in cloud.configured_fleet.patroni_clusters()[host.patroni.scope]}
    candidates = [
        member
        for member in members
        if member["name"] in declared - {leader}
        and member.get("state") in REPLICATING_STATES
        and (member["role"] == "sync_standby" or not host.patroni.is_synchronous)
    ]
    if not candidates:
        raise _build_refusal(
            host.service, Text(f"no standby is ready to take over from {leader}", f"没有可接替 {leader} 的备库")
        )
    candidate = min(candidates, key=lambda member: (_get_lag_bytes(member), member["name"]))
    tools = ActionTools.for_service(cloud.configured_fleet, host.service, credentials)
    request = {"leader": leader, "candidate": candidate["name"]}
    send_patroni_request(tools, host, "POST", "/switchover", request, REQUEST_TIMEOUT_S)


def read_cluster_members(cloud: DeployedCloud, host: Host) -> Sequence[ClusterMember]:
    client = ProbeClient(build_probe_credentials(cloud), HEALTH_TIMEOUT_S)
    response = client.get(f"https://{host.address}:{PORT}/cluster")
    return list(response.parse_json().get("members", ()))


def _get_lag_bytes(member: ClusterMember) -> float:
    """Return a standby's replication lag; infinity if Patroni reports it as unknown."""
    lag = member.get("lag")
    return lag if isinstance(lag, int) else float("inf")


def _build_refusal(service: str, reason: Text) -> GateRefused:
    return GateRefused(
        Text(
            f"cannot switch over, so the primary's server is not stopped: {reason.en}",
            f"无法主备切换，因此不停止主库所在的服务器：{reason.zh}",
        ),
        code="maintenance-switchover-refused",
        where=service,
        fix=STATUS_HINT,
    )
