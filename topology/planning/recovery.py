"""Diagnoses a service from its observed state and selects a recovery plan. Pure: no I/O."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from govcloud.text import Text
from topology.planning import predicates
from topology.planning.cluster_state import NO_SITE, ClusterSide, ClusterState, NodeRole, Tristate
from topology.planning.plan import build_plan
from topology.planning.steps import Condition, Plan, PlanContext, PlanKind, PlanRefusal

ContextCandidates = Callable[[ClusterState], Iterator[PlanContext]]
_EMPTY_CONTEXT = PlanContext((), "")


@dataclass(frozen=True)
class ServiceImpact:
    """The impact on clients: whether they are served, and a description."""

    served: Tristate
    text: Text


@dataclass(frozen=True)
class DiagnosisRule:
    """A diagnosis rule: when it applies (`holds`), the problem, the impact on clients and the candidate plans.

    The first candidate whose preconditions hold is chosen. Without one, the operator must wait, repair the failed
    component, or follow `fix`.
    """

    id: str
    holds: Callable[[ClusterState], bool]
    problem: Text
    impact: ServiceImpact
    candidate_plans: tuple[tuple[PlanKind, ContextCandidates], ...] = ()
    fix: Text | None = None


@dataclass(frozen=True)
class ServiceDiagnosis:
    """The diagnosis of one service and its recovery `plan`. Without a plan, `refused` lists the blocked steps.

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


def diagnose_service(world: ClusterState, to: str = "") -> ServiceDiagnosis:
    """Diagnose a service and choose its recovery plan. `to` is the preferred site of the primary, given a choice."""
    found = next(row for row in DIAGNOSIS_RULES if row.holds(world))
    refused: list[PlanRefusal] = []
    for kind, cases in found.candidate_plans:
        for case in sorted(cases(world), key=lambda case: case.to != to):
            made = build_plan(kind, world, case)
            if isinstance(made, PlanRefusal):
                refused.append(made)
            elif made.steps:
                return ServiceDiagnosis(
                    found.id, _fill_site_names(found.problem, world), found.impact, find_primary_site(world), made
                )
    fix = found.fix and _fill_site_names(found.fix, world)
    return ServiceDiagnosis(
        found.id,
        _fill_site_names(found.problem, world),
        found.impact,
        find_primary_site(world),
        None,
        tuple(refused),
        fix,
    )


def choose_planned_move(world: ClusterState, to: str) -> tuple[PlanKind, PlanContext] | None:
    """Return the kind and context of the planned move of the primary to site `to`, or None if there is no primary."""
    if _dr_has_primary(world):
        return PlanKind.FAILBACK, PlanContext(world.city, to)
    if not _city_has_primary(world):
        return None
    return (PlanKind.CITY_SWITCHOVER if to == world.dr else PlanKind.SWITCHOVER), PlanContext((), to)


def find_primary_site(world: ClusterState) -> str:
    """Return the site of the primary, or NO_SITE if no primary is known."""
    return world.dr if _dr_has_primary(world) else world.holder if _city_has_primary(world) else NO_SITE


def _fill_site_names(template: Text, world: ClusterState) -> Text:
    unreachable = [name for name, site in world.sites.items() if site.reached is not Tristate.YES]
    names = {"leader": world.holder, "forced": world.forced, "dr": world.dr or "-"}
    return Text(
        template.en.format(dark=" and ".join(unreachable) or "-", **names),
        template.zh.format(dark="、".join(unreachable) or "-", **names),
    )


def _holds(look: Condition, world: ClusterState, target: str = "") -> bool:
    return look(world, _EMPTY_CONTEXT, target) is Tristate.YES


def _are_reachable(world: ClusterState, *sites: str) -> bool:
    return all(world.sites[site].reached is Tristate.YES for site in sites)


def _city_has_primary(world: ClusterState) -> bool:
    return _holds(predicates.city_has_primary, world)


def _dr_has_primary(world: ClusterState) -> bool:
    return bool(world.dr) and _holds(predicates.dr_has_primary, world)


def _is_replication_blocked(world: ClusterState) -> bool:
    """Return whether replication is blocked because a city database is stopped or the primary's site is fenced."""
    stopped = any(_holds(predicates.is_stopped, world, site) for site in world.city)
    return stopped or world.sites[world.holder].fenced is not Tristate.NO


def _lacks_sync_standby(world: ClusterState) -> bool:
    """Return whether a city site other than the primary's is fenced or is not a synchronous standby."""
    return any(
        world.sites[site].fenced is Tristate.YES or not _holds(predicates.is_sync_standby, world, site)
        for site in _other_city_sites(world, world.holder)
    )


def _waits_for_dr(world: ClusterState) -> bool:
    """Return whether the city's databases restarted and are waiting to learn whether the DR site took over."""
    silent = all(world.nodes[site].role is NodeRole.UNKNOWN for site in world.city)
    return bool(world.dr) and silent and _are_reachable(world, *world.city) and not _are_reachable(world, world.dr)


def _dr_follows(world: ClusterState) -> bool:
    return not world.dr or (
        world.nodes[world.dr].role is NodeRole.STANDBY_LEADER and _holds(predicates.dr_follows, world)
    )


def _other_city_sites(world: ClusterState, to: str) -> tuple[str, ...]:
    return tuple(site for site in world.city if site != to)


def _city_failover_contexts(world: ClusterState) -> Iterator[PlanContext]:
    yield from (PlanContext(_other_city_sites(world, to), to) for to in world.city if _are_reachable(world, to))


def _takeover_contexts(world: ClusterState) -> Iterator[PlanContext]:
    if world.dr:
        yield from (PlanContext((*_other_city_sites(world, to), world.dr), to) for to in world.city)


def _dr_failover_contexts(world: ClusterState) -> Iterator[PlanContext]:
    if world.dr:
        yield PlanContext(world.city, world.dr)


def _dr_switchover_contexts(world: ClusterState) -> Iterator[PlanContext]:
    if world.dr:
        yield PlanContext((), world.dr)


def _failback_contexts(world: ClusterState) -> Iterator[PlanContext]:
    yield from (PlanContext(world.city, to) for to in world.city)


def _restart_contexts(world: ClusterState) -> Iterator[PlanContext]:
    yield from (PlanContext((*world.city, *filter(None, [world.dr])), to) for to in world.city)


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
        lambda world: not any(_are_reachable(world, site) for site in world.sites),
        Text("no site is reachable from this machine", "从本机无法连接任何数据中心"),
        _NOT_KNOWN,
    ),
    DiagnosisRule(
        "dr-leads",
        lambda world: _dr_has_primary(world) and _are_reachable(world, *world.city),
        Text("the primary is at {dr}, and the city sites are reachable again", "主库位于 {dr}，同城中心已恢复"),
        _BY_DR,
        ((PlanKind.FAILBACK, _failback_contexts),),
    ),
    DiagnosisRule(
        "dr-without-entrance",
        lambda world: _dr_has_primary(world) and world.route is not ClusterSide.DR,
        Text(
            "the primary is at {dr}, but clients are not routed there yet", "主库位于 {dr}，但业务流量尚未路由到该中心"
        ),
        _INTERRUPTED,
        ((PlanKind.CITY_FAILOVER, _dr_failover_contexts),),
    ),
    DiagnosisRule(
        "dr-leads-alone",
        _dr_has_primary,
        Text("the primary is at {dr}; {dark} cannot be reached", "主库位于 {dr}；无法连接 {dark}"),
        _BY_DR,
    ),
    DiagnosisRule(
        "survivor-stopped-half-way",
        lambda world: world.forced != NO_SITE and not _city_has_primary(world),
        Text(
            "the takeover by {forced} is incomplete: its database is not promoted yet",
            "{forced} 正在独自接管，尚未成为主库",
        ),
        _INTERRUPTED,
        ((PlanKind.TAKEOVER, _takeover_contexts),),
    ),
    DiagnosisRule(
        "survivor-leads",
        lambda world: world.forced != NO_SITE and _are_reachable(world, *world.sites),
        Text(
            "{forced} took over alone, and the other sites are reachable again", "{forced} 已独自接管，其他中心已恢复"
        ),
        _NO_REDUNDANCY,
        ((PlanKind.TAKE_BACK, _takeover_contexts),),
    ),
    DiagnosisRule(
        "survivor-alone",
        lambda world: world.forced != NO_SITE,
        Text("{forced} took over alone; {dark} cannot be reached", "{forced} 已独自接管；无法连接 {dark}"),
        _NO_REDUNDANCY,
    ),
    DiagnosisRule(
        "take-over-left",
        lambda world: (
            _city_has_primary(world) and _are_reachable(world, *world.city) and _is_replication_blocked(world)
        ),
        Text(
            "the primary is at {leader}; databases are still stopped or fenced for a takeover that did not happen",
            "主库位于 {leader}；为接管而停止或隔离的数据库尚未恢复，而接管并未发生",
        ),
        _NO_REDUNDANCY,
        ((PlanKind.RESTART, _restart_contexts),),
    ),
    DiagnosisRule(
        "without-copy",
        lambda world: _city_has_primary(world) and _are_reachable(world, *world.city) and _lacks_sync_standby(world),
        Text(
            "the primary is at {leader}; the other city site is fenced or is not yet a synchronous standby",
            "主库位于 {leader}；同城另一中心已隔离或尚未成为同步备库",
        ),
        _NO_REDUNDANCY,
        ((PlanKind.REPROTECT, _city_failover_contexts), (PlanKind.RESTART, _restart_contexts)),
    ),
    DiagnosisRule(
        "site-lost",
        lambda world: _city_has_primary(world) and not _are_reachable(world, *world.city),
        Text("the primary is at {leader}; {dark} cannot be reached", "主库位于 {leader}；无法连接 {dark}"),
        _NO_REDUNDANCY,
    ),
    DiagnosisRule(
        "dr-lost",
        lambda world: _city_has_primary(world) and not _dr_follows(world),
        Text(
            "the city cluster is healthy; replication to {dr} cannot be confirmed",
            "同城集群健康；无法确认 {dr} 正在复制",
        ),
        _SERVED,
        ((PlanKind.RESTART, _restart_contexts),),
    ),
    DiagnosisRule(
        HEALTHY,
        _city_has_primary,
        Text("the primary is at {leader}, and all standbys are replicating", "主库位于 {leader}，各备库均在复制"),
        _SERVED,
    ),
    DiagnosisRule(
        "nobody-leads",
        lambda world: _are_reachable(world, *world.sites),
        Text("all sites are reachable, but there is no primary", "各中心均可连接，但没有主库"),
        _INTERRUPTED,
        (
            (PlanKind.FAILBACK, _failback_contexts),
            (PlanKind.CITY_SWITCHOVER, _dr_switchover_contexts),
            (PlanKind.RESTART, _restart_contexts),
        ),
    ),
    DiagnosisRule(
        "city-lost",
        lambda world: not any(_are_reachable(world, site) for site in world.city),
        Text("all city sites are unreachable: {dark}", "无法连接同城所有中心：{dark}"),
        _INTERRUPTED,
        ((PlanKind.CITY_FAILOVER, _dr_failover_contexts),),
    ),
    DiagnosisRule(
        "city-waits",
        lambda world: world.quorum is Tristate.YES and _waits_for_dr(world),
        Text(
            "the city's databases restarted and are waiting, because {dr} is unreachable and may have taken over",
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
        lambda world: world.quorum is Tristate.YES,
        Text("there is no primary; {dark} cannot be reached", "没有主库；无法连接 {dark}"),
        _INTERRUPTED,
        ((PlanKind.FAILOVER, _city_failover_contexts), (PlanKind.RESTART, _restart_contexts)),
    ),
    DiagnosisRule(
        "majority-lost",
        lambda _: True,
        Text(
            "there is no primary, and etcd has lost its quorum; {dark} cannot be reached",
            "没有主库，且失去仲裁多数派；无法连接 {dark}",
        ),
        _INTERRUPTED,
        ((PlanKind.TAKEOVER, _takeover_contexts), (PlanKind.CITY_FAILOVER, _dr_failover_contexts)),
    ),
)
"""The diagnosis rules in order of precedence: the first that applies is the diagnosis."""
