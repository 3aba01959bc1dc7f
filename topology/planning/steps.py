"""The building blocks of a plan: step rules with a precondition, a completion check and a predicted duration."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum

from govcloud.text import Text
from topology.planning.cluster_state import ClusterState, Tristate


class PlanKind(StrEnum):
    """The kinds of failover and recovery plan. Each kind has an ordered list of step rules."""

    SWITCHOVER = "switchover"
    FAILOVER = "failover"
    FAILOVER_BY_LEASE = "failover-by-lease"
    FORCED_FAILOVER = "forced-failover"
    CITY_FAILOVER = "city-failover"
    CITY_SWITCHOVER = "city-switchover"
    TAKEOVER = "takeover"
    TAKE_BACK = "take-back"
    SERVE_ALONE = "serve-alone"
    FAILBACK = "failback"
    FORCED_FAILBACK = "forced-failback"
    FINISH_FAILBACK = "finish-failback"
    REPROTECT = "reprotect"
    RESTART = "restart"


class StepAction(StrEnum):
    """The actions that a step of a failover or recovery plan can perform. Each is idempotent."""

    FENCE = "fence"
    UNFENCE = "unfence"
    PROVE_OFF = "prove-off"
    SWITCH = "switch"
    RELEASE_LEASE = "release-lease"
    AWAIT_LEASE = "await-lease"
    FORCE_PROMOTION = "force-promotion"
    FORCE_STORE = "force-store"
    SERVE_ALONE = "serve-alone"
    WIPE_MEMBER = "wipe-member"
    ADD_MEMBER = "add-member"
    PROMOTE_DR = "promote-dr"
    DEMOTE_DR = "demote-dr"
    ATTACH_CITY = "attach-city"
    PROMOTE_CITY = "promote-city"
    FORCE_CITY = "force-city"
    ATTACH_DR = "attach-dr"
    COMPARE_FORKS = "compare-forks"
    REBUILD_CITY = "rebuild-city"
    SAVE_DIVERGED = "save-diverged"
    MOVE_STANDBY_LEADER = "move-standby-leader"
    PREPARE_MOVE = "prepare-move"
    ROUTE = "route"
    START = "start"
    AWAIT_COPY = "await-copy"
    VERIFY_WRITE = "verify-write"


class UndoPolicy(StrEnum):
    """How a plan step is undone: automatically when the drill ends (`heal`), by an operator (`person`), or never."""

    HEAL = "heal"
    PERSON = "person"
    NONE = "none"


class RequiredApproval(StrEnum):
    """The approval that a plan step needs.

    `START`: starting the plan is approval enough. `SECOND_PERSON`: a second person must approve, as data may be lost.
    """

    START = "start"
    SECOND_PERSON = "second-person"


@dataclass(frozen=True)
class PlanContext:
    """The parameters of a recovery plan: the sites treated as failed (`lost`) and the new primary's site (`to`)."""

    lost: tuple[str, ...]
    to: str


Condition = Callable[[ClusterState, PlanContext, str], Tristate]
StateTransition = Callable[[ClusterState, PlanContext, str], ClusterState]


@dataclass(frozen=True)
class StepRule:
    """The definition of one step of a failover or recovery plan.

    `action` is performed on each target site, unless `done` shows it is complete. `guard` is its precondition.

    `expect` returns the cluster state expected after the step.
    `predicted_s` is the duration, based on measured runs (`reason` gives the sample size if it is small).
    After `timeout_s` without progress the step ends with an unknown outcome. Journals record the timeout, so a run
    that started with a different value cannot be resumed.
    `usual_s` is the measured duration if `predicted_s` adds time for a manual check; 0 means the same as `predicted_s`.
    `serves` is true if clients are still served during the step, so that it does not mark the start of an outage.
    `reason` is hashed into the plan digest that approvers sign, so rewording it changes that digest.
    `kinds` are the kinds of database service that take this step.
    """

    id: str
    action: StepAction
    targets: Callable[[ClusterState, PlanContext], tuple[str, ...]]
    guard: Condition
    done: Condition
    expect: StateTransition
    undo: UndoPolicy
    consent: RequiredApproval
    predicted_s: float
    timeout_s: float
    reason: Text
    serves: bool = False
    usual_s: float = 0.0
    kinds: frozenset[str] = frozenset({"postgresql"})


@dataclass(frozen=True)
class PlanStep:
    """A step rule applied to one target site. Its `id` stays the same when a run is resumed."""

    rule: StepRule
    target: str

    @property
    def id(self) -> str:
        return f"{self.rule.id}/{self.target}"


@dataclass(frozen=True)
class Plan:
    """A failover or recovery plan: ordered steps, or none if the cluster is already in the desired state."""

    kind: PlanKind
    case: PlanContext
    steps: tuple[PlanStep, ...]

    @property
    def predicted_s(self) -> float:
        return sum(step.rule.predicted_s for step in self.steps)

    @property
    def needs_second_person(self) -> bool:
        return any(step.rule.consent is RequiredApproval.SECOND_PERSON for step in self.steps)


@dataclass(frozen=True)
class PlanRefusal:
    """The step that blocks a plan because its precondition is false or unknown (`answer` says which)."""

    step: PlanStep
    answer: Tristate
    unmet: Text
