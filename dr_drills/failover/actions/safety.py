"""Safety invariants that are checked before and after the steps of every plan, mainly to prevent split-brain."""

from dataclasses import dataclass

from govcloud.text import Text
from topology.planning import predicates
from topology.planning.cluster_state import ClusterState, NodeRole, Tristate, to_tristate, tristate_all, tristate_not
from topology.planning.steps import Condition, PlanContext, PlanStep, StepAction

ALL_BUT_PROVE_OFF = frozenset(StepAction) - {StepAction.PROVE_OFF}
"""All step actions except PROVE_OFF. That action stops a lost site's databases, so it must run even in split-brain."""
PROMOTING_ACTIONS = frozenset(
    {StepAction.SWITCH, StepAction.RELEASE_LEASE, StepAction.PROMOTE_DR, StepAction.FORCE_STORE}
)
"""Actions after which a different server accepts writes, possibly while some sites are declared lost."""


@dataclass(frozen=True)
class SafetyInvariant:
    """A safety condition, such as "at most one primary", that is checked before and after each of `actions`.

    `holds` evaluates the condition. An unknown result blocks the action, unless `allows_unknown` is set.
    """

    id: str
    reason: Text
    actions: frozenset[StepAction]
    holds: Condition
    allows_unknown: bool


@dataclass(frozen=True)
class InvariantViolation:
    """A failed safety check. `answer` is NO if the condition is false, and UNKNOWN if it could not be confirmed."""

    invariant: SafetyInvariant
    answer: Tristate


def has_single_writer(state: ClusterState, _case: PlanContext, _target: str) -> Tristate:
    """Return whether at most one cluster has a primary. Within one cluster, the leader lease prevents split-brain."""
    city = to_tristate(any(state.nodes[site].role is NodeRole.PRIMARY for site in state.city))
    dr = to_tristate(bool(state.dr) and state.nodes[state.dr].role is NodeRole.PRIMARY)
    return tristate_not(tristate_all((city, dr)))


def is_target_not_lost(state: ClusterState, context: PlanContext, _target: str) -> Tristate:
    """Return whether the site of the new primary is not declared lost."""
    del state
    return to_tristate(context.to not in context.lost)


INVARIANTS = (
    SafetyInvariant(
        "X01",
        Text("The active sites and the DR site never both acknowledge writes.", "生产中心与灾备中心不得同时确认写入。"),
        ALL_BUT_PROVE_OFF,
        has_single_writer,
        allows_unknown=True,
    ),
    SafetyInvariant(
        "X02",
        Text("Lost sites must be fenced before a new primary is promoted.", "提升新主库之前，失联中心须已隔离。"),
        PROMOTING_ACTIONS,
        predicates.lost_are_fenced,
        allows_unknown=False,
    ),
    SafetyInvariant(
        "X03",
        Text("The new primary must not be at a site declared lost.", "新主库不得位于已判定失联的中心。"),
        PROMOTING_ACTIONS,
        is_target_not_lost,
        allows_unknown=False,
    ),
    SafetyInvariant(
        "X04",
        Text("The leader lease may be moved only if its current holder is known.", "转移主库租约之前须知道其持有者。"),
        frozenset({StepAction.SWITCH, StepAction.RELEASE_LEASE}),
        predicates.lease_is_known,
        allows_unknown=False,
    ),
    SafetyInvariant(
        "X05",
        Text(
            "etcd must not be forced into a single-member cluster while a quorum may still be running.",
            "多数派可能仍在运行时，不得将 etcd 强制重建为单成员集群。",
        ),
        frozenset({StepAction.FORCE_STORE}),
        predicates.lost_are_off,
        allows_unknown=False,
    ),
)


def find_violations(
    state: ClusterState, context: PlanContext, step: PlanStep, *, before: bool
) -> tuple[InvariantViolation, ...]:
    """Return the safety invariants that are violated before or after a plan step.

    Before the step, an invariant that cannot be confirmed is a violation too, unless it has `allows_unknown`.
    """
    invariants = (invariant for invariant in INVARIANTS if step.rule.action in invariant.actions)
    results = (InvariantViolation(invariant, invariant.holds(state, context, step.target)) for invariant in invariants)
    return tuple(
        violation
        for violation in results
        if violation.answer is Tristate.NO
        or (before and violation.answer is not Tristate.YES and not violation.invariant.allows_unknown)
    )
