"""Renders docs/reference/alerts.md from the alert rules; `python -m tests.docs.alerts` writes it."""

import re
from typing import Any

import yaml

from health.kinds.monitoring import TEST_ALERT_ANNOTATIONS
from health.status.report import RULES
from tests.docs.drills import table
from tests.repository.sources import ROOT

PAGE_PATH = "docs/reference/alerts.md"
RULES_PATH = "playbooks/roles/monitoring/files/alerts.yml"
TEMPLATE_VARIABLE = re.compile(r"\{\{ \$(?:labels\.)?(\w+) \}\}")
MANUAL_PATH = re.compile(r"docs/([a-z/-]+\.md(?:#[\w-]+)?)")
INTRODUCTION = f"""# Alerts 告警

`make docs` generates this page from the [alert rules](../../{RULES_PATH}), which have the exact conditions.
[Monitoring](../how-to/monitoring.md) explains how to receive alerts.

If many alerts fire at once, start with [`govcloud recover`](../runbooks/recover.md). Run `govcloud` commands on an
operator's machine, with the cloud's topology. `<instance>` and similar placeholders are the alert's labels.

多条告警同时触发时，请先执行 [`govcloud recover`](../zh/recover.md)。
`govcloud` 命令须在控制机上针对本云的拓扑执行。`<instance>` 等占位符为告警的标签。"""


def load_alerts() -> list[dict[str, Any]]:
    """Return the rule of every alert, sorted by name, including the test alert that `deploy` sends."""
    groups = yaml.safe_load((ROOT / RULES_PATH).read_text(encoding="utf-8"))["groups"]
    test_alert = {"alert": "DeployTest", "labels": {"severity": "none"}, "annotations": TEST_ALERT_ANNOTATIONS}
    return sorted([test_alert, *(rule for group in groups for rule in group["rules"])], key=lambda rule: rule["alert"])


def render_page() -> str:
    """Return the page: the health rules with their alerts, and then one entry per alert."""
    alerts = load_alerts()
    rows = sorted((rule.id, rule.reason.en, _link_alerts(rule.id, alerts)) for rule in RULES)
    overview = table(("Rule of `govcloud status`", "Requirement", "Alerts"), rows)
    parts = (INTRODUCTION, "## Health rules", overview, "## What to do", *map(_render_entry, alerts))
    return "\n\n".join(parts) + "\n"


def _link_alerts(rule_id: str, alerts: list[dict[str, Any]]) -> str:
    names = (alert["alert"] for alert in alerts if alert["labels"].get("rule") == rule_id)
    return ", ".join(f"[{name}](#{name.lower()})" for name in names)


def _render_entry(alert: dict[str, Any]) -> str:
    texts = {key: _convert_to_markdown(text) for key, text in alert["annotations"].items()}
    delay = f" Fires after {alert['for']}." if "for" in alert else ""
    return (
        f"### {alert['alert']}\n\n"
        f"Severity: **{alert['labels']['severity']}**.{delay}\n\n"
        f"- **Meaning:** {texts['summary']}.\n"
        f"- **Action:** {texts['action']}\n"
        f"- **含义**：{texts['summary_zh']}。\n"
        f"- **处理**：{texts['action_zh']}"
    )


def _convert_to_markdown(annotation: str) -> str:
    return MANUAL_PATH.sub(r"[\1](../\1)", TEMPLATE_VARIABLE.sub(r"`<\1>`", annotation))


if __name__ == "__main__":
    (ROOT / PAGE_PATH).write_text(render_page(), encoding="utf-8")
