"""Three-valued conditions on the cluster state, used as preconditions and completion checks of plan steps."""

from dataclasses import dataclass

from topology.planning.cluster_state import (
    NO_SITE,
    UNKNOWN_SITE,
    ClusterSide,
    ClusterState,
    EtcdMemberState,
    NodeRole,
    Tristate,
    to_tristate,
    tristate_all,
    tristate_not,
)
from topology.planning.steps import Condition, PlanContext


@dataclass(frozen=True)
class AllOf:
    """A condition that holds if all its parts hold. The parts are kept so that an error can name the unmet ones."""

    conditions: tuple[Condition, ...]

    def __call__(self, state: ClusterState, context: PlanContext, target: str) -> Tristate:
        return tristate_all(condition(state, context, target) for condition in self.conditions)


def all_of(*looks: Condition) -> Condition:
    """Return a condition that holds if all the given conditions hold."""
    return AllOf(looks)


def any_of(*looks: Condition) -> Condition:
    """Return a condition that holds if any of the given conditions holds."""
    return lambda state, context, target: tristate_not(
        tristate_all(tristate_not(condition(state, context, target)) for condition in looks)
    )


def negate(condition: Condition) -> Condition:
    """Return the negation of a condition."""
    return lambda state, context, target: tristate_not(condition(state, context, target))


def always(_state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return Tristate.YES


def is_reachable(state: ClusterState, _context: PlanContext, target: str) -> Tristate:
    return state.sites[target].reached


def new_primary_is_reachable(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    return state.sites[context.to].reached


def is_not_fenced(state: ClusterState, _context: PlanContext, target: str) -> Tristate:
    return tristate_not(state.sites[target].fenced)


def is_fenced(state: ClusterState, _context: PlanContext, target: str) -> Tristate:
    return state.sites[target].fenced


def is_off(state: ClusterState, _context: PlanContext, target: str) -> Tristate:
    return state.sites[target].off


def lost_are_fenced(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    return tristate_all(state.sites[site].fenced for site in context.lost)


def lost_are_off(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    return tristate_all(state.sites[site].off for site in context.lost)


def etcd_has_quorum(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return state.quorum


def was_sync_standby(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    """Return whether the new primary has all acknowledged writes: it holds the lease or was a synchronous standby."""
    if state.holder == context.to:
        return Tristate.YES
    return to_tristate(None if state.copies is None else context.to in state.copies)


def is_sync_standby(state: ClusterState, _context: PlanContext, target: str) -> Tristate:
    """Return whether a site is a synchronous standby; unknown without etcd quorum, since the record may be stale."""
    return to_tristate(None if state.copies is None or state.quorum is not Tristate.YES else target in state.copies)


def commits_without_lost(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    """Return whether the new primary needs no second site, or has a synchronous standby at a surviving active site."""
    partners = (state.copies or frozenset()) - {context.to, *context.lost}
    return to_tristate(not state.needs_partner or (context.to in state.city and bool(partners)))


def lease_is_known(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return to_tristate(None if state.holder == UNKNOWN_SITE else True)


def lease_is_held_by_lost(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    """Return whether the Patroni leader lease is held by a failed site or is vacant.

    A vacant lease means that a surviving site is already acquiring it.
    """
    if state.holder == UNKNOWN_SITE:
        return Tristate.UNKNOWN
    return to_tristate(state.holder in (*context.lost, NO_SITE))


def needs_forced_promotion(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    """Return whether no election can succeed, while the new primary's site has a copy that could be promoted."""
    eligible = (state.nodes[site].role for site in state.city if site not in state.outdated)
    is_vacant = state.holder == NO_SITE and state.following(ClusterSide.CITY) is Tristate.NO
    return to_tristate(
        (context.to in state.outdated or (context.to == state.dr and is_vacant))
        and state.has_promotable_copy(context.to)
        and all(role in {NodeRole.UNKNOWN, NodeRole.STOPPED} for role in eligible)
    )


def chosen_copy_is_primary(state: ClusterState, context: PlanContext, target: str) -> Tristate:
    """Return whether the new primary has been promoted, be it at an active site or at the DR site."""
    return (dr_has_primary if context.to == state.dr else new_primary_is_promoted)(state, context, target)


def new_primary_is_promoted(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    """Return whether the new primary holds the lease and has been promoted."""
    role = state.nodes[context.to].role
    if state.holder == UNKNOWN_SITE or role is NodeRole.UNKNOWN:
        return Tristate.UNKNOWN
    return to_tristate(state.holder == context.to and role is NodeRole.PRIMARY)


def holds_lease(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    """Return whether the new primary's site holds the lease, even if it is not promoted yet."""
    return to_tristate(None if state.holder == UNKNOWN_SITE else state.holder == context.to)


def city_has_primary(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    """Return whether one of the two same-city active sites has a primary that holds the leader lease."""
    if state.holder == UNKNOWN_SITE:
        return Tristate.UNKNOWN
    return to_tristate(state.holder != NO_SITE and state.nodes[state.holder].role is NodeRole.PRIMARY)


def dr_has_primary(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    """Return whether the DR node is a primary and its cluster no longer replicates from the active sites."""
    role = state.nodes[state.dr].role
    written = to_tristate(None if role is NodeRole.UNKNOWN else role is NodeRole.PRIMARY)
    return tristate_all((written, tristate_not(state.following(ClusterSide.DR))))


def has_primary(state: ClusterState, context: PlanContext, target: str) -> Tristate:
    return any_of(city_has_primary, dr_has_primary)(state, context, target)


def is_streaming(state: ClusterState, _context: PlanContext, target: str) -> Tristate:
    return state.nodes[target].streaming


def dr_follows(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return state.following(ClusterSide.DR)


def city_follows(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return state.following(ClusterSide.CITY)


def city_streams(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    """Return whether every database node at the same-city active sites is streaming from the DR primary."""
    return tristate_all((state.following(ClusterSide.CITY), *(state.nodes[site].streaming for site in state.city)))


def dr_streams(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return tristate_all((state.following(ClusterSide.DR), state.nodes[state.dr].streaming))


def dr_has_all_writes(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return state.nodes[state.dr].complete


def city_has_all_writes(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return tristate_all(state.nodes[site].complete for site in state.city)


def is_stopped(state: ClusterState, _context: PlanContext, target: str) -> Tristate:
    """Return whether the site's database is stopped or confirmed off."""
    if state.sites[target].off is Tristate.YES:
        return Tristate.YES
    role = state.nodes[target].role
    return to_tristate(None if role is NodeRole.UNKNOWN else role is NodeRole.STOPPED)


def is_running(state: ClusterState, _context: PlanContext, target: str) -> Tristate:
    role = state.nodes[target].role
    return to_tristate(None if role is NodeRole.UNKNOWN else role is not NodeRole.STOPPED)


def city_is_stopped(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    return tristate_all(is_stopped(state, context, site) for site in state.city)


def histories_agree(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return tristate_not(state.forked)


def divergence_is_known(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return to_tristate(None if state.forked is Tristate.UNKNOWN else True)


def diverged_writes_are_saved(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return state.saved


def lost_writes_are_saved(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    """Return whether the writes that the survivor of a takeover lacks are saved.

    The lost active site rejoins etcd only after the save, so its membership tells a resumed run that this is done.
    """
    has_rejoined = all(state.member(site) is EtcdMemberState.IN for site in context.lost if site in state.city)
    return Tristate.YES if has_rejoined else state.lost_saved


def switchover_is_prepared(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    return to_tristate(state.prepared == context.to)


def is_etcd_member(state: ClusterState, _context: PlanContext, target: str) -> Tristate:
    member = state.member(target)
    return to_tristate(None if member is EtcdMemberState.UNKNOWN else member is EtcdMemberState.IN)


def has_no_old_etcd_data(state: ClusterState, _context: PlanContext, target: str) -> Tristate:
    """Return whether a site is free of old etcd data, which could restore the quorum of the replaced cluster."""
    member = state.member(target)
    return to_tristate(None if member is EtcdMemberState.UNKNOWN else member is not EtcdMemberState.OLD)


def lost_have_no_old_etcd_data(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    return tristate_all(has_no_old_etcd_data(state, context, site) for site in context.lost)


def etcd_was_forced(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    return tristate_all((state.quorum, to_tristate(state.forced == context.to)))


def no_site_took_over(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    """Return whether the DR site is still a standby and no etcd member was restarted as a single-member cluster."""
    dr_is_standby = state.following(ClusterSide.DR) if state.dr else Tristate.YES
    return tristate_all((state.one_store, to_tristate(state.forced == NO_SITE), dr_is_standby))


def city_lease_is_authoritative(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    """Return whether the active sites can elect a primary: etcd has a quorum, and they are not a standby cluster."""
    return tristate_all((state.quorum, tristate_not(state.following(ClusterSide.CITY))))


def writes_succeed(state: ClusterState, _context: PlanContext, _target: str) -> Tristate:
    return state.writes


def routed_to(side: ClusterSide) -> Condition:
    """Return the condition that DNS and the database proxies route to the given cluster."""
    return lambda state, _context, _target: to_tristate(None if state.route is None else state.route is side)
