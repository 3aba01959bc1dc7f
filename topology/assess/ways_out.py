"""Finds manual recovery plans for a database without a primary by running the planner on the simulated state."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from topology.assess.damage import Damage
from topology.assess.databases import Database, State, stands
from topology.planning.plan import plan
from topology.planning.steps import Case, Kind, Plan
from topology.planning.world import NOBODY, NodeView, Role, SiteView, World, seen


class WayOut(NamedTuple):
    """A plan that promotes a site. `whole` is true if that site has every acknowledged write."""

    plan: Plan
    whole: bool

    @property
    def to(self) -> str:
        return self.plan.case.to


def ways_out(database: Database, state: State, damage: Damage) -> Iterator[WayOut]:
    """Yield every recovery plan that the planner accepts."""
    members = damage.standing("store", database.store.members)
    for site in damage.standing("database", database.city):
        if site in members:  # A takeover restarts etcd from the surviving site's own member.
            world = _world(database, state, damage)
            yield from _made(Kind.TAKEOVER, world, Case(tuple(s for s in world.sites if s != site), site), whole=True)
    for site in database.follows_at(damage):
        world = _world(database, state, damage, site)
        yield from _made(Kind.CITY_FAILOVER, world, Case(world.city, site), whole=(site, 0) in state.complete)


def _made(kind: Kind, world: World, case: Case, *, whole: bool) -> Iterator[WayOut]:
    made = plan(kind, world, case)
    if isinstance(made, Plan):
        yield WayOut(made, whole)


def _world(database: Database, state: State, damage: Damage, dr: str = NOBODY) -> World:
    """Return the cluster state as seen by an observer who reaches every site that is up."""
    up = damage.ground.near
    complete = frozenset(site for site, number in state.complete if stands((site, number), damage))
    placed = (*database.city, *((dr, 1),) * bool(dr), *database.store.members)
    sites = tuple(dict.fromkeys(site for site, count in placed if count))
    leader = state.leader[0]
    return World(
        sites={site: SiteView(reached=seen(site in up)) for site in sites},
        nodes={site: NodeView(Role.STANDBY if site in up else Role.UNKNOWN) for site in sites},
        city=tuple(site for site, count in database.city if count),
        dr=dr,
        holder=leader if leader in complete or leader not in up else NOBODY,
        copies=complete,
        quorum=seen(bool(state.voice)),
    )
