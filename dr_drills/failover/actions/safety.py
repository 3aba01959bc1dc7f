"""Safety invariants that are checked before and after the steps of every plan, mainly to prevent split-brain."""

from __future__ import annotations

from dataclasses import dataclass

from govcloud.text import Text
from topology.planning import looks
from topology.planning.steps import Action, Case, Look, Step
from topology.planning.world import Role, Seen, World, all_seen, negated, seen

EVERY_OTHER = frozenset(Action) - {Action.PROVE_OFF}
"""All actions except PROVE_OFF, which ends a split-brain by stopping the lost side and so must run during one."""
TAKING = frozenset({Action.SWITCH, Action.RELEASE_LEASE, Action.PROMOTE_DR, Action.FORCE_STORE})
"""Actions after which a different server accepts writes, possibly while some sites are declared lost."""


@dataclass(frozen=True)
class Invariant:
    """A safety condition that `holds` evaluates before and after each of `actions`.

    Unless `allows_unknown` is set, it must be known to be true before the action runs.
    """

    id: str
    reason: Text
    actions: frozenset[Action]
    holds: Look
    unknown_is_enough: bool


@dataclass(frozen=True)
class Violation:
    """An invariant that does not hold. `answer` is NO, or UNKNOWN if the invariant must be known to be true."""

    invariant: Invariant
    answer: Seen


def one_side_writes(world: World, _case: Case, _target: str) -> Seen:
    """Return whether at most one cluster has a primary. Within one cluster, the leader lease prevents split-brain."""
    city = seen(any(world.nodes[site].role is Role.PRIMARY for site in world.city))
    dr = seen(bool(world.dr) and world.nodes[world.dr].role is Role.PRIMARY)
    return negated(all_seen((city, dr)))


def nobody_given_up_leads(world: World, case: Case, _target: str) -> Seen:
    """Return whether the site of the new primary is not declared lost."""
    del world
    return seen(case.to not in case.lost)


INVARIANTS = (
    Invariant(
        "X01",
        Text("The active sites and the DR site never both acknowledge writes.", "生产中心与灾备中心不得同时确认写入。"),
        EVERY_OTHER,
        one_side_writes,
        unknown_is_enough=True,
    ),
    Invariant(
        "X02",
        Text("Lost sites must be fenced before a new primary is promoted.", "提升新主库之前，失联中心须已隔离。"),
        TAKING,
        looks.lost_are_fenced,
        unknown_is_enough=False,
    ),
    Invariant(
        "X03",
        Text("The new primary must not be at a site declared lost.", "新主库不得位于已判定失联的中心。"),
        TAKING,
        nobody_given_up_leads,
        unknown_is_enough=False,
    ),
    Invariant(
        "X04",
        Text("The holder of the leader lease must be known before it is moved.", "转移主库租约之前须知道其持有者。"),
        frozenset({Action.SWITCH, Action.RELEASE_LEASE}),
        looks.lease_is_known,
        unknown_is_enough=False,
    ),
    Invariant(
        "X05",
        Text(
            "etcd must not be forced into a single-member cluster while a quorum may still be running.",
            "多数派可能仍在运行时，不得将 etcd 强制重建为单成员集群。",
        ),
        frozenset({Action.FORCE_STORE}),
        looks.lost_are_off,
        unknown_is_enough=False,
    ),
)


def violations(world: World, case: Case, step: Step, *, before: bool) -> tuple[Violation, ...]:
    """Return the invariants that a step violates. After the step, only those known to be false count."""
    rows = (row for row in INVARIANTS if step.rule.action in row.actions)
    found = (Violation(row, row.holds(world, case, step.target)) for row in rows)
    return tuple(
        v
        for v in found
        if v.answer is Seen.NO or (before and v.answer is not Seen.YES and not v.invariant.unknown_is_enough)
    )
