"""`govcloud drill clean`: delete the test data that finished drills and recoveries left behind."""

import typer

from commands import options as o
from commands.help.command_help import EXAMPLE_TOPOLOGY, CommandHelp
from commands.registration import command
from govcloud.console import Console
from govcloud.errors import GateRefused, OutsideFailed
from govcloud.text import Text

commands = typer.Typer()

_HELP = CommandHelp(
    Text(
        "Delete the test data of one run, or of all finished runs. That is its rows, objects and application records.",
        "删除一次或所有已结束的执行所遗留的测试行、对象和应用记录。",
    ),
    (f"govcloud drill clean {EXAMPLE_TOPOLOGY}",),
)


@command(commands, "clean", about=_HELP)
def drill_clean(console: Console, path: o.Topology, run: o.DrillRun = "") -> int:
    from commands.injector import find_lab
    from dr_drills.drills.failover_tools import build_failover_tools
    from dr_drills.drills.history import has_run_ended
    from dr_drills.drills.leftovers import clean_run, has_leftovers
    from dr_drills.drills.runs import find_run, get_drills_directory, list_runs
    from playbooks.controller.deployed_cloud import open_cloud

    deployed = open_cloud(path, console.note)
    folder = get_drills_directory(deployed.home)
    chosen = [find_run(folder, run)] if run else list_runs(folder)
    ended = [one for one in chosen if has_run_ended(one.events)]
    if run and not ended:
        raise GateRefused(
            Text(
                "the run is unfinished, and needs its test data to count losses",
                "该次执行尚未结束，仍需测试数据来清点丢失",
            ),
            code="run-unfinished",
            where=run,
            fix=Text(
                "wait for it, or end it with `govcloud drill heal`", "请等待其结束，或用 `govcloud drill heal` 结束"
            ),
        )
    results = []
    if pending := [one for one in ended if has_leftovers(one.folder)]:
        tools = build_failover_tools(deployed, find_lab)
        results = [clean_run(tools, one) for one in pending]
    left = [one for one in results if one.rows_or_objects or one.records]
    failure = OutsideFailed(
        Text("some test data could not be deleted", "部分测试数据未能删除"),
        code="drill-test-data-remains",
        where="; ".join(" ".join([one.run, *one.records]) for one in left),
        fix=Text(
            "fix the cause and repeat the command; --json lists the marks",
            "请排除原因后重新执行；--json 可列出各记录的标记",
        ),
    )
    code, runs = failure.exit_code if left else 0, [one.run for one in results]
    console.print_document({"ok": not left, "exit_code": code, "runs": runs, "left": [one._asdict() for one in left]})
    if left:
        console.note(failure.say(console.lang))
    else:
        console.say(
            Text(
                f"no test data remains from {len(ended)} finished run(s)",
                f"{len(ended)} 次已结束的执行均无遗留测试数据",
            )
        )
    return code
