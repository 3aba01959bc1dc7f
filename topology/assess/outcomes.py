"""Predicts the outcome of failures for each kind of service, from its clients' point of view."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from topology.assess import outage_phases
from topology.assess.connectivity import Connectivity
from topology.assess.database_outcomes import DatabaseOutcome, DataLoss, Survival, predict_database_outcomes
from topology.assess.databases import DatabaseModel, DatabaseModelState, list_healthy_states, settle_states
from topology.assess.failure_models import AppModel, FailureModel, ObjectStoreModel, ServerPoolModel
from topology.assess.failure_state import EtcdModel, FailureState, Placement, ServerSlot
from topology.assess.outage_phases import OutagePhase

FailureSequence = tuple[FailureState, ...]
"""The cumulative failure state after each successive failure; a single entry if all occur at once."""


class FailureOutcome(NamedTuple):
    """One possible outcome of failures for a service or an application.

    `serves` lists the sites that serve clients afterwards, and `leader` is the site of its database's primary.
    `quorum` is whether its etcd cluster has a quorum, or None if it does not depend on etcd.
    """

    survival: Survival
    serves: tuple[str, ...] = ()
    leader: str = ""
    loss: DataLoss = DataLoss.NONE
    terms: tuple[OutagePhase, ...] = ()
    quorum: bool | None = None


class OutcomePredictor:
    """Predicts failure outcomes for one cloud and caches them."""

    def __init__(self, whole: Connectivity) -> None:
        self._whole = FailureState(whole)
        self._states: dict[tuple[DatabaseModel, FailureSequence], frozenset[DatabaseModelState]] = {}
        self._courses: dict[tuple[DatabaseModel, FailureSequence], frozenset[DatabaseOutcome]] = {}
        self._known: dict[tuple[type, FailureModel, FailureSequence], frozenset[FailureOutcome]] = {}

    def predict(self, shape: FailureModel, path: FailureSequence) -> frozenset[FailureOutcome]:
        """Return the possible outcomes; there are several if they depend on where the primary was."""
        # Models of different types can be equal as tuples, so the type is part of the cache key.
        cache_key = type(shape), shape, path
        if cache_key not in self._known:
            # A database that cannot elect a primary even without failures has no outcomes, and counts as down.
            self._known[cache_key] = frozenset(self._compute_outcomes(shape, path)) or frozenset(
                {FailureOutcome(Survival.NOT)}
            )
        return self._known[cache_key]

    def _compute_outcomes(self, shape: FailureModel, path: FailureSequence) -> Iterator[FailureOutcome]:
        if isinstance(shape, ServerPoolModel):
            yield _predict_for_servers(shape, path[-1])
        elif isinstance(shape, ObjectStoreModel):
            yield _predict_for_object_store(shape, path[-1])
        elif isinstance(shape, EtcdModel):
            yield _predict_for_etcd(shape, path[-1])
        elif isinstance(shape, DatabaseModel):
            for course in self._predict_database_outcomes(shape, path):
                serves = (course.leader,) if course.survival < Survival.UNKNOWN else ()
                yield FailureOutcome(course.survival, serves, course.leader, course.loss, course.terms, course.quorum)
        else:
            for course in self._predict_database_outcomes(shape.database, _filter_database_failures(path)):
                yield _predict_for_app(shape, course, path[-1])

    def _predict_database_outcomes(self, database: DatabaseModel, path: FailureSequence) -> frozenset[DatabaseOutcome]:
        if (database, path) not in self._courses:
            self._courses[database, path] = predict_database_outcomes(
                database, self._predict_states(database, path), path[-1]
            )
        return self._courses[database, path]

    def _predict_states(self, database: DatabaseModel, path: FailureSequence) -> frozenset[DatabaseModelState]:
        if (database, path) not in self._states:
            before = (
                self._predict_states(database, path[:-1]) if path[:-1] else list_healthy_states(database, self._whole)
            )
            self._states[database, path] = settle_states(database, before, path[-1])
        return self._states[database, path]


def _filter_database_failures(path: FailureSequence) -> FailureSequence:
    """Return the failure sequence without the host failures that cannot affect a database."""
    return tuple(FailureState(d.ground, tuple(h for h in d.hits if h.role in {"database", "store"})) for d in path)


def _predict_for_servers(shape: ServerPoolModel, damage: FailureState) -> FailureOutcome:
    active, dr = damage.list_sites_up("server", shape.active), damage.list_sites_up("server", shape.dr)
    if not active:
        return FailureOutcome(Survival.PERSON if dr else Survival.NOT, dr)
    return FailureOutcome(Survival.ITSELF if _has_failed_server(shape.active, damage) else Survival.UNTOUCHED, active)


def _has_failed_server(placed: Placement, damage: FailureState) -> bool:
    return any(damage.count_up(ServerSlot("server", site), count) < count for site, count in placed)


def _predict_for_object_store(shape: ObjectStoreModel, damage: FailureState) -> FailureOutcome:
    """Predict the outcome for the worst-placed object, whose replicas are on exactly the failed servers."""
    down = {site: count - damage.count_up(ServerSlot("server", site), count) for site, count in shape.servers}
    each = shape.copies // len(down)
    copies = {site: max(0, each - gone) for site, gone in down.items()}
    serves = tuple(
        site
        for site in damage.list_sites_up("server", shape.servers)
        if sum(copies.get(other, 0) for other in damage.ground.near[site]) >= shape.quorum
    )
    if serves:
        untouched = len(serves) == len(down) and not any(down.values())
        return FailureOutcome(Survival.UNTOUCHED if untouched else Survival.ITSELF, serves)
    whole = tuple(site for site, gone in down.items() if not gone)
    if not whole:
        return FailureOutcome(Survival.NOT)
    # A site with a complete replica still serves reads, and an operator can allow it to accept writes alone.
    unsent = shape.copies - len(whole) >= shape.quorum
    return FailureOutcome(Survival.PERSON, whole, whole[0], DataLoss.UNSENT if unsent else DataLoss.NONE)


def _predict_for_etcd(shape: EtcdModel, damage: FailureState) -> FailureOutcome:
    leaders = shape.list_leader_sites(damage)
    if not leaders:
        return FailureOutcome(Survival.NOT, quorum=False)
    serves = sorted({site for leader in leaders for site in shape.list_connected_sites(damage, leader)})
    gone = any(damage.count_up(ServerSlot("store", site), count) < count for site, count in shape.members)
    return FailureOutcome(Survival.ITSELF if gone else Survival.UNTOUCHED, tuple(serves), quorum=True)


def _predict_for_app(shape: AppModel, course: DatabaseOutcome, damage: FailureState) -> FailureOutcome:
    if course.survival >= Survival.UNKNOWN:
        return FailureOutcome(course.survival, loss=course.loss)
    ready = tuple(_iter_ready_sites(shape, course, damage))
    active = tuple(site for site, _ in shape.active if site in ready)
    if not ready:
        return FailureOutcome(Survival.NOT)
    less = len(active) < len(shape.active) or _has_failed_server(shape.active, damage)
    names = (OutagePhase(outage_phases.DNS_UPDATE, shape.names_s),) if less else ()
    longer = max(course.terms, names, key=lambda chain: sum(term.seconds for term in chain))
    survival = max(course.survival, Survival.ITSELF if less else Survival.UNTOUCHED)
    return FailureOutcome(survival, active or ready, course.leader, course.loss, longer)


def _iter_ready_sites(shape: AppModel, course: DatabaseOutcome, damage: FailureState) -> Iterator[str]:
    """Yield the sites where the application reaches a proxy that can discover and reach the primary."""
    joined = damage.ground.are_connected
    proxies = [site for site in damage.list_sites_up("entrance", shape.entrance) if site in course.knows]
    proxies = [site for site in proxies if joined(site, course.leader)]
    for site in damage.list_sites_up("server", (*shape.active, *shape.dr)):
        if site not in course.given_up and any(joined(site, proxy) for proxy in proxies):
            yield site
