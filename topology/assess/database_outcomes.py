"""The outcome of failures for a database: the new primary, whether an operator must act, outage and data loss."""

from collections.abc import Iterable, Iterator
from enum import IntEnum, StrEnum
from typing import NamedTuple

from topology.assess import outage_phases
from topology.assess.outage_phases import SERVE_ALONE_PHASE, OutagePhase
from topology.failure_model.databases import DatabaseModel, DatabaseModelState, is_node_up
from topology.failure_model.failure_state import FailureState
from topology.planning.cluster_state import NO_SITE, ClusterState, NodeRole, ObservedNode, ObservedSite, to_tristate
from topology.planning.plan import build_plan
from topology.planning.steps import Plan, PlanContext, PlanKind


class Survival(IntEnum):
    """How a service recovers from a failure.

    Best first: unaffected, automatically, after an operator's decision, unknown, not at all.
    """

    UNTOUCHED = 0
    ITSELF = 1
    PERSON = 2
    UNKNOWN = 3
    NOT = 4


class DataLoss(StrEnum):
    """The acknowledged data that a failure loses, best first: none, unknown, unreplicated writes, or a whole volume."""

    NONE = "none"
    UNKNOWN = "unknown"
    UNSENT = "unsent"
    UNREPLICATED = "unreplicated"

    @property
    def rank(self) -> int:
        return _LOSS_RANKS[self]


_LOSS_RANKS = {loss: rank for rank, loss in enumerate(DataLoss)}


class FailureOutcome(NamedTuple):
    """One possible outcome of failures for a service or an application.

    `serves` lists the sites that serve clients afterwards, and `leader` is the site of its database's primary.
    `quorum` is whether its etcd cluster has a quorum, or None if it does not depend on etcd.
    `data_survival` is how the databases and object stores of a department's application survive.
    `point_age_s` is set if servers start from their copies, and is the age that those recovery points may have.
    """

    survival: Survival
    serves: tuple[str, ...] = ()
    leader: str = ""
    loss: DataLoss = DataLoss.NONE
    phases: tuple[OutagePhase, ...] = ()
    quorum: bool | None = None
    data_survival: Survival = Survival.UNTOUCHED
    point_age_s: int = 0


class DatabaseOutcome(NamedTuple):
    """One possible outcome of a failure for a database.

    `leader` is the site of the primary afterwards, and `discoverable_from` lists the sites whose proxies can find it.
    `fenced` lists the sites that an operator fences. `quorum` is whether etcd keeps its quorum without intervention.
    `phases` are the phases of the outage, excluding the time an operator takes to decide.
    """

    survival: Survival
    leader: str = ""
    discoverable_from: frozenset[str] = frozenset()
    fenced: frozenset[str] = frozenset()
    loss: DataLoss = DataLoss.NONE
    phases: tuple[OutagePhase, ...] = ()
    quorum: bool = True


def predict_database_outcomes(
    database: DatabaseModel, states: Iterable[DatabaseModelState], failures: FailureState
) -> frozenset[DatabaseOutcome]:
    """Return a database's outcome for each possible cluster state after the failures.

    Where an operator must act, the best recovery plan is assumed.
    """
    return frozenset(
        _predict_outcome(database, state, failures)._replace(quorum=bool(state.etcd_leader)) for state in states
    )


def _predict_outcome(database: DatabaseModel, state: DatabaseModelState, failures: FailureState) -> DatabaseOutcome:
    if state.unmeasured:
        return DatabaseOutcome(Survival.UNKNOWN, loss=DataLoss.UNKNOWN)
    if not state.has_primary:
        found = min(list_recovery_options(database, state, failures), key=_rank_option, default=None)
        return (
            DatabaseOutcome(Survival.NOT)
            if found is None
            else _build_manual_outcome(found, failures, lost=_has_lost_writes(database, state))
        )
    if state.stuck:
        return _predict_without_second_site(database, state, failures)
    everywhere = frozenset(failures.connectivity.near)
    if state.took_over:
        loss = DataLoss.UNSENT if _has_lost_writes(database, state) else DataLoss.NONE
        connected = database.store.list_connected_sites(failures, state.etcd_leader)
        return DatabaseOutcome(
            Survival.ITSELF,
            state.leader[0],
            connected,
            loss=loss,
            phases=outage_phases.ELECTION_PHASES
            if database.group_kind
            else outage_phases.list_lease_failover_phases(database.lease_s),
        )
    if state.waited:
        waited = (OutagePhase(outage_phases.STANDBY_LOSS, outage_phases.STANDBY_LOSS_S),)
        phases = outage_phases.MEMBER_LOSS_PHASES if database.group_kind else waited
        return DatabaseOutcome(Survival.ITSELF, state.leader[0], everywhere, phases=phases)
    return DatabaseOutcome(Survival.UNTOUCHED, state.leader[0], everywhere)


def _predict_without_second_site(
    database: DatabaseModel, state: DatabaseModelState, failures: FailureState
) -> DatabaseOutcome:
    """Commits wait until a second person approves that the primary commits alone. That plan fences nothing."""
    if not (state.waited or state.took_over):  # It never had a second site, so it does not work as designed.
        return DatabaseOutcome(Survival.NOT, state.leader[0])
    serving = _predict_outcome(database, state._replace(stuck=False), failures)
    return serving._replace(survival=Survival.PERSON, phases=(SERVE_ALONE_PHASE,))


def _has_lost_writes(database: DatabaseModel, state: DatabaseModelState) -> bool:
    """Return whether an asynchronous standby was promoted, which loses unreplicated writes."""
    return state.took_over and not database.sync


def _rank_option(option: RecoveryOption) -> tuple[bool, float]:
    return not option.has_all_writes, option.plan.predicted_s


def _build_manual_outcome(option: RecoveryOption, failures: FailureState, *, lost: bool) -> DatabaseOutcome:
    given_up = frozenset(option.plan.case.lost)
    loss = DataLoss.UNSENT if lost or not option.has_all_writes else DataLoss.NONE
    knows = frozenset(failures.connectivity.near) - given_up
    return DatabaseOutcome(
        Survival.PERSON, option.to, knows, given_up, loss, outage_phases.list_plan_phases(option.plan)
    )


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
