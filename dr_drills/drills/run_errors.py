"""The errors that end a run, and how they appear among the reasons for its verdict."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from dr_drills.failover.next_steps import RECOVER_HINT
from dr_drills.faults.active_fault import ActiveFault
from govcloud.errors import GateRefused, GovcloudError, OutcomeUnknown, OutsideFailed
from govcloud.text import Text, abbreviate_names, make_printable


def build_verdict_reason(error: BaseException) -> Mapping[str, str]:
    """Return {rule, en, zh} for an error or interrupt that kept a run from passing."""
    if isinstance(error, GovcloudError):
        return {"rule": "D01", "en": error.say("en"), "zh": error.say("zh")}
    if isinstance(error, KeyboardInterrupt):
        return {"rule": "D02", "en": "interrupted by the operator", "zh": "被操作人员中断"}
    detail = f"{type(error).__name__}: {error}"
    return {"rule": "D03", "en": f"internal error: {detail}", "zh": f"程序缺陷：{detail}"}


def build_baseline_error(folder: Path, failures: Mapping[str, str], applications: Sequence[str] = ()) -> GateRefused:
    """`failures` has each failing client's last error, and is empty if the cloud has no test client at all."""
    what = Text("the drill was refused: it has no test client", "演练被拒绝：没有可用的测试客户端")
    if failures:
        first, detail = next(iter(failures.items()))
        names, example = abbreviate_names(failures), make_printable(f"{first}: {detail}")
        what = Text(
            f"the drill was refused before any fault, because requests are already failing: {names.en} ({example})",
            f"请求已在失败，演练在注入任何故障之前被拒绝：{names.zh}（{example}）",
        )
    fix = Text("check the cloud and its load first: govcloud status", "请先检查云的状态与负载：govcloud status")
    if options := " ".join(f"--exclude-application {name}" for name in applications):
        fix = Text(
            f"{fix.en}; to drill without measuring an application, add {options}",
            f"{fix.zh}；如不测量应用而照常演练，请加上 {options}",
        )
    return GateRefused(what, code="drill-baseline-failed", where=str(folder), fix=fix)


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


def build_real_failure_error(down: Mapping[str, Text]) -> OutcomeUnknown:
    """Return the error that stops a drill after a real failure. `down` has each failed host or service's error."""
    names, first = abbreviate_names(down), next(iter(down.values()))
    return OutcomeUnknown(
        Text(
            f"the drill was stopped because of a failure that it did not inject: {names.en} ({first.en})",
            f"出现了并非由演练注入的故障，演练已中止：{names.zh}（{first.zh}）",
        ),
        code="drill-real-failure",
        fix=RECOVER_HINT,
    )


def build_stop_limit_error(limits_s: Mapping[str, float]) -> OutcomeUnknown:
    names = abbreviate_names(f"{client} ({limit_s:g} s)" for client, limit_s in limits_s.items())
    return OutcomeUnknown(
        Text(
            f"the drill was stopped because clients were down for longer than stop_if_down allows: {names.en}",
            f"客户端中断时间超过 stop_if_down，演练已中止：{names.zh}",
        ),
        code="drill-stop-limit-reached",
        fix=RECOVER_HINT,
    )


def build_monitoring_lost_error(why: Text) -> OutcomeUnknown:
    return OutcomeUnknown(
        Text(
            f"the drill was stopped because it can no longer observe the cloud: {why.en}",
            f"演练已无法观测云的状态，因此中止：{why.zh}",
        ),
        code="drill-probes-blind",
        fix=RECOVER_HINT,
    )


def build_fault_expired_error(why: Text) -> OutcomeUnknown:
    return OutcomeUnknown(
        Text(
            f"the drill is inconclusive, because an injected fault expired too early: {why.en}",
            f"故障在撤除之前已自行结束，演练无法得出结论：{why.zh}",
        ),
        code="drill-fault-lapsed",
    )


def build_stopped_error(request: Text) -> OutcomeUnknown:
    return OutcomeUnknown(
        Text(f"the drill was stopped: {request.en}", f"演练已中止：{request.zh}"),
        code="drill-stopped",
        fix=RECOVER_HINT,
    )


def build_window_error() -> OutcomeUnknown:
    return OutcomeUnknown(
        Text(
            "the drill ended early because its window closed or a blackout began",
            "时间窗口已关闭或已进入禁演期，演练提前结束",
        ),
        code="drill-window-ended",
    )
