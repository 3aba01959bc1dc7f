"""`govcloud lab power` switches lab sites and hosts off and on; `govcloud lab shell` opens a shell on them."""

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from govcloud.console import Console
from govcloud.interrupts import allow_interrupts
from govcloud.text import Text

if TYPE_CHECKING:
    from lab.power import PowerTargets


def build_targets(sites: Sequence[str], feeds: Sequence[str], hosts: Sequence[str]) -> PowerTargets:
    from lab.power import PowerTargets

    return PowerTargets(tuple(sites), tuple(feeds), tuple(hosts))


def power_off(console: Console, path: Path, targets: PowerTargets) -> int:
    from lab.layout import resolve_layout
    from lab.power import power_off
    from topology.load import load_cloud

    cloud = load_cloud(path)
    with allow_interrupts(0):  # an interruption would leave targets half off, and the undo hint unprinted
        names = power_off(cloud, resolve_layout(cloud.name), targets)
        console.print_document({"ok": True, "exit_code": 0, "off": list(names)})
        _print_power_state(console, names, Text("is powered off", "已断电"))
        console.note(
            Text(
                f"to restore the power: govcloud lab power on {path} ...", f"恢复供电：govcloud lab power on {path} ..."
            )
        )
    return 0


def power_on(console: Console, path: Path, targets: PowerTargets) -> int:
    from commands.lab.sites import make_stage_printer
    from lab.layout import resolve_layout
    from lab.power import power_on
    from topology.load import load_cloud

    cloud = load_cloud(path)
    names = power_on(cloud, resolve_layout(cloud.name), targets, make_stage_printer(console), start_servers=False)
    console.print_document({"ok": True, "exit_code": 0, "on": list(names)})
    _print_power_state(console, names, Text("is powered on", "已供电"))
    if targets.sites or targets.feeds:
        console.note(
            Text(
                f"as on a real cloud, the servers stay off: run govcloud recover {path}, "
                f"or start all that were running with govcloud lab up {path}",
                f"与真实云平台一样，云服务器仍处于关机状态：请执行 govcloud recover {path}，"
                f"或用 govcloud lab up {path} 启动断电前运行的全部云服务器",
            )
        )
    return 0


def _print_power_state(console: Console, names: Sequence[str], what: Text) -> None:
    for name in names:
        console.say(Text(f"{name} {what.en}", f"{name} {what.zh}"))


def exec_shell(console: Console, path: Path, name: str, command: Sequence[str]) -> int:
    """Replace this process with `command`, or a shell, on a lab host or site. govcloud exits with its exit code."""
    import os

    from lab.layout import resolve_layout
    from lab.shell import build_shell_argv
    from topology.load import load_cloud

    cloud = load_cloud(path)
    argv = build_shell_argv(cloud, resolve_layout(cloud.name), name, command)
    if not command:
        console.note(Text(f"root shell on {name}; press Ctrl-D to exit", f"已以 root 身份进入 {name}；按 Ctrl-D 退出"))
    os.execvp(argv[0], argv)  # noqa: S606 - argv comes from govcloud and the user; no shell parses it
