"""Diagnoses a service from its observed state and selects a recovery plan. Pure: no I/O."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from govcloud.text import Text
from topology.planning import looks
from topology.planning.plan import plan
from topology.planning.steps import Case, Kind, Look, Plan, Refusal
from topology.planning.world import NOBODY, Role, Seen, Side, World

Cases = Callable[[World], Iterator[Case]]
_ANY = Case((), "")


@dataclass(frozen=True)
class Notice:
    """The impact on clients: whether they are served, and a description."""

    served: Seen
    text: Text


@dataclass(frozen=True)
class Situation:
    """A diagnosis rule: when it applies (`holds`), the problem, the impact on clients and the candidate plans.

    The first candidate whose preconditions hold is chosen. Without one, the operator must wait, repair the failed
    component, or follow `fix`.
    """

    id: str
    holds: Callable[[World], bool]
    matter: Text
    notice: Notice
    ways: tuple[tuple[Kind, Cases], ...] = ()
    fix: Text | None = None


@dataclass(frozen=True)
class Advice:
    """The diagnosis of one service and its recovery `plan`. Without a plan, `refused` lists the blocked steps.

    `leader` is the site of the primary, or NO_SITE if no primary is known.
    """

    situation: str
    matter: Text
    notice: Notice
    leader: str
    plan: Plan | None = None
    refused: tuple[Refusal, ...] = ()
    fix: Text | None = None

    @property
    def is_well(self) -> bool:
        return self.situation == WELL


def advise(world: World, to: str = "") -> Advice:
    """Diagnose a service and choose its recovery plan. `to` is the preferred site of the primary, given a choice."""
    found = next(row for row in SITUATIONS if row.holds(world))
    refused: list[Refusal] = []
    for kind, cases in found.ways:
        for case in sorted(cases(world), key=lambda case: case.to != to):
            made = plan(kind, world, case)
            if isinstance(made, Refusal):
                refused.append(made)
            elif made.steps:
                return Advice(found.id, _told(found.matter, world), found.notice, leader(world), made)
    fix = found.fix and _told(found.fix, world)
    return Advice(found.id, _told(found.matter, world), found.notice, leader(world), None, tuple(refused), fix)


def move_in_order(world: World, to: str) -> tuple[Kind, Case] | None:
    """Return the kind and context of the planned move of the primary to site `to`, or None if there is no primary."""
    if _dr_leads(world):
        return Kind.FAILBACK, Case(world.city, to)
    if not _city_leads(world):
        return None
    return (Kind.CITY_SWITCHOVER if to == world.dr else Kind.SWITCHOVER), Case((), to)


def leader(world: World) -> str:
    """Return the site of the primary, or NO_SITE if no primary is known."""
    return world.dr if _dr_leads(world) else world.holder if _city_leads(world) else NOBODY


def _told(matter: Text, world: World) -> Text:
    dark = [name for name, site in world.sites.items() if site.reached is not Seen.YES]
    names = {"leader": world.holder, "forced": world.forced, "dr": world.dr or "-"}
    return Text(
        matter.en.format(dark=" and ".join(dark) or "-", **names),
        matter.zh.format(dark="、".join(dark) or "-", **names),
    )


def _is(look: Look, world: World, target: str = "") -> bool:
    return look(world, _ANY, target) is Seen.YES


def _reached(world: World, *sites: str) -> bool:
    return all(world.sites[site].reached is Seen.YES for site in sites)


def _city_leads(world: World) -> bool:
    return _is(looks.city_leads, world)


def _dr_leads(world: World) -> bool:
    return bool(world.dr) and _is(looks.dr_leads, world)


def _is_held_back(world: World) -> bool:
    """Return whether replication is blocked because a city database is stopped or the primary's site is fenced."""
    stopped = any(_is(looks.is_stopped, world, site) for site in world.city)
    return stopped or world.sites[world.holder].fenced is not Seen.NO


def _lacks_copy(world: World) -> bool:
    """Return whether a city site other than the primary's is fenced or is not a synchronous standby."""
    return any(
        world.sites[site].fenced is Seen.YES or not _is(looks.is_copy, world, site)
        for site in _others(world, world.holder)
    )


def _waits_for_dr(world: World) -> bool:
    """Return whether the city's databases restarted and are waiting to learn whether the DR site took over."""
    silent = all(world.nodes[site].role is Role.UNKNOWN for site in world.city)
    return bool(world.dr) and silent and _reached(world, *world.city) and not _reached(world, world.dr)


def _dr_follows(world: World) -> bool:
    return not world.dr or (world.nodes[world.dr].role is Role.STANDBY_LEADER and _is(looks.dr_follows, world))


def _others(world: World, to: str) -> tuple[str, ...]:
    return tuple(site for site in world.city if site != to)


def _city_site_without_another(world: World) -> Iterator[Case]:
    yield from (Case(_others(world, to), to) for to in world.city if _reached(world, to))


def _city_site_alone(world: World) -> Iterator[Case]:
    if world.dr:
        yield from (Case((*_others(world, to), world.dr), to) for to in world.city)


def _dr_without_city(world: World) -> Iterator[Case]:
    if world.dr:
        yield Case(world.city, world.dr)


def _dr_in_order(world: World) -> Iterator[Case]:
    if world.dr:
        yield Case((), world.dr)


def _back_to_city(world: World) -> Iterator[Case]:
    yield from (Case(world.city, to) for to in world.city)


def _all_in(world: World) -> Iterator[Case]:
    yield from (Case((*world.city, *filter(None, [world.dr])), to) for to in world.city)


_SERVED = Notice(Seen.YES, Text("the service is available", "业务正常"))
_BY_DR = Notice(Seen.YES, Text("the service is available from the DR site", "业务正常，由灾备中心提供"))
_NO_COPY = Notice(
    Seen.YES, Text("the service is available; another failure may interrupt it", "业务正常；再次故障可能造成中断")
)
_INTERRUPTED = Notice(Seen.NO, Text("the service is down", "业务中断"))
_NOT_KNOWN = Notice(Seen.UNKNOWN, Text("availability is unknown", "情况未知"))
WELL = "well"
SITUATIONS: tuple[Situation, ...] = (
    Situation(
        "nobody-answers",
        lambda world: not any(_reached(world, site) for site in world.sites),
        Text("no site is reachable from this machine", "从本机无法连接任何数据中心"),
        _NOT_KNOWN,
    ),
    Situation(
        "dr-leads",
        lambda world: _dr_leads(world) and _reached(world, *world.city),
        Text("the primary is at {dr}, and the city sites are reachable again", "主库位于 {dr}，同城中心已恢复"),
        _BY_DR,
        ((Kind.FAILBACK, _back_to_city),),
    ),
    Situation(
        "dr-without-entrance",
        lambda world: _dr_leads(world) and world.route is not Side.DR,
        Text(
            "the primary is at {dr}, but clients are not routed there yet", "主库位于 {dr}，但业务流量尚未路由到该中心"
        ),
        _INTERRUPTED,
        ((Kind.CITY_FAILOVER, _dr_without_city),),
    ),
    Situation(
        "dr-leads-alone",
        _dr_leads,
        Text("the primary is at {dr}; {dark} cannot be reached", "主库位于 {dr}；无法连接 {dark}"),
        _BY_DR,
    ),
    Situation(
        "survivor-stopped-half-way",
        lambda world: world.forced != NOBODY and not _city_leads(world),
        Text(
            "the takeover by {forced} is incomplete: its database is not promoted yet",
            "{forced} 正在独自接管，尚未成为主库",
        ),
        _INTERRUPTED,
        ((Kind.TAKEOVER, _city_site_alone),),
    ),
    Situation(
        "survivor-leads",
        lambda world: world.forced != NOBODY and _reached(world, *world.sites),
        Text(
            "{forced} took over alone, and the other sites are reachable again", "{forced} 已独自接管，其他中心已恢复"
        ),
        _NO_COPY,
        ((Kind.TAKE_BACK, _city_site_alone),),
    ),
    Situation(
        "survivor-alone",
        lambda world: world.forced != NOBODY,
        Text("{forced} took over alone; {dark} cannot be reached", "{forced} 已独自接管；无法连接 {dark}"),
        _NO_COPY,
    ),
    Situation(
        "take-over-left",
        lambda world: _city_leads(world) and _reached(world, *world.city) and _is_held_back(world),
        Text(
            "the primary is at {leader}; databases are still stopped or fenced for a takeover that did not happen",
            "主库位于 {leader}；为接管而停止或隔离的数据库尚未恢复，而接管并未发生",
        ),
        _NO_COPY,
        ((Kind.RESTART, _all_in),),
    ),
    Situation(
        "without-copy",
        lambda world: _city_leads(world) and _reached(world, *world.city) and _lacks_copy(world),
        Text(
            "the primary is at {leader}; the other city site is fenced or is not yet a synchronous standby",
            "主库位于 {leader}；同城另一中心已隔离或尚未成为同步备库",
        ),
        _NO_COPY,
        ((Kind.REPROTECT, _city_site_without_another), (Kind.RESTART, _all_in)),
    ),
    Situation(
        "site-lost",
        lambda world: _city_leads(world) and not _reached(world, *world.city),
        Text("the primary is at {leader}; {dark} cannot be reached", "主库位于 {leader}；无法连接 {dark}"),
        _NO_COPY,
    ),
    Situation(
        "dr-lost",
        lambda world: _city_leads(world) and not _dr_follows(world),
        Text(
            "the city cluster is healthy; replication to {dr} cannot be confirmed",
            "同城集群健康；无法确认 {dr} 正在复制",
        ),
        _SERVED,
        ((Kind.RESTART, _all_in),),
    ),
    Situation(
        WELL,
        _city_leads,
        Text("the primary is at {leader}, and all standbys are replicating", "主库位于 {leader}，各备库均在复制"),
        _SERVED,
    ),
    Situation(
        "nobody-leads",
        lambda world: _reached(world, *world.sites),
        Text("all sites are reachable, but there is no primary", "各中心均可连接，但没有主库"),
        _INTERRUPTED,
        ((Kind.FAILBACK, _back_to_city), (Kind.CITY_SWITCHOVER, _dr_in_order), (Kind.RESTART, _all_in)),
    ),
    Situation(
        "city-lost",
        lambda world: not any(_reached(world, site) for site in world.city),
        Text("all city sites are unreachable: {dark}", "无法连接同城所有中心：{dark}"),
        _INTERRUPTED,
        ((Kind.CITY_FAILOVER, _dr_without_city),),
    ),
    Situation(
        "city-waits",
        lambda world: world.quorum is Seen.YES and _waits_for_dr(world),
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
    Situation(
        "primary-lost",
        lambda world: world.quorum is Seen.YES,
        Text("there is no primary; {dark} cannot be reached", "没有主库；无法连接 {dark}"),
        _INTERRUPTED,
        ((Kind.FAILOVER, _city_site_without_another), (Kind.RESTART, _all_in)),
    ),
    Situation(
        "majority-lost",
        lambda _: True,
        Text(
            "there is no primary, and etcd has lost its quorum; {dark} cannot be reached",
            "没有主库，且失去仲裁多数派；无法连接 {dark}",
        ),
        _INTERRUPTED,
        ((Kind.TAKEOVER, _city_site_alone), (Kind.CITY_FAILOVER, _dr_without_city)),
    ),
)
"""The diagnosis rules in order of precedence: the first that applies is the diagnosis."""
