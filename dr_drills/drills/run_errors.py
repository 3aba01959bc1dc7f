"""The errors that end a run, and how they appear among the reasons for its verdict."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

from dr_drills.drills.scenarios.faults import ActiveFault
from govcloud.errors import GateRefused, GovcloudError, OutsideFailed
from govcloud.text import Text


def build_verdict_reason(error: BaseException) -> Mapping[str, str]:
    """Return {rule, en, zh} for an error or interrupt that kept a run from passing."""
    if isinstance(error, GovcloudError):
        return {"rule": "D01", "en": error.say("en"), "zh": error.say("zh")}
    if isinstance(error, KeyboardInterrupt):
        return {"rule": "D02", "en": "interrupted by the operator", "zh": "被操作人员中断"}
    detail = f"{type(error).__name__}: {error}"
    return {"rule": "D03", "en": f"internal error: {detail}", "zh": f"程序缺陷：{detail}"}


def build_baseline_error(attempt_log: Path) -> GateRefused:
    return GateRefused(
        Text(
            "the probe clients are already failing before the drill has started", "演练开始前探测客户端的请求就已失败"
        ),
        code="drill-baseline-failed",
        where=str(attempt_log),
        fix=Text("check the cloud first: govcloud status", "请先查看：govcloud status"),
    )


def build_unhealed_error(remaining: tuple[ActiveFault, ...]) -> OutsideFailed:
    names = ", ".join(f"{fault.fault} {fault.kind} {fault.name}" for fault in remaining)
    return OutsideFailed(
        Text(f"these faults could not be healed: {names}", f"以下故障未能撤除：{names}"),
        code="faults-not-healed",
        fix=Text("try again: govcloud drill heal", "请重试：govcloud drill heal"),
    )


def build_rejoin_error(findings: Sequence[str], waited_s: float, next_step: Text) -> OutsideFailed:
    return OutsideFailed(
        Text(
            f"the cloud is still unhealthy after healing, with no progress for {waited_s:.0f} s",
            f"故障撤除后仍未全部恢复正常，且已 {waited_s:.0f} 秒没有进展",
        ),
        code="rejoin-stalled",
        where="; ".join(findings)[:300],
        fix=next_step,
    )
