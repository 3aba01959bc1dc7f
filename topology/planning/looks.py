"""Three-valued conditions on the cluster state, used as preconditions and completion checks of plan steps."""

from __future__ import annotations

from dataclasses import dataclass

from topology.planning.steps import Case, Look
from topology.planning.world import NOBODY, WHO_KNOWS, Member, Role, Seen, Side, World, all_seen, negated, seen


@dataclass(frozen=True)
class AllOf:
    """A conjunction of conditions. It keeps its parts so that a refusal can name the unmet ones."""

    looks: tuple[Look, ...]

    def __call__(self, world: World, case: Case, target: str) -> Seen:
        return all_seen(look(world, case, target) for look in self.looks)


def both(*looks: Look) -> Look:
    """Return a condition that holds if all the given conditions hold."""
    return AllOf(looks)


def either(*looks: Look) -> Look:
    """Return a condition that holds if any of the given conditions holds."""
    return lambda world, case, target: negated(all_seen(negated(look(world, case, target)) for look in looks))


def opposite(look: Look) -> Look:
    """Return the negation of a condition."""
    return lambda world, case, target: negated(look(world, case, target))


def always(_world: World, _case: Case, _target: str) -> Seen:
    return Seen.YES


def is_reached(world: World, _case: Case, target: str) -> Seen:
    return world.sites[target].reached


def new_is_reached(world: World, case: Case, _target: str) -> Seen:
    return world.sites[case.to].reached


def is_not_fenced(world: World, _case: Case, target: str) -> Seen:
    return negated(world.sites[target].fenced)


def is_fenced(world: World, _case: Case, target: str) -> Seen:
    return world.sites[target].fenced


def is_off(world: World, _case: Case, target: str) -> Seen:
    return world.sites[target].off


def lost_are_fenced(world: World, case: Case, _target: str) -> Seen:
    return all_seen(world.sites[site].fenced for site in case.lost)


def lost_are_off(world: World, case: Case, _target: str) -> Seen:
    return all_seen(world.sites[site].off for site in case.lost)


def store_answers(world: World, _case: Case, _target: str) -> Seen:
    return world.quorum


def was_copy(world: World, case: Case, _target: str) -> Seen:
    """Return whether the new primary has all acknowledged writes: it holds the lease or was a synchronous standby."""
    if world.holder == case.to:
        return Seen.YES
    return seen(None if world.copies is None else case.to in world.copies)


def is_copy(world: World, _case: Case, target: str) -> Seen:
    """Return whether a site is a synchronous standby; unknown without etcd quorum, since the record may be stale."""
    return seen(None if world.copies is None or world.quorum is not Seen.YES else target in world.copies)


def lease_is_known(world: World, _case: Case, _target: str) -> Seen:
    return seen(None if world.holder == WHO_KNOWS else True)


def lease_is_held_by_lost(world: World, case: Case, _target: str) -> Seen:
    """Return whether a lost site holds the lease, or it is free (a surviving site is then already acquiring it)."""
    if world.holder == WHO_KNOWS:
        return Seen.UNKNOWN
    return seen(world.holder in (*case.lost, NOBODY))


def leads(world: World, case: Case, _target: str) -> Seen:
    """Return whether the new primary holds the lease and has been promoted."""
    role = world.nodes[case.to].role
    if world.holder == WHO_KNOWS or role is Role.UNKNOWN:
        return Seen.UNKNOWN
    return seen(world.holder == case.to and role is Role.PRIMARY)


def holds_lease(world: World, case: Case, _target: str) -> Seen:
    """Return whether the new primary's site holds the lease, even if it is not promoted yet."""
    return seen(None if world.holder == WHO_KNOWS else world.holder == case.to)


def city_leads(world: World, _case: Case, _target: str) -> Seen:
    """Return whether the city cluster has a primary that holds the lease."""
    if world.holder == WHO_KNOWS:
        return Seen.UNKNOWN
    return seen(world.holder != NOBODY and world.nodes[world.holder].role is Role.PRIMARY)


def dr_leads(world: World, _case: Case, _target: str) -> Seen:
    """Return whether the DR node is a primary and its cluster no longer replicates from the city."""
    role = world.nodes[world.dr].role
    written = seen(None if role is Role.UNKNOWN else role is Role.PRIMARY)
    return all_seen((written, negated(world.following(Side.DR))))


def dr_follows(world: World, _case: Case, _target: str) -> Seen:
    return world.following(Side.DR)


def city_follows(world: World, _case: Case, _target: str) -> Seen:
    return world.following(Side.CITY)


def city_streams(world: World, _case: Case, _target: str) -> Seen:
    """Return whether every node of the city cluster is streaming from the DR primary."""
    return all_seen((world.following(Side.CITY), *(world.nodes[site].streaming for site in world.city)))


def dr_streams(world: World, _case: Case, _target: str) -> Seen:
    return all_seen((world.following(Side.DR), world.nodes[world.dr].streaming))


def dr_is_complete(world: World, _case: Case, _target: str) -> Seen:
    return world.nodes[world.dr].complete


def city_is_complete(world: World, _case: Case, _target: str) -> Seen:
    return all_seen(world.nodes[site].complete for site in world.city)


def is_stopped(world: World, _case: Case, target: str) -> Seen:
    """Return whether the site's database is stopped or confirmed off."""
    if world.sites[target].off is Seen.YES:
        return Seen.YES
    role = world.nodes[target].role
    return seen(None if role is Role.UNKNOWN else role is Role.STOPPED)


def city_is_stopped(world: World, case: Case, _target: str) -> Seen:
    return all_seen(is_stopped(world, case, site) for site in world.city)


def histories_agree(world: World, _case: Case, _target: str) -> Seen:
    return negated(world.forked)


def forks_are_known(world: World, _case: Case, _target: str) -> Seen:
    return seen(None if world.forked is Seen.UNKNOWN else True)


def diverged_writes_are_saved(world: World, _case: Case, _target: str) -> Seen:
    return world.saved


def move_is_prepared(world: World, case: Case, _target: str) -> Seen:
    return seen(world.prepared == case.to)


def is_member(world: World, _case: Case, target: str) -> Seen:
    member = world.member(target)
    return seen(None if member is Member.UNKNOWN else member is Member.IN)


def is_rid_of_old(world: World, _case: Case, target: str) -> Seen:
    """Return whether a site is free of old etcd data, which could restore the quorum of the replaced cluster."""
    member = world.member(target)
    return seen(None if member is Member.UNKNOWN else member is not Member.OLD)


def lost_are_rid_of_old(world: World, case: Case, _target: str) -> Seen:
    return all_seen(is_rid_of_old(world, case, site) for site in case.lost)


def store_was_forced(world: World, case: Case, _target: str) -> Seen:
    return all_seen((world.quorum, seen(world.forced == case.to)))


def nobody_took_over(world: World, _case: Case, _target: str) -> Seen:
    """Return whether the DR site is still a standby and no etcd member was restarted as a single-member cluster."""
    return all_seen((world.one_store, seen(world.forced == NOBODY), world.following(Side.DR)))


def city_decides(world: World, _case: Case, _target: str) -> Seen:
    """Return whether the city cluster's own leader lease determines the primary."""
    return all_seen((world.quorum, negated(world.following(Side.CITY))))


def writes_pass(world: World, _case: Case, _target: str) -> Seen:
    return world.writes


def routed_to(side: Side) -> Look:
    """Return the condition that DNS and the database proxies route to the given cluster."""
    return lambda world, _case, _target: seen(None if world.route is None else world.route is side)
