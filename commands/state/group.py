"""The commands under `govcloud state`."""

import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal

import typer

from commands import options as o
from commands.registration import LANG, command, create_group
from commands.terminal import create_terminal
from govcloud.console import Console, Table
from govcloud.errors import GateRefused
from govcloud.home import StateDirectory, get_state_directory
from govcloud.text import Text

if TYPE_CHECKING:
    from stacks.store.repair import BackendReport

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
    from commands.state.recover import recover_state, recover_tables
    from stacks.rollout.options import RunOptions

    options = RunOptions(tuple(site), parallel=parallel, yes=yes)
    return console.print_report(recover_state(path, options, key, create_terminal(console)), recover_tables)


@command(state, "verify", "state")
def state_verify(console: Console, path: o.TopologyOrAll = None) -> int:
    from commands.tables import verify_tables
    from stacks.rollout.states import verify_states
    from topology.load import load_cloud

    return console.print_report(verify_states(load_cloud(path).name if path else None), verify_tables)


@command(state, "sync", "state")
def state_sync(console: Console, path: o.Topology, prefer: PreferredSide = None, yes: o.Yes = False) -> int:
    from stacks.store.repair import sync_backend

    report = sync_backend(find_state_directory(path), prefer, create_confirmation(console, yes=yes), console.note)
    return console.print_report(report, backend_tables)


@command(state, "adopt", "state")
def state_adopt(console: Console, path: o.Topology, yes: o.Yes = False) -> int:
    from stacks.store.repair import adopt_backend

    report = adopt_backend(find_state_directory(path), create_confirmation(console, yes=yes), console.note)
    return console.print_report(report, backend_tables)


@command(state, "move", "state")
def state_move(console: Console, path: o.Topology, to: NewBackendUrl, yes: o.Yes = False) -> int:
    from stacks.store.moving import move_backend

    report = move_backend(find_state_directory(path), to, create_confirmation(console, yes=yes), console.note)
    return console.print_report(report, backend_tables)


def find_state_directory(path: Path) -> StateDirectory:
    from topology.load import load_cloud

    return get_state_directory(load_cloud(path).name, os.environ)


def create_confirmation(console: Console, *, yes: bool) -> Callable[[Text], None]:
    """Return a function that shows what is about to happen and raises GateRefused unless the operator agrees."""

    def confirm(summary: Text) -> None:
        console.note(summary)
        if not yes and not create_terminal(console).confirm(
            Text("Type yes to continue:", "请输入 yes 以继续："), "yes"
        ):
            raise GateRefused(Text("not confirmed; nothing was changed", "未确认；未做任何更改"), code="not-confirmed")

    return confirm


def backend_tables(report: BackendReport) -> Iterator[Table]:
    yield Table(
        (Text("backend replica in use", "使用中的状态后端副本"),), tuple((address,) for address in report.replicas)
    )
    for title, paths in (
        (Text("changed on this machine", "本机已改变的文件"), report.changed_files),
        (Text("changed on both sides", "双方均有改动的文件"), report.conflicts),
        (Text("replaced files are saved in", "被替换的文件保存在"), (str(report.backup),) if report.backup else ()),
    ):
        if paths:
            yield Table((title,), tuple((path,) for path in paths))
