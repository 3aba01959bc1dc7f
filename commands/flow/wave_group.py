"""The commands under `govcloud wave`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from commands import options as o
from commands.help.command_help import CommandHelp
from commands.registration import LANG, command, create_group
from govcloud.console import Console
from govcloud.text import Text

_EXAMPLE = "topology/zhoushan.yaml wave-1"
_START = CommandHelp(
    Text(
        "Copy the databases of a wave into the cloud, and keep following them.",
        "将一个批次的数据库复制上云并持续同步。",
    ),
    (f"govcloud wave start {_EXAMPLE}",),
)
_CUT_OVER = CommandHelp(
    Text(
        "Switch to the new databases. Compare them, close the old ones, open the new ones and reverse the replication.",
        "比对数据库，关闭原库，开放新库，并改为反向复制。",
    ),
    (f"govcloud wave cut-over {_EXAMPLE} --approval li.na.approval",),
)
_ROLL_BACK = CommandHelp(
    Text(
        "Return to the old databases, with all writes since the cut-over.", "回退到原数据库，并保留割接后的全部写入。"
    ),
    (f"govcloud wave roll-back {_EXAMPLE}",),
)
WaveName = Annotated[str, typer.Argument(help=Text("the name of a wave", "迁移批次名称").say(LANG))]

waves = create_group(
    "wave", CommandHelp(Text("Migrate databases into the cloud.", "分批将数据库迁移上云。"), _START.examples)
)


@command(waves, "start", about=_START)
def start(console: Console, path: o.Topology, wave: WaveName) -> int:
    return _run_action(console, path, wave, "start")


@command(waves, "cut-over", about=_CUT_OVER)
def cut_over(console: Console, path: o.Topology, wave: WaveName, approval: o.ApprovalFile = None) -> int:
    return _run_action(console, path, wave, "cut-over", approval)


@command(waves, "roll-back", about=_ROLL_BACK)
def roll_back(console: Console, path: o.Topology, wave: WaveName) -> int:
    return _run_action(console, path, wave, "roll-back")


def _run_action(console: Console, path: Path, wave: str, action: str, approval: Path | None = None) -> int:
    from commands.flow.actions import print_changes, require_choice
    from operations.data_flows.waves import run_wave
    from operations.restore.service import RestoreService
    from playbooks.controller.deployed_cloud import open_cloud

    with open_cloud(path, console.note) as deployed:
        require_choice("WAVE", wave, deployed.cloud.waves)
        return print_changes(console, run_wave(RestoreService(deployed, wave), action, approval))
