"""The words of the page, in both languages."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from dr_drills.evidence import phases
from govcloud.text import Text
from topology.language import labels as words

VERDICTS = {name: Text(word.en.upper(), word.zh) for name, word in words.VERDICTS.items()}
PHASES, TARGETS = phases.TITLES, words.TARGETS
SIGNS: dict[str, str] = {"pass": "✓", "fail": "✗", "unknown": "?"}
ANSWERS: dict[str, Text] = {
    "yes": Text("done", "已完成"),
    "no": Text("not done", "未完成"),
    "unknown": Text("unknown", "未知"),
}
KINDS: dict[str, Text] = {
    "run-began": Text("run began", "演练开始"),
    "gate": Text("gate", "门禁"),
    "phase-began": Text("phase began", "阶段开始"),
    "phase-ended": Text("phase ended", "阶段结束"),
    "fault-intent": Text("about to inject", "即将注入故障"),
    "fault-injected": Text("fault in force", "故障已注入"),
    "step-intent": Text("step begins", "步骤开始"),
    "step-done": Text("step ended", "步骤结束"),
    "step-doubt": Text("step in doubt", "步骤存疑"),
    "approval": Text("approval", "批准"),
    "heal-intent": Text("about to heal", "即将恢复"),
    "healed": Text("healed", "已恢复"),
    "measured": Text("measured", "测量"),
    "run-ended": Text("run ended", "演练结束"),
    "torn-tail": Text("torn line cut off", "截去残缺行"),
    "resumed": Text("resumed", "继续执行"),
}
CLIENTS: dict[str, Text] = {
    "writer": Text("writes rows", "写入"),
    "citizen": Text("applies for a certificate", "市民办事"),
    "reader": Text("reads", "只读查询"),
    "resolver": Text("asks the entrance", "域名解析"),
}
ROLES: dict[str, Text] = {"active": Text("active", "双活"), "dr": Text("DR", "灾备")}
STATES: dict[str, Text] = {"lost": Text("hit", "受影响"), "hit": Text("a part hit", "部分受影响"), "well": Text("", "")}
LEDGER: tuple[tuple[str, Text, Text], ...] = (
    ("acknowledged", Text("acknowledged", "已确认"), Text("the client was told they are safe", "客户端已收到成功确认")),
    ("lost", Text("lost", "丢失"), Text("acknowledged, and gone after the rejoin", "已确认，但归队后不存在")),
    (
        "recovered",
        Text("recovered", "找回"),
        Text("missing before the rejoin, there after it", "归队前缺失，归队后存在"),
    ),
    ("unexpected", Text("unexpected", "意外"), Text("refused, and there all the same", "已拒绝，却仍然存在")),
    (
        "indeterminate_present",
        Text("in doubt, there", "存疑且存在"),
        Text("no clear answer; the row is there", "未得到明确答复；记录存在"),
    ),
    (
        "indeterminate_absent",
        Text("in doubt, absent", "存疑且不存在"),
        Text("no clear answer; the row is not there", "未得到明确答复；记录不存在"),
    ),
)
OBJECTS: dict[str, Text] = {
    "acknowledged": Text("acknowledged", "已确认"),
    "lost": Text("lost", "丢失"),
    "found": Text("found again", "已找回"),
    "at_every_site": Text("at every site", "各中心均有"),
    "not_acknowledged": Text("not acknowledged", "未获确认"),
    "longest_pause_s": Text("longest pause, s", "最长停顿（秒）"),
}
RESTORES = {
    "restore": Text("Restore", "恢复"),
    "rehearsal": Text("Rehearsal of a restore", "恢复演练"),
    "rebuild": Text("Rebuild from backups", "从备份重建"),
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
    "rebuild-cluster": Text(
        "rebuild all copies of {database} from {repository}; what was written after {until} is lost",
        "从 {repository} 重建 {database} 的所有副本；{until} 之后写入的数据将丢失",
    ),
}


def change(row: Mapping[str, Any]) -> Text:
    """Return what a restore does to the live data."""
    return Text(*(text.format_map(row) for text in CHANGES[row["action"]]))
