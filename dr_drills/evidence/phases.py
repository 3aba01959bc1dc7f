"""The phases of a drill, in order, and which phase each action of a plan belongs to."""

from dataclasses import dataclass

from govcloud.text import Text
from topology.planning.steps import StepAction


@dataclass(frozen=True)
class DrillPhase:
    """A phase of a drill, such as injecting the faults or promoting a standby.

    If `resumes` is set, a drill interrupted in this phase continues there. Otherwise it skips to undoing the faults.
    """

    id: str
    title: Text
    resumes: bool


PHASES: tuple[DrillPhase, ...] = (
    DrillPhase("gate", Text("health gate", "健康门禁"), resumes=True),
    DrillPhase("baseline", Text("baseline", "基线"), resumes=True),
    DrillPhase("inject", Text("inject", "注入故障"), resumes=False),
    DrillPhase("detect", Text("detect", "发现"), resumes=True),
    DrillPhase("decide", Text("decide", "决策"), resumes=True),
    DrillPhase("fence", Text("fence", "隔离"), resumes=True),
    DrillPhase("promote", Text("promote", "提升"), resumes=True),
    DrillPhase("route", Text("route", "切换流量"), resumes=True),
    DrillPhase("verify", Text("verify", "验证"), resumes=True),
    DrillPhase("restore", Text("restore", "恢复保护"), resumes=True),
    DrillPhase("hold", Text("hold", "稳定观察"), resumes=True),
    DrillPhase("heal", Text("heal", "撤除故障"), resumes=True),
    DrillPhase("rejoin", Text("rejoin", "重新加入"), resumes=True),
    DrillPhase("count", Text("count", "清点"), resumes=True),
)
PHASE_TITLES = {phase.id: phase.title for phase in PHASES}
PHASE_BY_ACTION: dict[StepAction, str] = {
    **dict.fromkeys(StepAction, "restore"),
    **dict.fromkeys((StepAction.FENCE, StepAction.PROVE_OFF), "fence"),
    **dict.fromkeys(
        (
            StepAction.MOVE_STANDBY_LEADER,
            StepAction.PREPARE_MOVE,
            StepAction.SWITCH,
            StepAction.RELEASE_LEASE,
            StepAction.AWAIT_LEASE,
            StepAction.FORCE_STORE,
            StepAction.FORCE_PROMOTION,
            StepAction.SERVE_ALONE,
            StepAction.PROMOTE_DR,
            StepAction.DEMOTE_DR,
            StepAction.ATTACH_CITY,
            StepAction.PROMOTE_CITY,
            StepAction.FORCE_CITY,
        ),
        "promote",
    ),
    StepAction.ROUTE: "route",
    StepAction.VERIFY_WRITE: "verify",
}
