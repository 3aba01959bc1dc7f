"""Turns the journal events of a drill or recovery into the lines of its record."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any, NamedTuple

from dr_drills.drills.history import STOP_GATE
from dr_drills.evidence.journal.event import Event, EventKind
from dr_drills.evidence.report import words
from dr_drills.papers.account import LogEntry, RecordStage
from dr_drills.papers.paper import CellPart, PaperCell, StyledText
from dr_drills.papers.wording import capitalize, format_measured_seconds, join_names, name_site, name_target, read_text
from govcloud.text import Text
from topology.model import Cloud
from topology.planning.plan import RULES_BY_PLAN_KIND
from topology.planning.steps import StepAction

STAGE_BY_FIRST_PHASE = {
    **dict.fromkeys(("inject", "detect", "decide", "fence", "promote", "route", "verify", "hold"), RecordStage.EXECUTE),
    "restore": RecordStage.EXECUTE,
    "heal": RecordStage.END,
    "rejoin": RecordStage.RESTORE,
    "count": RecordStage.RESTORE,
}
"""The stage of the printed record that each drill phase starts. A run never returns to an earlier stage."""
FAULT_LABELS = {
    "cut": Text("network cut", "网络中断"),
    "power": Text("power loss", "断电"),
    "freeze": Text("freeze", "进程挂起"),
    "crash-database": Text("database crash", "数据库崩溃"),
    "stop-database": Text("database shutdown", "数据库停止"),
    "slow-50ms": Text("added latency", "时延增加"),
    "lossy-2pct": Text("packet loss", "丢包"),
    "disk-stall": Text("stalled disk", "磁盘停滞"),
    "disk-fail": Text("failed disk", "磁盘故障"),
    "drop-inbound": Text("loss of inbound packets", "入向报文丢失"),
    "drop-outbound": Text("loss of outbound packets", "出向报文丢失"),
    "disk-full": Text("full disk", "磁盘写满"),
    "clock-step": Text("clock jump", "时钟跳变"),
    "api-outage": Text("OpenStack API outage", "OpenStack 接口中断"),
    "fence": Text("fence", "隔离"),
}
ACTION_LABELS = {
    StepAction.FENCE: Text("Fence the site", "隔离失效中心"),
    StepAction.UNFENCE: Text("Remove the fence", "解除隔离"),
    StepAction.PROVE_OFF: Text("Confirm that the old database is stopped", "确认原数据库已停止"),
    StepAction.SWITCH: Text("Switch the primary over", "切换主库"),
    StepAction.RELEASE_LEASE: Text("Hand over the lease", "移交主库租约"),
    StepAction.AWAIT_LEASE: Text("Wait for the standby to take over", "等待备库接管"),
    StepAction.FORCE_PROMOTION: Text("Force the promotion of an outdated standby", "强制提升数据落后的备库"),
    StepAction.FORCE_STORE: Text("Restore the etcd quorum", "重建 etcd 多数派"),
    StepAction.SERVE_ALONE: Text("Let the primary commit alone", "允许主库单独提交"),
    StepAction.WIPE_MEMBER: Text("Clear the old etcd member", "清除原 etcd 成员数据"),
    StepAction.ADD_MEMBER: Text("Add the etcd member", "加入 etcd 成员"),
    StepAction.PROMOTE_DR: Text("Promote the DR database", "将灾备中心数据库提升为主库"),
    StepAction.DEMOTE_DR: Text("Demote the DR database", "将灾备中心数据库降为备库"),
    StepAction.ATTACH_CITY: Text("Make the active sites follow the DR site", "使生产中心从灾备中心复制数据"),
    StepAction.PROMOTE_CITY: Text("Promote the active site's database", "将生产中心数据库提升为主库"),
    StepAction.FORCE_CITY: Text("Force the promotion of an active site's database", "强制提升生产中心数据库"),
    StepAction.ATTACH_DR: Text("Make the DR site follow the active sites", "使灾备中心从生产中心复制数据"),
    StepAction.COMPARE_FORKS: Text("Compare the diverged timelines", "比对分叉的时间线"),
    StepAction.REBUILD_CITY: Text("Rebuild the active sites' databases", "重建生产中心数据库"),
    StepAction.SAVE_DIVERGED: Text("Save the diverged writes", "保存分叉之后的写入"),
    StepAction.MOVE_STANDBY_LEADER: Text("Move the standby leader", "切换备用集群领导者"),
    StepAction.PREPARE_MOVE: Text("Prepare the switchover", "切换准备"),
    StepAction.ROUTE: Text("Route clients to the new primary", "将访问路由至新主库"),
    StepAction.START: Text("Start the database", "启动数据库"),
    StepAction.AWAIT_COPY: Text("Wait for the standby to catch up", "等待备库完成同步"),
    StepAction.VERIFY_WRITE: Text("Verify a write", "验证写入"),
}
PHASE_DESCRIPTIONS = {
    "baseline": Text("Measure normal service with test clients", "启动测试客户端，测量正常状态下的服务基线"),
    "hold": Text("Observe whether the service stays up", "观察服务是否持续稳定"),
    "rejoin": Text("Wait for all members to rejoin and be healthy", "等待各节点重新加入并恢复健康"),
    "count": Text("Read back the acknowledged writes", "读回并清点已确认的写入"),
}
"""The drill phases that get their own line in the printed record, because no other event describes them."""
GATE_DESCRIPTIONS = {
    "gate": Text("Check the cloud's health before the start", "开始前检查云平台健康状况"),
    "applications": Text("Check the applications before the start", "开始前检查各应用"),
    "two-observers": Text("Confirm the failure from two locations", "由两处观察点确认故障"),
    "by-cluster": Text("Leave the decision to the database cluster", "由数据库集群自行判定切换"),
    "by-person": Text("The operator decides to fail over", "由操作人员决定切换"),
}
_ACTION_BY_RULE = {rule.id: rule.action for rules in RULES_BY_PLAN_KIND.values() for rule in rules}
DONE, NOT_DONE = Text("Done", "已完成"), StyledText(Text("Not done", "未完成"), "fail")
NO_RESULT = StyledText(Text("Outcome unknown", "结果未知"), "unknown")


class _Line(NamedTuple):
    what: PaperCell
    outcome: CellPart = ""
    is_unexpected: bool = False


def list_log_entries(cloud: Cloud, events: Sequence[Event]) -> Iterator[LogEntry]:
    """Yield a line of the printed record for each check, action and incident in a run's journal.

    An action is listed at its start time, together with its result.
    """
    stages, stage = list(RecordStage), RecordStage.PREPARE
    for event in events:
        if event.kind == EventKind.PHASE_BEGAN:
            stage = max(stage, STAGE_BY_FIRST_PHASE.get(event.data["phase"], stage), key=stages.index)
        if event.kind not in _SHOWN_WITH_THEIR_START:
            describe = _DESCRIBERS.get(event.kind, _describe_incident)
            if line := describe(cloud, event, events[event.seq + 1 :]):
                yield LogEntry(stage, datetime.fromisoformat(event.at), *line)


def name_fault(cloud: Cloud, fault: Mapping[str, Any]) -> Text:
    """Return a journaled fault with its target, such as "network cut (site north)"."""
    label = FAULT_LABELS.get(fault["fault"], Text(fault["fault"], fault["fault"]))
    target = name_target(cloud, fault["target"]["kind"], fault["target"]["name"])
    return Text(f"{label.en} ({target.en})", f"{label.zh}（{target.zh}）")


def _find_result(intent: Event, later: Sequence[Event], kinds: set[EventKind], *keys: str) -> Event | None:
    """Return the event that records the result of the action announced by `intent`, or None.

    This is the last event of `kinds` that has the same values for `keys`, before the action is attempted again.
    """
    result = None
    for event in later:
        if all(event.data.get(key) == intent.data.get(key) for key in keys):
            if event.kind == intent.kind:
                break
            result = event if event.kind in kinds else result
    return result


def _describe_done(seconds: float | None) -> Text:
    taken = format_measured_seconds(seconds)
    return DONE if seconds is None else Text(f"Done in {taken.en}", f"已完成，用时 {taken.zh}")


def _list_details(data: Mapping[str, Any], *keys: str) -> list[CellPart]:
    found = (data.get(key) for key in keys)
    return [StyledText(capitalize(read_text(one)), "note") for one in found if isinstance(one, dict) and "zh" in one]


def _describe_start(_cloud: Cloud, _event: Event, _later: Sequence[Event]) -> _Line:
    return _Line(Text("Start the run and its journal", "开始执行，启用事件日志"))


def _describe_end(_cloud: Cloud, event: Event, _later: Sequence[Event]) -> _Line:
    # Reasons whose id starts with D are errors and interrupts; the others are verdict rules, which the summary lists.
    errors = [one for one in event.data.get("reasons") or () if str(one.get("rule")).startswith("D")]
    details = [StyledText(capitalize(read_text(one)), "note") for one in errors]
    if errors:
        return _Line([Text("The run ends abnormally", "执行异常结束"), *details], "", is_unexpected=True)
    return _Line(Text("The run ends", "执行结束"))


def _describe_phase(_cloud: Cloud, event: Event, later: Sequence[Event]) -> _Line | None:
    if (what := PHASE_DESCRIPTIONS.get(event.data["phase"])) is None:
        return None
    ended = _find_result(event, later, {EventKind.PHASE_ENDED}, "phase")
    if ended and ended.data.get("verdict") == "pass":
        return _Line(what, _describe_done(ended.data.get("seconds")))
    return _Line(what, NOT_DONE if ended else NO_RESULT, is_unexpected=True)


def _describe_gate(_cloud: Cloud, event: Event, _later: Sequence[Event]) -> _Line:
    if event.row == STOP_GATE:
        reason = _list_details(event.data, "reason")
        stopped = StyledText(Text("Stopped", "已中止"), "fail")
        return _Line([Text("A stop condition is met", "触发中止条件"), *reason], stopped, is_unexpected=True)
    what: list[CellPart] = [GATE_DESCRIPTIONS.get(event.row, Text(f"Check {event.row}", f"检查项 {event.row}"))]
    if event.row not in GATE_DESCRIPTIONS:
        what += _list_details(event.data, "reason")
    if down := event.data.get("down"):
        names = join_names(down)
        return _Line(what, StyledText(Text(f"Down: {names.en}", f"不可用：{names.zh}"), "fail"), is_unexpected=True)
    if event.data.get("passed") is not True:
        return _Line(what, StyledText(Text("Not met", "不满足条件"), "fail"), is_unexpected=True)
    if count := len(event.data.get("remarks") or ()):
        return _Line(what, Text(f"Met; warnings in the journal: {count}", f"满足条件，日志中另有 {count} 条警告"))
    return _Line(what, Text("Met", "满足条件"))


def _describe_injection(cloud: Cloud, event: Event, later: Sequence[Event]) -> _Line:
    fault = name_fault(cloud, event.data)
    what = [Text(f"Inject the fault: {fault.en}", f"注入故障：{fault.zh}"), *_list_details(event.data, "meaning")]
    if _find_result(event, later, {EventKind.FAULT_INJECTED}, "fault", "target"):
        return _Line(what, Text("In effect", "已生效"))
    return _Line(what, NO_RESULT, is_unexpected=True)


def _describe_healing(cloud: Cloud, event: Event, later: Sequence[Event]) -> _Line:
    fault = name_fault(cloud, event.data)
    what = Text(f"Remove the fault: {fault.en}", f"撤除故障：{fault.zh}")
    healed = _find_result(event, later, {EventKind.HEALED}, "fault", "target")
    if healed and healed.data.get("ok") is True:
        return _Line(what, Text("Removed", "已撤除"))
    details = _list_details(healed.data, "trouble") if healed else []
    return _Line([what, *details], NOT_DONE if healed else NO_RESULT, is_unexpected=True)


def _describe_step(cloud: Cloud, event: Event, later: Sequence[Event]) -> _Line:
    rule = str(event.data.get("rule"))
    label = ACTION_LABELS[_ACTION_BY_RULE[rule]] if rule in _ACTION_BY_RULE else Text(rule, rule)
    where = join_names(filter(None, (event.data.get("service"), name_site(cloud, str(event.data.get("target"))))))
    what = Text(f"{label.en} ({where.en})", f"{label.zh}（{where.zh.replace('、', '，')}）")
    done = _find_result(event, later, {EventKind.STEP_DONE, EventKind.STEP_DOUBT}, "step")
    if done and done.data.get("answer") == "yes":
        return _Line(what, _describe_done(done.data.get("seconds")))
    outcome = NOT_DONE if done and done.data.get("answer") == "no" else NO_RESULT
    return _Line([what, *(_list_details(done.data, "detail") if done else ())], outcome, is_unexpected=True)


def _describe_approval(_cloud: Cloud, event: Event, _later: Sequence[Event]) -> _Line:
    who = event.data.get("who") or event.data.get("by")
    return _Line(Text(f"Record the second person's approval (account {who})", f"登记第二人对方案的批准（账号 {who}）"))


def _describe_incident(_cloud: Cloud, event: Event, _later: Sequence[Event]) -> _Line:
    """Describe any other event, such as a resume or the loss of etcd, so that none is left out of the record."""
    label = capitalize(words.KINDS.get(event.kind, Text(event.kind, event.kind)))
    is_unexpected = event.kind not in {EventKind.STORE_BACK, EventKind.STEP_WAITING, EventKind.HOSTS_READ}
    if event.data.get("closes") and event.kind == EventKind.RESUMED:
        return _Line(Text("Close the incident, because its hosts are back", "主机均已恢复，结束该事件"))
    return _Line([label, *_list_details(event.data, "reason")], "", is_unexpected)


_SHOWN_WITH_THEIR_START = frozenset(
    {
        EventKind.PHASE_ENDED,
        EventKind.FAULT_INJECTED,
        EventKind.HEALED,
        EventKind.STEP_DONE,
        EventKind.STEP_DOUBT,
        EventKind.MEASURED,
    }
)
_DESCRIBERS: dict[str, Callable[[Cloud, Event, Sequence[Event]], _Line | None]] = {
    EventKind.RUN_BEGAN: _describe_start,
    EventKind.RUN_ENDED: _describe_end,
    EventKind.PHASE_BEGAN: _describe_phase,
    EventKind.GATE: _describe_gate,
    EventKind.FAULT_INTENT: _describe_injection,
    EventKind.HEAL_INTENT: _describe_healing,
    EventKind.STEP_INTENT: _describe_step,
    EventKind.APPROVAL: _describe_approval,
}
