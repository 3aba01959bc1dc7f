"""Three-valued conditions on the cluster state, used as preconditions and completion checks of plan steps."""

from __future__ import annotations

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
    """A conjunction of conditions. It keeps its parts so that a refusal can name the unmet ones."""

    conditions: tuple[Condition, ...]

    def __call__(self, world: ClusterState, case: PlanContext, target: str) -> Tristate:
        return tristate_all(condition(world, case, target) for condition in self.conditions)


def all_of(*looks: Condition) -> Condition:
    """Return a condition that holds if all the given conditions hold."""
    return AllOf(looks)


def any_of(*looks: Condition) -> Condition:
    """Return a condition that holds if any of the given conditions holds."""
    return lambda world, case, target: tristate_not(
        tristate_all(tristate_not(condition(world, case, target)) for condition in looks)
    )


def negate(condition: Condition) -> Condition:
    """Return the negation of a condition."""
    return lambda world, case, target: tristate_not(condition(world, case, target))


def always(_world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return Tristate.YES


def is_reachable(world: ClusterState, _case: PlanContext, target: str) -> Tristate:
    return world.sites[target].reached


def new_primary_is_reachable(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    return world.sites[case.to].reached


def is_not_fenced(world: ClusterState, _case: PlanContext, target: str) -> Tristate:
    return tristate_not(world.sites[target].fenced)


def is_fenced(world: ClusterState, _case: PlanContext, target: str) -> Tristate:
    return world.sites[target].fenced


def is_off(world: ClusterState, _case: PlanContext, target: str) -> Tristate:
    return world.sites[target].off


def lost_are_fenced(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    return tristate_all(world.sites[site].fenced for site in case.lost)


def lost_are_off(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    return tristate_all(world.sites[site].off for site in case.lost)


def etcd_has_quorum(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return world.quorum


def was_sync_standby(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    """Return whether the new primary has all acknowledged writes: it holds the lease or was a synchronous standby."""
    if world.holder == case.to:
        return Tristate.YES
    return to_tristate(None if world.copies is None else case.to in world.copies)


def is_sync_standby(world: ClusterState, _case: PlanContext, target: str) -> Tristate:
    """Return whether a site is a synchronous standby; unknown without etcd quorum, since the record may be stale."""
    return to_tristate(None if world.copies is None or world.quorum is not Tristate.YES else target in world.copies)


def lease_is_known(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return to_tristate(None if world.holder == UNKNOWN_SITE else True)


def lease_is_held_by_lost(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    """Return whether a lost site holds the lease, or it is free (a surviving site is then already acquiring it)."""
    if world.holder == UNKNOWN_SITE:
        return Tristate.UNKNOWN
    return to_tristate(world.holder in (*case.lost, NO_SITE))


def new_primary_is_promoted(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    """Return whether the new primary holds the lease and has been promoted."""
    role = world.nodes[case.to].role
    if world.holder == UNKNOWN_SITE or role is NodeRole.UNKNOWN:
        return Tristate.UNKNOWN
    return to_tristate(world.holder == case.to and role is NodeRole.PRIMARY)


def holds_lease(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    """Return whether the new primary's site holds the lease, even if it is not promoted yet."""
    return to_tristate(None if world.holder == UNKNOWN_SITE else world.holder == case.to)


def city_has_primary(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    """Return whether the city cluster has a primary that holds the lease."""
    if world.holder == UNKNOWN_SITE:
        return Tristate.UNKNOWN
    return to_tristate(world.holder != NO_SITE and world.nodes[world.holder].role is NodeRole.PRIMARY)


def dr_has_primary(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    """Return whether the DR node is a primary and its cluster no longer replicates from the city."""
    role = world.nodes[world.dr].role
    written = to_tristate(None if role is NodeRole.UNKNOWN else role is NodeRole.PRIMARY)
    return tristate_all((written, tristate_not(world.following(ClusterSide.DR))))


def dr_follows(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return world.following(ClusterSide.DR)


def city_follows(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return world.following(ClusterSide.CITY)


def city_streams(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    """Return whether every node of the city cluster is streaming from the DR primary."""
    return tristate_all((world.following(ClusterSide.CITY), *(world.nodes[site].streaming for site in world.city)))


def dr_streams(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return tristate_all((world.following(ClusterSide.DR), world.nodes[world.dr].streaming))


def dr_has_all_writes(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return world.nodes[world.dr].complete


def city_has_all_writes(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return tristate_all(world.nodes[site].complete for site in world.city)


def is_stopped(world: ClusterState, _case: PlanContext, target: str) -> Tristate:
    """Return whether the site's database is stopped or confirmed off."""
    if world.sites[target].off is Tristate.YES:
        return Tristate.YES
    role = world.nodes[target].role
    return to_tristate(None if role is NodeRole.UNKNOWN else role is NodeRole.STOPPED)


def city_is_stopped(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    return tristate_all(is_stopped(world, case, site) for site in world.city)


def histories_agree(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return tristate_not(world.forked)


def divergence_is_known(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return to_tristate(None if world.forked is Tristate.UNKNOWN else True)


def diverged_writes_are_saved(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return world.saved


def switchover_is_prepared(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    return to_tristate(world.prepared == case.to)


def is_etcd_member(world: ClusterState, _case: PlanContext, target: str) -> Tristate:
    member = world.member(target)
    return to_tristate(None if member is EtcdMemberState.UNKNOWN else member is EtcdMemberState.IN)


def has_no_old_etcd_data(world: ClusterState, _case: PlanContext, target: str) -> Tristate:
    """Return whether a site is free of old etcd data, which could restore the quorum of the replaced cluster."""
    member = world.member(target)
    return to_tristate(None if member is EtcdMemberState.UNKNOWN else member is not EtcdMemberState.OLD)


def lost_have_no_old_etcd_data(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    return tristate_all(has_no_old_etcd_data(world, case, site) for site in case.lost)


def etcd_was_forced(world: ClusterState, case: PlanContext, _target: str) -> Tristate:
    return tristate_all((world.quorum, to_tristate(world.forced == case.to)))


def no_site_took_over(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    """Return whether the DR site is still a standby and no etcd member was restarted as a single-member cluster."""
    return tristate_all((world.one_store, to_tristate(world.forced == NO_SITE), world.following(ClusterSide.DR)))


def city_lease_is_authoritative(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    """Return whether the city cluster's own leader lease determines the primary."""
    return tristate_all((world.quorum, tristate_not(world.following(ClusterSide.CITY))))


def writes_succeed(world: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    return world.writes


def routed_to(side: ClusterSide) -> Condition:
    """Return the condition that DNS and the database proxies route to the given cluster."""
    return lambda world, _case, _target: to_tristate(None if world.route is None else world.route is side)
