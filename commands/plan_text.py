"""Describes a plan in a narrow terminal: what it does, what it may lose, and the commands that get it approved."""

import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import cycle
from pathlib import Path
from typing import Any

from govcloud.text import Text

WRONG, WILL_DO = Text("What is wrong", "故障情况"), Text("What will be done", "将要执行的操作")
MAY_LOSE, TO_TYPE = Text("What may be lost", "可能丢失的数据"), Text("What to type", "需要输入的命令")
DRILL_LOSS = Text(
    "the steps that need approval can lose acknowledged writes that have not reached the new primary",
    "须批准的步骤可能丢失已确认、但尚未到达新主库的写入",
)
BREAK_GLASS_LOSS = Text(
    "the journal may lack the latest steps; unless the lost sites are fenced, two primaries can accept writes",
    "日志可能缺少最近的步骤；若失联的中心未被隔离，可能出现两个接受写入的主库",
)


def build_section(title: Text, lines: Iterable[Text]) -> list[Text]:
    """Return a heading and its indented lines, or nothing if there are no lines."""
    body = [Text(f"  {line.en}", f"  {line.zh}") for line in lines]
    return [title, *body] if body else []


def format_command(*words: str | Path) -> Text:
    """Return a command as an indented line of its own, quoted for a shell."""
    line = f"    {shlex.join(map(str, words))}"
    return Text(line, line)


def describe_steps(content: Mapping[str, Any]) -> Iterator[Text]:
    """Yield a plan's title, services, sites and steps. `content` is what the plan's digest covers."""
    script = content["script"]
    title, services, case = script["scenario"]["title"], ", ".join(script["services"]), script["courses"][0]["case"]
    yield Text(f"plan: {title['en']} ({services})", f"方案：{title['zh']}（{services}）")
    yield Text(f"the primary will be at {case['to']}", f"主库将位于 {case['to']}")
    by_rule: dict[str, list[Mapping[str, Any]]] = {}
    for step in content["steps"]:
        by_rule.setdefault(step["rule"], []).append(step)
    for number, (rule, steps) in enumerate(by_rule.items(), 1):
        name, why = " ".join((rule, ", ".join(dict.fromkeys(step["target"] for step in steps)))), steps[0]["reason"]
        mark = Text(" [needs approval]", "（须批准）") if steps[0]["consent"] == "second-person" else Text("", "")
        yield Text(f"{number}. {name}{mark.en}: {why['en']}", f"{number}. {name}{mark.zh}：{why['zh']}")


def describe_plan(content: Mapping[str, Any]) -> list[Text]:
    """Return what the plan in a plan file does and may lose. Raises LookupError or TypeError if it is malformed."""
    if "break-glass" in content:
        run = content["break-glass"]
        actions = [Text(f"resume the run {run} without an etcd quorum", f"在 etcd 失去多数派时继续执行 {run}")]
        losses = [BREAK_GLASS_LOSS]
    elif "script" in content:
        actions = list(describe_steps(content))
        losses = read_stated_loss(content) if "stated_loss" in content else [DRILL_LOSS]
    else:
        actions, losses = _read_lines(content["actions"]), _read_lines(content["losses"])
    return build_section(WILL_DO, actions) + build_section(MAY_LOSE, losses)


def read_stated_loss(content: Mapping[str, Any]) -> list[Text]:
    return _read_lines(content["stated_loss"]["lines"])


def _read_lines(lines: Iterable[Mapping[str, Any]]) -> list[Text]:
    return [Text(str(line["en"]), str(line["zh"])) for line in lines]


def describe_signing(
    topology: Path, plan_file: Path, approvers: Sequence[str], unconfirmed: Sequence[str], options: Sequence[str | Path]
) -> Iterator[Text]:
    """Yield the commands that attest to the `unconfirmed` sites, approve a plan, and run it with `options`."""
    if not approvers:
        yield Text(
            "this plan needs a second person, but no usable approvers file lists anyone but you; "
            "see docs/how-to/go-live.md#who-may-approve",
            "该方案须第二人批准，但没有可用的批准人文件，或其中只有您本人；见 docs/zh/go-live.md#批准人",
        )
        return
    names, approval = ", ".join(approvers), f"{plan_file.stem}.approval"
    yield Text(
        f"this plan needs a second person: {names}. Any of them may sign, with their own name and private key.",
        f"该方案须第二人批准：{names}。其中任何一人均可签署，须使用本人的姓名和私钥。",
    )
    if unconfirmed:
        yield Text(
            "for each site that cannot be reached, someone who saw it powered off runs (valid for 1 hour):",
            "对每个无法连接的中心，由亲眼确认其已断电的人执行（1 小时内有效）：",
        )
    for site, who in zip(unconfirmed, cycle(approvers), strict=False):
        yield format_command("govcloud", "vouch", topology, "--site", site, *_sign_as(who, f"{site}.off"))
    yield Text(
        "the approver reads and signs the plan; on another machine, copy the plan file to the current directory:",
        "批准人阅读并签署方案；若在另一台机器上，请先把方案文件复制到当前目录：",
    )
    yield format_command("govcloud", "approve", topology, "--plan", plan_file, *_sign_as(approvers[0], approval))
    yield Text("with the signed files in the current directory, you run:", "将签署的文件放入当前目录后，由您执行：")
    vouched = (word for site in unconfirmed for word in ("--vouched", f"{site}.off"))
    yield format_command(
        "govcloud", "recover", topology, *options, *vouched, "--approval", approval, "--allow-data-loss"
    )


def _sign_as(who: str, output: str) -> tuple[str, ...]:
    return "--as", who, "--key", f"{who}.key", "--output", output
