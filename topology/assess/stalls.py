"""Predicts what a stalled data volume on its primary does to a database.

This differs from the loss of that host: the primary keeps its lease, unless a synchronous standby can be given it.
The prediction assumes that the standby's volume and etcd still work, because a topology does not show whether they
share the primary's storage backend.
"""

from collections.abc import Iterable, Iterator

from govcloud.text import Text
from topology.assess.components import ConnectivityCache
from topology.assess.database_outcomes import FailureOutcome, Survival
from topology.assess.grading import GradedOutcome, grade_worst_outcome
from topology.assess.outage_phases import ELECTION_PHASES, STALL_PHASES
from topology.assess.reasons import explain_outcome
from topology.assess.subjects import AssessedSubject
from topology.failure_model.databases import DatabaseModel, list_healthy_states, predict_states_after_failures
from topology.failure_model.failure_state import FailureState, ServerSlot
from topology.model import Cloud


def assess_stalled_primaries(
    cloud: Cloud, subjects: Iterable[AssessedSubject]
) -> Iterator[tuple[AssessedSubject, GradedOutcome]]:
    """Yield each database with its worst outcome over all locations of the primary."""
    healthy = FailureState(ConnectivityCache(cloud).compute_after())
    for subject in subjects:
        if isinstance(subject.failure_model, DatabaseModel):
            outcomes = set(_predict_stall(subject.failure_model, healthy))
            yield subject, grade_worst_outcome(outcomes, cloud.tiers[subject.tier] if subject.tier else None, {})


def _predict_stall(database: DatabaseModel, healthy: FailureState) -> Iterator[FailureOutcome]:
    for state in list_healthy_states(database, healthy):
        site, number = state.leader
        if number:  # The model fails the first server of a site, which stands for the others.
            continue
        stalled = healthy._replace(failed_hosts=(ServerSlot("database", site),))
        for after in predict_states_after_failures(database, [state], stalled):
            if database.sync and after.took_over and not after.stuck:
                successor = after.leader[0]
                phases = (STALL_PHASES[0], *ELECTION_PHASES) if database.group_kind else STALL_PHASES
                yield FailureOutcome(Survival.ITSELF, (successor,), successor, phases=phases, quorum=True)
            else:
                yield FailureOutcome(Survival.NOT, quorum=True)


def explain_stall(cloud: Cloud, subject: AssessedSubject, graded: GradedOutcome) -> Text:
    if graded.prediction.survival is Survival.NOT:
        return Text(
            "no synchronous standby can take over, so writes stop until the volume recovers or an operator acts",
            "没有可接管的同步备库，写入停止，直至数据卷恢复或有人处置",
        )
    return explain_outcome(subject, graded, cloud.tiers[subject.tier] if subject.tier else None)
