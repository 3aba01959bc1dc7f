"""What a recovery plan may lose, as `recover` prints it and as its approver signs it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from govcloud.text import Text
from topology.planning.cluster_state import Tristate
from topology.planning.steps import PlanKind

if TYPE_CHECKING:
    from collections.abc import Collection
    from pathlib import Path

    from dr_drills.drills.planning import PlannedDrill
    from dr_drills.drills.recovery import RecoveryAssessment

DR_AHEAD = {
    Tristate.YES: Text(
        "the DR replica has newer data than this standby (docs/runbooks/recover.md#the-newest-server-is-down)",
        "灾备副本的数据比该备库更新（见 docs/zh/recover.md#数据最新的服务器未运行）",
    ),
    Tristate.NO: Text("the DR replica has nothing that this standby lacks", "灾备副本没有该备库缺少的数据"),
    Tristate.UNKNOWN: Text("it is unknown whether the DR replica has newer data", "无法确定灾备副本的数据是否更新"),
}
NOTHING_LOST = Text("no acknowledged write will be lost", "不丢失已确认的数据")
SAVED_FIRST = Text(
    "transactions that never reached the present primary are saved on their host, but not merged back",
    "未到达当前主库的事务会保存在其所在主机上，但不会自动合并",
)


def describe_loss(assessment: RecoveryAssessment) -> list[Text]:
    """Return what the assessment's plan may lose.

    These lines are part of the plan's digest, so they must stay the same during one outage unless the loss changes.
    """
    assert assessment.planned
    resolved = assessment.planned.resolved
    site = resolved.courses[0].case.to
    if assessment.loss:
        newest = f"{assessment.loss.newest.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC"
        return [
            Text(
                f"possible data loss: writes after {newest}, the time of the last transaction at {site}",
                f"可能丢失：{newest} 之后写入的数据；该时刻是 {site} 最后一个事务的时间",
            )
        ]
    if resolved.scenario.scenario == "takeover":
        return [
            Text(
                f"no acknowledged write will be lost, unless the other sites kept writing while cut off from {site}",
                f"不丢失已确认的数据，除非其他中心在与 {site} 失去联系后仍在写入",
            )
        ]
    if resolved.scenario.expect.rows == "none":
        is_rejoin = resolved.courses[0].kind in {PlanKind.FAILBACK, PlanKind.TAKE_BACK}
        return [NOTHING_LOST, SAVED_FIRST] if is_rejoin else [NOTHING_LOST]
    return [
        Text(
            f"possible data loss: writes that had not reached {site}; the amount is unknown",
            f"可能丢失：{site} 尚未收到的数据；数量未知",
        )
    ]


def describe_estimates(assessment: RecoveryAssessment) -> Iterator[Text]:
    """Yield the details of the loss that change with time or with which hosts answer, and so are not signed."""
    if loss := assessment.loss:
        now = datetime.now(UTC)
        yield Text(f"at most {loss.seconds(now):.0f} s of writes", f"最多 {loss.seconds(now):.0f} 秒的写入")
        if (rows := loss.rows(now)) is not None:
            yield Text(
                f"about {rows:,} rows, if the active sites kept writing {loss.rows_per_s:.1f} rows/s until now",
                f"若生产中心以每秒 {loss.rows_per_s:.1f} 行持续写入至今，约 {rows:,} 行",
            )
    for name, answer in assessment.dr_ahead.items():
        yield Text(f"{name}: {DR_AHEAD[answer].en}", f"{name}：{DR_AHEAD[answer].zh}")


def bind_loss(assessment: RecoveryAssessment, folder: Path, signed: Collection[str]) -> RecoveryAssessment:
    """Return the assessment with the loss in its plan's digest, if a second person must approve that plan.

    An earlier statement in `folder` is kept if nothing but its time differs, and either it is `signed` and the loss has
    not grown, or it is recent and the time cannot be read just now.
    """
    from dr_drills.evidence.approvals.plan_file import list_plan_files

    if not assessment.planned or not assessment.planned.needs_second_person:
        return assessment
    newest = assessment.loss.newest if assessment.loss else None
    for earlier in sorted(list_plan_files(folder), key=lambda one: one.digest not in signed):
        after = earlier.loss_after
        is_covered = earlier.digest in signed and (after is None or (newest is not None and after <= newest))
        is_fallback = newest is None and after is not None and earlier.is_recent
        if (is_covered or is_fallback) and (planned := _state_loss(assessment, after)).digest == earlier.digest:
            return replace(assessment, planned=planned)
    return replace(assessment, planned=_state_loss(assessment, newest))


def _state_loss(assessment: RecoveryAssessment, after: datetime | None) -> PlannedDrill:
    from dr_drills.failover.observe.loss import DataLossEstimate

    assert assessment.planned
    lines = describe_loss(replace(assessment, loss=DataLossEstimate(after) if after else None))
    # An estimate from the WAL and one from the server differ in precision, which must not change the digest.
    time = after.astimezone(UTC).isoformat(timespec="seconds") if after else None
    return assessment.planned.with_stated_loss({"after": time, "lines": [line._asdict() for line in lines]})
