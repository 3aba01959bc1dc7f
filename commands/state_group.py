"""The commands under `govcloud state`."""

from __future__ import annotations

from commands import options as o
from commands.registration import command, create_group
from commands.terminal import create_terminal
from govcloud.console import Console

state = create_group("state")


@command(state, "list", "state")
def state_list(console: Console, path: o.MaybeTopology = None) -> int:
    from commands.tables import stack_tables
    from stacks.rollout.states import list_states

    return console.print_report(list_states(path), stack_tables)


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
    from commands import state_recover as c
    from stacks.rollout.options import RunOptions

    options = RunOptions(tuple(site), parallel=parallel, yes=yes)
    return console.print_report(c.recover_state(path, options, key, create_terminal(console)), c.recover_tables)


@command(state, "verify", "state")
def state_verify(console: Console, path: o.MaybeTopology = None) -> int:
    from commands.tables import verify_tables
    from stacks.rollout.states import verify_states

    return console.print_report(verify_states(path), verify_tables)
