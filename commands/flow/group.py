"""The commands under `govcloud flow` and `govcloud wave`."""

from pathlib import Path
from typing import Annotated

import typer

from commands import options as o
from commands.help.command_help import CommandHelp
from commands.registration import LANG, command, create_group
from govcloud.console import Console
from govcloud.text import Text

_EXAMPLE = "topology/quanzhou-data.yaml"
_COMPARE = CommandHelp(
    Text(
        "Compare all rows at both ends of the data flows. A flow whose rows differ is stopped.",
        "比对数据流两端的全部行；行不一致的数据流将被停止。",
    ),
    (f"govcloud flow compare {_EXAMPLE}",),
)
_RESYNC = CommandHelp(
    Text(
        "Make the target of a data flow equal to its source, and restart the flow.",
        "使数据流的目标与源一致并恢复复制。",
    ),
    (f"govcloud flow resync {_EXAMPLE} handed-down",),
)
_PASSWORD = CommandHelp(
    Text("Store the password for an external PostgreSQL server.", "保存外部 PostgreSQL 服务器的密码。"),
    (f"govcloud flow password {_EXAMPLE} province --from-file password.txt",),
)
FlowName = Annotated[str, typer.Argument(help=Text("the name of a data flow", "数据流名称").say(LANG))]
SystemName = Annotated[str, typer.Argument(help=Text("the name of an external system", "外部系统名称").say(LANG))]
PasswordFile = Annotated[
    Path, typer.Option(help=Text("the file with the password, or - for stdin", "密码文件；- 表示标准输入").say(LANG))
]

flows = create_group("flow", CommandHelp(Text("Operate the data flows.", "管理数据流。"), _COMPARE.examples))
_WAVE_EXAMPLE = "topology/zhoushan.yaml wave-1"
_START = CommandHelp(
    Text(
        "Copy the databases of a wave into the cloud, and keep following them.",
        "将一个批次的数据库复制上云并持续同步。",
    ),
    (f"govcloud wave start {_WAVE_EXAMPLE}",),
)
_CUT_OVER = CommandHelp(
    Text(
        "Switch to the new databases. Compare them, close the old ones, open the new ones and reverse the replication.",
        "比对数据库，关闭原库，开放新库，并改为反向复制。",
    ),
    (f"govcloud wave cut-over {_WAVE_EXAMPLE} --approval li.na.approval",),
)
_ROLL_BACK = CommandHelp(
    Text(
        "Return to the old databases, with all writes since the cut-over.", "回退到原数据库，并保留割接后的全部写入。"
    ),
    (f"govcloud wave roll-back {_WAVE_EXAMPLE}",),
)
WaveName = Annotated[str, typer.Argument(help=Text("the name of a wave", "迁移批次名称").say(LANG))]

waves = create_group(
    "wave", CommandHelp(Text("Migrate databases into the cloud.", "分批将数据库迁移上云。"), _START.examples)
)


def register_flow_commands(app: typer.Typer) -> None:
    app.add_typer(flows)
    app.add_typer(waves)


@command(flows, "compare", about=_COMPARE)
def compare(console: Console, path: o.Topology, flow: FlowName = "") -> int:
    from commands.flow.actions import compare_flows

    return compare_flows(console, path, flow)


@command(flows, "resync", about=_RESYNC)
def resync(console: Console, path: o.Topology, flow: FlowName, approval: o.ApprovalFile = None) -> int:
    from commands.flow.actions import resynchronise_flow

    return resynchronise_flow(console, path, flow, approval)


@command(flows, "password", about=_PASSWORD)
def password(console: Console, path: o.Topology, system: SystemName, from_file: PasswordFile) -> None:
    from commands.flow.actions import store_password

    store_password(console, path, system, from_file)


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
    from operations.data_flows.actions import run_wave
    from operations.restore.service import RestoreService
    from playbooks.controller.deployed_cloud import open_cloud

    with open_cloud(path, console.note) as deployed:
        require_choice("WAVE", wave, deployed.cloud.waves)
        return print_changes(console, run_wave(RestoreService(deployed, wave), action, approval))
