"""Predicts the outcome of failures for a department's application, which is down while any dependency is down.

- A server must reach all its dependencies, whose outages and data loss count as its own. No RPO applies to a cache.
  An application with a `port` also needs DNS, and one with existing `servers` needs every one of them.
- Its DR servers serve automatically if it is managed or has a `port`. Otherwise an operator redirects the users.
- With `run: one`, another host starts it when the lease of its instance has expired. Start-up time is unpredictable,
  so only the longest outage includes `start_timeout`.
- With `protect`, its copies start if no server is left, or if a site with data on its disks is lost. That needs a
  second person's approval, and loses up to the tier's RPO.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from topology.assess import outage_phases
from topology.assess.cache_outcomes import predict_cache_outcomes
from topology.assess.database_outcomes import DatabaseOutcome, DataLoss, FailureOutcome, Survival
from topology.assess.outage_phases import OutagePhase
from topology.failure_model.failure_state import FailureState, Placement, ServerSlot
from topology.failure_model.services import ApplicationModel, ApplicationServers, CacheModel

Phases = tuple[OutagePhase, ...]


class _DataOutcome(NamedTuple):
    """The combined effect of a failure on all databases and object stores that an application depends on.

    `usable` holds, for each entry of the model's `servers`, the sites from which all its data can be reached.
    `leader` is the site of the worst-affected data service. `moved` names the databases that have a new primary.

    Caches count in `usable` and `phases`, but not in `survival`, which tells whether the data is safe.
    `databases` has the outcomes that were combined, if there is a cache that must follow them.
    """

    usable: tuple[frozenset[str], ...]
    survival: Survival = Survival.UNTOUCHED
    loss: DataLoss = DataLoss.NONE
    phases: Phases = ()
    leader: str = ""
    quorum: bool | None = None
    moved: frozenset[str] = frozenset()
    databases: tuple[tuple[str, DatabaseOutcome], ...] = ()
    cache_survival: Survival = Survival.UNTOUCHED

    def combine(self, other: DatabaseOutcome | FailureOutcome, usable: Iterable[frozenset[str]]) -> _DataOutcome:
        is_worse = (other.survival, other.loss.rank) > (self.survival, self.loss.rank)
        return self._replace(
            usable=tuple(usable),
            survival=max(self.survival, other.survival),
            loss=max(self.loss, other.loss, key=_rank_loss),
            phases=_choose_longest(self.phases, other.phases),
            leader=other.leader if is_worse or not self.leader else self.leader,
            quorum=self.quorum if other.quorum is None else other.quorum and self.quorum is not False,
        )


def predict_application_outcomes(
    model: ApplicationModel,
    databases: Mapping[str, Iterable[DatabaseOutcome]],
    stores: Mapping[str, FailureOutcome],
    failures: FailureState,
) -> Iterator[FailureOutcome]:
    """Yield an application's outcome for each combination of the possible outcomes of its data services."""
    start = _DataOutcome(tuple(frozenset(failures.connectivity.near) for _ in model.servers))
    for name, store in stores.items():
        near = _list_sites_near(store.serves, failures)
        usable = zip(model.servers, start.usable, strict=True)
        start = start.combine(store, (sites & near if name in one.stores else sites for one, sites in usable))
    combined = {start}
    for name in (database.name for database in model.databases):
        combined = {
            _add_database(model, data, name, outcome, failures) for data in combined for outcome in databases[name]
        }
    for index, servers in enumerate(model.servers):
        for cache in servers.caches:
            combined = {after for data in combined for after in _add_cache(data, index, cache, databases, failures)}
    return (_predict_outcome(model, data, failures) for data in combined)


def _add_database(
    model: ApplicationModel, data: _DataOutcome, name: str, database: DatabaseOutcome, failures: FailureState
) -> _DataOutcome:
    usable = (
        sites & _list_sites_near_proxy(one, database, failures) if name in one.databases else sites
        for one, sites in zip(model.servers, data.usable, strict=True)
    )
    has_moved = database.survival is Survival.PERSON or any(p.id == outage_phases.LEASE for p in database.phases)
    is_relevant = has_moved and any(one.single_start_s and name in one.databases for one in model.servers)
    combined = data.combine(database, (sites - database.fenced for sites in usable))
    if any(one.caches for one in model.servers):
        combined = combined._replace(databases=(*data.databases, (name, database)))
    return combined._replace(moved=data.moved | {name}) if is_relevant else combined


def _add_cache(
    data: _DataOutcome,
    index: int,
    cache: CacheModel,
    databases: Mapping[str, Iterable[DatabaseOutcome]],
    failures: FailureState,
) -> Iterator[_DataOutcome]:
    """Yield `data` combined with each outcome of a cache that the entry `index` of the model's `servers` needs."""
    possible = {**databases, **{name: (outcome,) for name, outcome in data.databases}}
    fenced = frozenset[str]().union(*(outcome.fenced for _, outcome in data.databases))
    fencing = _choose_longest((), *(outcome.phases for _, outcome in data.databases if outcome.fenced))
    is_hit_by_fence = not fenced.isdisjoint(failures.list_sites_up(cache.role, cache.servers))
    for outcome in predict_cache_outcomes(cache, possible, failures, data.usable[index], fenced):
        sites = data.usable[index] & _list_sites_near(outcome.serves, failures)
        # If it is the fence that takes a server away, the cache's own phase begins only then.
        after_fence = (*fencing, *outcome.phases[-1:]) if is_hit_by_fence else ()
        usable = (*data.usable[:index], sites, *data.usable[index + 1 :])
        after = data._replace(usable=usable, cache_survival=max(data.cache_survival, outcome.survival))
        yield after
        # Grading takes the longer wait. It cannot be chosen here, because drills can shorten that of a database.
        if outcome.phases:
            yield after._replace(phases=_choose_longest(outcome.phases, after_fence))


def _list_sites_near_proxy(
    servers: ApplicationServers, database: DatabaseOutcome, failures: FailureState
) -> frozenset[str]:
    """Return the sites that can connect to a database proxy that can discover and reach the primary."""
    proxies = failures.list_sites_up(servers.dns.role, servers.dns.servers) if servers.dns else ()
    working = database.discoverable_from & _list_sites_near((database.leader,), failures)
    return _list_sites_near(working.intersection(proxies), failures)


def _list_sites_near(sites: Iterable[str], failures: FailureState) -> frozenset[str]:
    return frozenset[str]().union(*(failures.connectivity.near.get(site, ()) for site in sites))


def _predict_outcome(model: ApplicationModel, data: _DataOutcome, failures: FailureState) -> FailureOutcome:
    up = failures.connectivity.near
    lost_volume = any(
        _has_lost_disks(one, failures) and not (one.copy and one.copy.site in up) for one in model.servers
    )
    loss = DataLoss.UNREPLICATED if lost_volume else data.loss
    if data.survival >= Survival.UNKNOWN:
        return FailureOutcome(data.survival, loss=loss, data_survival=data.survival)
    outcomes: dict[str, FailureOutcome] = {}
    ready: dict[str, frozenset[str]] = {}
    point_age_s = 0
    for one, near_data in zip(model.servers, data.usable, strict=True):
        usable = _list_usable_sites(one, near_data, [ready[role] for role in one.needed_roles], failures)
        ready[one.role] = usable.intersection(failures.list_sites_up(one.role, (*one.active, *one.dr)))
        needed = [outcomes[role] for role in one.needed_roles]
        if one.copy and one.copy.site in usable and (not ready[one.role] or _has_lost_disks(one, failures)):
            # The copies start only after an approval, and after all that they need.
            phases = (*_choose_longest(data.phases, *(other.phases for other in needed)), outage_phases.COPY_BOOT)
            outcomes[one.role] = FailureOutcome(Survival.PERSON, (one.copy.site,), phases=phases)
            ready[one.role] |= {one.copy.site}
            if one.has_unreplicated_volume or one.is_existing:
                point_age_s, loss = max(point_age_s, one.copy.rpo_s), max(loss, DataLoss.UNSENT, key=_rank_loss)
        else:
            outcomes[one.role] = _predict_for_servers(one, ready[one.role], needed, data, failures)
    own = outcomes[model.servers[-1].role]._replace(point_age_s=point_age_s)
    if own.survival is Survival.NOT:
        return own._replace(loss=loss, data_survival=data.survival)
    return own._replace(leader=data.leader, loss=loss, quorum=data.quorum, data_survival=data.survival)


def _rank_loss(loss: DataLoss) -> int:
    return loss.rank


def _has_lost_disks(servers: ApplicationServers, failures: FailureState) -> bool:
    """Return whether a site is lost at which an application's own disks hold data."""
    return servers.has_unreplicated_volume and any(site not in failures.connectivity.near for site, _ in servers.active)


def _list_usable_sites(
    servers: ApplicationServers, usable: frozenset[str], needed: list[frozenset[str]], failures: FailureState
) -> frozenset[str]:
    """Return the `usable` sites from which an application's servers would reach DNS and its dependencies."""
    for sites in needed:
        usable &= _list_sites_near(sites, failures)
    if servers.dns:
        dns_sites = failures.list_sites_up(servers.dns.role, servers.dns.servers)
        if not servers.is_managed and (servers.stores or needed):
            usable &= _list_sites_near(dns_sites, failures)
        elif not dns_sites:
            return frozenset()
    return usable


def _predict_for_servers(
    servers: ApplicationServers,
    ready: frozenset[str],
    needed: list[FailureOutcome],
    data: _DataOutcome,
    failures: FailureState,
) -> FailureOutcome:
    """Predict an application's serving sites and outage duration from the outcomes of its dependencies."""
    active, dr = (tuple(site for site, _ in placed if site in ready) for placed in (servers.active, servers.dr))
    if not active and not dr:
        return FailureOutcome(Survival.NOT)
    has_lost_server = len(active) < len(servers.active) or _has_failed(servers.role, servers.active, failures)
    # Only the local proxy of a managed application switches to another database proxy without waiting for DNS.
    has_lost_proxy = bool(
        servers.databases
        and servers.dns
        and not servers.is_managed
        and _has_failed(servers.dns.role, servers.dns.active, failures)
    )
    own = Survival.ITSELF if has_lost_server or has_lost_proxy else Survival.UNTOUCHED
    survival = max(own, data.survival, data.cache_survival, *(other.survival for other in needed))
    if not active and not (servers.is_routed or servers.is_managed):
        survival = Survival.PERSON
    waited = _choose_longest(data.phases, *(other.phases for other in needed))
    dns_update = (OutagePhase(outage_phases.DNS_UPDATE, servers.dns.delay_s),) if servers.dns else ()
    if servers.single_start_s and (has_lost_server or data.moved.intersection(servers.databases)):
        # The lease is kept in the database, so another instance can take it only once the database is back.
        takeover = outage_phases.list_instance_takeover_phases(servers.single_start_s)
        return FailureOutcome(survival, active or dr, phases=(*waited, *takeover, *dns_update * servers.is_routed))
    waits_for_dns = has_lost_proxy or (has_lost_server and servers.is_routed)
    return FailureOutcome(survival, active or dr, phases=_choose_longest(waited, dns_update * waits_for_dns))


def _has_failed(role: str, placed: Placement, failures: FailureState) -> bool:
    return any(failures.count_up(ServerSlot(role, site), count) < count for site, count in placed)


def _choose_longest(*chains: Phases) -> Phases:
    return max(chains, key=lambda chain: sum(phase.seconds for phase in chain))
