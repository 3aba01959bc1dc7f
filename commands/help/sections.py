"""Lists the commands in `--help` by task, each with the first sentence of its help."""

import re
from collections.abc import Iterator, Mapping

from govcloud.text import Text

SECTIONS: dict[str, dict[Text, tuple[str, ...]]] = {
    "govcloud": {
        Text("Design", "设计"): ("init", "discover", "validate", "assess", "schema"),
        Text("Deploy", "部署"): ("lab", "preflight", "bundle", "plan", "deploy", "routes", "timers", "destroy"),
        Text("Monitor", "监控"): ("status", "dashboard", "drift", "usage"),
        Text("Recover", "恢复"): ("recover", "approve", "vouch", "restore", "join"),
        Text("Rehearse", "演练"): ("drill", "report", "handbook"),
        Text("Applications and data", "应用与数据"): ("app", "protect", "flow", "wave", "migrate"),
        Text("Maintain", "维护"): ("switchover", "secrets", "state", "inventory"),
    },
    "app": {
        Text("Onboard", "接入"): ("add", "probe", "load", "list"),
        Text("Credentials", "凭据"): ("credentials", "secret", "certificate"),
    },
    "drill": {
        Text("Prepare", "准备"): ("list", "show", "plan"),
        Text("Run", "执行"): ("run", "test-failover", "resume", "stop", "allow"),
        Text("Clean up", "清理"): ("heal", "clean", "remove-test-failover"),
        Text("Review", "回顾"): ("history", "papers"),
    },
    "lab": {
        Text("Run the lab", "运行实验环境"): ("check", "up", "status", "shell", "down"),
        Text("Inject faults", "注入故障"): ("cut", "slow", "power", "heal"),
    },
    "protect": {
        Text("Copy and check", "复制与检查"): ("run", "verify", "test", "status"),
        Text("Return and remove", "回切与清理"): ("failback", "remove"),
    },
    "state": {
        Text("Inspect", "查看"): ("list", "verify", "export"),
        Text("Repair and move", "修复与迁移"): ("sync", "adopt", "recover", "import", "move"),
    },
}
"""The sections of each command group, by its name. A group of only a few commands needs none."""


def format_sections(group: str, helps: Mapping[str, str], lang: str) -> Iterator[str]:
    """Yield the lines that list a group's commands. `helps` has the help text of each."""
    remaining, width = dict(helps), max(map(len, helps))
    for title, names in {**SECTIONS.get(group, {}), Text("Commands", "命令"): tuple(helps)}.items():
        rows = [f"  {name:<{width}}  {_summarize(remaining.pop(name))}" for name in names if name in remaining]
        if rows:
            yield from ("", Text(f"{title.en}:", f"{title.zh}：").say(lang), *rows)


def _summarize(help_text: str) -> str:
    return re.split(r"\.(?:\s|$)|。", help_text, maxsplit=1)[0]
