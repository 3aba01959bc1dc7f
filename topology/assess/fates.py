"""Predicts the outcome of failures for each kind of service, from its clients' point of view."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from topology.assess import terms
from topology.assess.courses import Course, Loss, Survival, courses
from topology.assess.damage import Damage, Placement, Post, Store
from topology.assess.databases import Database, State, healthy, settled
from topology.assess.ground import Ground
from topology.assess.shapes import Portal, Replicas, Servers, Shape
from topology.assess.terms import Term

Path = tuple[Damage, ...]
"""The cumulative failure state after each successive failure; a single entry if all occur at once."""


class Fate(NamedTuple):
    """One possible outcome of failures for a service or an application.

    `serves` lists the sites that serve clients afterwards, and `leader` is the site of its database's primary.
    `quorum` is whether its etcd cluster has a quorum, or None if it does not depend on etcd.
    """

    survival: Survival
    serves: tuple[str, ...] = ()
    leader: str = ""
    loss: Loss = Loss.NONE
    terms: tuple[Term, ...] = ()
    quorum: bool | None = None


class Fates:
    """Predicts failure outcomes for one cloud and caches them."""

    def __init__(self, whole: Ground) -> None:
        self._whole = Damage(whole)
        self._states: dict[tuple[Database, Path], frozenset[State]] = {}
        self._courses: dict[tuple[Database, Path], frozenset[Course]] = {}
        self._known: dict[tuple[type, Shape, Path], frozenset[Fate]] = {}

    def of(self, shape: Shape, path: Path) -> frozenset[Fate]:
        """Return the possible outcomes; there are several if they depend on where the primary was."""
        # Models of different types can be equal as tuples, so the type is part of the cache key.
        question = type(shape), shape, path
        if question not in self._known:
            # A database that cannot elect a primary even without failures has no outcomes, and counts as down.
            self._known[question] = frozenset(self._answer(shape, path)) or frozenset({Fate(Survival.NOT)})
        return self._known[question]

    def _answer(self, shape: Shape, path: Path) -> Iterator[Fate]:
        if isinstance(shape, Servers):
            yield _of_servers(shape, path[-1])
        elif isinstance(shape, Replicas):
            yield _of_replicas(shape, path[-1])
        elif isinstance(shape, Store):
            yield _of_store(shape, path[-1])
        elif isinstance(shape, Database):
            for course in self._courses_of(shape, path):
                serves = (course.leader,) if course.survival < Survival.UNKNOWN else ()
                yield Fate(course.survival, serves, course.leader, course.loss, course.terms, course.quorum)
        else:
            for course in self._courses_of(shape.database, _of_database(path)):
                yield _of_portal(shape, course, path[-1])

    def _courses_of(self, database: Database, path: Path) -> frozenset[Course]:
        if (database, path) not in self._courses:
            self._courses[database, path] = courses(database, self._states_of(database, path), path[-1])
        return self._courses[database, path]

    def _states_of(self, database: Database, path: Path) -> frozenset[State]:
        if (database, path) not in self._states:
            before = self._states_of(database, path[:-1]) if path[:-1] else healthy(database, self._whole)
            self._states[database, path] = settled(database, before, path[-1])
        return self._states[database, path]


def _of_database(path: Path) -> Path:
    """Return the failure sequence without the host failures that cannot affect a database."""
    return tuple(Damage(d.ground, tuple(h for h in d.hits if h.role in {"database", "store"})) for d in path)


def _of_servers(shape: Servers, damage: Damage) -> Fate:
    active, dr = damage.standing("server", shape.active), damage.standing("server", shape.dr)
    if not active:
        return Fate(Survival.PERSON if dr else Survival.NOT, dr)
    return Fate(Survival.ITSELF if _some_gone(shape.active, damage) else Survival.UNTOUCHED, active)


def _some_gone(placed: Placement, damage: Damage) -> bool:
    return any(damage.left(Post("server", site), count) < count for site, count in placed)


def _of_replicas(shape: Replicas, damage: Damage) -> Fate:
    """Predict the outcome for the worst-placed object, whose replicas are on exactly the failed servers."""
    down = {site: count - damage.left(Post("server", site), count) for site, count in shape.servers}
    each = shape.copies // len(down)
    copies = {site: max(0, each - gone) for site, gone in down.items()}
    serves = tuple(
        site
        for site in damage.standing("server", shape.servers)
        if sum(copies.get(other, 0) for other in damage.ground.near[site]) >= shape.quorum
    )
    if serves:
        untouched = len(serves) == len(down) and not any(down.values())
        return Fate(Survival.UNTOUCHED if untouched else Survival.ITSELF, serves)
    whole = tuple(site for site, gone in down.items() if not gone)
    if not whole:
        return Fate(Survival.NOT)
    # A site with a complete replica still serves reads, and an operator can allow it to accept writes alone.
    unsent = shape.copies - len(whole) >= shape.quorum
    return Fate(Survival.PERSON, whole, whole[0], Loss.UNSENT if unsent else Loss.NONE)


def _of_store(shape: Store, damage: Damage) -> Fate:
    leaders = shape.leaders(damage)
    if not leaders:
        return Fate(Survival.NOT, quorum=False)
    serves = sorted({site for leader in leaders for site in shape.heard_from(damage, leader)})
    gone = any(damage.left(Post("store", site), count) < count for site, count in shape.members)
    return Fate(Survival.ITSELF if gone else Survival.UNTOUCHED, tuple(serves), quorum=True)


def _of_portal(shape: Portal, course: Course, damage: Damage) -> Fate:
    if course.survival >= Survival.UNKNOWN:
        return Fate(course.survival, loss=course.loss)
    ready = tuple(_ready(shape, course, damage))
    active = tuple(site for site, _ in shape.active if site in ready)
    if not ready:
        return Fate(Survival.NOT)
    less = len(active) < len(shape.active) or _some_gone(shape.active, damage)
    names = (Term(terms.NAMES, shape.names_s),) if less else ()
    longer = max(course.terms, names, key=lambda chain: sum(term.seconds for term in chain))
    survival = max(course.survival, Survival.ITSELF if less else Survival.UNTOUCHED)
    return Fate(survival, active or ready, course.leader, course.loss, longer)


def _ready(shape: Portal, course: Course, damage: Damage) -> Iterator[str]:
    """Yield the sites where the application reaches a proxy that can discover and reach the primary."""
    joined = damage.ground.joined
    doors = [site for site in damage.standing("entrance", shape.entrance) if site in course.knows]
    doors = [site for site in doors if joined(site, course.leader)]
    for site in damage.standing("server", (*shape.active, *shape.dr)):
        if site not in course.given_up and any(joined(site, door) for door in doors):
            yield site
