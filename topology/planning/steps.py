"""The building blocks of a plan: step rules with a precondition, a completion check and a predicted duration."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum

from govcloud.text import Text
from topology.planning.world import Seen, World


class Kind(StrEnum):
    """The kinds of plan. Each has an ordered list of step rules."""

    SWITCHOVER = "switchover"
    FAILOVER = "failover"
    FAILOVER_BY_LEASE = "failover-by-lease"
    CITY_FAILOVER = "city-failover"
    CITY_SWITCHOVER = "city-switchover"
    TAKEOVER = "takeover"
    TAKE_BACK = "take-back"
    FAILBACK = "failback"
    REPROTECT = "reprotect"
    RESTART = "restart"


class Action(StrEnum):
    """The actions that an executor can perform. Each is idempotent."""

    FENCE = "fence"
    UNFENCE = "unfence"
    PROVE_OFF = "prove-off"
    SWITCH = "switch"
    RELEASE_LEASE = "release-lease"
    AWAIT_LEASE = "await-lease"
    FORCE_STORE = "force-store"
    WIPE_MEMBER = "wipe-member"
    ADD_MEMBER = "add-member"
    PROMOTE_DR = "promote-dr"
    DEMOTE_DR = "demote-dr"
    ATTACH_CITY = "attach-city"
    PROMOTE_CITY = "promote-city"
    COMPARE_FORKS = "compare-forks"
    REBUILD_CITY = "rebuild-city"
    SAVE_DIVERGED = "save-diverged"
    PREPARE_MOVE = "prepare-move"
    ROUTE = "route"
    START = "start"
    AWAIT_COPY = "await-copy"
    VERIFY_WRITE = "verify-write"


class Undo(StrEnum):
    """How a step is undone: `heal` automatically when the run ends, `person` only by an operator, `none` not at all."""

    HEAL = "heal"
    PERSON = "person"
    NONE = "none"


class Consent(StrEnum):
    """The approval a step needs: only that to start the plan, or also a second person's because data may be lost."""

    START = "start"
    SECOND_PERSON = "second-person"


@dataclass(frozen=True)
class Case:
    """The parameters of a plan: `lost` are the sites treated as failed, `to` is the site of the new primary."""

    lost: tuple[str, ...]
    to: str


Look = Callable[[World, Case, str], Seen]
Change = Callable[[World, Case, str], World]


@dataclass(frozen=True)
class Rule:
    """The definition of a plan step: for each target, perform `action` unless `done` holds, provided `guard` holds.

    `expect` returns the cluster state expected after the step.
    `predicted_s` is the duration, based on measured runs (`reason` gives the sample size if it is small).
    After `timeout_s` without progress the step ends with an unknown outcome. Journals record the timeout, so a run
    that started with a different value cannot be resumed.
    `usual_s` is the measured duration if `predicted_s` adds time for a manual check; 0 means the same as `predicted_s`.
    `serves` is true if clients are still served during the step, so that it does not mark the start of an outage.
    `reason` is hashed into the plan digest that approvers sign, so rewording it changes that digest.
    """

    id: str
    action: Action
    targets: Callable[[World, Case], tuple[str, ...]]
    guard: Look
    done: Look
    expect: Change
    undo: Undo
    consent: Consent
    predicted_s: float
    timeout_s: float
    reason: Text
    serves: bool = False
    usual_s: float = 0.0


@dataclass(frozen=True)
class Step:
    """A step rule applied to one target site. Its `id` stays the same when a run is resumed."""

    rule: Rule
    target: str

    @property
    def id(self) -> str:
        return f"{self.rule.id}/{self.target}"


@dataclass(frozen=True)
class Plan:
    """An ordered list of steps; empty if the cluster is already in the desired state."""

    kind: Kind
    case: Case
    steps: tuple[Step, ...]

    @property
    def predicted_s(self) -> float:
        return sum(step.rule.predicted_s for step in self.steps)

    @property
    def needs_second_person(self) -> bool:
        return any(step.rule.consent is Consent.SECOND_PERSON for step in self.steps)


@dataclass(frozen=True)
class Refusal:
    """The step that blocks a plan because its precondition is false or unknown (`answer` says which)."""

    step: Step
    answer: Seen
    unmet: Text
