"""Diagnoses a cloud's databases and plans a recovery or a switchover, without changing anything."""

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial

from dr_drills.drills.failover_tools import FailoverTools, build_database_driver
from dr_drills.drills.planning import PlannedRun, plan_resolved_scenario
from dr_drills.drills.resolution import build_single_plan_scenario
from dr_drills.drills.runs import (
    get_drills_directory,
    list_incident_journals,
)
from dr_drills.drills.scenarios.catalogue import load_named_scenario
from dr_drills.drills.target_names import require_known_site, require_known_target
from dr_drills.evidence.approvals.approvers import strip_party
from dr_drills.evidence.approvals.approvers_file import load_approvers
from dr_drills.evidence.approvals.operator_identity import get_operator_names
from dr_drills.failover.executor import PlanRequest
from dr_drills.failover.next_steps import RECOVER_HINT
from dr_drills.failover.observe.loss import DataLossEstimate
from dr_drills.failover.observe.services import list_etcd_sharers
from govcloud.errors import GateRefused, InputInvalid, WrongUsage
from govcloud.text import Text
from playbooks.controller.deployed_cloud import DeployedCloud
from topology.planning.candidates import LOSSY_PLANS
from topology.planning.cluster_state import NO_SITE, ClusterState, NodeRole, Tristate
from topology.planning.recovery import (
    ServiceDiagnosis,
    choose_planned_move,
    diagnose_service,
    find_primary_site,
    plan_serving_alone,
)
from topology.planning.steps import PlanKind

FORCED_PLANS = frozenset({PlanKind.FORCED_FAILOVER, PlanKind.FORCED_FAILBACK})
MAX_POLLS, POLL_INTERVAL_S = 6, 0.5
"""Polling ends when two consecutive observations agree; after MAX_POLLS, the last observation is used."""


@dataclass(frozen=True)
class RecoveryAssessment:
    """The diagnosis of each database service, and the next recovery plan.

    `planned` covers all services that need the same plan as the worst affected one. `loss` estimates the data that it
    loses, and `approvers` lists who may approve it as the second person. `states` has the observed copies of the data.
    `etcd_sharers` are the other services whose standbys the plan promotes by forcing their etcd.
    """

    diagnoses: Mapping[str, ServiceDiagnosis]
    planned: PlannedRun | None = None
    loss: DataLossEstimate | None = None
    approvers: tuple[str, ...] = ()
    states: Mapping[str, ClusterState] = field(default_factory=dict)
    etcd_sharers: tuple[str, ...] = ()

    @property
    def dr_ahead(self) -> dict[str, Tristate]:
        """For a forced failover, whether each service's DR replica has more than the copy to be promoted."""
        if not (self.planned and self.is_forced_failover):
            return {}
        to = self.planned.resolved.courses[0].case.to
        states = {name: self.states[name] for name in self.planned.resolved.services if self.states[name].dr}
        return {name: state.is_newer(state.dr, to) for name, state in states.items()}

    @property
    def is_forced_failover(self) -> bool:
        return self.planned is not None and self.planned.resolved.courses[0].kind is PlanKind.FORCED_FAILOVER

    @property
    def is_forced(self) -> bool:
        """Whether the plan gives up a server that may have newer writes, and may yet come back."""
        return self.planned is not None and self.planned.resolved.courses[0].kind in FORCED_PLANS

    @property
    def is_healthy(self) -> bool:
        return all(one.is_healthy for one in self.diagnoses.values())


def plan_recovery(
    tools: FailoverTools,
    states: Mapping[str, ClusterState],
    to: str,
    is_needed: Callable[[str, PlanKind], bool],
    *,
    alone: bool = False,
) -> RecoveryAssessment:
    """Diagnose each database service and return the diagnoses with the next recovery plan.

    `to` is the site that gets the primary if the plan allows a choice. `is_needed` returns whether a service really
    needs a plan, which the cluster state alone does not always show. With `alone`, a primary that lacks a standby
    at another active site stops waiting for a second site.
    """
    diagnoses = {name: diagnose_service(state, to, partial(is_needed, name)) for name, state in states.items()}
    if alone:
        diagnoses = {name: plan_serving_alone(one, states[name]) for name, one in diagnoses.items()}
    plans = {name: diagnosis.plan for name, diagnosis in diagnoses.items() if diagnosis.plan}
    if not plans:
        return RecoveryAssessment(diagnoses, states=states)
    # A forced failover waits for an approval, which must not delay the failover of another database.
    order = {
        name: (diagnoses[name].impact.served is Tristate.YES, plan.kind in FORCED_PLANS) for name, plan in plans.items()
    }
    first = plans[min(plans, key=order.__getitem__)]
    same = tuple(
        name for name, diagnosis in plans.items() if (diagnosis.kind, diagnosis.case) == (first.kind, first.case)
    )
    planned = _plan_request(tools, states, same, PlanRequest(first.kind, first.case))
    approvers = list_approvers(tools.deployed) if planned.needs_second_person else ()
    if first.kind not in LOSSY_PLANS:
        return RecoveryAssessment(diagnoses, planned, None, approvers, states)
    loss = _estimate_data_loss(tools, same, first.case.to)
    sharers = {one.name for name in same for one in list_etcd_sharers(tools.deployed.fleet, name, first.case)}
    return RecoveryAssessment(diagnoses, planned, loss, approvers, states, tuple(sorted(sharers)))


def plan_switchover(
    tools: FailoverTools, to: str = "", sleep: Callable[[float], None] = time.sleep, *, service: str = ""
) -> PlannedRun:
    """Plan a switchover of `service`, or of all databases, to site `to`, by default the other active site.

    Raises GateRefused if a database has no primary, and WrongUsage if all primaries are already there.
    """
    if to:
        require_known_site(tools.deployed.cloud, to, f"--to {to}")
    states = observe_stable_states(tools, sleep)
    if not states:
        raise InputInvalid(
            Text("this cloud has no database service", "该云没有数据库服务"),
            code="database-service-missing",
            where=tools.deployed.cloud.name,
        )
    if service:
        require_known_target(tools.deployed.cloud, "service", service, states)
    leaders = {name: find_primary_site(states[name]) for name in ([service] if service else states)}
    lost = next((name for name, site in leaders.items() if site == NO_SITE), "")
    if lost:
        raise GateRefused(
            Text("the database has no primary, so a switchover is not possible", "该数据库没有主库，无法正常切换"),
            code="primary-missing",
            where=lost,
            fix=RECOVER_HINT,
        )
    first = next(iter(leaders))
    to = to or next((site for site in states[first].city if site != leaders[first]), "")
    moved = tuple(name for name, site in leaders.items() if site != to)
    if not to:
        raise WrongUsage(
            Text("the database has no server at another active site", "该数据库在其他生产中心没有服务器"),
            code="already-primary",
            where=first,
            fix=Text(
                "choose a site with --to, or another database with --service",
                "请用 --to 指定数据中心，或用 --service 选择其他数据库",
            ),
        )
    if not moved:
        raise WrongUsage(
            Text(f"the primary of every chosen database is already at {to}", f"所选数据库的主库均已在 {to}"),
            code="already-primary",
            where=f"--to {to}",
        )
    plans = {name: choose_planned_move(states[name], to) for name in moved}
    chosen = plans[moved[0]]
    assert chosen is not None
    same = tuple(name for name in moved if plans[name] == chosen)
    return _plan_request(tools, states, same, PlanRequest(*chosen))


def observe_stable_states(
    tools: FailoverTools, sleep: Callable[[float], None] = time.sleep
) -> Mapping[str, ClusterState]:
    """Poll until two consecutive observations give the same diagnosis, because an election may be in progress."""
    before: object = None
    for _ in range(MAX_POLLS):
        states = _ignore_unreachable_hosts(tools, tools.observer.observe_all())
        situations = {name: diagnose_service(state).situation for name, state in states.items()}
        if situations == before and not any(map(_is_lease_holder_slow, states.values())):
            break
        before = situations
        sleep(POLL_INTERVAL_S)
    return states


def list_fenced_sites(tools: FailoverTools) -> frozenset[str]:
    """Return the sites that at least one host's firewall blocks."""
    fences = tools.fencer.read_fences() if tools.fencer else {}
    return frozenset(site for site, hosts in fences.items() if any(hosts.values()))


def _ignore_unreachable_hosts(tools: FailoverTools, states: Mapping[str, ClusterState]) -> dict[str, ClusterState]:
    """Mark a site as not fenced if no responding host blocks it, even though some hosts are unreachable."""
    fences = tools.fencer.read_fences() if tools.fencer else {}
    adjusted = dict(states)
    for site in (site for site, hosts in fences.items() if set(hosts.values()) == {False, None}):
        adjusted = {
            name: state.with_site(site, fenced=Tristate.NO) if site in state.sites else state
            for name, state in adjusted.items()
        }
    return adjusted


def _is_lease_holder_slow(state: ClusterState) -> bool:
    """Return whether the lease holder's site responds but its database does not yet, as happens on a busy host."""
    site = state.sites.get(state.holder)
    return site is not None and site.reached is Tristate.YES and state.nodes[state.holder].role is NodeRole.UNKNOWN


def _plan_request(
    tools: FailoverTools, states: Mapping[str, ClusterState], services: tuple[str, ...], request: PlanRequest
) -> PlannedRun:
    """Journals and plan digests store a recovery as the scenario that is named after its plan and has no faults."""
    scenario = load_named_scenario(str(request.kind))
    return plan_resolved_scenario(
        tools, states, build_single_plan_scenario(scenario, tools.deployed.cloud, services, request)
    )


def _estimate_data_loss(tools: FailoverTools, services: tuple[str, ...], site: str) -> DataLossEstimate | None:
    loss = build_database_driver(tools).estimate_data_loss(services, site)
    if loss is None or not loss.list_lossless_services():
        return loss
    from dr_drills.recovery.incidents import may_have_served_alone  # noqa: PLC0415 - loads all that runs a plan

    runs = list_incident_journals(get_drills_directory(tools.deployed.home))
    return loss.withdraw_proofs([name for name in services if may_have_served_alone(runs, name, site)])


def list_approvers(deployed: DeployedCloud) -> tuple[str, ...]:
    """Return the approvers, other than the operator, whose signature would be accepted now.

    Returns none if the approvers list is unusable; that error is reported later, when the recovery is executed.
    """
    try:
        listed = load_approvers(deployed.path, deployed.cloud, deployed.home.folder, "")
    except GateRefused:
        return ()
    signers = listed.list_signers(datetime.now(UTC))
    return tuple(dict.fromkeys(name for name, _ in signers if strip_party(name) not in get_operator_names()))
