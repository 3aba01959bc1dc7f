"""The consecutive parts (phases) of a predicted outage, such as lease expiry and promotion, and their durations.

An automatic failover includes the lease even with `failover: fast`, because the agents do not act on every failure.
"""

from collections.abc import Mapping
from typing import NamedTuple

from govcloud.text import Text
from topology.derived.timings import MIN_TTL
from topology.planning.city_rules import AWAIT_LEASE
from topology.planning.plan import RULES_BY_PLAN_KIND
from topology.planning.shared_rules import SERVE_ALONE
from topology.planning.steps import Plan, StepAction


class MeasuredDuration(NamedTuple):
    """A measured duration: the median of `n` runs, in seconds."""

    seconds: float
    n: int


MeasuredDurations = Mapping[str, MeasuredDuration]
"""Step durations measured in this cloud's drills, by step rule ID."""


class OutagePhase(NamedTuple):
    """One part of an outage, such as waiting for the lease to expire, with its duration.

    `id` is a key of OUTAGE_PHASES or the ID of a recovery step's rule.

    `usual_s` is the duration seen in drills if `seconds` includes a margin; 0 means the same as `seconds`.
    With `is_time_limit`, `seconds` is the longest that the phase may take, and its usual duration is not known.
    """

    id: str
    seconds: float
    usual_s: float = 0.0
    is_time_limit: bool = False

    @property
    def usual(self) -> float:
        return 0.0 if self.is_time_limit else self.usual_s or self.seconds


class PhaseDescription(NamedTuple):
    """What happens during one part of an outage, and where the figure for its duration comes from."""

    what: Text
    source: Text


LEASE, TAKE_OVER, STANDBY_LOSS, DNS_UPDATE = "lease", "take-over", "copy-gone", "names"
TAKE_OVER_S = AWAIT_LEASE.predicted_s - MIN_TTL
STANDBY_LOSS_S = 6.8
INSTANCE_LEASE, PROGRAM_START = "instance-lease", "program-start"
INSTANCE_LEASE_S = 15
STALL_DETECTION, STALL_HANDOVER = "stall-detection", "stall-handover"
STALL_PHASES = (OutagePhase(STALL_DETECTION, 6), OutagePhase(STALL_HANDOVER, 4))
ELECTION_PHASES, MEMBER_LOSS_PHASES = (OutagePhase("election", 10),), (OutagePhase("member-gone", 7),)
SERVE_ALONE_PHASE = OutagePhase(SERVE_ALONE.id, SERVE_ALONE.predicted_s)
CACHE_ELECTION, CACHE_TAKEOVER = OutagePhase("cache-election", 6.8), OutagePhase("cache-takeover", 12)
COPY_BOOT = OutagePhase("copy-boot", 300)

OUTAGE_PHASES: dict[str, PhaseDescription] = {
    COPY_BOOT.id: PhaseDescription(
        Text("the servers are created from a recovery point, and boot", "由恢复点创建服务器并启动"),
        Text("an estimate, which `govcloud protect test` checks", "估计值，可由 `govcloud protect test` 检验"),
    ),
    CACHE_ELECTION.id: PhaseDescription(
        Text("the cache's hosts elect another primary", "缓存的各主机选出新主库"),
        Text("measured (docs/benchmarks.md, n=1)", "实测（docs/benchmarks.md，1 次）"),
    ),
    CACHE_TAKEOVER.id: PhaseDescription(
        Text("the cache's last host starts to serve alone", "缓存仅剩的主机开始单独提供服务"),
        Text("its fixed wait of 10 s, and an estimated 2 s for health checks", "固定等待 10 秒，另估计健康检查 2 秒"),
    ),
    "election": PhaseDescription(
        Text("the group expels its failed primary and elects another", "组剔除失效的主库并选出新主库"),
        Text("measured (docs/benchmarks.md, MySQL)", "实测（docs/benchmarks.md，MySQL）"),
    ),
    "member-gone": PhaseDescription(
        Text("commits can wait until the group expels the missing member", "提交可能等待，直至组剔除失联的成员"),
        Text(
            "the group's fixed detection time of 5 s, and its change of members", "组固定的 5 秒检测时间，加上成员变更"
        ),
    ),
    STALL_DETECTION: PhaseDescription(
        Text("the stall watch waits for a write to complete", "停滞监视等待写入完成"),
        Text("its fixed time limit (docs/concepts/postgresql.md)", "其固定时限（docs/concepts/postgresql.md）"),
    ),
    STALL_HANDOVER: PhaseDescription(
        Text("the synchronous standby is given the lease and is promoted", "同步备库获得租约并提升为主库"),
        Text("an estimate, which the drill disk-stall checks", "估计值，可由演练 disk-stall 检验"),
    ),
    LEASE: PhaseDescription(
        Text("the lease of the failed primary expires", "失效主库的租约到期"),
        Text("a third of the tier's RTO, limited to 20 to 30 s", "等级的 RTO：取其三分之一，20 至 30 秒"),
    ),
    TAKE_OVER: PhaseDescription(
        Text("the standby acquires the lease and is promoted", "备库取得租约并提升为主库"),
        Text("measured (docs/benchmarks.md, Patroni alone)", "实测（docs/benchmarks.md，仅靠 Patroni）"),
    ),
    STANDBY_LOSS: PhaseDescription(
        Text("commits wait until the failed synchronous standby is dropped", "提交等待，直至剔除失效的同步备库"),
        Text("measured (docs/benchmarks.md, city-partition, n=3)", "实测（docs/benchmarks.md，city-partition，3 次）"),
    ),
    DNS_UPDATE: PhaseDescription(
        Text(
            "DNS detects the failed server and cached records expire",
            "全局负载均衡发现服务器失效，客户端的 DNS 缓存过期",
        ),
        Text("the DNS TTL plus the 1 s health check interval", "DNS 的 TTL，加上 1 秒的健康检查间隔"),
    ),
    INSTANCE_LEASE: PhaseDescription(
        Text("the lease of the application's single instance expires", "应用唯一实例的租约到期"),
        Text("the lease of `run: one` (docs/how-to/applications.md)", "`run: one` 的租约（docs/zh/applications.md）"),
    ),
    PROGRAM_START: PhaseDescription(
        Text("the program starts on another host", "程序在另一台主机上启动"),
        Text(
            "at most the program's start_timeout; only a drill can measure it",
            "至多为程序的 start_timeout；实际时长只能由演练测得",
        ),
    ),
}
_STEP_SOURCE = Text(
    "the planner's step durations (docs/reference/drills.md)", "规划器的步骤时长（docs/reference/drills.md）"
)
_RULES = {rule.id: rule for rows in RULES_BY_PLAN_KIND.values() for rule in rows}


def list_lease_failover_phases(lease_s: int) -> tuple[OutagePhase, ...]:
    """Return the phases of an automatic failover after the primary's lease expires."""
    return OutagePhase(LEASE, lease_s), OutagePhase(TAKE_OVER, TAKE_OVER_S)


def list_instance_takeover_phases(start_timeout_s: int) -> tuple[OutagePhase, ...]:
    """Return the phases in which another host takes over from the single instance of an application."""
    start = OutagePhase(PROGRAM_START, start_timeout_s, is_time_limit=True)
    return OutagePhase(INSTANCE_LEASE, INSTANCE_LEASE_S), start


def list_plan_phases(plan: Plan) -> tuple[OutagePhase, ...]:
    """Return the recovery steps of a plan as parts of an outage, each with its predicted duration.

    The final test write is left out, because clients are already served by then.
    """
    steps = (step.rule for step in plan.steps if step.rule.action is not StepAction.VERIFY_WRITE)
    return tuple(OutagePhase(rule.id, rule.predicted_s, rule.usual_s) for rule in steps)


def apply_measured_durations(phases: tuple[OutagePhase, ...], measured: MeasuredDurations) -> tuple[OutagePhase, ...]:
    """Return the parts of an outage with predicted durations replaced by those measured in drills, where available."""
    if [phase.id for phase in phases[:2]] == [LEASE, TAKE_OVER] and AWAIT_LEASE.id in measured:
        return (OutagePhase(AWAIT_LEASE.id, measured[AWAIT_LEASE.id].seconds), *phases[2:])
    return tuple(
        OutagePhase(phase.id, measured[phase.id].seconds) if phase.id in measured else phase for phase in phases
    )


def describe_phase(phase: OutagePhase, measured: MeasuredDurations) -> PhaseDescription:
    """Return what happens during one part of an outage, and where the figure for its duration comes from."""
    description = OUTAGE_PHASES.get(phase.id) or PhaseDescription(_RULES[phase.id].reason, _STEP_SOURCE)
    if phase.id not in measured:
        return description
    n = measured[phase.id].n
    return PhaseDescription(description.what, Text(f"drills of this cloud (n={n})", f"本云演练（{n} 次）"))
