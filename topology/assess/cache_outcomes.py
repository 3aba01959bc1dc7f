"""Predicts where a cache serves after failures, and how soon. It holds no protected data, so no loss is graded."""

from collections.abc import Collection, Iterable, Iterator, Mapping

from topology.assess.database_outcomes import DatabaseOutcome, FailureOutcome, Survival
from topology.assess.outage_phases import CACHE_ELECTION, CACHE_TAKEOVER
from topology.failure_model.failure_state import FailureState
from topology.failure_model.services import CacheModel


def predict_cache_outcomes(
    model: CacheModel,
    databases: Mapping[str, Iterable[DatabaseOutcome]],
    failures: FailureState,
    clients: Collection[str],
    fenced: frozenset[str] = frozenset(),
) -> Iterator[FailureOutcome]:
    """Yield a cache's outcomes for clients at the given sites, wherever its primary and those of the databases were.

    The order of the failures does not matter, because an election always needs a majority of all servers.
    """
    near, up = failures.connectivity.near, set(failures.list_sites_up(model.role, model.servers)) - fenced
    reached = {site: len(up & near[site]) for site in up}
    electable = [site for site, _ in model.active if 2 * reached.get(site, 0) > len(model.servers)]
    usable = {site for site in up if not near[site].isdisjoint(clients)}
    for before, _ in model.active:
        # A primary that keeps a majority stays, even if the clients cannot reach it.
        primary = before if before in electable else next(iter(electable), "")
        if primary in usable:
            survival = Survival.UNTOUCHED if reached[primary] == len(model.servers) else Survival.ITSELF
            yield FailureOutcome(survival, (primary,), primary, phases=() if primary == before else (CACHE_ELECTION,))
        else:
            yield from _predict_takeovers(model, databases, {site for site in usable if reached[site] == 1})


def _predict_takeovers(
    model: CacheModel, databases: Mapping[str, Iterable[DatabaseOutcome]], alone: Collection[str]
) -> set[FailureOutcome]:
    """Return the outcomes in which a lone server follows the first database that serves at its site, if one does."""
    best = {FailureOutcome(Survival.NOT)}
    for database in model.databases:
        options = {_follow_database(outcome, alone) for outcome in databases[database.name]}
        best = {min(one, other, key=_rank_outcome) for one in best for other in options} or best
    return best


def _follow_database(database: DatabaseOutcome, alone: Collection[str]) -> FailureOutcome:
    if database.survival >= Survival.UNKNOWN or database.leader not in alone:
        return FailureOutcome(Survival.NOT)
    # An upper bound: the server's wait can overlap the database's outage, but it can also begin only with the fence.
    phases = (*database.phases, CACHE_TAKEOVER)
    return FailureOutcome(max(database.survival, Survival.ITSELF), (database.leader,), database.leader, phases=phases)


def _rank_outcome(outcome: FailureOutcome) -> tuple[Survival, float]:
    return outcome.survival, sum(phase.seconds for phase in outcome.phases)
