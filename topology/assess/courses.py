"""The outcome of failures for a database: the new primary, whether an operator must act, outage and data loss."""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum, StrEnum
from typing import NamedTuple

from topology.assess import terms
from topology.assess.damage import Damage
from topology.assess.databases import Database, State
from topology.assess.terms import Term
from topology.assess.ways_out import WayOut, ways_out


class Survival(IntEnum):
    """How a service survives, best first: unaffected, automatically, by an operator's decision, unknown, not at all."""

    UNTOUCHED = 0
    ITSELF = 1
    PERSON = 2
    UNKNOWN = 3
    NOT = 4


class Loss(StrEnum):
    """The loss of acknowledged writes: none, those not yet replicated, or unknown."""

    NONE = "none"
    UNSENT = "unsent"
    UNKNOWN = "unknown"


class Course(NamedTuple):
    """One possible outcome of a failure for a database.

    `leader` is the site of the primary afterwards, and `knows` lists the sites whose proxies can discover it.
    `given_up` lists the sites that an operator fences. `quorum` is whether etcd keeps its quorum without intervention.
    `terms` are the phases of the outage, excluding the time an operator takes to decide.
    """

    survival: Survival
    leader: str = ""
    knows: frozenset[str] = frozenset()
    given_up: frozenset[str] = frozenset()
    loss: Loss = Loss.NONE
    terms: tuple[Term, ...] = ()
    quorum: bool = True


def courses(database: Database, states: Iterable[State], damage: Damage) -> frozenset[Course]:
    """Return the outcome of each state, assuming the best recovery plan wherever an operator must act."""
    return frozenset(_course(database, state, damage)._replace(quorum=bool(state.voice)) for state in states)


def _course(database: Database, state: State, damage: Damage) -> Course:
    if state.doubtful:
        return Course(Survival.UNKNOWN, loss=Loss.UNKNOWN)
    if not state.leads:
        found = min(ways_out(database, state, damage), key=_worth, default=None)
        return Course(Survival.NOT) if found is None else _by_person(found, damage, lost=_has_lost(database, state))
    if state.stuck:
        return Course(Survival.NOT, state.leader[0])
    everywhere = frozenset(damage.ground.near)
    if state.took_over:
        loss = Loss.UNSENT if _has_lost(database, state) else Loss.NONE
        heard = database.store.heard_from(damage, state.voice)
        return Course(Survival.ITSELF, state.leader[0], heard, loss=loss, terms=terms.by_lease(database.lease_s))
    if state.waited:
        waited = (Term(terms.COPY_GONE, terms.COPY_GONE_S),)
        return Course(Survival.ITSELF, state.leader[0], everywhere, terms=waited)
    return Course(Survival.UNTOUCHED, state.leader[0], everywhere)


def _has_lost(database: Database, state: State) -> bool:
    """Return whether an asynchronous standby was promoted, which loses unreplicated writes."""
    return state.took_over and not database.sync


def _worth(way: WayOut) -> tuple[bool, float]:
    return not way.whole, way.plan.predicted_s


def _by_person(way: WayOut, damage: Damage, *, lost: bool) -> Course:
    given_up = frozenset(way.plan.case.lost)
    loss = Loss.UNSENT if lost or not way.whole else Loss.NONE
    knows = frozenset(damage.ground.near) - given_up
    return Course(Survival.PERSON, way.to, knows, given_up, loss, terms.by_plan(way.plan))
