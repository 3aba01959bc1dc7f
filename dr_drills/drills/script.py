"""Resolves a scenario's symbolic targets to the actual sites, links and hosts of a cloud. Has no side effects."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import asdict, dataclass
from typing import Any, Self

from dr_drills.drills.scenarios.faults import InForce
from dr_drills.drills.scenarios.scenario import KIND_OF, Aim, Course, Level, Scenario
from govcloud.errors import GateRefused, WrongUsage
from govcloud.text import Text
from topology.derived.links import link_names
from topology.model import Cloud, SiteRole
from topology.planning.steps import Case, Kind
from topology.planning.world import NOBODY, WHO_KNOWS, World

TAKE_OVERS = frozenset({Kind.CITY_FAILOVER, Kind.TAKEOVER})
"""Plans that keep the lost sites' databases stopped until a later plan rejoins them."""
LEAVE_OTHERS = TAKE_OVERS | {Kind.FAILOVER, Kind.CITY_SWITCHOVER}
"""Plans after which the cloud serves clients with reduced redundancy until a later plan restores it."""


@dataclass(frozen=True)
class Choice:
    """The targets given on the command line; empty for an option that was omitted."""

    site: str = ""
    link: str = ""
    carrier: str = ""
    feed: str = ""
    host: str = ""
    service: str = ""

    def document(self) -> dict[str, str]:
        """Return the given targets, by kind."""
        return {kind: name for kind, name in vars(self).items() if name}


@dataclass(frozen=True)
class PlannedFault:
    """One fault to inject at one target. If `lasts_s` is None, it stays active until the heal phase."""

    fault: str
    kind: str
    name: str
    after_s: float
    lasts_s: float | None

    @property
    def id(self) -> str:
        return f"{self.fault}/{self.kind}/{self.name}"

    @property
    def hit(self) -> InForce:
        """The (fault, kind, name) tuple by which an injector identifies this fault."""
        return InForce(self.fault, self.kind, self.name)


@dataclass(frozen=True)
class Move:
    """A request to execute one kind of plan, with the lost sites and the target site."""

    kind: Kind
    case: Case


@dataclass(frozen=True)
class Script:
    """A scenario whose faults and plans refer to actual sites, links and hosts.

    `services` are the drill's databases; `rto_s` and `rpo_s` are the strictest objectives of their tiers.
    """

    scenario: Scenario
    level: Level
    choice: Choice
    services: tuple[str, ...]
    faults: tuple[PlannedFault, ...]
    courses: tuple[Move, ...]
    afterwards: tuple[Move, ...]
    rto_s: float
    rpo_s: float

    @property
    def hold_s(self) -> float:
        return float(self.scenario.hold)

    @property
    def limit_s(self) -> float:
        """The longest acceptable outage, measured from the first fault."""
        until_healed = max((fault.after_s for fault in self.faults), default=0.0) + self.hold_s
        return self.rto_s + (until_healed if self.scenario.expect.outage == "healed" else 0.0)

    @property
    def leaves_sites_out(self) -> bool:
        """Whether the plans leave a site out of the cluster, so that the run must not wait for full health."""
        return not self.afterwards and any(move.kind in LEAVE_OTHERS for move in self.courses)

    @property
    def lost(self) -> tuple[str, ...]:
        """The sites that the recovery plans treat as lost."""
        return tuple(dict.fromkeys(site for move in self.courses for site in move.case.lost))

    def document(self) -> dict[str, Any]:
        """Return the JSON representation, which `parse` reads."""
        return {
            "scenario": self.scenario.model_dump(mode="json"),
            "level": self.level,
            "choice": self.choice.document(),
            "services": list(self.services),
            "faults": [asdict(fault) for fault in self.faults],
            "courses": [asdict(move) for move in self.courses],
            "afterwards": [asdict(move) for move in self.afterwards],
            "rto_s": self.rto_s,
            "rpo_s": self.rpo_s,
        }

    @classmethod
    def parse(cls, document: Mapping[str, Any]) -> Self:
        """Parse the output of `document`. Raises KeyError, ValueError or TypeError if it is malformed."""
        return cls(
            scenario=Scenario.model_validate(document["scenario"]),
            level=document["level"],
            choice=Choice(**document["choice"]),
            services=tuple(document["services"]),
            faults=tuple(PlannedFault(**row) for row in document["faults"]),
            courses=tuple(map(_move, document["courses"])),
            afterwards=tuple(map(_move, document["afterwards"])),
            rto_s=document["rto_s"],
            rpo_s=document["rpo_s"],
        )


def _move(row: Mapping[str, Any]) -> Move:
    return Move(Kind(row["kind"]), Case(tuple(row["case"]["lost"]), row["case"]["to"]))


@dataclass(frozen=True)
class Stage:
    """The inputs for resolving a scenario's targets.

    `states` is the observed state by service, `hosts` the database host by service and site, `machines` every host.
    """

    cloud: Cloud
    worlds: Mapping[str, World]
    hosts: Mapping[tuple[str, str], str]
    choice: Choice
    machines: Collection[str] = ()


def write(scenario: Scenario, stage: Stage, level: Level) -> Script:
    """Resolve a scenario's targets and plans for one cloud.

    Raises WrongUsage for a target option that is missing, unknown or not used by the scenario. Raises GateRefused if
    the primary is unknown, or if the scenario targets the primary and that is not at the given site.
    """
    _refuse_missing(scenario, stage)
    _refuse_other_site(scenario, stage)
    services = (stage.choice.service,) if stage.choice.service else tuple(stage.worlds)
    if level == "functional":
        services = services[:1]
    faults = tuple(
        PlannedFault(row.fault, KIND_OF[row.target], name, float(row.after), _seconds(row.lasts))
        for row in scenario.faults
        for name in aim(row.target, stage)
    )
    rto_s, rpo_s = _promised(stage.cloud, services)
    return Script(
        scenario=scenario,
        level=level,
        choice=stage.choice,
        services=services,
        faults=faults,
        courses=_moves(scenario.recovery.courses, stage),
        afterwards=_moves(scenario.recovery.afterwards, stage),
        rto_s=rto_s,
        rpo_s=rpo_s,
    )


def script_of_move(scenario: Scenario, cloud: Cloud, services: tuple[str, ...], move: Move) -> Script:
    """Return a resolved scenario that executes a single plan and injects no faults."""
    return Script(scenario, "full", Choice(), services, (), (move,), (), *_promised(cloud, services))


def _promised(cloud: Cloud, services: Iterable[str]) -> tuple[float, float]:
    """Return the strictest RTO and RPO of the services' tiers, in seconds."""
    tiers = [cloud.tiers[name] for name in (cloud.services[service].tier for service in services) if name]
    return float(min((tier.rto for tier in tiers), default=0)), float(min((tier.rpo for tier in tiers), default=0))


def aim(target: Aim, stage: Stage) -> tuple[str, ...]:
    """Return the names that a symbolic target refers to, in topology order."""
    return _AIMS[target](stage)


def _seconds(value: int | None) -> float | None:
    return None if value is None else float(value)


def _moves(courses: Iterable[Course], stage: Stage) -> tuple[Move, ...]:
    return tuple(
        Move(
            course.plan,
            Case(tuple(name for lost in course.lost for name in aim(lost, stage)), aim(course.to, stage)[0]),
        )
        for course in courses
    )


def _refuse_missing(scenario: Scenario, stage: Stage) -> None:
    named, cloud = stage.choice.document(), stage.cloud
    taken = _taken(scenario)
    for kind in named:
        if kind not in taken:
            options = " ".join(f"--{name}" for name in taken)
            raise WrongUsage(
                Text(f"{scenario.scenario} does not use --{kind}", f"{scenario.scenario} 不使用 --{kind}"),
                code="drill-target-unused",
                where=f"--{kind} {named[kind]}",
                fix=Text(f"its options are: {options}", f"可用选项：{options}"),
            )
    for need in scenario.needs:
        if need not in named:
            raise WrongUsage(
                Text(f"{scenario.scenario} needs a target {need}", f"{scenario.scenario} 需要指定 {need}"),
                code="drill-target-missing",
                fix=Text(f"add --{need}", f"请加上 --{need}"),
            )
    there: dict[str, Iterable[str]] = {
        "site": cloud.sites,
        "link": link_names(cloud),
        "carrier": dict.fromkeys(link.carrier for link in cloud.links),
        "feed": dict.fromkeys(feed for site in cloud.sites.values() for feed in site.power),
        "host": stage.machines,
        "service": stage.worlds,
    }
    for kind, name in named.items():
        if name not in there[kind]:
            names = ", ".join(there[kind])
            raise WrongUsage(
                Text(f"unknown {kind}: {name}", f"没有名为 {name} 的 {kind}"),
                code="drill-target-unknown",
                where=cloud.name,
                fix=Text(f"choose one of: {names}", f"可选：{names}"),
            )


def refuse_unknown_site(cloud: Cloud, site: str, where: str) -> None:
    """Raise WrongUsage for a site that the cloud does not have."""
    if site not in cloud.sites:
        names = ", ".join(cloud.sites)
        raise WrongUsage(
            Text(f"unknown site: {site}", f"没有名为 {site} 的数据中心"),
            code="site-unknown",
            where=where,
            fix=Text(f"choose one of: {names}", f"可选：{names}"),
        )


def _refuse_other_site(scenario: Scenario, stage: Stage) -> None:
    """Reject --site if the plans need an active site and it is not one, or if the targeted primary is elsewhere."""
    site, struck = stage.choice.site, {row.target for row in scenario.faults}
    if not site:
        return
    active = _active(stage)
    if site not in active and _BY_SITE & _planned_for(scenario):
        raise WrongUsage(
            Text(f"{site} is not an active site", f"{site} 不是生产中心"),
            code="site-not-active",
            where=f"--site {site}",
            fix=Text(f"{scenario.scenario} takes one of: {', '.join(active)}", f"可用：{'、'.join(active)}"),
        )
    if struck & _BY_PRIMARY and not struck & _BY_SITE and site != (primary := _primary_site(stage)):
        raise GateRefused(
            Text(
                f"{scenario.scenario} targets the primary, which is currently at {primary}",
                f"{scenario.scenario} 针对主库，而主库目前在 {primary}",
            ),
            code="primary-site-mismatch",
            where=f"--site {site}",
            fix=Text(f"omit --site, or use --site {primary}", f"请去掉 --site，或指定 {primary}"),
        )


def _planned_for(scenario: Scenario) -> frozenset[Aim]:
    """Return the symbolic sites that a scenario's plans treat as lost or move the primary to."""
    courses = (*scenario.recovery.courses, *scenario.recovery.afterwards)
    return frozenset(aim for course in courses for aim in (*course.lost, course.to))


def _taken(scenario: Scenario) -> tuple[str, ...]:
    """Return the target options that a scenario uses."""
    aims = {*(row.target for row in scenario.faults), *_planned_for(scenario)}
    kinds = [kind for aim, kind in _TOLD_BY.items() if aim in aims]
    return tuple(dict.fromkeys((*scenario.needs, *kinds, "service")))


def _active(stage: Stage) -> tuple[str, ...]:
    return tuple(name for name, site in stage.cloud.sites.items() if site.role is SiteRole.ACTIVE)


def _dr(stage: Stage) -> tuple[str, ...]:
    return tuple(name for name, site in stage.cloud.sites.items() if site.role is SiteRole.DR)


def _service(stage: Stage) -> str:
    return stage.choice.service or next(iter(stage.worlds), "")


def _primary_site(stage: Stage) -> str:
    world = stage.worlds.get(_service(stage))
    if world is None or world.holder in {NOBODY, WHO_KNOWS}:
        raise GateRefused(
            Text("cannot determine which site has the primary", "无法确定主库所在的中心"),
            code="primary-missing",
            where=_service(stage),
            fix=Text("check the cloud first: govcloud status", "请先查看：govcloud status"),
        )
    return world.holder


def _site(stage: Stage) -> tuple[str, ...]:
    return (stage.choice.site or _primary_site(stage),)


def _other(stage: Stage) -> tuple[str, ...]:
    mine = _site(stage)
    others = tuple(name for name in _active(stage) if name not in mine)
    if len(others) != 1:
        raise WrongUsage(
            Text(
                "this drill needs exactly two active sites and must target one of them",
                "该演练要求恰有两个生产中心，并以其中之一为目标",
            ),
            code="active-pair-required",
            where=mine[0],
            fix=Text(f"add --site, one of: {', '.join(_active(stage))}", f"请加上 --site：{', '.join(_active(stage))}"),
        )
    return others


def _lines(stage: Stage, *, direct: bool) -> tuple[str, ...]:
    active = set(_active(stage))
    return tuple(name for name, link in link_names(stage.cloud).items() if ({*link.between} <= active) is direct)


def _link(stage: Stage) -> tuple[str, ...]:
    return (stage.choice.link,) if stage.choice.link else _lines(stage, direct=True)[:1]


def _host_at(site: str, stage: Stage) -> tuple[str, ...]:
    return (stage.hosts[_service(stage), site],)


def _sync_host(stage: Stage) -> tuple[str, ...]:
    copies = stage.worlds[_service(stage)].copies or frozenset()
    return _host_at(next((site for site in _active(stage) if site in copies), _other(stage)[0]), stage)


_TOLD_BY: dict[Aim, str] = {
    Aim.SITE: "site",
    Aim.OTHER_SITE: "site",
    Aim.LINK: "link",
    Aim.CARRIER: "carrier",
    Aim.FEED: "feed",
    Aim.HOST: "host",
}
_BY_SITE = frozenset({Aim.SITE, Aim.OTHER_SITE})
_BY_PRIMARY = frozenset({Aim.PRIMARY_HOST, Aim.SYNC_HOST})
_AIMS: dict[Aim, Callable[[Stage], tuple[str, ...]]] = {
    Aim.SITE: _site,
    Aim.OTHER_SITE: _other,
    Aim.ACTIVE_SITES: _active,
    Aim.DR_SITE: _dr,
    Aim.LINK: _link,
    Aim.DIRECT_LINKS: lambda stage: _lines(stage, direct=True),
    Aim.DR_LINKS: lambda stage: _lines(stage, direct=False),
    Aim.CARRIER: lambda stage: (stage.choice.carrier,),
    Aim.FEED: lambda stage: (stage.choice.feed,),
    Aim.HOST: lambda stage: (stage.choice.host,),
    Aim.PRIMARY_HOST: lambda stage: _host_at(_primary_site(stage), stage),
    Aim.SYNC_HOST: _sync_host,
}
