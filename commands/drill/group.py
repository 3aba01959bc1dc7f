"""Typer definitions of the `govcloud drill` commands.

A module named `commands/drill/*_command.py` adds further subcommands through its own Typer app, `commands`.
"""

from importlib import import_module
from pathlib import Path
from typing import Annotated

from commands import options as o
from commands.parameters import build_option
from commands.registration import command, create_group
from govcloud.console import Console

drill = create_group("drill")
ExcludedApplications = Annotated[
    list[str],
    build_option(
        "--exclude-application",
        "do not measure this application, and accept that it may be failing (repeatable)",
        "不测量该应用，并接受其可能已不可用（可重复）",
        "NAME",
    ),
]


@command(drill, "list", "drill")
def drill_list(console: Console, path: o.MaybeTopology = None) -> int:
    from commands.drill import listing as c

    return c.list_scenarios(console, path)


@command(drill, "show", "drill")
def drill_show(console: Console, scenario: o.ScenarioName) -> int:
    from commands.drill import run as c

    return c.show_scenario(console, scenario)


@command(drill, "plan", "drill")
def drill_plan(
    console: Console,
    path: o.Topology,
    scenario: o.ScenarioOrDrill,
    level: o.DrillLevel = None,
    site: o.OneSite = "",
    link: o.OneLink = "",
    carrier: o.OneCarrier = "",
    feed: o.OneFeed = "",
    host: o.OneServer = "",
    service: o.OneService = "",
) -> int:
    from commands.drill import run as c
    from dr_drills.drills.planning import DrillOptions, resolve_drill_name
    from playbooks.controller.deployed_cloud import open_cloud

    named = {"site": site, "link": link, "carrier": carrier, "feed": feed, "host": host, "service": service}
    deployed = open_cloud(path, console.note)
    scenario, chosen, named = resolve_drill_name(deployed.cloud, scenario, level, named)
    return c.show_drill_plan(console, deployed, scenario, DrillOptions(chosen, named))


@command(drill, "run", "drill")
def drill_run(
    console: Console,
    path: o.Topology,
    scenario: o.ScenarioOrDrill,
    level: o.DrillLevel = None,
    site: o.OneSite = "",
    link: o.OneLink = "",
    carrier: o.OneCarrier = "",
    feed: o.OneFeed = "",
    host: o.OneServer = "",
    service: o.OneService = "",
    approval: o.ApprovalFile = None,
    allow_data_loss: o.AllowDataLoss = False,
    plan: o.PlanDigest = "",
    window: o.Window = "",
    vouched: o.AttestationFiles = [],
    excluded: ExcludedApplications = [],
) -> int:
    from commands.drill import run as c
    from commands.drill.scheduled_runs import run_and_record
    from dr_drills.drills.planning import DrillOptions, resolve_drill_name
    from dr_drills.drills.scheduled_runs import Invocation
    from playbooks.controller.deployed_cloud import open_cloud

    named = {"site": site, "link": link, "carrier": carrier, "feed": feed, "host": host, "service": service}
    deployed = open_cloud(path, console.note)
    scenario, chosen, named = resolve_drill_name(deployed.cloud, scenario, level, named)
    options = DrillOptions(
        chosen,
        named,
        approval,
        allow_data_loss,
        plan,
        window,
        attestation_files=tuple(vouched),
        excluded_applications=tuple(excluded),
    )
    invocation = Invocation(scenario, chosen, named, window)
    return run_and_record(console, deployed, invocation, lambda: c.run_drill(console, deployed, scenario, options))


@command(drill, "resume", "drill")
def drill_resume(
    console: Console,
    path: o.Topology,
    run: o.DrillRun = "",
    approval: o.ApprovalFile = None,
    plan: o.PlanDigest = "",
    break_glass: o.BreakGlass = False,
    signed: o.SignatureFiles = [],
    vouched: o.AttestationFiles = [],
) -> int:
    from commands.drill import run as c
    from dr_drills.drills.planning import DrillOptions

    options = DrillOptions(
        approval=approval,
        plan=plan,
        break_glass=break_glass,
        signature_files=tuple(signed),
        attestation_files=tuple(vouched),
    )
    return c.resume_drill(console, path, run, options)


@command(drill, "heal", "drill")
def drill_heal(console: Console, path: o.Topology, run: o.DrillRun = "") -> int:
    from commands.drill import run as c

    return c.heal_drill(console, path, run)


@command(drill, "history", "drill")
def drill_history(console: Console, path: o.Topology) -> int:
    from commands.drill import run as c

    return c.show_history(console, path)


for _module in sorted(Path(__file__).parent.glob("*_command.py")):
    drill.add_typer(import_module(f"commands.drill.{_module.stem}").commands)
