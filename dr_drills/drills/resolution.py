"""Resolves a scenario's symbolic targets to the actual sites, links and hosts of a cloud. Has no side effects."""

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import asdict, dataclass, replace
from typing import Any, Self

from dr_drills.drills.scenarios.scenario import KIND_BY_TARGET, DrillLevel, Scenario, ScenarioPlan, SymbolicTarget
from dr_drills.drills.target_names import require_known_target
from dr_drills.failover.executor import PlanRequest
from dr_drills.faults.active_fault import ActiveFault
from govcloud.errors import GateRefused, WrongUsage
from govcloud.text import Text
from topology.derived.links import link_names
from topology.derived.service_kind import list_leased_databases
from topology.derived.timings import has_fast_failover
from topology.model import Cloud, SiteRole
from topology.planning.cluster_state import NO_SITE, UNKNOWN_SITE, ClusterState
from topology.planning.steps import PlanContext, PlanKind

TAKEOVER_PLANS = frozenset(
    {PlanKind.CITY_FAILOVER, PlanKind.TAKEOVER, PlanKind.FORCED_FAILOVER, PlanKind.FORCED_FAILBACK}
)
"""Plans that keep the lost sites' databases stopped until a later plan rejoins them."""
DEGRADING_PLANS = TAKEOVER_PLANS | {PlanKind.FAILOVER, PlanKind.CITY_SWITCHOVER, PlanKind.SERVE_ALONE}
"""Plans after which the cloud serves clients with reduced redundancy until a later plan restores it."""


@dataclass(frozen=True)
class TargetSelection:
    """The drill targets given on the command line (--site, --link and so on); empty for an omitted option."""

    site: str = ""
    link: str = ""
    carrier: str = ""
    feed: str = ""
    host: str = ""
    service: str = ""

    def document(self) -> dict[str, str]:
        """Return the target options that were given, for example {"site": "anxi"}."""
        return {kind: name for kind, name in vars(self).items() if name}


@dataclass(frozen=True)
class PlannedFault:
    """One fault to inject at one target. If `lasts_s` is None, it stays active until the drill undoes all faults."""

    fault: str
    kind: str
    name: str
    after_s: float
    lasts_s: float | None

    @property
    def id(self) -> str:
        return f"{self.fault}/{self.kind}/{self.name}"

    @property
    def key(self) -> ActiveFault:
        """The (fault, kind, name) tuple by which an injector identifies this fault."""
        return ActiveFault(self.fault, self.kind, self.name)


@dataclass(frozen=True)
class ResolvedScenario:
    """A scenario whose faults and plans refer to actual sites, links and hosts.

    `services` are the drill's databases; `rto_s` and `rpo_s` are the strictest objectives of their tiers.
    """

    scenario: Scenario
    level: DrillLevel
    choice: TargetSelection
    services: tuple[str, ...]
    faults: tuple[PlannedFault, ...]
    courses: tuple[PlanRequest, ...]
    afterwards: tuple[PlanRequest, ...]
    rto_s: float
    rpo_s: float

    @property
    def hold_s(self) -> float:
        return float(self.scenario.hold)

    @property
    def outage_limit_s(self) -> float:
        """The longest acceptable outage, measured from the first fault."""
        until_healed = max((fault.after_s for fault in self.faults), default=0.0) + self.hold_s
        return self.rto_s + (until_healed if self.scenario.expect.outage == "healed" else 0.0)

    @property
    def ends_degraded(self) -> bool:
        """Whether the plans leave a site out of the cluster, so that the drill must not wait for full health."""
        return not self.afterwards and any(
            one.kind in DEGRADING_PLANS or (one.kind is PlanKind.FINISH_FAILBACK and one.case.lost)
            for one in self.courses
        )

    @property
    def lost_sites(self) -> tuple[str, ...]:
        """The sites that the recovery plans treat as lost."""
        return tuple(dict.fromkeys(site for request in self.courses for site in request.case.lost))

    @property
    def downed_sites(self) -> set[str]:
        """The sites that the faults cut off or switch off until the drill heals them."""
        lasting = (one for one in self.faults if one.lasts_s is None and one.fault in {"cut", "power"})
        return {one.name for one in lasting if one.kind == "site"}

    def document(self) -> dict[str, Any]:
        """Return the resolved scenario as JSON values, which `parse` reads back."""
        return {
            "scenario": self.scenario.model_dump(mode="json"),
            "level": self.level,
            "choice": self.choice.document(),
            "services": list(self.services),
            "faults": [asdict(fault) for fault in self.faults],
            "courses": [asdict(request) for request in self.courses],
            "afterwards": [asdict(request) for request in self.afterwards],
            "rto_s": self.rto_s,
            "rpo_s": self.rpo_s,
        }

    @classmethod
    def parse(cls, document: Mapping[str, Any]) -> Self:
        """Rebuild a resolved scenario from JSON values. Raises KeyError, ValueError or TypeError if malformed."""
        return cls(
            scenario=Scenario.model_validate(document["scenario"]),
            level=document["level"],
            choice=TargetSelection(**document["choice"]),
            services=tuple(document["services"]),
            faults=tuple(PlannedFault(**row) for row in document["faults"]),
            courses=tuple(map(_parse_plan_request, document["courses"])),
            afterwards=tuple(map(_parse_plan_request, document["afterwards"])),
            rto_s=document["rto_s"],
            rpo_s=document["rpo_s"],
        )


def _parse_plan_request(row: Mapping[str, Any]) -> PlanRequest:
    return PlanRequest(PlanKind(row["kind"]), PlanContext(tuple(row["case"]["lost"]), row["case"]["to"]))


@dataclass(frozen=True)
class ResolutionContext:
    """The inputs for resolving a scenario's targets.

    `states` is the observed state by service, `hosts` the database host by service and site, `machines` every host.
    """

    cloud: Cloud
    states: Mapping[str, ClusterState]
    hosts: Mapping[tuple[str, str], str]
    choice: TargetSelection
    machines: Collection[str] = ()


def resolve_scenario(scenario: Scenario, context: ResolutionContext, level: DrillLevel) -> ResolvedScenario:
    """Resolve a scenario's targets and plans for one cloud.

    Raises WrongUsage for a target option that is missing, unknown or not used by the scenario. Raises GateRefused if
    the primary is unknown, or if the scenario targets the primary and that is not at the given site.
    """
    _validate_target_options(scenario, context)
    _validate_site_option(scenario, context)
    cloud, has_one_site = context.cloud, len(_list_active_sites(context)) == 1
    has_agents = any(has_fast_failover(cloud, name) for name in list_leased_databases(cloud))
    scenario = scenario.adapt_to_failover(is_fast=has_agents and not has_one_site)
    if has_one_site:
        scenario = scenario.adapt_to_one_site()
    choice = context.choice
    if any(row.target is SymbolicTarget.SITE for row in scenario.faults):  # Reports name the site that was chosen.
        choice = replace(choice, site=_resolve_site(context)[0])
    services = (context.choice.service,) if context.choice.service else tuple(context.states)
    if level == "functional":
        services = services[:1]
    faults = tuple(
        PlannedFault(row.fault, KIND_BY_TARGET[row.target], name, float(row.after), _to_optional_float(row.lasts))
        for row in scenario.faults
        for name in resolve_target(row.target, context)
    )
    rto_s, rpo_s = _get_strictest_objectives(context.cloud, services)
    return ResolvedScenario(
        scenario=scenario,
        level=level,
        choice=choice,
        services=services,
        faults=faults,
        courses=_resolve_plans(scenario.recovery.courses, context),
        afterwards=_resolve_plans(scenario.recovery.afterwards, context),
        rto_s=rto_s,
        rpo_s=rpo_s,
    )


def build_single_plan_scenario(
    scenario: Scenario, cloud: Cloud, services: tuple[str, ...], request: PlanRequest
) -> ResolvedScenario:
    """Return a resolved scenario that executes a single plan and injects no faults."""
    return ResolvedScenario(
        scenario, "full", TargetSelection(), services, (), (request,), (), *_get_strictest_objectives(cloud, services)
    )


def _get_strictest_objectives(cloud: Cloud, services: Iterable[str]) -> tuple[float, float]:
    """Return the strictest RTO and RPO of the services' tiers, in seconds."""
    tiers = [cloud.tiers[name] for name in (cloud.services[service].tier for service in services) if name]
    return float(min((tier.rto for tier in tiers), default=0)), float(min((tier.rpo for tier in tiers), default=0))


def resolve_target(target: SymbolicTarget, context: ResolutionContext) -> tuple[str, ...]:
    """Return the site, link or host names that a symbolic target such as `dr-site` refers to, in topology order."""
    return _TARGET_RESOLVERS[target](context)


def _to_optional_float(value: int | None) -> float | None:
    return None if value is None else float(value)


def _resolve_plans(courses: Iterable[ScenarioPlan], context: ResolutionContext) -> tuple[PlanRequest, ...]:
    return tuple(
        PlanRequest(
            course.plan,
            PlanContext(
                tuple(name for lost in course.lost for name in resolve_target(lost, context)),
                resolve_target(course.to, context)[0],
            ),
        )
        for course in courses
    )


def _validate_target_options(scenario: Scenario, context: ResolutionContext) -> None:
    named, cloud = context.choice.document(), context.cloud
    taken = _list_used_options(scenario)
    for kind in named:
        if kind not in taken:
            options = " ".join(f"--{name}" for name in taken)
            raise WrongUsage(
                Text(f"{scenario.scenario} does not use --{kind}", f"{scenario.scenario} 不使用 --{kind}"),
                code="drill-target-unused",
                where=f"--{kind} {named[kind]}",
                fix=Text(f"this scenario accepts: {options}", f"可用选项：{options}"),
            )
    for need in scenario.needs:
        if need not in named:
            raise WrongUsage(
                Text(f"{scenario.scenario} needs a target {need}", f"{scenario.scenario} 需要指定 {need}"),
                code="drill-target-missing",
                fix=Text(f"add --{need}", f"请加上 --{need}"),
            )
    known: dict[str, Collection[str]] = {
        "site": cloud.sites,
        "link": link_names(cloud),
        "carrier": dict.fromkeys(link.carrier for link in cloud.links),
        "feed": dict.fromkeys(feed for site in cloud.sites.values() for feed in site.power),
        "host": context.machines,
        "service": context.states,
    }
    for kind, name in named.items():
        require_known_target(cloud, kind, name, known[kind])


def _validate_site_option(scenario: Scenario, context: ResolutionContext) -> None:
    """Reject --site if the scenario needs an active site, or the primary's site, and the option names another."""
    site, fault_targets = context.choice.site, {row.target for row in scenario.faults}
    if not site:
        return
    active = _list_active_sites(context)
    if site not in active and _SITE_TARGETS & _list_plan_targets(scenario):
        raise WrongUsage(
            Text(f"{site} is not an active site", f"{site} 不是生产中心"),
            code="site-not-active",
            where=f"--site {site}",
            fix=Text(f"{scenario.scenario} takes one of: {', '.join(active)}", f"可用：{'、'.join(active)}"),
        )
    if (
        fault_targets & _PRIMARY_TARGETS
        and not fault_targets & _SITE_TARGETS
        and site != (primary := _find_primary_site(context))
    ):
        raise GateRefused(
            Text(
                f"{scenario.scenario} targets the primary, which is currently at {primary}",
                f"{scenario.scenario} 针对主库，而主库目前在 {primary}",
            ),
            code="primary-site-mismatch",
            where=f"--site {site}",
            fix=Text(f"omit --site, or use --site {primary}", f"请去掉 --site，或指定 {primary}"),
        )


def _list_plan_targets(scenario: Scenario) -> frozenset[SymbolicTarget]:
    """Return the symbolic sites that a scenario's plans treat as lost or move the primary to."""
    courses = (*scenario.recovery.courses, *scenario.recovery.afterwards)
    return frozenset(aim for course in courses for aim in (*course.lost, course.to))


def _list_used_options(scenario: Scenario) -> tuple[str, ...]:
    """Return the names of the command-line target options (such as `site` or `link`) that a scenario accepts."""
    aims = {*(row.target for row in scenario.faults), *_list_plan_targets(scenario)}
    kinds = [kind for aim, kind in _OPTION_BY_TARGET.items() if aim in aims]
    return tuple(dict.fromkeys((*scenario.needs, *kinds, "service")))


def _list_active_sites(context: ResolutionContext) -> tuple[str, ...]:
    return tuple(name for name, site in context.cloud.sites.items() if site.role is SiteRole.ACTIVE)


def _list_dr_sites(context: ResolutionContext) -> tuple[str, ...]:
    return tuple(name for name, site in context.cloud.sites.items() if site.role is SiteRole.DR)


def _choose_service(context: ResolutionContext) -> str:
    return context.choice.service or next(iter(context.states), "")


def _find_primary_site(context: ResolutionContext) -> str:
    state = context.states.get(_choose_service(context))
    if state is None or state.holder in {NO_SITE, UNKNOWN_SITE}:
        raise GateRefused(
            Text("cannot determine which site has the primary", "无法确定主库所在的中心"),
            code="primary-missing",
            where=_choose_service(context),
            fix=Text("check the cloud first: govcloud status", "请先查看：govcloud status"),
        )
    return state.holder


def _resolve_site(context: ResolutionContext) -> tuple[str, ...]:
    return (context.choice.site or _find_primary_site(context),)


def _resolve_other_site(context: ResolutionContext) -> tuple[str, ...]:
    mine = _resolve_site(context)
    others = tuple(name for name in _list_active_sites(context) if name not in mine)
    if len(others) != 1:
        raise WrongUsage(
            Text(
                "this drill needs exactly two active sites and must target one of them",
                "该演练要求恰有两个生产中心，并以其中之一为目标",
            ),
            code="active-pair-required",
            where=mine[0],
            fix=Text(
                "name an active site with --site, or drill the loss of a host, such as host-crash",
                "请用 --site 指定一个生产中心，或改做主机故障演练（如 host-crash）",
            ),
        )
    return others


def _list_links(context: ResolutionContext, *, direct: bool) -> tuple[str, ...]:
    active = set(_list_active_sites(context))
    return tuple(name for name, link in link_names(context.cloud).items() if ({*link.between} <= active) is direct)


def _resolve_link(context: ResolutionContext) -> tuple[str, ...]:
    return (context.choice.link,) if context.choice.link else _list_links(context, direct=True)[:1]


def _resolve_database_host(site: str, context: ResolutionContext) -> tuple[str, ...]:
    return (context.hosts[_choose_service(context), site],)


def _resolve_sync_host(context: ResolutionContext) -> tuple[str, ...]:
    sync_sites = context.states[_choose_service(context)].copies or frozenset()
    return _resolve_database_host(
        next((site for site in _list_active_sites(context) if site in sync_sites), _resolve_other_site(context)[0]),
        context,
    )


_OPTION_BY_TARGET: dict[SymbolicTarget, str] = {
    SymbolicTarget.SITE: "site",
    SymbolicTarget.OTHER_SITE: "site",
    SymbolicTarget.LINK: "link",
    SymbolicTarget.CARRIER: "carrier",
    SymbolicTarget.FEED: "feed",
    SymbolicTarget.HOST: "host",
}
_SITE_TARGETS = frozenset({SymbolicTarget.SITE, SymbolicTarget.OTHER_SITE})
_PRIMARY_TARGETS = frozenset({SymbolicTarget.PRIMARY_HOST, SymbolicTarget.SYNC_HOST})
_TARGET_RESOLVERS: dict[SymbolicTarget, Callable[[ResolutionContext], tuple[str, ...]]] = {
    SymbolicTarget.SITE: _resolve_site,
    SymbolicTarget.OTHER_SITE: _resolve_other_site,
    SymbolicTarget.ACTIVE_SITES: _list_active_sites,
    SymbolicTarget.DR_SITE: _list_dr_sites,
    SymbolicTarget.LINK: _resolve_link,
    SymbolicTarget.DIRECT_LINKS: lambda context: _list_links(context, direct=True),
    SymbolicTarget.DR_LINKS: lambda context: _list_links(context, direct=False),
    SymbolicTarget.CARRIER: lambda context: (context.choice.carrier,),
    SymbolicTarget.FEED: lambda context: (context.choice.feed,),
    SymbolicTarget.HOST: lambda context: (context.choice.host,),
    SymbolicTarget.PRIMARY_HOST: lambda context: _resolve_database_host(_find_primary_site(context), context),
    SymbolicTarget.SYNC_HOST: _resolve_sync_host,
}
