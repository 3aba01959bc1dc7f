"""The Chinese and English labels of the HTML report."""

from collections.abc import Iterable, Mapping
from typing import Any

from dr_drills.evidence import phases
from govcloud.text import Text
from govcloud.times import format_time
from topology.derived.protection import ProtectionState
from topology.language import labels

VERDICTS = {name: Text(word.en.upper(), word.zh) for name, word in labels.VERDICTS.items()}
PHASES, TARGETS = phases.PHASE_TITLES, labels.TARGETS
SIGNS: dict[str, str] = {"pass": "✓", "fail": "✗", "unknown": "?"}
ANSWERS: dict[str, Text] = {
    "yes": Text("done", "已完成"),
    "no": Text("not done", "未完成"),
    "unknown": Text("unknown", "未知"),
}
KINDS: dict[str, Text] = {
    "run-began": Text("run started", "执行开始"),
    "gate": Text("gate", "门禁"),
    "phase-began": Text("phase started", "阶段开始"),
    "phase-ended": Text("phase ended", "阶段结束"),
    "fault-intent": Text("about to inject fault", "即将注入故障"),
    "fault-injected": Text("fault injected", "故障已注入"),
    "step-intent": Text("step started", "步骤开始"),
    "step-done": Text("step ended", "步骤结束"),
    "step-waiting": Text("step waits for its precondition", "步骤等待前提条件"),
    "step-doubt": Text("step refused or outcome unknown", "步骤被拒绝或结果未知"),
    "approval": Text("approval", "批准"),
    "heal-intent": Text("about to heal fault", "即将撤除故障"),
    "healed": Text("fault healed", "故障已撤除"),
    "hosts-read": Text("read the hosts' own records", "读取主机自身的记录"),
    "measured": Text("measured", "测量"),
    "run-ended": Text("run ended", "执行结束"),
    "torn-tail": Text("incomplete line removed", "截去残缺行"),
    "resumed": Text("resumed", "继续执行"),
    "store-lost": Text("etcd unreachable; journal kept locally", "etcd 不可达，日志仅写入本地"),
    "store-back": Text("journal in etcd caught up", "etcd 中的日志已追平"),
    "break-glass": Text("continued without etcd quorum (break-glass)", "etcd 无多数派，经紧急授权继续"),
}
CLIENTS: dict[str, Text] = {
    "writer": Text("writes rows", "写入"),
    "citizen": Text("submits requests to the application", "应用请求"),
    "reader": Text("reads rows", "只读查询"),
    "resolver": Text("queries DNS", "域名解析"),
    "uploader": Text("uploads objects", "上传对象"),
    "transaction": Text("writes through the application", "经应用写入"),
    "readiness": Text("checks readiness", "就绪检查"),
}
APPLICATION_RESULTS: dict[str, Text] = {
    **VERDICTS,
    **{str(state): state.label for state in ProtectionState},
    "not-measured": Text("not measured", "未测量"),
}
ROLES: dict[str, Text] = {"active": Text("active", "双活"), "dr": Text("DR", "灾备")}
STATES: dict[str, Text] = {"lost": Text("down", "中断"), "hit": Text("degraded", "降级"), "well": Text("", "")}
LEDGER: tuple[tuple[str, Text, Text], ...] = (
    (
        "acknowledged",
        Text("acknowledged", "已确认"),
        Text("the client was told that the write succeeded", "客户端已收到成功确认"),
    ),
    ("lost", Text("lost", "丢失"), Text("acknowledged, but missing after the rejoin", "已确认，但重新加入后不存在")),
    (
        "recovered",
        Text("recovered", "找回"),
        Text("missing before the rejoin, present after it", "重新加入前缺失，之后存在"),
    ),
    ("unexpected", Text("unexpected", "意外"), Text("refused, but present in the database", "已拒绝，却仍然存在")),
    (
        "indeterminate_present",
        Text("in doubt, present", "存疑且存在"),
        Text("the client got no clear response; the row exists", "未得到明确响应；记录存在"),
    ),
    (
        "indeterminate_absent",
        Text("in doubt, absent", "存疑且不存在"),
        Text("the client got no clear response; the row does not exist", "未得到明确响应；记录不存在"),
    ),
)
OBJECTS: dict[str, Text] = {
    "acknowledged": Text("acknowledged", "已确认"),
    "lost": Text("lost", "丢失"),
    "found": Text("read back", "可读回"),
    "at_every_site": Text("at every site", "各中心均有"),
    "not_acknowledged": Text("not acknowledged", "未获确认"),
    "longest_pause_s": Text("longest pause, s", "最长停顿（秒）"),
}
RESTORES = {
    "restore": Text("Restore", "恢复"),
    "rehearsal": Text("Restore rehearsal", "恢复演练"),
    "rebuild": Text("Rebuild from backups", "从备份重建"),
}
FLOW_RUNS = {
    "resync": Text("Resynchronisation", "重新同步"),
    "start": Text("Start of a migration", "开始迁移"),
    "cut-over": Text("Cut-over", "割接"),
    "roll-back": Text("Rollback", "回退"),
    "compare": Text("Comparison", "比对"),
}
FLOW_FIGURES = {
    "rows": Text("; {:,} rows compared", "；已比对 {:,} 行"),
    "downtime_s": Text(", closed for {:g} s", "，停机 {:g} 秒"),
    "missing": Text(", {:,} added", "，新增 {:,} 行"),
    "extra": Text(", {:,} removed", "，删除 {:,} 行"),
}
CHANGE_STATES = {
    "done": Text("done", "已完成"),
    "not-done": Text("not done", "未执行"),
    "unknown": Text("unknown", "未知"),
}
TABLE_STATES = {
    "same": Text("same", "一致"),
    "differs": Text("differs", "不一致"),
    "missing": Text("missing", "缺失"),
    "new": Text("new", "新增"),
    "unknown": Text("unknown", "未知"),
}
CHANGES = {
    "create-table": Text("create table {table} in {database}", "在 {database} 中创建表 {table}"),
    "replace-rows": Text("replace the rows of {table} in {database}", "替换 {database} 中 {table} 的数据"),
    "create-database": Text("create database {database}", "创建数据库 {database}"),
    "replace-database": Text("replace database {database}, ending its sessions", "替换数据库 {database} 并断开其会话"),
    "restore-files": Text(
        "restore the files in {path}; replaced and newer files go to the history",
        "恢复 {path} 中的文件；被替换的及较新的文件转入历史版本",
    ),
    "resync": Text("make the target of {flow} equal to its source", "使 {flow} 的目标与源一致"),
    "start": Text("copy and follow {flow}", "复制并持续同步 {flow}"),
    "cut-over": Text("switch {flow} to the cloud", "将 {flow} 割接上云"),
    "roll-back": Text("switch {flow} back to the old server", "将 {flow} 回退到原服务器"),
    "compare": Text("compare the rows at both ends of data flow {flow}", "比对 {flow} 的两端"),
    "rebuild-cluster": Text(
        "rebuild all members of {database} from {repository}; writes after {until} are lost",
        "从 {repository} 重建 {database} 的所有节点；{until} 之后写入的数据将丢失",
    ),
}


def change(entry: Mapping[str, Any]) -> Text:
    """Describe one change that a restore or an action on a data flow makes to the live data."""
    values = {**entry, "until": format_time(entry["until"])} if "until" in entry else entry
    parts = [[text.format_map(values) for text in CHANGES[entry["action"]]]]
    parts += [[text.format(entry[key]) for text in figure] for key, figure in FLOW_FIGURES.items() if key in entry]
    return Text(*map("".join, zip(*parts, strict=True)))


def describe_outage_total(summary: Mapping[str, Any]) -> Text:
    """Return the words that follow the longest of several outages. `summary` comes from `summarize_outages`."""
    count, total_s = summary["count"], summary["total_s"]
    en, zh = f"longest of {count}", f"{count} 次中最长"
    return Text(en, zh) if total_s is None else Text(f"{en}, {total_s:.1f} s in total", f"{zh}，合计 {total_s:.1f} 秒")


def list_application_notes(entry: Mapping[str, Any]) -> list[Text]:
    """Return the notes below an application's row in the report: further outages, lost data, and missing protection."""
    notes, outage = [], entry["outage"]
    if count := outage["other_interruptions"]:
        longest = "?" if outage["longest_high_s"] is None else f"{outage['longest_high_s']:.1f}"
        notes.append(
            Text(
                f"Other interruptions: {count}. The longest of all lasted up to {longest} s.",
                f"另有 {count} 次中断；全部中断中最长不超过 {longest} 秒。",
            )
        )
    for part, noun in (("records", Text("Records", "记录")), ("files", Text("Files", "文件"))):
        if (counts := entry[part]) and (counts["missing_before"] or counts["lost"]):
            missing, recovered, later = counts["missing_before"], counts["recovered"], counts["lost_later"]
            notes.append(
                Text(
                    f"{noun.en} missing after the failover: {missing}; of those, back after the rejoin: {recovered}; "
                    f"lost later: {later}.",
                    f"{noun.zh}：切换后缺失 {missing}，其中重新加入后找回 {recovered}；此后又丢失 {later}。",
                )
            )
    if entry["protection"] != "protected":
        reason = entry["protection_reason"]
        notes.append(Text(f"It cannot pass, because {reason['en']}.", f"不能算作通过：{reason['zh']}。"))
    return notes


def group_unmeasured(entries: Iterable[Mapping[str, Any]]) -> dict[tuple[str, Text], list[Mapping[str, str]]]:
    """Return the titles of the applications that were not measured, by their result and its reasons."""
    groups: dict[tuple[str, Text], list[Mapping[str, str]]] = {}
    for entry in entries:
        reason = Text(**entry["not_measured"])
        if entry["protection"] != "protected":
            more = entry["protection_reason"]
            reason = Text(f"{reason.en}; {more['en']}", f"{reason.zh}；{more['zh']}")
        groups.setdefault((entry["result"], reason), []).append(entry["title"])
    return groups
