"""The outcome of failures for a database: the new primary, whether an operator must act, outage and data loss."""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum, StrEnum
from typing import NamedTuple

from topology.assess import outage_phases
from topology.assess.outage_phases import SERVE_ALONE_PHASE, OutagePhase
from topology.assess.recovery_options import RecoveryOption, list_recovery_options
from topology.failure_model.databases import DatabaseModel, DatabaseModelState
from topology.failure_model.failure_state import FailureState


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
    """

    survival: Survival
    serves: tuple[str, ...] = ()
    leader: str = ""
    loss: DataLoss = DataLoss.NONE
    phases: tuple[OutagePhase, ...] = ()
    quorum: bool | None = None
    data_survival: Survival = Survival.UNTOUCHED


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
