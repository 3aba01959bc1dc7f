"""Diagnoses a service from its observed state and selects a recovery plan. Pure: no I/O."""

from collections.abc import Callable
from dataclasses import dataclass, replace

from govcloud.text import Text
from topology.planning import candidates, predicates
from topology.planning.cluster_state import NO_SITE, ClusterSide, ClusterState, NodeRole, Tristate
from topology.planning.plan import build_plan
from topology.planning.shared_rules import GROUP_KINDS
from topology.planning.steps import Condition, Plan, PlanContext, PlanKind, PlanRefusal

_EMPTY_CONTEXT = PlanContext((), "")


@dataclass(frozen=True)
class ServiceImpact:
    """The impact of a database's current state on its clients: whether they are served, and a description."""

    served: Tristate
    text: Text


@dataclass(frozen=True)
class DiagnosisRule:
    """A rule that recognises one state of a database cluster, with its impact and its candidate recovery plans.

    `holds` tests whether the rule applies. The first candidate plan whose preconditions are met is chosen. Without one,
    the operator must wait, repair the failed component, or follow `fix`.
    """

    id: str
    holds: Callable[[ClusterState], bool]
    problem: Text
    impact: ServiceImpact
    candidate_plans: tuple[candidates.CandidatePlan, ...] = ()
    fix: Text | None = None


@dataclass(frozen=True)
class ServiceDiagnosis:
    """The diagnosis of one database service, with its recovery `plan` or else the blocked steps (`refused`).

    `leader` is the site of the primary, or NO_SITE if no primary is known.
    """

    situation: str
    problem: Text
    impact: ServiceImpact
    leader: str
    plan: Plan | None = None
    refused: tuple[PlanRefusal, ...] = ()
    fix: Text | None = None

    @property
    def is_healthy(self) -> bool:
        return self.situation == HEALTHY


def diagnose_service(
    state: ClusterState, to: str = "", is_needed: Callable[[PlanKind], bool] = lambda _: True
) -> ServiceDiagnosis:
    """Diagnose a database service and choose its recovery plan.

    A plan that may lose data starts from the newest copy, unless `to` names another site for the new primary.
    `is_needed` can rule out a plan by what the state does not show.
    """
    found = next(rule for rule in DIAGNOSIS_RULES if rule.holds(state))
    refused: list[PlanRefusal] = []
    for kind, context in candidates.order_candidates(found.candidate_plans, state, to):
        plan = build_plan(kind, state, context)
        if isinstance(plan, PlanRefusal):
            refused.append(plan)
        elif plan.steps and is_needed(kind):
            return ServiceDiagnosis(
                found.id, _fill_site_names(found.problem, state), found.impact, find_primary_site(state), plan
            )
    fix = found.fix and _fill_site_names(found.fix, state)
    return ServiceDiagnosis(
        found.id,
        _fill_site_names(found.problem, state),
        found.impact,
        find_primary_site(state),
        None,
        tuple(refused),
        fix,
    )


def plan_serving_alone(diagnosis: ServiceDiagnosis, state: ClusterState) -> ServiceDiagnosis:
    """Add the plan that `recover --alone` asks for, if the primary has no standby at another active site to wait for.

    No diagnosis chooses it: a partner usually returns, and only people can judge whether to wait for that.
    """
    if diagnosis.leader == NO_SITE or not state.needs_partner or state.kind in GROUP_KINDS:
        return diagnosis
    plan = build_plan(PlanKind.SERVE_ALONE, state, PlanContext((), diagnosis.leader))
    return replace(diagnosis, plan=plan) if isinstance(plan, Plan) and plan.needs_second_person else diagnosis


def apply_client_probes(diagnosis: ServiceDiagnosis, writes: Tristate, all_served: Tristate) -> ServiceDiagnosis:
    """Correct a diagnosis that calls a cluster healthy by its roles alone.

    `writes` is whether the database acknowledged a test write, and `all_served` whether every service passed its probe.
    """
    site = diagnosis.leader
    if diagnosis.situation in {HEALTHY, "dr-lost"} and writes is not Tristate.YES:
        return replace(
            diagnosis,
            situation="not-writable",
            problem=Text(
                f"the primary is at {site}, but no client write was acknowledged",
                f"主库位于 {site}，但客户端的写入未获确认",
            ),
            impact=_INTERRUPTED if writes is Tristate.NO else _NOT_KNOWN,
        )
    if diagnosis.is_healthy and all_served is not Tristate.YES:
        return replace(
            diagnosis, problem=Text(f"the primary is at {site} and accepts writes", f"主库位于 {site}，可以写入")
        )
    return diagnosis


def choose_planned_move(state: ClusterState, to: str) -> tuple[PlanKind, PlanContext] | None:
    """Choose the switchover or failback that moves the primary to site `to`; None if there is no primary."""
    if _dr_has_primary(state):
        return PlanKind.FAILBACK, PlanContext(state.city, to)
    if not _city_has_primary(state):
        return None
    return (PlanKind.CITY_SWITCHOVER if to == state.dr else PlanKind.SWITCHOVER), PlanContext((), to)


def find_primary_site(state: ClusterState) -> str:
    """Return the site of the primary, or NO_SITE if no primary is known."""
    return state.dr if _dr_has_primary(state) else state.holder if _city_has_primary(state) else NO_SITE


def is_every_site_silent(state: ClusterState) -> bool:
    return not any(_are_reachable(state, site) for site in state.sites)


def _fill_site_names(template: Text, state: ClusterState) -> Text:
    unreachable = [name for name, site in state.sites.items() if site.reached is not Tristate.YES]
    names = {"leader": state.holder, "forced": state.forced, "dr": state.dr or "-"}
    return Text(
        template.en.format(sites=" and ".join(unreachable) or "-", **names),
        template.zh.format(sites="、".join(unreachable) or "-", **names),
    )


def _holds(look: Condition, state: ClusterState, target: str = "") -> bool:
    return look(state, _EMPTY_CONTEXT, target) is Tristate.YES


def _are_reachable(state: ClusterState, *sites: str) -> bool:
    return all(state.sites[site].reached is Tristate.YES for site in sites)


def _city_has_primary(state: ClusterState) -> bool:
    return _holds(predicates.city_has_primary, state)


def _dr_has_primary(state: ClusterState) -> bool:
    return bool(state.dr) and _holds(predicates.dr_has_primary, state)


def _is_replication_blocked(state: ClusterState) -> bool:
    """Return whether replication is blocked: a database at an active site is stopped, or the primary is fenced."""
    stopped = any(_holds(predicates.is_stopped, state, site) for site in state.city)
    return stopped or state.sites[state.holder].fenced is not Tristate.NO


def _lacks_sync_standby(state: ClusterState) -> bool:
    """Return whether the active site that does not host the primary is fenced or has no synchronous standby."""
    return any(
        state.sites[site].fenced is Tristate.YES or not _holds(predicates.is_sync_standby, state, site)
        for site in state.city
        if site != state.holder
    )


def _waits_for_dr(state: ClusterState) -> bool:
    """Return whether the active sites' databases restarted and are waiting to learn if the DR site took over."""
    unreachable = all(state.nodes[site].role is NodeRole.UNKNOWN for site in state.city)
    return bool(state.dr) and unreachable and _are_reachable(state, *state.city) and not _are_reachable(state, state.dr)


def _dr_follows(state: ClusterState) -> bool:
    return not state.dr or (
        state.nodes[state.dr].role is NodeRole.STANDBY_LEADER and _holds(predicates.dr_follows, state)
    )


_SERVED = ServiceImpact(Tristate.YES, Text("the service is available", "业务正常"))
_BY_DR = ServiceImpact(Tristate.YES, Text("the service is available from the DR site", "业务正常，由灾备中心提供"))
_NO_REDUNDANCY = ServiceImpact(
    Tristate.YES, Text("the service is available; another failure may interrupt it", "业务正常；再次故障可能造成中断")
)
_INTERRUPTED = ServiceImpact(Tristate.NO, Text("the service is down", "业务中断"))
_NOT_KNOWN = ServiceImpact(Tristate.UNKNOWN, Text("availability is unknown", "情况未知"))
HEALTHY = "well"
DIAGNOSIS_RULES: tuple[DiagnosisRule, ...] = (
    DiagnosisRule(
        "nobody-answers",
        is_every_site_silent,
        Text("no site is reachable from this machine", "从本机无法连接任何数据中心"),
        _NOT_KNOWN,
    ),
    DiagnosisRule(
        "dr-leads",
        lambda state: _dr_has_primary(state) and _are_reachable(state, *state.city),
        Text("the primary is at {dr}, and the active sites are reachable again", "主库位于 {dr}，同城中心已恢复"),
        _BY_DR,
        (candidates.FAILBACK,),
    ),
    DiagnosisRule(
        "dr-without-entrance",
        lambda state: _dr_has_primary(state) and state.route is not ClusterSide.DR,
        Text(
            "the primary is at {dr}, but clients are not routed there yet", "主库位于 {dr}，但业务流量尚未路由到该中心"
        ),
        _INTERRUPTED,
        (candidates.CITY_SWITCHOVER, candidates.CITY_FAILOVER),
    ),
    DiagnosisRule(
        "dr-leads-alone",
        _dr_has_primary,
        Text("the primary is at {dr}; {sites} cannot be reached", "主库位于 {dr}；无法连接 {sites}"),
        _BY_DR,
    ),
    DiagnosisRule(
        "city-stepped-down",
        lambda state: _holds(predicates.city_follows, state) and any(_are_reachable(state, s) for s in state.city),
        Text(
            "the active sites are standbys of {dr}, which has no primary or cannot be reached",
            "生产中心已转为 {dr} 的备库，而该中心没有主库或无法连接",
        ),
        _INTERRUPTED,
        (candidates.FAILBACK, candidates.CITY_SWITCHOVER, candidates.FORCED_FAILBACK),
    ),
    DiagnosisRule(
        "newest-lost",
        lambda state: any(context.to in state.outdated for context in candidates.list_forced_contexts(state)),
        Text(
            "there is no primary, and none can be elected: the surviving copies may lack acknowledged writes",
            "没有主库，也无法自动选出：幸存的副本可能缺少已确认的写入",
        ),
        _INTERRUPTED,
        (candidates.RESTART, candidates.FORCED_FAILOVER),
    ),
    DiagnosisRule(
        "survivor-stopped-half-way",
        lambda state: state.forced != NO_SITE and not _city_has_primary(state),
        Text(
            "the takeover by {forced} is incomplete: its database is not promoted yet",
            "{forced} 正在独自接管，尚未成为主库",
        ),
        _INTERRUPTED,
        (candidates.TAKEOVER,),
    ),
    DiagnosisRule(
        "survivor-leads",
        lambda state: state.forced != NO_SITE and _are_reachable(state, *state.sites),
        Text(
            "{forced} took over alone, and the other sites are reachable again", "{forced} 已独自接管，其他中心已恢复"
        ),
        _NO_REDUNDANCY,
        (candidates.TAKE_BACK,),
    ),
    DiagnosisRule(
        "survivor-alone",
        lambda state: state.forced != NO_SITE,
        Text("{forced} took over alone; {sites} cannot be reached", "{forced} 已独自接管；无法连接 {sites}"),
        _NO_REDUNDANCY,
    ),
    DiagnosisRule(
        "take-over-left",
        lambda state: (
            _city_has_primary(state) and _are_reachable(state, *state.city) and _is_replication_blocked(state)
        ),
        Text(
            "the primary is at {leader}; databases are still stopped or fenced for a takeover that did not happen",
            "主库位于 {leader}；为接管而停止或隔离的数据库尚未恢复，而接管并未发生",
        ),
        _NO_REDUNDANCY,
        (candidates.RESTART,),
    ),
    DiagnosisRule(
        "without-copy",
        lambda state: _city_has_primary(state) and _are_reachable(state, *state.city) and _lacks_sync_standby(state),
        Text(
            "the primary is at {leader}; the other active site is fenced or is not yet a synchronous standby",
            "主库位于 {leader}；同城另一中心已隔离或尚未成为同步备库",
        ),
        _NO_REDUNDANCY,
        (candidates.FINISH_FAILBACK, candidates.REPROTECT, candidates.RESTART),
    ),
    DiagnosisRule(
        "site-lost",
        lambda state: _city_has_primary(state) and not _are_reachable(state, *state.city),
        Text("the primary is at {leader}; {sites} cannot be reached", "主库位于 {leader}；无法连接 {sites}"),
        _NO_REDUNDANCY,
        (candidates.FINISH_FAILBACK,),
    ),
    DiagnosisRule(
        "dr-lost",
        lambda state: _city_has_primary(state) and not _dr_follows(state),
        Text(
            "the cluster at the active sites is healthy; replication to {dr} cannot be confirmed",
            "同城集群健康；无法确认 {dr} 正在复制",
        ),
        _SERVED,
        (candidates.FINISH_FAILBACK, candidates.RESTART),
    ),
    DiagnosisRule(
        HEALTHY,
        _city_has_primary,
        # This makes no claim about replication: etcd can list a standby that is not ready. The health checks test that.
        Text("the primary is at {leader}; no failover or failback is needed", "主库位于 {leader}；无需切换或回切"),
        _SERVED,
        (candidates.FINISH_FAILBACK,),
    ),
    DiagnosisRule(
        "nobody-leads",
        lambda state: _are_reachable(state, *state.sites),
        Text("all sites are reachable, but there is no primary", "各中心均可连接，但没有主库"),
        _INTERRUPTED,
        (
            candidates.FAILBACK,
            candidates.CITY_SWITCHOVER,
            candidates.RESTART,
            candidates.FORCED_FAILOVER,
            candidates.DR_RESTART,
        ),
    ),
    DiagnosisRule(
        "city-lost",
        lambda state: not any(_are_reachable(state, site) for site in state.city),
        Text("all active sites are unreachable: {sites}", "无法连接同城所有中心：{sites}"),
        _INTERRUPTED,
        (candidates.CITY_FAILOVER,),
    ),
    DiagnosisRule(
        "city-waits",
        lambda state: state.quorum is Tristate.YES and _waits_for_dr(state),
        Text(
            "the active sites' databases restarted and are waiting, "
            "because {dr} is unreachable and may have taken over",
            "同城数据库曾停止运行，正等待 {dr} 答复其是否已接管；目前无法连接该中心",
        ),
        _INTERRUPTED,
        fix=Text(
            "ask the team at {dr}. If it did not take over, run on each database host: sudo touch /run/patroni/started",
            "请向 {dr} 的值班人员确认。若其未接管，请在各数据库主机上执行：sudo touch /run/patroni/started",
        ),
    ),
    DiagnosisRule(
        "primary-lost",
        lambda state: state.quorum is Tristate.YES,
        Text("there is no primary; {sites} cannot be reached", "没有主库；无法连接 {sites}"),
        _INTERRUPTED,
        (candidates.FAILOVER, candidates.RESTART, candidates.FORCED_FAILOVER),
    ),
    DiagnosisRule(
        "majority-lost",
        lambda _: True,
        Text(
            "there is no primary, and no quorum to elect one; {sites} cannot be reached",
            "没有主库，且失去仲裁多数派；无法连接 {sites}",
        ),
        _INTERRUPTED,
        (candidates.TAKEOVER, candidates.FORCED_TAKEOVER, candidates.CITY_FAILOVER),
    ),
)
"""The diagnosis rules in order of precedence: the first that applies is the diagnosis."""
