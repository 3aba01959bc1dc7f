"""Finds new and changed commands. Their effect cannot be read from a topology, so a reviewer has to judge it."""

from collections.abc import Iterator

from govcloud.text import Text
from topology.changes.change import CloudRevision, Harm, TopologyChange
from topology.changes.rules import CHANGED_COMMAND, CHANGED_POWER_CONTROL
from topology.diagnostics.rules import Path
from topology.review.command_lines import list_host_commands, list_power_commands


def find_changed_commands(change: TopologyChange) -> Iterator[Harm]:
    """Yield a warning for changed power control, and a note for each changed command of an existing application."""
    known = set(list_power_commands(change.before))
    for command in (one for one in list_power_commands(change.after) if one not in known):
        site = command.path[1]
        message = Text(
            f"the power control of {site} changes, and failover trusts it to fence the old primary",
            f"{site} 的电源控制发生变化，而故障切换依靠它隔离原主库",
        )
        advice = Text(
            "check on a spare server that the command cuts the power, and that the query fails while it is on",
            "请在备用服务器上确认：命令能切断电源，且服务器通电时查询失败",
        )
        yield Harm(CHANGED_POWER_CONTROL, command.path[:3], message, advice)
    message = Text(
        "this command or its script is new or changed, and runs unattended on production data",
        "该命令或其脚本有新增或修改，将在无人值守时对生产数据执行",
    )
    earlier = dict(_list_code(change.base))
    for path, code in _list_code(change.head):
        if path[:4] in change.base.workloads and earlier.get(path) != code:
            yield Harm(CHANGED_COMMAND, path, message, Text("review what it does", "请评审其作用"))


def _list_code(revision: CloudRevision) -> Iterator[tuple[Path, tuple[str, ...]]]:
    """Yield the path of each command on an application's hosts, with its arguments and the lines of its scripts."""
    for command in list_host_commands(revision.cloud):
        application = revision.workloads[command.path[:4]].application
        program = application.spec.program if application else None
        text = revision.program_texts.get((program and program.files) or "")
        scripts = text.list_scripts(command.text) if text else []
        yield command.path, (*command.argv, *(line.text for lines in scripts for line in lines))
