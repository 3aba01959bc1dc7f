"""The commands under `govcloud state`."""

from __future__ import annotations

from typing import Annotated, Literal

import typer

from commands import options as o
from commands.registration import LANG, command, create_group
from commands.terminal import create_terminal
from govcloud.console import Console
from govcloud.text import Text

state = create_group("state")

_PREFER_HELP = Text(
    "which version to keep if a file changed both locally and in the backend",
    "本机与状态后端都改动了同一文件时以哪一方为准",
)
_TO_HELP = Text("URL of the new state backend; separate replicas by spaces", "新状态后端的地址；多个副本以空格分隔")
PreferredSide = Annotated[Literal["local", "backend"] | None, typer.Option("--prefer", help=_PREFER_HELP.say(LANG))]
NewBackendUrl = Annotated[str, typer.Option("--to", metavar="STORE", help=_TO_HELP.say(LANG))]


@command(state, "list", "state")
def state_list(console: Console, path: o.TopologyOrAll = None) -> int:
    from commands.tables import stack_tables
    from stacks.rollout.states import list_states
    from topology.load import load_cloud

    return console.print_report(list_states(load_cloud(path).name if path else None), stack_tables)


@command(state, "export", "state")
def state_export(console: Console, stack: o.StackName) -> None:
    from stacks.rollout.states import export_state

    console.print_json_text(export_state(stack))


@command(state, "import", "state")
def state_import(
    console: Console,
    stack: o.StackName,
    file: o.StateFile,
    engine: o.ImportEngine = o.StateEngine.EMBEDDED,
    yes: o.Yes = False,
) -> int:
    from commands.tables import stack_tables
    from stacks.rollout.states import import_state

    return console.print_report(
        import_state(stack, file, create_terminal(console), yes=yes, engine=engine), stack_tables
    )


@command(state, "recover", "state")
def state_recover(
    console: Console,
    path: o.Topology,
    site: o.Sites = [],
    key: o.FallbackKeys = [],
    yes: o.Yes = False,
    parallel: o.Parallel = 4,
) -> int:
    from commands.state import recover as c
    from stacks.rollout.options import RunOptions

    options = RunOptions(tuple(site), parallel=parallel, yes=yes)
    return console.print_report(c.recover_state(path, options, key, create_terminal(console)), c.recover_tables)


@command(state, "verify", "state")
def state_verify(console: Console, path: o.TopologyOrAll = None) -> int:
    from commands.tables import verify_tables
    from stacks.rollout.states import verify_states
    from topology.load import load_cloud

    return console.print_report(verify_states(load_cloud(path).name if path else None), verify_tables)


@command(state, "sync", "state")
def state_sync(console: Console, path: o.Topology, prefer: PreferredSide = None, yes: o.Yes = False) -> int:
    from commands.state import backend as c
    from stacks.store.repair import sync_backend

    report = sync_backend(c.find_state_directory(path), prefer, c.create_confirmation(console, yes=yes), console.note)
    return console.print_report(report, c.backend_tables)


@command(state, "adopt", "state")
def state_adopt(console: Console, path: o.Topology, yes: o.Yes = False) -> int:
    from commands.state import backend as c
    from stacks.store.repair import adopt_backend

    report = adopt_backend(c.find_state_directory(path), c.create_confirmation(console, yes=yes), console.note)
    return console.print_report(report, c.backend_tables)


@command(state, "move", "state")
def state_move(console: Console, path: o.Topology, to: NewBackendUrl, yes: o.Yes = False) -> int:
    from commands.state import backend as c
    from stacks.store.moving import move_backend

    report = move_backend(c.find_state_directory(path), to, c.create_confirmation(console, yes=yes), console.note)
    return console.print_report(report, c.backend_tables)
