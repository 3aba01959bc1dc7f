"""The plans that could recover a database, and the order in which they are tried: the newest copy comes first."""

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from topology.planning import predicates
from topology.planning.cluster_state import ClusterSide, ClusterState, Tristate
from topology.planning.shared_rules import GROUP_KINDS
from topology.planning.steps import PlanContext, PlanKind

LOSSY_PLANS = frozenset({PlanKind.FORCED_FAILOVER, PlanKind.TAKEOVER, PlanKind.CITY_FAILOVER, PlanKind.FORCED_FAILBACK})
"""The plans that promote a copy which may lack acknowledged writes."""


class CandidatePlan(NamedTuple):
    """A kind of plan, and the choices of lost sites and new primary with which it could run."""

    kind: PlanKind
    list_contexts: Callable[[ClusterState], Iterator[PlanContext]]


def order_candidates(
    plans: Sequence[CandidatePlan], state: ClusterState, to: str
) -> Iterator[tuple[PlanKind, PlanContext]]:
    """Yield the plans in order of preference, each with the site `to` first.

    Adjacent plans that may lose data are ordered together by the data that they would promote, whatever the role or
    site of its server. Among equal copies the given order decides, which prefers the active sites.
    """
    for key, adjacent in groupby(plans, lambda plan: None if plan.kind in LOSSY_PLANS else plan.kind):
        found = [(kind, context) for kind, list_contexts in adjacent for context in list_contexts(state)]
        if key is None:
            found = [one for one in found if not state.is_empty(one[1].to)]
            found.sort(key=lambda one: state.rank_copy(one[1].to), reverse=True)
        yield from sorted(found, key=lambda one: one[1].to != to)


def list_forced_contexts(state: ClusterState) -> Iterator[PlanContext]:
    """Yield a forced failover to each site that has a copy, if no primary can be elected."""
    reachable = [site for site in state.database_sites if state.sites[site].reached is Tristate.YES]
    is_group = state.kind in GROUP_KINDS
    if is_group and len(reachable) < 2:
        return  # All databases have lost the same two sites, so they recover with one plan, which fences those.
    for to in (site for site in reachable if state.sites[site].fenced is not Tristate.YES):
        # PostgreSQL's replica at the DR site cannot become a primary by itself, so it can keep running.
        context = PlanContext(_list_others(state.database_sites if is_group else state.city, to), to)
        if predicates.needs_forced_promotion(state, context, to) is Tristate.YES:
            yield context


def _list_others(sites: Sequence[str], to: str) -> tuple[str, ...]:
    return tuple(site for site in sites if site != to)


def _list_unreachable(state: ClusterState) -> tuple[str, ...]:
    return tuple(site for site in state.database_sites if state.sites[site].reached is not Tristate.YES)


def _list_city_contexts(state: ClusterState) -> Iterator[PlanContext]:
    reachable = (site for site in state.city if state.sites[site].reached is Tristate.YES)
    yield from (PlanContext(_list_others(state.city, to), to) for to in reachable)


def _list_reprotect_contexts(state: ClusterState) -> Iterator[PlanContext]:
    yield PlanContext(_list_others(state.city, state.holder), state.holder)


def _list_failover_contexts(state: ClusterState) -> Iterator[PlanContext]:
    """Yield a failover to each active site that can be elected, the one with the newest data first.

    A site whose database is down counts only if no other copy is left. A site that answers is not lost: the observers
    would refuse to fence it, and the hosts elect a primary by themselves.
    """
    contexts = (one for one in _list_city_contexts(state) if not {*one.lost} - {*_list_unreachable(state)})
    eligible = [one for one in contexts if one.to not in state.outdated]
    running = [one for one in eligible if state.has_promotable_copy(one.to)]
    if running or not any(list_forced_contexts(state)):
        yield from sorted(running or eligible, key=lambda one: state.rank_copy(one.to), reverse=True)


def _list_takeover_contexts(state: ClusterState) -> Iterator[PlanContext]:
    if state.dr:
        yield from (PlanContext(_list_others(state.database_sites, to), to) for to in state.city)


def _list_forced_takeover_contexts(state: ClusterState) -> Iterator[PlanContext]:
    """Yield a takeover by each running standby that etcd's last record does not list as synchronous."""
    if state.kind not in GROUP_KINDS and state.copies is not None:
        contexts = (one for one in _list_takeover_contexts(state) if one.to not in state.copies)
        yield from (one for one in contexts if state.has_promotable_copy(one.to))


def _list_dr_failover_contexts(state: ClusterState) -> Iterator[PlanContext]:
    if state.dr:
        yield PlanContext(state.city, state.dr)


def _list_dr_restart_contexts(state: ClusterState) -> Iterator[PlanContext]:
    """Yield a failover to a promoted DR site that waits after a boot. The plan starts it."""
    if state.kind not in GROUP_KINDS and state.following(ClusterSide.DR) is Tristate.NO:
        yield from _list_dr_failover_contexts(state)


def _list_dr_switchover_contexts(state: ClusterState) -> Iterator[PlanContext]:
    if state.dr:
        yield PlanContext((), state.dr)


def _can_all_rejoin(state: ClusterState) -> bool:
    """Return false while a group's member does not respond, because a plan would wait for it in vain."""
    return state.kind not in GROUP_KINDS or set(state.database_sites) <= state.data_copies.keys()


def _list_failback_contexts(state: ClusterState) -> Iterator[PlanContext]:
    yield from (PlanContext(state.city, to) for to in state.city if _can_all_rejoin(state))


def _list_forced_failback_contexts(state: ClusterState) -> Iterator[PlanContext]:
    """Yield a promotion of each active site's standby, the standby leader first, unless the DR database runs."""
    if state.dr and state.following(ClusterSide.CITY) is Tristate.YES and not state.has_promotable_copy(state.dr):
        standbys = sorted(filter(state.has_promotable_copy, state.city), key=lambda site: site != state.holder)
        yield from (PlanContext((state.dr,), to) for to in standbys if state.kind not in GROUP_KINDS)


def _list_finish_contexts(state: ClusterState) -> Iterator[PlanContext]:
    if state.dr and state.kind not in GROUP_KINDS:
        yield PlanContext(_list_unreachable(state), state.holder)


def _list_take_back_contexts(state: ClusterState) -> Iterator[PlanContext]:
    yield from (one for one in _list_takeover_contexts(state) if _can_all_rejoin(state))


def _list_restart_contexts(state: ClusterState) -> Iterator[PlanContext]:
    yield from (PlanContext(state.database_sites, to) for to in state.city)


FAILOVER = CandidatePlan(PlanKind.FAILOVER, _list_failover_contexts)
REPROTECT = CandidatePlan(PlanKind.REPROTECT, _list_reprotect_contexts)
RESTART = CandidatePlan(PlanKind.RESTART, _list_restart_contexts)
FORCED_FAILOVER = CandidatePlan(PlanKind.FORCED_FAILOVER, list_forced_contexts)
FORCED_TAKEOVER = CandidatePlan(PlanKind.FORCED_FAILOVER, _list_forced_takeover_contexts)
TAKEOVER = CandidatePlan(PlanKind.TAKEOVER, _list_takeover_contexts)
TAKE_BACK = CandidatePlan(PlanKind.TAKE_BACK, _list_take_back_contexts)
CITY_FAILOVER = CandidatePlan(PlanKind.CITY_FAILOVER, _list_dr_failover_contexts)
DR_RESTART = CandidatePlan(PlanKind.CITY_FAILOVER, _list_dr_restart_contexts)
CITY_SWITCHOVER = CandidatePlan(PlanKind.CITY_SWITCHOVER, _list_dr_switchover_contexts)
FAILBACK = CandidatePlan(PlanKind.FAILBACK, _list_failback_contexts)
FORCED_FAILBACK = CandidatePlan(PlanKind.FORCED_FAILBACK, _list_forced_failback_contexts)
FINISH_FAILBACK = CandidatePlan(PlanKind.FINISH_FAILBACK, _list_finish_contexts)
