"""Diagnoses a cloud's databases and plans a recovery or a switchover, without changing anything."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from dr_drills.drills.cloud import OpenCloud
from dr_drills.drills.planning import Planned, planned_on
from dr_drills.drills.runs import drills_folder, refuse_open, runs, script_of
from dr_drills.drills.scenarios.catalogue import named
from dr_drills.drills.script import Move, refuse_unknown_site, script_of_move
from dr_drills.evidence.approvals.approvers import person
from dr_drills.evidence.approvals.people import operators
from dr_drills.evidence.approvals.pinning import approvers_of
from dr_drills.failover.next_steps import RECOVER
from dr_drills.failover.observe.loss import ASK_S, Loss, possible_loss
from govcloud.errors import GateRefused, InputInvalid, WrongUsage
from govcloud.text import Text
from health.probes.web import Web
from topology.planning.recovery import Advice, advise, leader, move_in_order
from topology.planning.steps import Kind
from topology.planning.world import NOBODY, Role, Seen, World

LOOKS, PAUSE_S = 6, 0.5
"""Polling ends when two consecutive observations agree; after MAX_POLLS, the last observation is used."""


@dataclass(frozen=True)
class Outlook:
    """The diagnosis of each database service, and the next recovery plan.

    `planned` covers all services that need the same plan as the worst affected one. `loss` estimates the data lost in a
    failover to the DR site, and `approvers` lists who may approve it as the second person.
    """

    advice: Mapping[str, Advice]
    planned: Planned | None = None
    loss: Loss | None = None
    approvers: tuple[str, ...] = ()

    @property
    def is_well(self) -> bool:
        return all(one.is_well for one in self.advice.values())


def unfinished(opened: OpenCloud) -> str:
    """Return the name of an interrupted recovery run, or "". Raises GateRefused if it has faults or is corrupt."""
    folder = drills_folder(opened.home)
    left = [run for run in runs(folder) if run.is_open]
    if left and (left[-1].damage or script_of(left[-1]).faults):
        refuse_open(folder)
    return left[-1].name if left else ""


def plan_recovery(
    opened: OpenCloud, worlds: Mapping[str, World], to: str, is_needed: Callable[[str, Kind], bool]
) -> Outlook:
    """Return each database's situation and the next plan; `to` becomes primary where a plan leaves the choice.

    `is_needed` says whether a plan has work to do for a service, which the planner cannot always tell by itself.
    """
    advice = {name: advise(world, to) for name, world in worlds.items()}
    for name, one in advice.items():
        if one.plan and not is_needed(name, one.plan.kind):
            advice[name] = replace(one, plan=None)
    ways = {name: one.plan for name, one in advice.items() if one.plan}
    if not ways:
        return Outlook(advice)
    first = ways[min(ways, key=lambda name: advice[name].notice.served is Seen.YES)]
    same = tuple(name for name, one in ways.items() if (one.kind, one.case) == (first.kind, first.case))
    planned = _planned(opened, worlds, same, Move(first.kind, first.case))
    loss = _loss(opened, same) if first.kind is Kind.CITY_FAILOVER else None
    return Outlook(advice, planned, loss, _approvers(opened) if planned.needs_second_person else ())


def switchover(opened: OpenCloud, to: str = "", sleep: Callable[[float], None] = time.sleep) -> Planned:
    """Plan a switchover of the databases to site `to`, by default the other active site.

    Raises GateRefused if a database has no primary, and WrongUsage if all primaries are already there.
    """
    if to:
        refuse_unknown_site(opened.cloud, to, f"--to {to}")
    worlds = observe_worlds(opened, sleep)
    if not worlds:
        raise InputInvalid(
            Text("this cloud has no database service", "该云没有数据库服务"),
            code="database-service-missing",
            where=opened.cloud.name,
        )
    leaders = {name: leader(world) for name, world in worlds.items()}
    lost = next((name for name, site in leaders.items() if site == NOBODY), "")
    if lost:
        raise GateRefused(
            Text("the database has no primary, so a switchover is not possible", "该数据库没有主库，无法正常切换"),
            code="primary-missing",
            where=lost,
            fix=RECOVER,
        )
    first = next(iter(worlds))
    to = to or next((site for site in worlds[first].city if site != leaders[first]), "")
    moved = tuple(name for name, site in leaders.items() if site != to)
    if not to or not moved:
        raise WrongUsage(
            Text(f"the primary of every database is already at {to}", f"所有数据库的主库均已在 {to}"),
            code="already-primary",
            where=f"--to {to}",
        )
    ways = {name: move_in_order(worlds[name], to) for name in moved}
    way = ways[moved[0]]
    assert way is not None
    same = tuple(name for name in moved if ways[name] == way)
    return _planned(opened, worlds, same, Move(*way))


def observe_worlds(opened: OpenCloud, sleep: Callable[[float], None] = time.sleep) -> Mapping[str, World]:
    """Poll until two consecutive observations give the same diagnosis, because an election may be in progress."""
    before: object = None
    for _ in range(LOOKS):
        worlds = _ignore_silent_hosts(opened, opened.observer.look())
        said = {name: advise(world).situation for name, world in worlds.items()}
        if said == before and not any(map(_holder_is_slow, worlds.values())):
            break
        before = said
        sleep(PAUSE_S)
    return worlds


def list_fenced_sites(opened: OpenCloud) -> frozenset[str]:
    """Return the sites that at least one host's firewall blocks."""
    fences = opened.borders.fenced() if opened.borders else {}
    return frozenset(site for site, hosts in fences.items() if any(hosts.values()))


def _ignore_silent_hosts(opened: OpenCloud, worlds: Mapping[str, World]) -> dict[str, World]:
    """Treat a site as not fenced if every responding host says so: an unreachable host does not indicate a fence."""
    fences = opened.borders.fenced() if opened.borders else {}
    found = dict(worlds)
    for site in (site for site, hosts in fences.items() if set(hosts.values()) == {False, None}):
        found = {
            name: world.with_site(site, fenced=Seen.NO) if site in world.sites else world
            for name, world in found.items()
        }
    return found


def _holder_is_slow(world: World) -> bool:
    """Return whether the lease holder's site responds but its database does not yet, as happens on a busy host."""
    site = world.sites.get(world.holder)
    return site is not None and site.reached is Seen.YES and world.nodes[world.holder].role is Role.UNKNOWN


def _planned(opened: OpenCloud, worlds: Mapping[str, World], services: tuple[str, ...], move: Move) -> Planned:
    return planned_on(opened, worlds, script_of_move(named(str(move.kind)), opened.cloud, services, move))


def _loss(opened: OpenCloud, services: tuple[str, ...]) -> Loss | None:
    databases = (opened.observer.databases[name] for name in services)
    places = [place for one in databases if one.dr for place in one.dr.places]
    return possible_loss(places, Web(opened.keys, ASK_S), opened.hosts)


def _approvers(opened: OpenCloud) -> tuple[str, ...]:
    """Return the listed approvers other than the operator; the run itself explains a list that cannot be used."""
    try:
        listed = approvers_of(opened.path, opened.cloud, opened.home.folder, "")
    except GateRefused:
        return ()
    return tuple(dict.fromkeys(n for entry in listed.entries for n in entry.names if person(n) not in operators()))
