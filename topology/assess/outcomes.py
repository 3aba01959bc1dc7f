"""Predicts the outcome of failures for each kind of service, from its clients' point of view.

- PostgreSQL: the etcd quorum, the lease and the synchronous standby determine the primary. If none is left, the
  recovery planner determines what an operator could do. With `rpo: 0s` or `strict`, commits wait for the DR site while
  the other active site is away, and for an approval if there is no second site.
- MySQL: the group elects its primary.
- A service of kind `app`: an instance must reach the primary through a proxy.
- DNS and package repositories: one server must be up.
- An object store: a server must reach a write quorum. Otherwise an operator can let a complete replica write alone.
"""

from collections.abc import Iterable, Iterator, Mapping

from topology.assess import outage_phases
from topology.assess.application_outcomes import predict_application_outcomes
from topology.assess.cache_outcomes import predict_cache_outcomes
from topology.assess.database_outcomes import (
    DatabaseOutcome,
    DataLoss,
    FailureOutcome,
    Survival,
    predict_database_outcomes,
)
from topology.assess.outage_phases import OutagePhase
from topology.failure_model.databases import (
    DatabaseModel,
    DatabaseModelState,
    list_healthy_states,
    predict_states_after_failures,
)
from topology.failure_model.failure_state import Connectivity, EtcdModel, FailureState, Placement, ServerSlot
from topology.failure_model.services import (
    ApplicationModel,
    AppModel,
    CacheModel,
    FailureModel,
    NeededDatabase,
    ObjectStoreModel,
    ServerPoolModel,
)

FailureSequence = tuple[FailureState, ...]
"""The cumulative failure state after each successive failure; a single entry if all occur at once."""


class OutcomePredictor:
    """Predicts how failures affect one cloud's services and applications, and caches the predictions."""

    def __init__(self, whole: Connectivity) -> None:
        self._whole = FailureState(whole)
        self._states: dict[tuple[DatabaseModel, FailureSequence], frozenset[DatabaseModelState]] = {}
        self._courses: dict[tuple[DatabaseModel, FailureSequence], frozenset[DatabaseOutcome]] = {}
        self._known: dict[tuple[type, FailureModel, FailureSequence], frozenset[FailureOutcome]] = {}

    def predict(self, model: FailureModel, path: FailureSequence) -> frozenset[FailureOutcome]:
        """Return a service's possible outcomes after a sequence of failures, over all initial primary locations."""
        # Models of different types can be equal as tuples, so the type is part of the cache key.
        cache_key = type(model), model, path
        if cache_key not in self._known:
            # A database that cannot elect a primary even without failures has no outcomes, and counts as down.
            self._known[cache_key] = frozenset(self._compute_outcomes(model, path)) or frozenset(
                {FailureOutcome(Survival.NOT)}
            )
        return self._known[cache_key]

    def _compute_outcomes(self, model: FailureModel, path: FailureSequence) -> Iterator[FailureOutcome]:
        if isinstance(model, ServerPoolModel):
            yield _predict_for_servers(model, path[-1])
        elif isinstance(model, ObjectStoreModel):
            yield _predict_for_object_store(model, path[-1])
        elif isinstance(model, EtcdModel):
            yield _predict_for_etcd(model, path[-1])
        elif isinstance(model, DatabaseModel):
            for database_outcome in self._predict_database_outcomes(model, path):
                serves = (database_outcome.leader,) if database_outcome.survival < Survival.UNKNOWN else ()
                yield FailureOutcome(
                    database_outcome.survival,
                    serves,
                    database_outcome.leader,
                    database_outcome.loss,
                    database_outcome.phases,
                    database_outcome.quorum,
                )
        elif isinstance(model, CacheModel):
            databases = self._predict_needed_databases(model.databases, path)
            yield from predict_cache_outcomes(model, databases, path[-1], path[-1].connectivity.near)
        elif isinstance(model, ApplicationModel):
            yield from self._predict_for_application(model, path)
        else:
            for database_outcome in self._predict_database_outcomes(model.database, _filter_database_failures(path)):
                yield _predict_for_app(model, database_outcome, path[-1])

    def _predict_for_application(self, model: ApplicationModel, path: FailureSequence) -> Iterator[FailureOutcome]:
        watched = (database for one in model.servers for cache in one.caches for database in cache.databases)
        databases = self._predict_needed_databases((*model.databases, *watched), path)
        stores = {
            one.name: _predict_for_object_store(one.model, _translate_roles(path[-1], {one.role: "server"}))
            for one in model.stores
        }
        return predict_application_outcomes(model, databases, stores, path[-1])

    def _predict_needed_databases(
        self, databases: Iterable[NeededDatabase], path: FailureSequence
    ) -> dict[str, frozenset[DatabaseOutcome]]:
        return {
            one.name: self._predict_database_outcomes(
                one.model, tuple(_translate_roles(failures, dict(one.roles)) for failures in path)
            )
            for one in databases
        }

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
            self._states[database, path] = predict_states_after_failures(database, before, path[-1])
        return self._states[database, path]


def _filter_database_failures(path: FailureSequence) -> FailureSequence:
    """Return the failure sequence without the host failures that cannot affect a database."""
    return tuple(
        FailureState(d.connectivity, tuple(h for h in d.failed_hosts if h.role in {"database", "store"})) for d in path
    )


def _translate_roles(failures: FailureState, roles: Mapping[str, str]) -> FailureState:
    """Return the failure state for one dependency of an application: only its hosts, renamed to its model's roles."""
    hosts = (host._replace(role=roles[host.role]) for host in failures.failed_hosts if host.role in roles)
    return FailureState(failures.connectivity, tuple(sorted(hosts)))


def _predict_for_servers(model: ServerPoolModel, failures: FailureState) -> FailureOutcome:
    active = failures.list_sites_up("server", model.active)
    if not active:
        return FailureOutcome(Survival.NOT)
    return FailureOutcome(Survival.ITSELF if _has_failed_server(model.active, failures) else Survival.UNTOUCHED, active)


def _has_failed_server(placed: Placement, failures: FailureState) -> bool:
    return any(failures.count_up(ServerSlot("server", site), count) < count for site, count in placed)


def _predict_for_object_store(model: ObjectStoreModel, failures: FailureState) -> FailureOutcome:
    """Predict an object store's outcome for the worst case: an object whose replicas are on the failed servers."""
    down = {site: count - failures.count_up(ServerSlot("server", site), count) for site, count in model.servers}
    each = model.copies // len(down)
    copies = {site: max(0, each - gone) for site, gone in down.items()}
    serves = tuple(
        site
        for site in failures.list_sites_up("server", model.servers)
        if sum(copies.get(other, 0) for other in failures.connectivity.near[site]) >= model.quorum
    )
    if serves:
        untouched = len(serves) == len(down) and not any(down.values())
        return FailureOutcome(Survival.UNTOUCHED if untouched else Survival.ITSELF, serves)
    whole = tuple(site for site, gone in down.items() if not gone)
    if not whole:
        return FailureOutcome(Survival.NOT)
    # A site with a complete replica still serves reads, and an operator can allow it to accept writes alone.
    unsent = model.copies - len(whole) >= model.quorum
    return FailureOutcome(Survival.PERSON, whole, whole[0], DataLoss.UNSENT if unsent else DataLoss.NONE)


def _predict_for_etcd(model: EtcdModel, failures: FailureState) -> FailureOutcome:
    leaders = model.list_leader_sites(failures)
    if not leaders:
        return FailureOutcome(Survival.NOT, quorum=False)
    serves = sorted({site for leader in leaders for site in model.list_connected_sites(failures, leader)})
    gone = any(failures.count_up(ServerSlot("store", site), count) < count for site, count in model.members)
    return FailureOutcome(Survival.ITSELF if gone else Survival.UNTOUCHED, tuple(serves), quorum=True)


def _predict_for_app(model: AppModel, database_outcome: DatabaseOutcome, failures: FailureState) -> FailureOutcome:
    if database_outcome.survival >= Survival.UNKNOWN:
        return FailureOutcome(database_outcome.survival, loss=database_outcome.loss)
    ready = tuple(_iter_ready_sites(model, database_outcome, failures))
    active = tuple(site for site, _ in model.active if site in ready)
    if not ready:
        return FailureOutcome(Survival.NOT)
    less = len(active) < len(model.active) or _has_failed_server(model.active, failures)
    names = (OutagePhase(outage_phases.DNS_UPDATE, model.dns_delay_s),) if less else ()
    longer = max(database_outcome.phases, names, key=lambda chain: sum(phase.seconds for phase in chain))
    survival = max(database_outcome.survival, Survival.ITSELF if less else Survival.UNTOUCHED)
    return FailureOutcome(survival, active or ready, database_outcome.leader, database_outcome.loss, longer)


def _iter_ready_sites(model: AppModel, database_outcome: DatabaseOutcome, failures: FailureState) -> Iterator[str]:
    """Yield the sites where the application can connect to a database proxy that can discover and reach the primary."""
    joined = failures.connectivity.are_connected
    proxies = [
        site
        for site in failures.list_sites_up("entrance", model.entrance)
        if site in database_outcome.discoverable_from
    ]
    proxies = [site for site in proxies if joined(site, database_outcome.leader)]
    for site in failures.list_sites_up("server", (*model.active, *model.dr)):
        if site not in database_outcome.fenced and any(joined(site, proxy) for proxy in proxies):
            yield site
