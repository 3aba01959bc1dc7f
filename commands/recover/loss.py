"""What a recovery plan may lose, as `recover` prints it and as its approver signs it."""

from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from commands.recover.copies import describe_cost, format_time
from govcloud.text import Text
from topology.planning.candidates import LOSSY_PLANS
from topology.planning.steps import PlanKind

if TYPE_CHECKING:
    from collections.abc import Collection
    from pathlib import Path

    from dr_drills.drills.planning import PlannedRun
    from dr_drills.recovery.planning import RecoveryAssessment

NOTHING_LOST = Text("no acknowledged write will be lost", "不丢失已确认的数据")
SAVED_FIRST = Text(
    "transactions that never reached the present primary are saved on their host, but not merged back",
    "未到达当前主库的事务会保存在其所在主机上，但不会自动合并",
)
AT_ONE_SITE = Text(
    "new writes will be at one site only, until the other active site has a standby again",
    "在另一生产中心的备库恢复之前，新的写入只保存在一个中心",
)


def describe_loss(assessment: RecoveryAssessment, lossless: Collection[str] = ()) -> list[Text]:
    """Return what the assessment's plan may lose. The promotion of the `lossless` services is proved to lose nothing.

    These lines are part of the plan's digest, so they must stay the same during one outage unless the loss changes.
    """
    assert assessment.planned
    resolved = assessment.planned.resolved
    kind, site = resolved.courses[0].kind, resolved.courses[0].case.to
    if kind is PlanKind.SERVE_ALONE:
        return [NOTHING_LOST, AT_ONE_SITE]
    if kind not in LOSSY_PLANS:
        return [NOTHING_LOST, SAVED_FIRST] if kind in {PlanKind.FAILBACK, PlanKind.TAKE_BACK} else [NOTHING_LOST]
    span = Text(
        f"possible data loss: writes that had not reached {site}; the amount is unknown",
        f"可能丢失：{site} 尚未收到的数据；数量未知",
    )
    if assessment.loss:
        newest = format_time(assessment.loss.newest)
        span = Text(
            f"possible data loss: writes after {newest}, the time of the last transaction at {site}",
            f"可能丢失：{newest} 之后写入的数据；该时刻是 {site} 最后一个事务的时间",
        )
    others = [name for name in resolved.services if name not in lossless]
    return [
        *(_describe_proof(name, site) for name in lossless),
        *([span] if others else []),
        *(line for name in others for line in describe_cost(name, assessment.states[name], site)),
        *(_describe_etcd_sharer(name, site) for name in assessment.etcd_sharers),
    ]


def _describe_proof(service: str, site: str) -> Text:
    return Text(
        f"{service} loses no acknowledged write: {site} has the record that every commit waited for it. "
        "That holds unless a takeover by an active site was approved since",
        f"{service} 不丢失已确认的写入：{site} 存有记录，证明每次提交都等待过该中心。"
        "除非此后批准过由生产中心接管，否则该结论成立",
    )


def _describe_etcd_sharer(service: str, site: str) -> Text:
    return Text(
        f"{service} uses the same etcd, so its servers at the lost sites are stopped too, and its standby at {site} "
        f"can be promoted. It may lose the writes that had not reached {site}; the amount is unknown",
        f"{service} 使用同一 etcd，因此它在失效中心的服务器也会被停止，它在 {site} 的备库可能被提升。"
        f"它可能丢失 {site} 尚未收到的数据；数量未知",
    )


def describe_estimates(assessment: RecoveryAssessment) -> Iterator[Text]:
    """Yield the details of the loss that change with time, and so are not signed."""
    if (loss := assessment.loss) and not loss.is_lossless:
        now = datetime.now(UTC)
        yield Text(f"at most {loss.seconds(now):.0f} s of writes", f"最多 {loss.seconds(now):.0f} 秒的写入")
        if (rows := loss.rows(now)) is not None:
            yield Text(
                f"about {rows:,} rows, if the active sites kept writing {loss.rows_per_s:.1f} rows/s until now",
                f"若生产中心以每秒 {loss.rows_per_s:.1f} 行持续写入至今，约 {rows:,} 行",
            )


def bind_loss(assessment: RecoveryAssessment, folder: Path, signed: Collection[str]) -> RecoveryAssessment:
    """Return the assessment with the loss in its plan's digest, if a second person must approve that plan.

    An earlier statement in `folder` is kept if nothing but its time differs, and either it is `signed` and the loss has
    not grown, or it is recent and the time cannot be read just now.
    """
    from dr_drills.evidence.approvals.plan_file import list_plan_files

    if not assessment.planned or not assessment.planned.needs_second_person:
        return assessment
    newest = assessment.loss.newest if assessment.loss else None
    lossless = assessment.loss.list_lossless_services() if assessment.loss else []
    for earlier in sorted(list_plan_files(folder), key=lambda one: one.digest not in signed):
        after = earlier.loss_after
        proved = [name for name in earlier.content["stated_loss"].get("lossless", ()) if name in lossless]
        is_covered = earlier.digest in signed and (after is None or (newest is not None and after <= newest))
        is_fallback = newest is None and after is not None and earlier.is_recent
        if (is_covered or is_fallback) and (planned := _state_loss(assessment, after, proved)).digest == earlier.digest:
            return replace(assessment, planned=planned)
    return replace(assessment, planned=_state_loss(assessment, newest, lossless))


def _state_loss(assessment: RecoveryAssessment, after: datetime | None, lossless: list[str]) -> PlannedRun:
    from dr_drills.failover.observe.loss import DataLossEstimate

    assert assessment.planned
    lines = describe_loss(replace(assessment, loss=DataLossEstimate(after) if after else None), lossless)
    # An estimate from the WAL and one from the server differ in precision, which must not change the digest.
    time = after.astimezone(UTC).isoformat(timespec="seconds") if after else None
    stated = {"after": time, "lines": [line._asdict() for line in lines]}
    return assessment.planned.with_stated_loss(stated | ({"lossless": lossless} if lossless else {}))
