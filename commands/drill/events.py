"""Formats each journal event of a drill as one line of text."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

from govcloud.text import NOTHING, Text
from topology.language.labels import TARGETS, VERDICTS

if TYPE_CHECKING:
    from dr_drills.evidence.journal.event import Event

NOT_RECOVERED = Text("did not recover", "没有恢复")
NOT_MEASURED = Text("not measured", "未测得")
NOTICEABLE_WAIT_S = 3.0
"""A request can wait through a whole failover and then succeed. A wait of this length is not reported as no outage."""
_INCIDENT_WAITS = {
    "baseline": Text("starting test clients", "正在启动测试客户端"),
    "hold": Text("checking that the service stays up", "正在确认业务是否稳定"),
    "rejoin": Text("waiting until every replica is healthy", "正在等待各副本恢复健康"),
}


def format_event(event: Event) -> Text:
    """Return a drill's journal event as one line. Event kinds without a formatter use the HTML report's label."""
    if event.kind == "gate" and event.row == "stop":
        return Text(**event.data["reason"])
    formatter = _FORMATTERS.get(event.kind)
    return formatter(event.data) if formatter else _format_generic(event)


def format_incident_event(event: Event) -> Text | None:
    """Return an event of a real recovery as one line, or None if it says nothing about the users' service or data."""
    if event.kind in {"measured", "run-ended"} or (event.kind == "gate" and event.row == "by-person"):
        return None
    if event.kind in {"run-began", "resumed"}:  # The Chinese lines would call it a drill.
        line = format_event(event)
        return Text(line.en, line.zh.replace("演练", "执行", 1))
    if event.kind in {"phase-began", "phase-ended"}:
        return _INCIDENT_WAITS.get(event.row) if event.kind == "phase-began" else None
    if "saved" in event.data:  # The summary follows, with every saved copy and the command that opens it.
        return _format_step_done({key: event.data[key] for key in ("step", "seconds")})
    return format_event(event)


def format_outage(outage: Mapping[str, Any] | None) -> Text:
    """Format an outage as `27.7 s (27.6 to 27.7)`, or say that it never ended or that there was none."""
    if not outage or not outage.get("attempts"):
        return NOT_MEASURED
    seconds = outage.get("seconds")
    if seconds is None:
        return NOT_RECOVERED
    if not outage.get("failed") and not seconds:
        if (wait_s := outage.get("high_s") or 0.0) >= NOTICEABLE_WAIT_S:
            return Text(f"no failed request; longest wait {wait_s:.1f} s", f"无失败请求；最长等待 {wait_s:.1f} 秒")
        return Text(f"none ({outage['attempts']} attempts)", f"无感（{outage['attempts']} 次尝试）")
    low, high = outage["low_s"], outage["high_s"]
    text = Text(f"{seconds:.1f} s ({low:.1f} to {high:.1f})", f"{seconds:.1f} 秒（{low:.1f} 至 {high:.1f}）")
    if outage.get("held", True):
        return text
    return Text(f"{text.en}, not confirmed stable", f"{text.zh}，未能确认持续稳定")


def format_longest_outage(outage: Mapping[str, Any] | None, summary: Mapping[str, Any] | None) -> Text:
    """Format the longest outage and, if there were several, their total. `summary` comes from `summarize_outages`."""
    from dr_drills.evidence.report.words import describe_outage_total

    if not outage or not summary:
        return NOT_MEASURED
    text, total = format_outage({**outage, **summary}), describe_outage_total(summary)
    return Text(f"{text.en}, {total.en}", f"{text.zh}，{total.zh}") if summary["count"] > 1 else text


def format_rows_lost(ledger: Mapping[str, Any] | None) -> Text:
    """Format the number of acknowledged rows that were lost."""
    if not ledger:
        return NOT_MEASURED
    lost, acknowledged = ledger["lost"], ledger["acknowledged"]
    return Text(f"{lost} of {acknowledged}", f"{lost}（共 {acknowledged} 条）")


def _format_generic(event: Event) -> Text:
    from dr_drills.evidence.report.words import KINDS

    word = KINDS.get(event.kind, Text(event.kind, event.kind))
    details = "; ".join(f"{name} {value}" for name, value in event.data.items() if isinstance(value, str | int | float))
    return Text(f"{word.en}: {details}", f"{word.zh}：{details}") if details else word


def _format_run_started(data: Mapping[str, Any]) -> Text:
    return Text(f"run started: {data['run']}", f"演练开始：{data['run']}")


def _format_gate(data: Mapping[str, Any]) -> Text:
    found, reason = "; ".join(data.get("remarks") or ()), data.get("reason")
    if found:
        return Text(f"unhealthy: {found}", f"状态异常：{found}")
    if reason:
        en, zh = ("gate passed", "门禁通过") if data.get("passed") else ("gate REFUSED", "门禁未通过")
        return Text(f"{en}: {reason['en']}", f"{zh}：{reason['zh']}")
    return Text("healthy", "一切正常")


def _format_phase_started(data: Mapping[str, Any]) -> Text:
    from dr_drills.evidence.phases import PHASE_TITLES

    title = PHASE_TITLES[data["phase"]]
    return Text(f"== {title.en}", f"== {title.zh}")


def _format_phase_ended(data: Mapping[str, Any]) -> Text:
    from dr_drills.evidence.phases import PHASE_TITLES

    title, verdict, seconds = PHASE_TITLES[data["phase"]], VERDICTS[data["verdict"]], data["seconds"]
    return Text(f"-- {title.en}: {verdict.en}, {seconds:.1f} s", f"-- {title.zh}：{verdict.zh}，{seconds:.1f} 秒")


def _format_fault(data: Mapping[str, Any]) -> Text:
    kind, name = data["target"]["kind"], data["target"]["name"]
    word = TARGETS[kind]
    return Text(f"{data['fault']} {word.en} {name}", f"{data['fault']} {word.zh} {name}")


def _make_fault_formatter(en: str, zh: str) -> Callable[[Mapping[str, Any]], Text]:
    def format_data(data: Mapping[str, Any]) -> Text:
        aimed, took = _format_fault(data), data.get("seconds")
        more = Text(f" ({took:.1f} s)", f"（{took:.1f} 秒）") if isinstance(took, float) else NOTHING
        return Text(f"{en}: {aimed.en}{more.en}", f"{zh}：{aimed.zh}{more.zh}")

    return format_data


def _format_healed(data: Mapping[str, Any]) -> Text:
    fault = _format_fault(data)
    if data.get("ok"):
        return Text(f"healed: {fault.en}", f"故障已撤除：{fault.zh}")
    trouble = data.get("trouble", "")
    return Text(f"NOT HEALED: {fault.en}: {trouble}", f"未能撤除：{fault.zh}：{trouble}")


def _format_step_waiting(data: Mapping[str, Any]) -> Text:
    step, reason = data["step"], data["reason"]
    return Text(f"step {step} is waiting: {reason['en']}", f"步骤 {step} 正在等待：{reason['zh']}")


def _format_step_started(data: Mapping[str, Any]) -> Text:
    due, limit = data["predicted_s"], data["budget_s"]
    return Text(
        f"step {data['step']}: about {due:.0f} s, fails after {limit:.0f} s without progress",
        f"步骤 {data['step']}：预计 {due:.0f} 秒，{limit:.0f} 秒无进展即失败",
    )


def _format_step_done(data: Mapping[str, Any]) -> Text:
    step, took = data["step"], data["seconds"]
    if "saved" in data:
        detail = data["detail"]
        return Text(
            f"step {step}: done, {took:.1f} s: {detail['en']}", f"步骤 {step}：完成，{took:.1f} 秒：{detail['zh']}"
        )
    return Text(f"step {step}: done, {took:.1f} s", f"步骤 {step}：完成，{took:.1f} 秒")


def _format_step_incomplete(data: Mapping[str, Any]) -> Text:
    detail = data.get("detail") or {}
    took = data["seconds"]
    outcome = Text("refused", "已拒绝") if data.get("refused") else Text("OUTCOME UNKNOWN", "结果未知")
    return Text(
        f"step {data['step']}: {outcome.en}, {took:.1f} s: {detail.get('en', '')}",
        f"步骤 {data['step']}：{outcome.zh}，{took:.1f} 秒：{detail.get('zh', '')}",
    )


def _format_approval(data: Mapping[str, Any]) -> Text:
    who, party = data.get("who", "?"), (data.get("approvers") or {}).get("party")
    if party:
        return Text(
            f"approved by {who}, who is on the approvers list signed by {party}", f"批准人：{who}，由 {party} 列入名单"
        )
    return Text(f"approved by {who}; the approvers list is unsigned", f"批准人：{who}；批准人名单未经签署")


def _format_measured(data: Mapping[str, Any]) -> Text:
    from dr_drills.evidence.report.bounds import summarize_outages

    summary = summarize_outages(data.get("whole"), data.get("early") or ())
    rto, lost = format_longest_outage(data.get("whole"), summary), format_rows_lost(data.get("ledger"))
    return Text(f"RTO {rto.en}; rows lost: {lost.en}", f"RTO {rto.zh}；丢失记录：{lost.zh}")


def _format_run_ended(data: Mapping[str, Any]) -> Text:
    verdict = VERDICTS[data["verdict"]]
    return Text(f"run finished: {verdict.en}", f"演练结束：{verdict.zh}")


_FORMATTERS: dict[str, Callable[[Mapping[str, Any]], Text]] = {
    "run-began": _format_run_started,
    "gate": _format_gate,
    "phase-began": _format_phase_started,
    "phase-ended": _format_phase_ended,
    "fault-intent": _make_fault_formatter("injecting", "正在注入故障"),
    "fault-injected": _make_fault_formatter("injected", "故障已注入"),
    "step-waiting": _format_step_waiting,
    "step-intent": _format_step_started,
    "step-done": _format_step_done,
    "step-doubt": _format_step_incomplete,
    "approval": _format_approval,
    "heal-intent": _make_fault_formatter("healing", "正在撤除故障"),
    "healed": _format_healed,
    "measured": _format_measured,
    "run-ended": _format_run_ended,
    "torn-tail": lambda _: Text("removed an incomplete last line from the journal", "日志残缺的末行已截去"),
    "resumed": lambda _: Text("run resumed", "继续演练"),
}
