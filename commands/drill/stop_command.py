"""`govcloud drill stop` and `govcloud drill allow`: set, show and clear the emergency stop for all drills."""

from pathlib import Path
from typing import Annotated

import typer

from commands import options as o
from commands.help.command_help import EXAMPLE_TOPOLOGY, CommandHelp
from commands.registration import LANG, command
from govcloud.console import Console
from govcloud.errors import OutcomeUnknown
from govcloud.text import Text

commands = typer.Typer()

_REASON_HELP = Text("the reason for the stop, shown whenever a drill is refused", "停止的原因；演练被拒绝时显示")
_WAIT_HELP = Text(
    "give up waiting when a running drill makes no progress for this long; 0 does not wait",
    "正在进行的演练在此时长内没有进展即不再等待；0 表示不等待",
)
_STATUS_HELP = Text(
    "only show whether drills are stopped; exit code 1 if so", "仅显示演练是否已被停止；已停止时退出码为 1"
)
StopReason = Annotated[str, typer.Option("--reason", metavar="TEXT", help=_REASON_HELP.say(LANG))]
StopWait = Annotated[int, typer.Option("--wait", metavar="SECONDS", min=0, help=_WAIT_HELP.say(LANG))]
StatusOnly = Annotated[bool, typer.Option("--status", help=_STATUS_HELP.say(LANG))]

_STOP_HELP = CommandHelp(
    Text(
        "End all drills of a cloud and refuse new ones, on every operator's machine. Recoveries are not affected.",
        "在所有运维终端上结束该云的全部演练，并拒绝新的演练；故障恢复不受影响。",
    ),
    (
        f'govcloud drill stop {EXAMPLE_TOPOLOGY} --reason "typhoon warning"',
        f"govcloud drill stop {EXAMPLE_TOPOLOGY} --status",
    ),
)
_ALLOW_HELP = CommandHelp(
    Text("Allow drills again after `drill stop`.", "在 `drill stop` 之后重新允许演练。"),
    (f"govcloud drill allow {EXAMPLE_TOPOLOGY}",),
)


@command(commands, "stop", about=_STOP_HELP)
def drill_stop(
    console: Console, path: o.Topology, *, reason: StopReason = "", wait: StopWait = 360, status: StatusOnly = False
) -> int:
    from dr_drills.drills.guards.stop import stop_drills
    from playbooks.controller.deployed_cloud import open_cloud

    if status:
        return _show_stop_status(console, path)
    result = stop_drills(open_cloud(path, console.note), reason, wait)
    problems, activity = result.list_problems(path), result.activity
    code = problems[0].exit_code if problems else 0
    console.print_document(
        {
            "ok": not problems,
            "exit_code": code,
            "request": result.request.document(),
            "shared": result.unshared is None,
            "ended": list(result.ended),
            "running": sorted(activity.running),
            "interrupted": sorted(activity.interrupted),
            "recoveries": sorted(activity.recoveries),
            "errors": [problem.document(console.lang) for problem in problems],
        }
    )
    for run in result.ended:
        console.say(Text(f"{run} has ended", f"{run} 已结束"))
    for run in sorted(activity.recoveries):
        console.say(Text(f"{run} is a recovery, and is not stopped", f"{run} 是故障恢复，不会被停止"))
    for problem in problems:
        console.note(problem.say(console.lang))
    if not problems:
        console.say(
            Text(
                f"no drill is running, and new drills are refused until you run: govcloud drill allow {path}",
                f"没有正在进行的演练；在执行以下命令之前不会开始新的演练：govcloud drill allow {path}",
            )
        )
    return code


def _show_stop_status(console: Console, path: Path) -> int:
    from dr_drills.drills.guards.stop import connect_stop_switch
    from playbooks.controller.deployed_cloud import open_cloud

    switch = connect_stop_switch(open_cloud(path, console.note))
    reading = switch.read()
    if reading.unknown and not reading.requests:
        what = Text(
            f"cannot tell whether drills have been stopped: {reading.unknown.en}",
            f"无法确认演练是否已被停止：{reading.unknown.zh}",
        )
        fix = Text("check etcd with `govcloud status`", "请用 `govcloud status` 检查 etcd")
        raise OutcomeUnknown(what, code="stop-status-unknown", where=switch.cloud, fix=fix)
    code, requests = int(bool(reading.requests)), [one.document() for one in reading.requests]
    console.print_document({"ok": not code, "exit_code": code, "stopped": bool(code), "requests": requests})
    for line in [one.describe() for one in reading.requests] or [Text("drills are not stopped", "演练未被停止")]:
        console.say(line)
    return code


@command(commands, "allow", about=_ALLOW_HELP)
def drill_allow(console: Console, path: o.Topology) -> None:
    from dr_drills.drills.guards.stop import connect_stop_switch
    from playbooks.controller.deployed_cloud import open_cloud

    lifted = connect_stop_switch(open_cloud(path, console.note)).lift()
    console.print_document({"ok": True, "exit_code": 0, "lifted": [one.document() for one in lifted]})
    for description in (one.describe() for one in lifted):
        console.say(Text(f"lifted: {description.en}", f"已解除：{description.zh}"))
    console.say(
        Text("drills may start again", "可以重新开始演练")
        if lifted
        else Text("drills were not stopped", "演练未被停止")
    )
