"""Words a notification of Alertmanager for people, within a messenger's size limit."""

from __future__ import annotations

from typing import Any

TEST_ALERT = "DeployTest"
WORDS = {
    "en": {
        "title": "[{cloud}] {firing} firing, {resolved} resolved",
        "more": "... and {} more: run govcloud status",
        "critical": "CRITICAL",
        "warning": "WARNING",
        "none": "TEST",
        "resolved": "RESOLVED",
        "drill": " (during the drill {})",
    },
    "zh": {
        "title": "[{cloud}] 告警 {firing} 条，已恢复 {resolved} 条",
        "more": "……另有 {} 条，请执行 govcloud status",
        "critical": "严重",
        "warning": "警告",
        "none": "测试",
        "resolved": "已恢复",
        "drill": "（演练 {} 期间）",
    },
}
RESERVE_BYTES = 100
"""Room for the line that counts the omitted alerts."""


def format_message(alerts: list[Any], language: str, max_bytes: int) -> str:
    """Return a title line, the alerts with the latest change first, and as many of their actions as then fit."""
    words, suffix = WORDS[language], "_zh" if language == "zh" else ""
    firing = sum(alert["status"] == "firing" for alert in alerts)
    title = words["title"].format(cloud=alerts[0]["labels"].get("cloud"), firing=firing, resolved=len(alerts) - firing)
    summaries, actions = [], {}
    for alert in sorted(alerts, key=lambda one: one["startsAt" if one["status"] == "firing" else "endsAt"])[::-1]:
        labels, texts, is_firing = alert["labels"], alert["annotations"], alert["status"] == "firing"
        state = words.get(labels.get("severity", "") if is_firing else "resolved", words["warning"])
        drill = words["drill"].format(labels["drill"]) if labels.get("drill") else ""
        summaries.append(f"[{state}] {labels['alertname']}: {texts.get('summary' + suffix, '')}{drill}")
        if is_firing and (action := texts.get("action" + suffix)):
            actions[labels["alertname"]] = f"{labels['alertname']}: {action}"
    lines, room = [title], max_bytes - RESERVE_BYTES - len(title.encode())
    for position, text in enumerate((*summaries, *actions.values())):
        # A department's host can choose some labels, and messengers read `<at>` as a mention of a whole group.
        line = " ".join(text.replace("<", "＜").split())[:500]
        room -= len(line.encode()) + 1
        if room < 0:
            lines += [words["more"].format(len(summaries) - position)] if position < len(summaries) else []
            break
        lines.append(line)
    return "\n".join(lines)
