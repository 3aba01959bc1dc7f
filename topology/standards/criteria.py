"""Tests of whether a service or application meets a GB/T standard's requirement after sites are lost."""

from topology.assess.database_outcomes import DataLoss, Survival
from topology.assess.grading import GradedOutcome
from topology.assess.subjects import APPLICATION, AssessedSubject
from topology.derived.protection import ProtectionCause
from topology.derived.service_kind import get_kind_spec
from topology.failure_model.services import ObjectStoreModel
from topology.planning.cluster_state import Tristate, to_tristate

_WITHOUT_REPLICA = frozenset(
    {ProtectionCause.VOLUME, ProtectionCause.SINGLE_SITE, ProtectionCause.NOT_COPIED, ProtectionCause.COPIED}
)
"""The causes that rule out replication in real time. Whole servers are copied only at intervals."""


def has_standby_servers(_subject: AssessedSubject, graded: GradedOutcome) -> Tristate:
    """Return whether a service or application has servers ready at a site that survives the loss."""
    survival = graded.prediction.survival
    return to_tristate(None if survival is Survival.UNKNOWN else survival is not Survival.NOT)


def has_daily_backup(subject: AssessedSubject, _graded: GradedOutcome) -> Tristate:
    """Return whether a database gets a daily full backup off site. A topology does not show that for other data."""
    if subject.kind != APPLICATION and not get_kind_spec(subject.kind).keeps_data:
        return Tristate.YES
    return to_tristate(subject.has_daily_backup)


def is_replicated(subject: AssessedSubject, graded: GradedOutcome) -> Tristate:
    """Return whether a workload's data is replicated to another site in real time; yes if it stores no data."""
    if subject.protection is None:
        return _is_service_replicated(subject, graded)
    # What an application without a declaration keeps is not known. Any other unprotected data has no replica.
    if subject.protection.cause in _WITHOUT_REPLICA:
        return Tristate.NO
    if graded.prediction.loss is DataLoss.UNREPLICATED or graded.prediction.point_age_s:
        return Tristate.NO
    data = graded.prediction.data_survival
    return to_tristate(None if data is Survival.UNKNOWN else data is not Survival.NOT)


def _is_service_replicated(subject: AssessedSubject, graded: GradedOutcome) -> Tristate:
    kind = get_kind_spec(subject.kind)
    if not kind.keeps_data:
        return Tristate.YES
    if not kind.replicates_data:
        return Tristate.UNKNOWN
    # A store at one site has no remote replica, even if the loss under evaluation does not affect that site.
    if isinstance(subject.failure_model, ObjectStoreModel) and len(subject.failure_model.servers) < 2:
        return Tristate.NO
    return has_standby_servers(subject, graded)


def has_no_data_loss(subject: AssessedSubject, graded: GradedOutcome) -> Tristate:
    """Return whether every acknowledged write of a service or application is on a replica that survives the loss."""
    holds_data = subject.kind == APPLICATION or get_kind_spec(subject.kind).keeps_data
    if holds_data and graded.prediction.loss in {DataLoss.UNSENT, DataLoss.UNREPLICATED}:
        return Tristate.NO
    return is_replicated(subject, graded)


def recovers_automatically(_subject: AssessedSubject, graded: GradedOutcome) -> Tristate:
    """Return whether service continues without an operator's decision."""
    survival = graded.prediction.survival
    return to_tristate(None if survival is Survival.UNKNOWN else survival < Survival.PERSON)


def fails_over_in_real_time(subject: AssessedSubject, graded: GradedOutcome) -> Tristate:
    """Return whether another site takes over automatically.

    A manual takeover gives unknown, because a compliance auditor must judge whether it counts as real time.
    """
    by_itself = recovers_automatically(subject, graded)
    return (
        to_tristate(None)
        if by_itself is Tristate.NO and has_standby_servers(subject, graded) is Tristate.YES
        else by_itself
    )
