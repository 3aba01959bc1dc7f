"""Finds manual recovery plans for a database without a primary by running the planner on the simulated state."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from topology.failure_model.databases import DatabaseModel, DatabaseModelState, is_node_up
from topology.failure_model.failure_state import FailureState
from topology.planning.cluster_state import NO_SITE, ClusterState, NodeRole, ObservedNode, ObservedSite, to_tristate
from topology.planning.plan import build_plan
from topology.planning.steps import Plan, PlanContext, PlanKind


class RecoveryOption(NamedTuple):
    """A manual recovery plan that promotes one site's standby.

    `has_all_writes` is true if that site has every acknowledged write.
    """

    plan: Plan
    has_all_writes: bool

    @property
    def to(self) -> str:
        return self.plan.case.to


def list_recovery_options(
    database: DatabaseModel, state: DatabaseModelState, failures: FailureState
) -> Iterator[RecoveryOption]:
    """Yield every valid takeover or DR failover plan for a database that has lost its primary."""
    members = failures.list_sites_up("store", database.store.members)
    for site in failures.list_sites_up("database", database.city):
        if site in members:  # A takeover restarts etcd from the surviving site's own member.
            world = _simulate_cluster_state(database, state, failures)
            whole = not database.group_kind or _member_has_all_writes(database, state, site)
            yield from _try_plan(
                PlanKind.TAKEOVER, world, PlanContext(tuple(s for s in world.sites if s != site), site), whole=whole
            )
    for site in database.list_promotable_dr_sites(failures):
        world = _simulate_cluster_state(database, state, failures, site)
        whole = _member_has_all_writes(database, state, site) if database.group_kind else (site, 0) in state.complete
        yield from _try_plan(PlanKind.CITY_FAILOVER, world, PlanContext(world.city, site), whole=whole)


def _member_has_all_writes(database: DatabaseModel, state: DatabaseModelState, site: str) -> bool:
    """Return whether a group's member at a site surely has every acknowledged write on disk.

    Any second member can confirm a commit, so a secondary is sure to have them all only if it was the last one left.
    """
    is_last_secondary = len(state.complete) == 2 and (site, 0) in state.complete
    return site == state.leader[0] or (database.strict and is_last_secondary)


def _try_plan(kind: PlanKind, state: ClusterState, context: PlanContext, *, whole: bool) -> Iterator[RecoveryOption]:
    plan = build_plan(kind, state, context)
    if isinstance(plan, Plan):
        yield RecoveryOption(plan, whole)


def _simulate_cluster_state(
    database: DatabaseModel, state: DatabaseModelState, failures: FailureState, dr: str = NO_SITE
) -> ClusterState:
    """Return the cluster state as seen by an observer who reaches every site that is up."""
    up = failures.connectivity.near
    complete = frozenset(site for site, number in state.complete if is_node_up((site, number), failures))
    placed = (*database.city, *((dr, 1),) * bool(dr), *database.store.members)
    sites = tuple(dict.fromkeys(site for site, count in placed if count))
    leader = state.leader[0]
    return ClusterState(
        sites={site: ObservedSite(reached=to_tristate(site in up)) for site in sites},
        nodes={site: ObservedNode(NodeRole.STANDBY if site in up else NodeRole.UNKNOWN) for site in sites},
        city=tuple(site for site, count in database.city if count),
        dr=dr,
        holder=leader if leader in complete or leader not in up else NO_SITE,
        copies=complete,
        quorum=to_tristate(bool(state.etcd_leader)),
        kind=database.group_kind or ClusterState.kind,
    )
